// Package core is the state machine of the active controller. It holds the
// controller's view of the cluster (brokers, topics, assignments, leaders and ISRs,
// partition and replica states, deletions, reassignments) and turns events into
// effects: ZooKeeper reads and fenced writes, requests to brokers, and replies to
// callers.
//
// It has no I/O, clock, lock or concurrency. The same events in the same order produce
// the same effects, byte for byte. It logs and skips each invalid znode that another
// client wrote, and continues with the rest.
//
// Each event is handled to completion before the next begins. Handlers are sequential
// code, which Machine.handle dispatches. They run in a coroutine: Machine.read and
// Machine.write emit an effect and suspend the handler, Step returns, and the Step that
// brings the results resumes it. Other events are queued meanwhile, so only the time and
// the failure detector's verdict (HealthChanged) can change while a handler waits.
// docs/internals/controller.md follows a failover through the code.
//
// Invariants:
//  1. The leader and ISR in memory are those of the last write or read of the
//     state znode, with its data version. They change only once a write is
//     known to have succeeded.
//  2. A request is emitted after the write that it reflects, in the same event.
//  3. Every leader or ISR change by the controller increments the leader epoch;
//     a change that a leader requested does not (KIP-497).
//  4. A state whose controller_epoch is above this term's is never overwritten:
//     another controller is active, and the term ends.
//  5. An ISR never becomes empty. A leader, if there is one, is in its ISR.
//  6. Slices of replicas and ISRs are replaced, never modified in place:
//     requests and replies share them.
//  7. Effects that come from a map are ordered by topic and partition, or by
//     broker.
//  8. An unverified replica is elected only after all replicas have reported,
//     by an unclean election, in a mixed cluster (see recovery.go), or under invariant 12.
//  9. A reassignment does not finish while its partition has no leader.
//  10. Suspicion changes a partition only if it then has a healthy leader from
//     its ISR, or an eligible one. An unreachable follower leaves the ISR only if
//     that leader cannot reach it either (see suspects.go).
//  11. An eligible replica holds every committed record. It is elected only if no
//     member of the ISR can be (see eligible.go).
//  12. With Config.MajorityWait, the election stops waiting for absent replicas once most
//     replicas are back that were in sync and have only rebooted. If each of them fsynced before
//     it acknowledged, it does not wait at all, with or without the setting (see majority.go).
//  13. A replica that is marked absent has never been told of a leader. So it holds no
//     records, and no election awaits it (see absent.go).
//  14. No handler outlives its term: the end of the term unwinds it where it waits. So a
//     handler must not recover, or defer a change of the machine. Between terms, the
//     machine has no coroutine (see coroutine.go).
//
// # Electing the most complete log
//
// The latest epoch is not always the committed one: a leader of epoch 6 may commit a record
// of epoch 4 at an offset where a short-lived leader of epoch 5 had appended its own. So a
// new leader whose log lacks an epoch after an uncommitted record first saves its lineage
// in ZooKeeper: the last 100 epochs of its log. The epochs that are missing between those,
// or before the leader's own, are superseded. The election counts each log without them,
// and awaits an absent replica that may hold the records they displaced.
//
// A broker that was already down is not awaited, if .barnabas_absent_replicas proves that
// it holds no more. For an unregistered follower, its leader records its own log end
// offset. That counts if the former leader's log still reaches the offset, and the follower
// has not registered since. An unreachable but registered broker could fetch from any
// leader, so all other replicas must have an entry. One that fails together with them,
// before it has left the ISR, is awaited.
package core
