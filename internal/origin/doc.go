// Package origin tells a cluster from a copy of its disks. Both have the same cluster id and
// properties, but only one may change the remote store and the backup.
//
// A copy has the same content, but not the same files: see [FileID]. ZooKeeper records the ids of
// each broker's directories, and a broker is confirmed if
//
//   - one of its ids is recorded, as after a restart on any host or address;
//   - it is the first to record any;
//   - a confirmed broker that runs on the same ZooKeeper accepts it, as for a new or replaced broker; or
//   - an operator puts its token into config.TierTakeover, as after a move of the whole cluster.
//
// So no broker of a copy is confirmed, whether or not the original has run since. An id that changes
// for another reason only suspends uploads and deletions. A clone of a whole machine can keep its
// ids; the heartbeat of package tier and the announcements of package backup fence that, and a former
// original, once the other has run.
//
// [Guard.Run] owns the only goroutine. A broker stays confirmed until it stops.
package origin
