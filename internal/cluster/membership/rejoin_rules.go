package membership

import (
	"slices"
	"time"

	"barnabas/internal/storage"
	"barnabas/internal/zk/znode"
)

// This file decides what a starting broker does about each of its replicas before it registers
// (invariant 2). It has no I/O. rejoin.go reads the facts, and acts on the decisions.

// intactTimeout bounds the wait for another broker to become controller, for a
// log that shows no sign of loss. That wait only covers undetectable loss, such as
// a restored snapshot. Registered brokers that leave the role vacant have crashed.
const intactTimeout = 3 * time.Second

// replicaFacts is what ZooKeeper says about one replica of the starting broker.
type replicaFacts struct {
	id       int32 // of the starting broker
	state    znode.PartitionState
	eligible []int32 // the eligible leader replicas that still count
	live     []int32 // the other registered brokers
	deleting bool    // the deletion of the topic was requested

	// vacantFor is how long the starting broker has seen no controller.
	vacantFor time.Duration
	// overdue means that it has waited long enough for a dead controller and a dead member of the ISR to expire.
	overdue bool
}

func (f replicaFacts) isEligible() bool { return slices.Contains(f.eligible, f.id) }

// wasComplete reports whether the state lists the replica as in sync or eligible.
func (f replicaFacts) wasComplete() bool { return f.isEligible() || slices.Contains(f.state.ISR, f.id) }

// rejoinStep is what a starting broker does next about a replica.
type rejoinStep string

const (
	leaveAlone      rejoinStep = "leave alone"          // nothing keeps the broker from registering
	awaitController rejoinStep = "await the controller" // read the state again after a pause
	inspectLog      rejoinStep = "inspect the log"      // continue with decideByLog
	trustLog        rejoinStep = "trust the log"        // register, and leave the state znode as it is
	trustInNewEpoch rejoinStep = "trust in a new epoch" // raise the leader epoch first
	markUnverified  rejoinStep = "mark as unverified"   // write the state of decideFence first
)

// decideByState decides whether a replica could be elected for what it held before the restart, and if
// so, whether the broker waits for the controller to prevent that or looks at the log itself.
func decideByState(f replicaFacts) rejoinStep {
	// The broker was down when the partition was created. Its missing log is no loss.
	if slices.Contains(f.state.Absent, f.id) {
		return leaveAlone
	}

	// The partition has a leader, and no controller would take this replica for complete.
	if !f.isEligible() && !electable(f.state, f.id) {
		return leaveAlone
	}

	// Even a log that looks intact leaves the ISR if it can, because a restored snapshot may leave no
	// sign. If that log led, the followers would truncate acknowledged records.
	if expectsRemoval(f) && f.vacantFor < intactTimeout {
		return awaitController
	}
	return inspectLog
}

// decideByLog decides whether a replica that could be elected still counts as complete, given the
// signs of loss in its log.
func decideByLog(f replicaFacts, loss storage.Loss) rejoinStep {
	intact := loss.Reason == ""
	switch {
	case intact && f.state.Leader == f.id:
		// Followers detect divergence by epoch, so a log that was rolled back unnoticed must not
		// continue in the same one.
		return trustInNewEpoch
	case intact:
		return trustLog
	case expectsRemoval(f):
		// Another member of the ISR is registered, so there will be a controller. intactTimeout does
		// not end the wait for a log with a sign of loss.
		return awaitController
	default:
		// No controller will remove the replica. Unmarked, it could lead, and the followers would
		// truncate the records that it has lost.
		return markUnverified
	}
}

// expectsRemoval decides whether a controller will remove the replica from the ISR, so that
// waiting for that has an end.
func expectsRemoval(f replicaFacts) bool {
	switch {
	case f.overdue: // a controller would have done it by now
		return false
	case f.deleting: // the ISRs of such a topic are no longer maintained
		return false
	case f.isEligible(): // no controller ends the eligibility of a broker that is down
		return false
	}
	return controllerWillRemove(f.state, f.live)
}

// logFacts is what the log directories say about a replica that has a sign of loss.
type logFacts struct {
	loss      storage.Loss
	unjudged  storage.Loss // the part of it that FormerISR does not reflect yet
	inherited bool         // Kafka or an early release ran last; see Member.inherited
}

// fenceDecision is the state that marks a replica as unverified, and what follows from that mark.
type fenceDecision struct {
	state znode.PartitionState // with TransactionsEnd unchanged; see spare.go
	// last means that no other replica is complete, so that the loss is the partition's (invariant 13).
	last bool
	// See the fields of Member with these names.
	keptAcknowledged bool
	onlyNewMount     bool
}

// decideFence decides what the state znode says about a replica that may have lost records. The replica
// stops counting as complete, but keeps the evidence that shortens an election or avoids a false report of loss.
//
// The new state has the next leader epoch, and keeps its leader only if that is another registered broker.
// The replica is unverified and no longer eligible. It leaves the ISR unless it is the last member.
//
// log.inherited means that Kafka or an early release ran last on the directories, so that nothing shows
// whether its crash lost the page cache. Unless an earlier startup has judged it, such a replica counts
// as having held every acknowledged record. It never counts as having fsynced them.
func decideFence(f replicaFacts, log logFacts) fenceDecision {
	before := f.state
	after := fenced(before, f.id, f.live)
	after.FormerISR = formerISR(before, after, f.eligible, f.id, log.unjudged)

	// A replica that had all acknowledged records still has them if its sign of loss concerns none of
	// them. Its election would otherwise report a loss, and could abort part of a committed transaction.
	hadAll := hadAllAcknowledged(f, log.inherited)
	keptAll := hadAll && log.loss.Unacknowledged

	// The state znode remembers that across another restart, but only while the partition has no
	// leader. Under a leader, the replica falls behind.
	after.Lossless = withMember(before.Lossless, f.id, keptAll && after.Leader == znode.NoLeader)
	after.Fsynced = withMember(before.Fsynced, f.id, provesFsync(before, after, f.id, log))

	return fenceDecision{
		state:            after,
		last:             f.wasComplete() && leavesNoCompleteReplica(after.ISR, after.Unverified, f.eligible),
		keptAcknowledged: keptAll,
		onlyNewMount:     hadAll && log.loss.OnlyNewMount(),
	}
}

// hadAllAcknowledged decides whether a replica counts as having held every acknowledged record when its broker stopped.
func hadAllAcknowledged(f replicaFacts, inherited bool) bool {
	// An earlier startup has judged the log. The last member stays in the ISR whatever it has lost, so
	// only that startup's verdict counts.
	if slices.Contains(f.state.Unverified, f.id) {
		return slices.Contains(f.state.Lossless, f.id)
	}

	// The first start on Kafka's directories reports no loss for a crash, as Kafka would report none.
	if inherited {
		return true
	}

	// A former member has missed nothing, since the partition has had no leader since it left.
	return f.wasComplete() || slices.Contains(f.state.FormerISR, f.id)
}

// provesFsync decides whether a fence lists a replica in znode.PartitionState.Fsynced. The controller elects
// at once among a majority of that list, so a replica that lacks a committed record must never be in it.
func provesFsync(before, after znode.PartitionState, id int32, log logFacts) bool {
	// newLoss has cleared Loss.Fsynced if the metadata or the directory was restored.
	fsyncedEach := log.loss.Fsynced && !log.inherited
	complete := slices.Contains(after.Lossless, id)

	// Another reboot does not undo what an earlier startup has found.
	doubtedEarlier := slices.Contains(before.Unverified, id) && !slices.Contains(before.Fsynced, id)
	return fsyncedEach && complete && !doubtedEarlier
}
