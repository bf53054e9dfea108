// Package rebuild makes new metadata for a cluster that has lost its ZooKeeper but still has
// its log directories.
//
// Each stopped node gives an [Inventory] of its logs. [NewPlan] combines them without I/O,
// [Plan.FindTiered] adds what the remote store shows, and [SaveToDir] or [SaveToZooKeeper] writes
// the result. The package has no goroutine, and changes no log or object.
//
// # Invariants
//
//  1. No file is replaced, and no znode but those of an outdated topic that the operator updates.
//  2. The rebuilt configuration deletes no record of a user's topic, since its retention is unknown.
//  3. No replica is trusted: each partition waits for all its replicas, and elects the most complete.
//  4. The cluster id is written last, because brokers do not start without it.
//  5. Logs that contradict each other are named. None of them is preferred.
//  6. New producer ids begin above all that were issued, since a log would drop such a producer's
//     first batches as duplicates.
//  7. A topic of restored metadata is compared with its logs and its remote objects. If brokers would
//     not serve all of those, nothing is written without its update.
package rebuild
