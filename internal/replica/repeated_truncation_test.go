package replica

import (
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The leader sends its second batch with an epoch that it then disowns, until it has repaired it.
func TestRepeatedTruncationsSlowDownButContinue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, corrupt, sent := newScripted(t), true, 0
		s.epoch = 3
		m := following(t, s, config.LatestIBP)
		s.append(1, "a")
		s.append(3, "b")
		s.look = func(r *kmsg.FetchRequest) {
			s.batches[1].SetLeaderEpoch(3)
			if corrupt && r.ReplicaID != RepairReplicaID && len(r.Topics) > 0 && r.Topics[0].Partitions[0].FetchOffset < 2 {
				s.batches[1].SetLeaderEpoch(2)
				sent++
			}
		}
		s.lead(m, 0)
		elapse(10 * time.Second)
		s.change(func() {
			if corrupt = false; sent > 5 {
				t.Errorf("the batch was fetched %d times", sent)
			}
		})
		elapse(10 * time.Second)
		if got := m.Partition(wire.TopicPartition{Topic: "t"}).log.EpochForOffset(1); got != 3 {
			t.Errorf("the follower has the batch in epoch %d", got)
		}
	})
}
