package storage

import (
	"strings"
	"testing"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

func TestAPowerLossWhileSegmentsAreMergedIntoAnEmptyOneLeavesNoGap(t *testing.T) {
	disk, clock, rng := vfs.NewMem(), newClock(), seed(t)
	compacted := topicConfig(t, "segment.bytes", "1000", "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0.01")
	options := func(fsys vfs.FS) Options {
		o := fsyncing(t, allTopics, fsys, clock)
		o.Topic = func(string) *config.Topic { return compacted }
		return o
	}
	var crashes []*vfs.Mem
	m := open(t, options(vfs.NewFaulty(disk, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && strings.HasSuffix(name, layout.LogSuffix+layout.SwapSuffix) {
			for range 40 {
				crashes = append(crashes, disk.CrashClone(vfs.ReorderRenames, rng))
			}
		}
		return nil
	})))
	defer m.Close()

	l := create(t, m, compacted)
	for _, size := range []int{100, 100, 900} { // the last replaces the others, and is merged with none
		b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
		b.Append(clock.Now().UnixMilli(), []byte("k"), make([]byte, size))
		set, err := b.Build()
		must(t, err)
		_, err = l.Append(AppendRequest{Records: set, LogAppendTime: -1})
		must(t, err)
		_, err = l.rollForRetention(clock.Now().UnixMilli(), l.EndOffset())
		must(t, err)
	}
	l.SetHighWatermark(l.EndOffset())
	cleanAll(t, m)
	if len(crashes) == 0 {
		t.Fatal("no segment was swapped in")
	}

	for _, crashed := range crashes {
		after := open(t, options(crashed))
		if valuesOf(t, after.Logs()[0])[2] == "" {
			t.Error("the key's latest record is missing")
		}
		must(t, after.Close())
	}
}
