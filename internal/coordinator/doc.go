// Package coordinator is the runtime shared by the group and transaction coordinators,
// like Kafka's CoordinatorRuntime.
//
// A [Runtime] owns one shard for each partition of an internal topic that this broker
// leads. A shard owns a [Machine], the coordinator's state machine, and feeds it
// events one at a time: requests, expired timers, the end of a load. Each event yields
// [Effects]: records, replies and timers. The runtime appends the records to the
// partition with acks=all and has the machine replay them. On becoming leader it
// replays the whole partition through the same code.
//
// The runtime does not interpret keys or values. It does not poll: timers are entries
// of a heap, with one time.Timer for the earliest. An idle shard has no goroutine.
//
// # Locks
//
// Runtime.mu guards the table of shards, shard.mu a shard's queue and phase. Both are
// leaves: nothing is called under them. The rest of a shard belongs to the goroutine
// that drains its queue. There is at most one, and it exits when the queue is empty.
// If there is none, the caller of Do drains the queue for a while, so Do must not be
// called under a lock that callers, commands or the log take.
//
// # Invariants
//
//  1. The events of one partition are handled in arrival order, and their records
//     are appended in that order. Only a shard appends to its partition, which
//     includes the transaction markers in __consumer_offsets.
//  2. Records are replayed when they are generated, before they are committed. A
//     reply is sent once all records that its decision could have seen are
//     committed, unless the machine marks it as immediate.
//  3. If an append fails, the machine is dropped and, if this broker still leads,
//     the partition is reloaded, with a backoff that grows while appends fail.
//     There is no other rollback. Nothing from a dropped machine is appended or performed.
//  4. A shard appends only in the period of leadership in which it loaded.
//  5. The runtime responds to or fails each [Caller] exactly once.
//  6. A load holds one read of the log at a time in memory, plus the state.
//  7. At most one append per shard is in flight. It blocks the shard only for a
//     transaction's records, a full batch or a change of leadership. Except for a
//     full batch, heartbeats then overtake the waiting events, despite invariant 1.
//  8. With Options.FencedByEpoch, a machine outlasts only consecutive leader epochs
//     of this broker. After a skipped one, the partition is reloaded in the new epoch.
//  9. A machine that resumes commands from its loaded state starts only once the log is
//     confirmed. A restarted leader may lack committed records, which it then adopts.
package coordinator
