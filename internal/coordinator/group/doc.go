// Package group is the group coordinator's state machine: membership, rebalances and
// committed offsets (kafka.coordinator.group.GroupCoordinator, GroupMetadataManager).
// A group uses the classic protocol, in which a member assigns partitions, or the
// consumer protocol (KIP-848), in which the coordinator does
// (org.apache.kafka.coordinator.group.GroupMetadataManager). A group with members can
// convert between the two. Share groups (KIP-932) have the same namespace, but no
// committed offsets; see share.go. A streams group (KIP-1071) is a consumer group
// with a topology, whose members own tasks; see streams.go.
//
// A [Machine] holds the groups of one partition of __consumer_offsets. It is a
// coordinator.Machine: it takes requests, timers and records with the current time,
// and returns records, replies and timers. Its record formats are those of Kafka 2.4
// to 3.9 (see records.go and consumer_records.go).
//
// The package has no I/O, clock, lock, goroutine or source of randomness. It knows
// topics only through Config. Its callers check permissions, and whether the consumer
// protocol is enabled. The metadata and assignments of protocol types other than
// "consumer" are opaque to it.
//
// # Invariants
//
//  1. A group's generation grows by one with each completed join phase.
//  2. Within a generation, each member gets the assignment of that generation's
//     leader, once it is committed, or none.
//  3. An acknowledged offset commit survives every reload, until the offset is
//     overwritten, deleted or expired. Its retention counts from the commit, and in an
//     empty group from when the last member left, if that was later.
//  4. Only the coordinator generates member ids. A static member's older id is
//     fenced as soon as there is a newer one.
//  5. Replaying the log restores the state that wrote it, except what lives only
//     in memory: join phases, waiting requests, timers.
//  6. Each partition of a consumer group has at most one owner. A member is
//     assigned one only when no other member owns it or has yet to revoke it, and
//     the assignment is stored before it is sent.
//  7. A share group is assigned only partitions whose offsets are initialized, and
//     has at most one change of its offsets in flight. A partition that is added to one of
//     its topics is at offset 0 from then on, even while the group has no members.
//  8. Invariant 6 holds for the active tasks of a streams group. No member is assigned
//     a task that another member of its process holds, in whatever role. A task that
//     only changes its role stays assigned to its member throughout.
//  9. No reader gets an offset whose recorded topic id differs from the known id of the
//     topic that now has its name.
//  10. A partition that is added after a group's first commit in its topic is at offset 0
//     until the group commits there, or that offset is deleted. See added.go.
//  11. With Config.KeepLimits, an offset of a group without members expires only if its log
//     is known to start after it, its topic is gone, its commit had a retention of its
//     own, or the broker has no room for it. See kept.go.
//
// # When records are written
//
// A classic group is written when the leader's assignment arrives, when the last member
// leaves, and when a static member gets a new id. Offsets committed in a transaction take
// effect at its commit marker.
package group
