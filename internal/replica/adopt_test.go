package replica

import (
	"context"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// elapse advances the fake clock of a synctest bubble.
func elapse(d time.Duration) {
	<-time.After(d)
	synctest.Wait() // other timers may be due at the same instant
}

// restartedLeader makes broker 1 the leader in epoch 5 of partitions that it has stored,
// with one record of each of the epochs. Their follower is s, which has those and one more
// of epoch 2.
func restartedLeader(t *testing.T, partitions int32, epochs ...int32) (s *scripted, all []*Partition) {
	t.Helper()
	s = newScripted(t)
	s.epoch, s.versions = 5, []kmsg.ApiVersionsResponseApiKey{{ApiKey: kmsg.Fetch.Int16(), MaxVersion: divergenceVersion}}
	for _, epoch := range append(epochs, 2) {
		s.append(epoch, "v")
	}
	m := following(t, s, config.LatestIBP)
	for i := range partitions {
		tp := wire.TopicPartition{Topic: "t", Partition: i}
		log, err := m.o.Storage.Create(tp, s.id, nil)
		for j := 0; err == nil && j < len(epochs); j++ {
			_, err = log.AppendFollower(s.batches[j])
		}
		if err != nil {
			t.Fatal(err)
		}
		leads := state(i, 1, 5, 1, 2)
		leads.ISR = []int32{1}
		apply(t, m, 7, 1, s.id, leads)
		all = append(all, m.Partition(tp))
	}
	return s, all
}

// Otherwise a replica with further records of epoch 1 would keep them in place of those
// of epoch 2.
func TestAdoptionKeepsTheStartOfTheLastEpoch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := restartedLeader(t, 1, 1, 2, 2)
		all[0].Compare(2, 2, 4)
		elapse(time.Second)
		for epoch, want := range map[int32]int64{1: 1, 2: 4, 5: 4} {
			if got := all[0].log.EndOffsetForEpoch(epoch); got != (storage.EpochEnd{Epoch: epoch, EndOffset: want}) {
				t.Errorf("epoch %d ends at %+v, want offset %d", epoch, got, want)
			}
		}
	})
}

// The follower has a record of epoch 1 where the leader had one of epoch 2.
func TestEmptiedLogAdoptsNothingFromADivergedFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 1, 1, 2)
		p := all[0]
		s.change(func() { s.batches = s.batches[:1] })
		s.append(1, "v")
		s.append(3, "v")
		p.mu.Lock()
		p.mu.comparison.offers = []offer{{2, 3, 3}} // without waking adoptOffers yet
		p.mu.Unlock()
		if _, err := p.log.DeleteRecordsTo(2); err != nil {
			t.Fatal(err)
		}
		p.Compare(2, 3, 3)
		elapse(time.Second)
		if end := p.log.EndOffset(); end != 2 || p.Comparing() {
			t.Errorf("the log ends at %d; comparing: %t", end, p.Comparing())
		}
	})
}

// Retention or DeleteRecords had emptied all replicas before the lost record was written.
func TestEmptiedLogAdoptsFromAFollowerWithTheSameStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 1, 1, 2)
		p := all[0]
		s.change(func() { s.start = 2 })
		if _, err := p.log.DeleteRecordsTo(2); err != nil {
			t.Fatal(err)
		}
		p.Compare(2, 2, 3)
		elapse(time.Second)
		if end := p.log.EndOffset(); end != 3 {
			t.Errorf("the log ends at %d", end)
		}
	})
}

// unresponsive is a peer.Dialer whose connections nobody reads.
type unresponsive struct{}

func (unresponsive) Dial(context.Context, string) (net.Conn, error) {
	near, _ := net.Pipe()
	return near, nil
}

func TestUnresponsiveFollowerHoldsAppendsForOneTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, all := restartedLeader(t, 3, 2)
		all[0].m.cluster.Dialer = unresponsive{}
		elapse(comparisonWait)
		for _, p := range all {
			p.mu.Lock()
			p.mu.comparison.offers = []offer{{2, 2, 2}}
			p.mu.Unlock()
		}
		all[0].Compare(2, 2, 2)
		elapse(adoptTimeout + time.Second)
		for _, p := range all {
			if p.Comparing() {
				t.Errorf("%s still rejects appends", p.TopicPartition)
			}
		}
	})
}

