// Package mover executes the plans of package balance: it paces and throttles moves,
// reports their progress, and elects the preferred leaders. The same [Mover] runs in a
// command, over the Admin API ([Client]), and in the controller (package balancer).
//
// A Mover keeps nothing that a successor needs. It marks the throttles that it sets, and
// a successor takes over the marked throttles and the reassignments that they name. It
// has no lock and belongs to one goroutine. The goroutines of [Snapshot] and [Mover.Step] end with the call.
//
// Invariants:
//  1. A move starts only if a later snapshot than its plan's shows the same replicas,
//     a leader, and every replica that stays in sync. A snapshot can be stale, so a
//     Barnabas controller checks again that there is a leader.
//  2. Reassignments that others started are never changed.
//  3. Throttle rates and replica lists that an operator set are never changed.
//  4. A throttle is set before its move starts, and removed before Progress.Idle.
//  5. A reassignment is canceled only while an original replica is in sync.
//  6. A move applies only to the topic that it was planned for, not to a later one of its name.
//  7. Only a whole snapshot plans, starts or drops a move, or reports a goal as reached.
//     [Mover.Busy] reads less, and only delays the next snapshot.
//  8. A replica is small only while the latest snapshot has its leader's log, and that is small for the
//     current throttle. Any other counts against its brokers' limits, whatever it was when its move started.
//  9. A move starts only if its topic's lists of throttled replicas have room for it within wire.MaxString.
package mover
