package storage

import (
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/vfs"
)

// powerLossesDuring calls check with what a power loss may leave of a durable log of 14
// records, at each rename and directory fsync of remove and after it.
func powerLossesDuring(t *testing.T, replicated bool, remove func(*Log) error, check func(*Log)) {
	var crashes []*vfs.Mem
	mem, rng, armed := vfs.NewMem(), seed(t), false
	crash := func() {
		for range 3 {
			crashes = append(crashes, mem.CrashClone(vfs.LoseSome, rng))
		}
	}
	m := open(t, options(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
		if armed && (op == vfs.OpRename || op == vfs.OpSyncDir) {
			crash()
		}
		return nil
	}), newClock()))
	defer m.Close()
	l := create(t, m, topicConfig(t, "segment.bytes", "300", "retention.ms", "1"))
	l.SetReplicated(replicated)
	for range 14 {
		appendPlain(t, l, 1, 1000, "v")
	}
	must(t, l.checkpoint())
	l.SetHighWatermark(14)
	armed = true
	must(t, remove(l))
	armed = false
	crash()
	for _, crashed := range crashes {
		after := reopenAfter(t, crashed, l.Config())
		start, end := after.StartOffset(), after.EndOffset()
		if n := len(readAll(t, after, start, end, 1<<20)); int64(n) != end-start {
			t.Fatalf("replicated %v: %d records in [%d, %d)", replicated, n, start, end)
		}
		check(after)
	}
}

func TestPowerLossDuringRetentionLeavesASuffix(t *testing.T) {
	for _, replicated := range []bool{false, true} {
		powerLossesDuring(t, replicated, func(l *Log) error { return l.retain(2000) }, func(l *Log) {
			if l.EndOffset() != 14 {
				t.Fatalf("replicated %v: the log ends at %d", replicated, l.EndOffset())
			}
		})
	}
}

func TestPowerLossDuringTruncationLeavesAPrefix(t *testing.T) {
	powerLossesDuring(t, true, func(l *Log) error { return l.TruncateTo(2) }, func(l *Log) {
		if l.StartOffset() != 0 || l.EndOffset() < 2 {
			t.Fatalf("log spans offsets %d to %d, want 0 to at least 2", l.StartOffset(), l.EndOffset())
		}
	})
}

//race:off tries a fault at each step
func TestPowerLossWhileSkippingAdvertisesNoDeletion(t *testing.T) {
	for _, shared := range []int64{0, 2, 20} {
		skip := func(l *Log) error {
			must(t, l.TruncateTo(min(shared, 2))) // a follower sets aside what was not deleted
			return l.SkipTo(40, shared, nil)
		}
		powerLossesDuring(t, true, skip, func(l *Log) {
			if l.SharedStart() > shared || l.Damaged() {
				t.Fatalf("the log tells other replicas %d, want %d; damaged: %v", l.SharedStart(), shared, l.Damaged())
			}
		})
	}
}

func TestPowerLossWhileSkippingKeepsTheLeadersProducers(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	leader := create(t, m, topicConfig(t))
	idempotent := record.BatchOptions{Producer: &record.Producer{ID: 7}}
	_, err := leader.AppendFollower(batch(t, idempotent, 40, 1000, "v"))
	must(t, err)
	producers, err := leader.ProducersAt(40)
	must(t, err)
	skip := func(l *Log) error {
		must(t, l.TruncateTo(2))
		return l.SkipTo(40, 40, producers)
	}
	powerLossesDuring(t, true, skip, func(l *Log) {
		if skipped, known := l.EndOffset() == 40, l.mu.producers.Len() == 1; skipped != known {
			t.Fatalf("the log ends at %d and has %d producers", l.EndOffset(), l.mu.producers.Len())
		}
	})
}

// The cleaner's checkpoint for the earlier records must not explain a gap in the new ones.
func TestTornTailAfterTruncatingACompactedLog(t *testing.T) {
	for name, empty := range map[string]func(*Log, int64) error{"truncate": (*Log).TruncateTo, "restart": (*Log).TruncateFullyAndStartAt} {
		mem := vfs.NewMem()
		m := open(t, options(t, mem, newClock()))
		l := markedLog(t, m, "cleanup.policy", "compact")
		for range 13 {
			appendPlain(t, l, 1, 1000, "v")
		}
		l.SetHighWatermark(14)
		cleanAll(t, m)
		must(t, l.dir().saveCleaned(true))
		must(t, empty(l, 0))
		for offset := range int64(10) {
			_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: offset, LeaderEpoch: 1}, 1, 1000, "v"))
			if must(t, err); offset == 0 {
				must(t, l.checkpoint())
			}
		}
		syncNewest(t, mem, l)
		if after := reopenAfter(t, mem.CrashClone(vfs.LoseUnsynced, nil), l.Config()); after.EndOffset() != 1 {
			t.Errorf("%s: the log ends at %d", name, after.EndOffset())
		}
		must(t, m.Close())
	}
}
