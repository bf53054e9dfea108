package membership

import (
	"context"
	"errors"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// PrepareStop precedes a StopReplica request, and sets aside the logs that it must not delete.
// A follower saves the records that its leader has lost only when it truncates, and a
// reassignment can remove it before that.
func (m *Member) PrepareStop(ctx context.Context, r *kmsg.StopReplicaRequest, replicas *replica.Manager) error {
	var removals []removal
	for _, l := range replicas.RemovedBy(r) {
		removals = append(removals, removal{TopicPartition: l.Log.Partition(), topicID: l.Log.TopicID(), local: l})
	}
	if len(removals) == 0 {
		return nil
	}
	facts, err := m.readRemovalFacts(ctx, removals)
	if err != nil {
		return err
	}
	if replicas.CheckController(r.ControllerEpoch, r.BrokerEpoch) != wire.None {
		return nil // StopReplica rejects the request
	}
	for i, removed := range removals {
		if facts[i].mayHoldLostRecords(replicas.MatchedEpoch(removed.TopicPartition)) {
			// The logs are independent, so each is set aside even after another has failed.
			err = errors.Join(err, replicas.SetAsideLeftover(removed.local))
		}
	}
	return err
}

// mayHoldLostRecords reports whether a log has not been compared with a leader's since a possible loss.
func (f removalFacts) mayHoldLostRecords(matchedEpoch int32) bool {
	switch {
	case f.topicDeleted:
		return false
	case f.state != nil && f.state.RecoveryState == znode.Recovering:
		return true // the leader may not have saved its loss yet
	}
	return f.possibleLoss && max(matchedEpoch, f.logEpoch) < f.lossEpoch
}
