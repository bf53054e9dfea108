package replica

import (
	"errors"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A follower that loses its ZooKeeper session outside the ISR stays in its leader
// epoch, and tombstones expire without it.
func TestFollowerDetectsAnExpiryAfterItsFirstCheck(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.LatestIBP)
	s.change(func() { s.batches, s.hw = []record.Batch{batch(t, 0, 1, "deleted"), batch(t, 5, 1, "kept")}, 6 })
	s.lead(m, 0)
	s.untilCopied(m, 0)
	s.change(func() {
		s.batches, s.hw = []record.Batch{s.batches[1], batch(t, 10, 1, "new")}, 11
		s.compaction = wire.Compaction{Expired: 8, Cleaned: 10}
	})
	s.untilCopied(m, 0)
}

// The leader records an expiry before its cleaner swaps the segment in, and may stop in between.
func TestFollowerDetectsAnExpiryThatWasAnnouncedBeforeItsFirstCheck(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.LatestIBP)
	s.change(func() {
		s.batches, s.hw = []record.Batch{batch(t, 0, 1, "deleted"), batch(t, 5, 1, "kept")}, 6
		s.compaction = wire.Compaction{Expired: 8, Cleaned: 6}
	})
	s.lead(m, 0)
	s.untilCopied(m, 0)
	s.change(func() {
		s.batches, s.hw = []record.Batch{s.batches[1], batch(t, 10, 1, "new")}, 11
		s.compaction.Cleaned = 10
	})
	s.untilCopied(m, 0)
}

func TestTombstonesAwaitOnlyOnlineReplicas(t *testing.T) {
	s := newScripted(t)
	m, tp := following(t, s, config.LatestIBP), wire.TopicPartition{Topic: "t"}
	leading := state(0, 1, 1, 1, 2)
	leading.ISR = []int32{1}
	m.ApplyLeaderAndISR(&kmsg.LeaderAndISRRequest{Version: 7, BrokerEpoch: -1, TopicStates: []kmsg.LeaderAndISRRequestTopicState{
		{Topic: "t", TopicID: s.id, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{leading}}}})
	for _, offline := range []bool{false, true} {
		m.cluster.Offline = func(wire.TopicPartition, int32) bool { return offline }
		if got := m.MayExpireTombstones(tp); got != offline {
			t.Errorf("follower offline: %t, tombstones may expire: %t", offline, got)
		}
	}
}

func TestTombstonesAwaitALaggingReplicaForABoundedTime(t *testing.T) {
	s := newScripted(t)
	m, tp := following(t, s, config.LatestIBP), wire.TopicPartition{Topic: "t"}
	leading := state(0, 1, 1, 1, 2)
	leading.ISR = []int32{1}
	m.ApplyLeaderAndISR(&kmsg.LeaderAndISRRequest{Version: 7, BrokerEpoch: -1, TopicStates: []kmsg.LeaderAndISRRequestTopicState{
		{Topic: "t", TopicID: s.id, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{leading}}}})
	p := m.Partition(tp)
	short := *p.log.Config()
	short.DeleteRetentionMs = 1000
	p.log.SetConfig(&short)
	for seconds, want := range map[time.Duration]bool{0: false, 90: true, 150: false, 200: false, 300: true, 400: false} {
		since := m.o.Now().Add(-seconds * time.Second)
		p.repair.tombstonesHeld.Store(&since)
		if got := m.MayExpireTombstones(tp); got != want {
			t.Errorf("after %d s, tombstones may expire: %t", seconds, got)
		}
	}
}

// The cleaner removed "old" in favor of records that the next leader never had.
func TestFollowerThatDivergesInItsCompactedRangeCopiesTheLogAgain(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.LatestIBP)
	first := batch(t, 0, 1, "first")
	s.change(func() {
		s.batches, s.hw = []record.Batch{first, batch(t, 2, 1, "new")}, 3
		s.compaction = wire.Compaction{Cleaned: 3}
	})
	s.lead(m, 0)
	s.untilCopied(m, 0)
	s.change(func() {
		s.batches, s.hw, s.epoch = []record.Batch{first, batch(t, 1, 1, "old")}, 2, 3
		s.compaction = wire.Compaction{}
	})
	s.lead(m, 0)
	s.untilCopied(m, 0)
}

