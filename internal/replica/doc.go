// Package replica manages the partitions hosted by this broker: their leadership, ISR,
// high watermark and replication.
//
// # Ownership
//
// A [Manager] owns the partition table and applies the controller's LeaderAndIsr and
// StopReplica requests to it. A [Partition] owns its role, leader epoch, ISR and high
// watermark, and the requests that wait on them: produce requests with acks=all wait
// for the high watermark, and fetch requests for new data. The records belong to
// storage.Log.
//
// With [Options.Cluster], the Manager also owns these goroutines, which exit on
// [Manager.Close]:
//
//   - num.replica.fetchers fetchers per leader, each with one connection and one
//     fetch session, and at times goroutines that raise log start offsets or append;
//   - one that checks for lagging followers twice per replica.lag.time.max.ms;
//   - one that checks for leaders with a full disk;
//   - one that tells the controller of offline replicas to rebuild;
//   - one that submits ISR changes, one request at a time, with AlterPartition.
//     Below inter-broker protocol version 2.7-IV2 it writes the state znode
//     instead, and another creates znodes under /isr_change_notification.
//
// The decisions (ISR membership, high watermark, truncation offset) are in isr.go and
// truncation.go, which have no lock, clock or I/O. The other files apply them.
//
// # Scope
//
// The package does not validate records. Its only wire formats are the controller's
// requests and the requests that a follower sends. Waiting requests are never polled:
// they are woken by an append, a high watermark advance, a role change or their own
// timer.
//
// # Locks
//
// Manager.mu serializes the controller's requests, including the creation and opening
// of logs (Kafka's replicaStateChangeLock). Logs are also configured under it, so that
// none is created with a config that was replaced concurrently. A subscriber of
// config.Dynamic does that while holding Dynamic's lock, so code under Manager.mu must
// not update or subscribe to config.Dynamic. Lookups take no lock.
//
// Partition.role is held shared during an append and exclusively during a role change,
// so that nothing is appended in an epoch that has ended. Like the log's append lock,
// it is an exception to "no lock over I/O".
//
// fetchers.mu guards the assignment of partitions to fetchers and the pending changes
// to it; a fetcher's other state belongs to its goroutine. Partition.mu guards the
// followers' progress, the pending ISR change and, if there are followers, high
// watermark advances. Partition.acks and Partition.subs guard the waiters. throttle.mu
// guards one token bucket and is a leaf.
//
// The order is Manager.mu, Partition.role, Partition.acks, Partition.mu. The log's
// locks and subs are taken with neither acks nor Partition.mu held. Within this
// package subs is a leaf: a [Subscriber] is called under it and takes no lock of this
// package.
//
// # Invariants
//
//  1. A leader's high watermark never decreases, and never exceeds the log end
//     offset of a member of the maximal ISR. It is computed and advanced in one
//     critical section, so that no follower joins the ISR in between. Only
//     [Mirror.Truncate] lowers it.
//  2. A partition's leader epoch never decreases. A controller request with an
//     older epoch changes nothing.
//  3. A leader appends nothing after its epoch has ended.
//  4. Each wait completes exactly once. A waiter checks its condition again after
//     registering, so that it misses no update.
//  5. A new leader epoch is recorded in the log's epoch cache before the first
//     append in it, even if none follows.
//  6. A follower appends and truncates only in the current leader epoch, and
//     appends only records that were read from its log end offset.
//  7. While an ISR change is pending, the larger of the proposed and the committed
//     ISR applies. An unknown outcome never reverts the proposal.
//  8. A follower joins the ISR only when it has reached both the high watermark
//     and the start offset of the leader's epoch.
//  9. An ISR change is based on the current partition epoch: it is proposed under
//     Partition.mu, which is also held when that epoch changes.
//  10. A response that brings no progress is followed by a backoff, and is logged if
//     it lasts.
//  11. A follower does not append across a tombstone or marker that its leader has
//     removed while it holds a record that needs it.
//  12. A throttle never delays an in-sync follower, and forgets excess bytes after
//     replication.quota.window.num windows.
//  13. A replica with a damaged log does not join the ISR until its repair has
//     succeeded or stalled. One goroutine runs all repairs; see repair.go.
//  14. The fetches in flight to a leader ask for at most
//     replica.fetch.response.max.bytes together. Only offsets that a follower has
//     reported count toward the high watermark, never those that were sent to it.
//  15. A reassignment that only removes replicas waits until the first remaining one has
//     verified and repaired its log. One goroutine verifies; see removal.go.
//  16. A follower that diverges below its compacted offset copies the whole log again.
//  17. A leader that has restarted in the ISR, and has neither caught up with another nor
//     appended since, tells no follower to truncate records that continue its own log
//     before it has tried to adopt them. One goroutine copies them; see adopt.go.
//  18. A leader commits records that are older than an epoch which its log lacks only
//     once its lineage is saved, or after lineageTimeout.
//  19. A follower's append that waits for the disk holds up the other partitions of its fetcher
//     only briefly. Its position is reported once it has ended; see fetch_append.go.
//  20. A leader's high watermark passes a record only after the fsync that it needs. Except with acks=0,
//     that runs on a goroutine of the Manager; see leader_sync.go.
//  21. Under a marked throttle, a replica's lag falls at any write rate: only its backlog counts
//     against the rate, and nothing does while the high watermark waits for it.
//  22. An empty follower keeps a higher shared start offset than its leader's only if their epochs show that
//     it has had the records in between; see fetch_missed.go.
//  23. While producers are paused, none that expects a response appends to a partition that another
//     broker could take over; see handover.go.
package replica
