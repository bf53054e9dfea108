package replica

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
)

// The middle batch has a raised offset on the follower, or on the leader.
func TestAFollowerWhoseLogEndsInsideTheLeadersBatchTruncates(t *testing.T) {
	for _, bases := range [][2]int64{{2, 1}, {1, 2}} {
		synctest.Test(t, func(t *testing.T) {
			s := newScripted(t)
			m := following(t, s, config.LatestIBP)
			s.append(1, "a")
			s.append(1, "b", "c", "d")
			s.lead(m, 0)
			elapse(time.Second)
			log := m.Partition(wire.TopicPartition{Topic: "t"}).Log()
			s.change(func() { s.epoch++ }) // the follower is fenced while both logs are rewritten
			synctest.Wait()
			if err := log.TruncateTo(1); err != nil {
				t.Fatal(err)
			}
			if _, err := log.AppendFollower(batch(t, bases[0], 1, "b", "c", "d")); err != nil {
				t.Fatal(err)
			}
			s.change(func() { s.batches[1] = batch(t, bases[1], 1, "b", "c", "d") })
			s.append(1, "e", "f")
			s.lead(m, 0)
			if elapse(time.Second); log.EndOffset() != bases[0]+3 {
				t.Errorf("%v: the log ends at offset %d before the leader could compare its batch", bases, log.EndOffset())
			}
			elapse(10 * time.Second)
			slice, err := log.Read(1, 1<<20, log.EndOffset(), true)
			if err != nil {
				t.Fatal(err)
			}
			defer slice.Release()
			got := make([]byte, slice.Len)
			if _, err := slice.ReadAt(got, 0); err != nil || !bytes.Equal(got, append(bytes.Clone(s.batches[1]), s.batches[2]...)) {
				t.Errorf("%v: the log differs from the leader's, and ends at offset %d: %v", bases, log.EndOffset(), err)
			}
		})
	}
}
