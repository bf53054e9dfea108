package broker

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"barnabas/internal/protocol/record"
)

// A follower returns from a crash with a wrong header in its last batch, which no CRC covers.
func TestAWrongBatchHeaderIsRepairedFromTheOtherReplicas(t *testing.T) {
	c := startRestartable(t, 3)
	c.makeTopic("t", 1)
	c.inSync("t", 1, 3)
	segment := func(i int) string { return filepath.Join(c.dirs[i], "t-0", "00000000000000000000.log") }
	for _, corrupt := range []func(record.Batch){
		func(b record.Batch) { b.SetBaseOffset(b.BaseOffset() + 4) },
		func(b record.Batch) { b.SetLeaderEpoch(b.LeaderEpoch() + 64) },
	} {
		c.produceBatches(3)
		leader := int(c.partitionState(0).Leader) - 1
		follower := 1 + leader%2
		c.stop(follower)
		c.produceBatches(7)
		editFile(t, segment(follower), func(b []byte) []byte {
			var last record.Batch
			for s := record.Split(b); s.Next(); {
				last = s.Batch()
			}
			corrupt(last)
			return b
		})
		for _, file := range []string{".kafka_cleanshutdown", "recovery-point-offset-checkpoint"} {
			if err := os.Remove(filepath.Join(c.dirs[follower], file)); err != nil {
				t.Fatal(err)
			}
		}
		c.start(follower)
		until(t, "the segments are equal", func() bool {
			want, _ := os.ReadFile(segment(leader))
			got, _ := os.ReadFile(segment(follower))
			return len(want) > 0 && bytes.Equal(got, want)
		})
		c.inSync("t", 1, 3)
	}
}
