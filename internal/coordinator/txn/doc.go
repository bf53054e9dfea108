// Package txn is the transaction coordinator's state machine: the producer id and
// epoch of each transactional id, the partitions of its transaction, and its outcome
// (kafka.coordinator.transaction.TransactionCoordinator).
//
// A [Machine] holds the transactional ids of one partition of __transaction_state. It
// is a coordinator.Machine: it takes requests, timers and records with the current
// time, and returns records, replies, timers and commands. Its record format is that
// of Kafka in ZooKeeper mode (see record.go). Package markers executes the [Send]
// command.
//
// A Machine has no I/O, clock, lock or goroutine. It takes producer ids as arguments
// and has no topic metadata.
//
// # Invariants
//
//  1. A transactional id has one producer id and epoch at a time. Each successful
//     InitProducerId bumps the epoch, or takes a new id when the epochs are
//     exhausted. All older ones are fenced.
//  2. A transaction's outcome is decided once, by its PrepareCommit or
//     PrepareAbort record. Markers are written only after that is committed, and
//     again by each later coordinator until the Complete* record exists.
//  3. No transaction begins for an id before the Complete* of the previous one.
//  4. lastEpoch, which lets an InitProducerId be retried after a lost response,
//     survives a change of coordinator if transaction.version is 2. Records of version 0
//     have no field for it.
//  5. Under transactions v2 (end.go), ending a transaction bumps the epoch, so a
//     delayed request cannot affect the next transaction.
//  6. No commit is decided during a lease (lease.go), which lasts at most [MaxLease].
//  7. An id whose latest record may be lost commits nothing more with its producer id,
//     except a decided transaction that has an epoch of its own (reconcile.go). Only
//     that overrides invariant 2.
//  8. An open transaction whose marker may be lost is committed only if the records
//     prove that it was. Otherwise it is aborted, and its producer is fenced.
package txn
