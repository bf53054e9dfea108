package replica

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
)

func TestAPauseWaitsForAdmittedAppendsAndTheirCommit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newSyncingLeader(t, 1, []int32{1, 2}, "log.flush.visible.topics", ".*")
		p := l.partitions[0]
		p.Fetched(&FollowerFetch{Replica: 2, BrokerEpoch: -1, Offset: 1}, 1)
		if got := p.Admit(); got != Admitted {
			t.Fatalf("admission before the pause = %d, want Admitted", got)
		}

		paused := make(chan func(), 1)
		go func() { paused <- p.m.PauseProducers(t.Context()) }()
		stillWaits := func(what string) {
			t.Helper()
			if elapse(10 * handoverPoll); len(paused) > 0 {
				t.Fatalf("PauseProducers has returned before %s", what)
			}
		}
		stillWaits("the admitted append")
		if got := p.Admit(); got != Paused {
			t.Fatalf("admission during the pause = %d, want Paused", got)
		}

		l.append(0, batch(t, 0, 0, "v"))
		p.EndAdmission()
		stillWaits("the leader's fsync")
		l.finishFsync(nil)
		stillWaits("the follower's fetch")
		p.Fetched(&FollowerFetch{Replica: 2, BrokerEpoch: -1, Offset: 2}, 2)

		resume := <-paused
		resume()
		if got := p.Admit(); got != Admitted {
			t.Errorf("admission after the pause = %d, want Admitted", got)
		}
	})
}

func TestTheEndOfReplicationFailsOnlyWritesThatNeedAFollower(t *testing.T) {
	for _, c := range []struct {
		replicas  []int32
		result    wire.Code
		admission Admission
	}{{[]int32{1}, wire.None, Admitted}, {[]int32{1, 2}, wire.NotLeaderOrFollower, Closed}} {
		synctest.Test(t, func(t *testing.T) {
			l := newSyncingLeader(t, 1, c.replicas, "log.flush.visible.topics", ".*")
			p := l.partitions[0]
			l.append(0, batch(t, 0, 0, "v"))
			results := make(ackResults, 1)
			p.Await(2, results, 0)

			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			p.m.StopReplicating(ctx)
			l.finishFsync(nil)

			if got := <-results; got != c.result {
				t.Errorf("result with the replicas %v = %v, want %v", c.replicas, got, c.result)
			}
			if got := p.Admit(); got != c.admission {
				t.Errorf("admission with the replicas %v = %d, want %d", c.replicas, got, c.admission)
			}
		})
	}
}

func TestAFormerLeaderLearnsWhetherItsSuccessorHasItsLastWrite(t *testing.T) {
	for name, successorsEpoch := range map[string]int32{"copied": 0, "replaced": 1} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScripted(t)
				s.epoch = 1
				s.append(successorsEpoch, "v")
				m := following(t, s, config.LatestIBP)
				leads := state(0, 1, 0, 1, 2)
				leads.IsNew = true
				apply(t, m, 7, 1, s.id, leads)
				p := m.Partition(wire.TopicPartition{Topic: "t"})
				if _, err := p.Append(storage.AppendRequest{Records: batch(t, 0, 0, "v"), LogAppendTime: -1}, true); err != nil {
					t.Fatal(err)
				}

				apply(t, m, 7, 1, s.id, state(0, 2, 1, 1, 2))
				elapse(time.Second)
				if hw := p.HighWatermark(); hw != 1 {
					t.Fatalf("the follower's high watermark = %d, want 1", hw)
				}
				if got, want := p.AwaitSuccessor(t.Context(), 0, 1), name == "copied"; got != want {
					t.Errorf("AwaitSuccessor = %t, want %t", got, want)
				}
			})
		})
	}
}
