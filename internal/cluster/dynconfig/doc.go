// Package dynconfig owns the /config tree in ZooKeeper: topic and group overrides, dynamic
// broker properties, quotas and SCRAM credentials. [Watcher] applies the tree to
// a running broker, [Store] reads and writes it for request handlers, and
// [Follower] follows a directory of change notifications.
//
// Invariants:
//
//  1. A ZooKeeper server may lag its ensemble, so every read that was not
//     prompted by this session's own watch follows a sync, or a barrier if its
//     result is applied to the broker.
//  2. A topic whose retention or compaction settings are unknown, unreadable or
//     invalid has its cleanup suspended. Its other settings still apply.
//  3. An entity that cannot be read is retried and delays no other entity.
//  4. If a notification may have been missed, everything is read again.
//  5. Reading an entity and applying the result are one step, so an older read
//     never replaces a newer one.
//
// Locks, in order: Follower.serial, Watcher.serial, Watcher.mu. The first two are
// channels, held across ZooKeeper calls and callbacks. Watcher.mu is held across
// neither. Goroutines live only within a call of Run.
//
// # Stale reads and concurrent changes
//
// A server may lag its ensemble, and sync does not reveal a deposed leader. So a broker
// confirms a possibly stale read with a barrier through the quorum, which takes a zxid, but
// changes no znode and needs no permission.
//
// A change made through a broker is conditional on the version it read, and is committed
// together with its notification.
package dynconfig
