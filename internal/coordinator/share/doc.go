// Package share is the share coordinator's state machine (KIP-932). It stores which
// records each share group has finished, on behalf of the partition leaders.
//
// A [Machine] holds the share partitions of one partition of __share_group_state. It is a
// coordinator.Machine, without I/O, clock, lock or goroutine. Its records are those of
// Kafka 4.4 (see records.go). The topic is not compacted: the machine periodically writes
// a snapshot of every share partition and has everything before them deleted.
//
// # Invariants
//
//  1. Writes only advance a state: the start offset and delivery counts do not decrease,
//     and a finished record stays finished. They may therefore be delayed, repeated and
//     reordered.
//  2. A write is accepted only from a leader that has read the current state, and has not
//     been followed by a leader of a later epoch.
//  3. Repeating an initialization changes nothing.
//  4. Records are deleted only after the snapshots that replace them are committed.
//     Each replica's log also fsyncs them before it raises its start offset.
//  5. A delayed deletion by a group coordinator does not remove a later initialization.
//  6. The read by which a new leader fences the former ones also drops what the state says
//     about records that are not in its log, so their offsets are delivered again.
//  7. The leader epoch of a state goes back only if ZooKeeper's has, as after a restore.
package share
