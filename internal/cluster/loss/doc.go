// Package loss keeps the cluster's list of partitions whose leader may lack acknowledged records.
//
// One rule applies to such a log: it begins a new leader epoch, its open transactions are
// reconciled (package reconcile) unless they were all fsynced, and the loss is reported.
// The list is in ZooKeeper, because
// that work must survive a crash and a change of leader, under any controller. An entry comes
// from a starting broker that leaves no complete replica (package membership), or from a replica
// that is elected although it was not complete.
//
// A [Ledger] owns this broker's copy of the list, and the entries that it has yet to save. One
// goroutine, [Ledger.Run], saves and watches them, and owns another that corrects the times of new
// entries. Ledger.syncing is held over ZooKeeper calls.
// Ledger.mu is taken after it, and is a leaf.
//
// Invariants:
//  1. An entry applies on its broker before the partition serves there, even if it is not saved yet.
//  2. Acknowledging an entry ends only its report.
//  3. An entry is deleted only after its retention, once every replica is in sync, and once no
//     removal of a replica is pending. So a broker that returns late still learns that the records
//     which it would truncate or delete may have been acknowledged.
//  4. An entry that spares transactions, or is not reported, hides no earlier one.
package loss
