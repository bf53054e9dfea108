// Package delivery is the partition leader's half of share groups (KIP-932): which
// records are available, locked by a member or finished, and the share sessions of the
// members.
//
// A [Manager] owns the sessions and the share partitions of a broker. A [Partition] is
// one group's view of one partition during one period of leadership. Its goroutine loads
// the state from the share coordinator, writes changes back and expires locks; a second
// one runs while records wait for the dead-letter topic. Both exit when the partition
// is unused, has nothing left to write and no backoff is running. Each session has a goroutine
// that closes it when its connection ends, and the Manager has one that logs dropped records.
// The decisions are in window.go, isolation.go and delay.go.
//
// # Locks
//
// The order is Manager.mu, Partition.reading, the replica's subscriber lock,
// Partition.mu, history.mu. Partition.reading is held while batch headers are read from the
// log, so that members do not read the same batches only to lose the race for them.
//
// # Invariants
//
//  1. An acknowledgement succeeds only after a state write that includes it is
//     committed. This holds for a repeated one too.
//  2. A finished record is never available again. A failed write is repeated, not rolled
//     back, and nothing is acquired meanwhile.
//  3. The acknowledgements of one partition in one request apply together or not at all.
//  4. A record of a group with a dead-letter topic is finished only when it is accepted
//     or its dead letter is committed.
//  5. A window has at most twice the lock limit in available and locked records, maxRuns
//     unfinished ranges, and one finished range between two of them. Its memory is charged
//     to the Manager's budget.
//  6. The start offset that the reset policy chose is stored before the first delivery.
//  7. Locks are not stored. After a change of leader, offsets without a stored state are
//     available.
//  8. For a short time, a record's last attempt is reserved for a member without other
//     locks in the partitions of its session, and that member gets nothing more. Other
//     records are delivered meanwhile. See isolation.go.
//  9. A fetch that arrives after an acceptance was confirmed does not get the record, even
//     from a former leader that does not know of its successor. See lease.go.
//  10. The stored state names the leader epochs of all records that it refers to, so that
//     the coordinator can rewind it for a leader whose log diverges. See epochs.go.
//  11. A record that is finished although no member accepted or rejected it, and that has no
//     dead letter, is counted for its group and logged. So is one whose letter lacks the copy
//     that the group asks for. See history.go.
//  12. A backoff is never shortened, and starts again only when a leadership begins. A partition
//     stays loaded while one is running, so a load can count them all from that moment.
//  13. Without a fetch, a group passes only offsets that no replica can deliver, and none in a
//     topic whose offsets a link or a restore is copying. See check.go.
//  14. With a delay, the window grows into a batch only once its largest timestamp is that old by the
//     cluster's clock, or this leader saw it that long ago. A partition stays loaded while only it
//     knows the latter. Nothing of the delay is stored. See delay.go.
//  15. A record that runs out of attempts in a group that has no dead-letter topic set stays unfinished,
//     until the group gets one, its name is set to "", or the log deletes the record. See failed.go.
package delivery