func TestLongAdoptionDoesNotHoldOtherPartitions(t *testing.T) {
	const long = 10 * adoptFetches
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 2, 2)
		began := map[int32]int{} // the number of each partition's first fetch
		s.change(func() {
			s.look = func(r *kmsg.FetchRequest) { // each fetch returns one batch
				part := r.Topics[0].Partitions[0]
				s.batches = append(s.batches[:0], batch(t, part.FetchOffset, 2, "v"))
				if began[part.Partition] == 0 {
					began[part.Partition] = len(s.requests)
				}
			}
		})
		for _, p := range all {
			p.mu.Lock()
			p.mu.comparison.offers = []offer{{2, 2, long}}
			p.mu.Unlock()
		}
		all[0].Compare(2, 2, long)
		elapse(time.Second)
		s.change(func() {
			for _, p := range all {
				if end := p.log.EndOffset(); end != long || began[p.Index] > long/2 {
					t.Errorf("%s ends at %d, and began with fetch %d", p.TopicPartition, end, began[p.Index])
				}
			}
		})
	})
}

func TestProducersWaitOnlyForAShortComparison(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 1, 2)
		p := all[0]
		want := func(when string, delays bool) {
			t.Helper()
			if p.DelaysAppend(false) != delays {
				t.Errorf("%s: delays appends: %t", when, !delays)
			}
		}
		want("after the election", true)
		elapse(2 * MaxAppendDelay)
		want("without an offer", false)
		s.change(func() {
			s.look = func(r *kmsg.FetchRequest) { // each fetch returns one batch
				s.batches = append(s.batches[:0], batch(t, r.Topics[0].Partitions[0].FetchOffset, 2, "v"))
			}
		})
		p.Compare(2, 2, 1<<40)
		want("after a late offer", true)
		elapse(MaxAppendDelay)
		if want("during a long copy", false); !p.Comparing() {
			t.Error("Comparing = false during a long copy, want true")
		}
	})
}

// The epoch of the leader's only batch was raised from 1, and has won the election.
func TestAnOnlyBatchTakesTheEpochOfALongerLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 1, 3)
		s.change(func() { record.Batch(s.batches[0]).SetLeaderEpoch(1) })
		all[0].Compare(2, 2, 2)
		elapse(time.Second)
		if log := all[0].log; log.EndOffset() != 2 || log.EpochForOffset(0) != 1 {
			t.Errorf("the log ends at %d, and begins in epoch %d", log.EndOffset(), log.EpochForOffset(0))
		}
	})
}

// Another follower has supplied the last batch, with a raised epoch.
func TestAnAdoptedLastBatchTakesTheEpochOfAnEquallyLongLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, all := restartedLeader(t, 1, 2)
		p := all[0]
		p.mu.Lock()
		p.mu.comparison.offers = []offer{{2, 2, 2}} // without waking adoptOffers yet
		p.mu.Unlock()
		raised := record.Batch(slices.Clone(s.batches[1]))
		raised.SetLeaderEpoch(3)
		if err := p.appendAdopted(raised, 5, nil); err != nil {
			t.Fatal(err)
		}
		p.m.offered <- struct{}{}
		elapse(time.Second)
		if p.log.EndOffset() != 2 || p.log.EpochForOffset(1) != 2 {
			t.Errorf("the log ends at %d, in epoch %d", p.log.EndOffset(), p.log.EpochForOffset(1))
		}
	})
}

// A transaction coordinator must not repeat markers from a log that a follower may continue.
func TestARestartedLogIsConfirmedOnlyByItsWholeISR(t *testing.T) {
	for name, followersEnd := range map[string]int64{"equal": 1, "longer": 2} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, all := restartedLeader(t, 1, 2)
				p := all[0]
				s.change(func() { s.epoch = 6 })
				apply(t, p.m, 7, 1, s.id, state(0, 1, 6, 1, 2))
				loaded := p.View()

				elapse(comparisonWait)
				if p.Comparing() || p.ConfirmedSince(loaded) {
					t.Fatalf("before the follower's report: comparing = %t, confirmed = %t; want neither", p.Comparing(), p.ConfirmedSince(loaded))
				}

				p.Compare(2, 2, followersEnd)
				elapse(time.Second)
				if got, want := p.ConfirmedSince(loaded), name == "equal"; got != want {
					t.Errorf("the log as it was loaded: confirmed = %t, want %t", got, want)
				}
				if !p.ConfirmedSince(p.View()) {
					t.Error("the log is not confirmed after the comparison")
				}
			})
		})
	}
}