func TestLeaderClosesAGapThatATruncationLeft(t *testing.T) {
	s := newScripted(t)
	m := following(t, s, config.LatestIBP)
	s.change(func() { s.batches, s.hw = []record.Batch{batch(t, 0, 1, "first"), batch(t, 5, 1, "lost")}, 6 })
	s.lead(m, 0)
	s.untilCopied(m, 0)
	leading := state(0, 1, 4, 1, 2)
	leading.ISR = []int32{1}
	s.change(func() { s.reject = wire.NotLeaderOrFollower })
	p := m.Partition(wire.TopicPartition{Topic: "t"})
	if err := p.log.TruncateTo(3); err != nil {
		t.Fatal(err)
	}
	m.ApplyLeaderAndISR(&kmsg.LeaderAndISRRequest{Version: 7, BrokerEpoch: -1, TopicStates: []kmsg.LeaderAndISRRequestTopicState{
		{Topic: "t", TopicID: s.id, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{leading}}}})
	p.FetchedNothing(1)
	for p.closingGap.Load() {
		runtime.Gosched()
	}
	if end := p.log.EndOffset(); end != 4 {
		t.Errorf("log end offset %d, want an empty batch at offset 3", end)
	}
}

// The leader has lost the batch after a gap without a sign, and its follower returns late.
func TestAConsumerInAGapAtTheLogEndPreventsNoAdoption(t *testing.T) {
	for name, x := range map[string]struct {
		followerEnd int64
		epoch       int32 // of the batch after the gap
	}{
		"the follower has more": {6, 2},
		"it has nothing more":   {5, 5},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, _ := restartedLeader(t, 0, 1, 2)
				s.change(func() { s.batches[2] = batch(t, 5, 2, "v") })
				m, tp := following(t, s, config.LatestIBP), wire.TopicPartition{Topic: "t"}
				log, err := m.o.Storage.Create(tp, s.id, nil)
				if err != nil {
					t.Fatal(err)
				}
				_, err = log.AppendFollower(slices.Concat(s.batches...))
				if err = errors.Join(err, log.TruncateTo(5)); err != nil {
					t.Fatal(err)
				}
				leads := state(0, 1, 5, 1, 2)
				leads.ISR = []int32{1}
				apply(t, m, 7, 1, s.id, leads)
				p, settings := m.Partition(tp), *log.Config()
				settings.Compact = true
				log.SetConfig(&settings)
				elapse(comparisonWait)
				p.ConsumerFetchedNothing(2)
				elapse(time.Second)
				p.Compare(2, 2, x.followerEnd)
				elapse(time.Second)
				p.ConsumerFetchedNothing(2)
				elapse(time.Second)
				if end, _ := p.log.LogEnd(); end.Offset != 6 || end.Epoch != x.epoch {
					t.Errorf("the log ends at %+v, want offset 6 in epoch %d", end, x.epoch)
				}
			})
		})
	}
}

// A tombstone that expired in the gap may have deleted a key that the leader still has.
func TestAdoptionAcrossACompactionGap(t *testing.T) {
	for name, x := range map[string]struct {
		compact      bool
		expired, end int64
	}{
		"no tombstone has expired":         {true, 0, 6},
		"one has expired in the gap":       {true, 4, 2},
		"the topic is no longer compacted": {false, 0, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s, all := restartedLeader(t, 1, 1, 2)
				p := all[0]
				settings := *p.log.Config()
				settings.Compact = x.compact
				p.log.SetConfig(&settings)
				s.change(func() {
					s.batches[2], s.compaction = batch(t, 5, 2, "v"), wire.Compaction{Expired: x.expired, Cleaned: 5}
					s.versions = append(s.versions, kmsg.ApiVersionsResponseApiKey{ApiKey: kmsg.OffsetForLeaderEpoch.Int16(), MaxVersion: flexibleEpochVersion})
				})
				p.Compare(2, 2, 6)
				elapse(time.Second)
				if end := p.log.EndOffset(); end != x.end || p.Comparing() {
					t.Errorf("the log ends at %d, want %d; comparing: %t", end, x.end, p.Comparing())
				}
			})
		})
	}
}

// The leader's repair has brought a deleted key back, from a replica that had compacted less.
func TestFollowerNoticesThatItsLeaderIsCompactedLess(t *testing.T) {
	for name, gap := range map[string]int64{"at a gap": 1, "after an error": 0, "without a gap": 0} {
		t.Run(name, func(t *testing.T) {
			s := newScripted(t)
			m := following(t, s, config.LatestIBP)
			s.change(func() {
				s.batches, s.hw, s.compaction = []record.Batch{batch(t, 1, 1, "kept")}, 2, wire.Compaction{Cleaned: 10}
			})
			s.lead(m, 0)
			s.untilCopied(m, 0)
			if name == "after an error" {
				s.change(func() { s.reject, s.requests = wire.KafkaStorageError, nil })
				s.untilFetches(func(*kmsg.FetchRequest) bool { return true })
			}
			s.change(func() {
				s.batches, s.hw = append(s.batches, batch(t, 2+gap, 1, "deleted")), 3+gap
				s.reject, s.compaction.Cleaned = wire.None, 2
			})
			s.untilCopied(m, 0)
			if got := m.Partition(wire.TopicPartition{Topic: "t"}).log.Compaction(); got.Cleaned != 2 {
				t.Errorf("the follower reports %+v, so it would not copy the log again when the tombstone expires", got)
			}
		})
	}
}
