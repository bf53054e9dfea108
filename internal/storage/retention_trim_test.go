package storage

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// stalledLog has one segment. The records below its high watermark are large and an hour old. Those
// above are new, and end two transactions that began below.
type stalledLog struct {
	*testReplica
	disk     *smallDisk
	beforeIO func(vfs.Op) error
}

func noIOFault(vfs.Op) error { return nil }

const (
	stalledHighWatermark = 6
	stalledEnd           = 11
	stalledUncommitted   = "map[committed:7 v last:10 v]"
	fullDiskFree         = 10 << 20
)

func newStalledLog(t *testing.T) *stalledLog {
	s := &stalledLog{testReplica: &testReplica{t: t, fs: vfs.NewMem(), c: newClock()}, beforeIO: noIOFault}
	s.disk = &smallDisk{FS: vfs.NewFaulty(s.fs, func(op vfs.Op, _ string, _ int) error {
		return s.beforeIO(op)
	})}
	s.disk.free.Store(300 << 20)
	s.m = open(t, options(t, s.disk, s.c))
	t.Cleanup(func() { must(t, s.m.Close()) })
	s.l = create(t, s.m, topicConfig(t, "retention.ms", "-1", "segment.ms", "9000000000000"))
	s.l.SetReplicated(true)

	large := strings.Repeat("x", 4096)
	s.produceTxn(1, 0, "begun")
	s.produceTxn(2, 0, "begun")
	for range 2 {
		keyed(t, s.l, record.BatchOptions{}, s.c.Now().UnixMilli(), "a", large, "b", large)
	}
	s.produceTxn(1, 1, "aborted")
	s.produceTxn(2, 1, "committed")
	mark(t, s.l, 1, false)
	mark(t, s.l, 2, true)
	keyed(t, s.l, record.BatchOptions{}, s.c.advance(time.Hour).UnixMilli(), "last", "v")
	s.l.SetHighWatermark(stalledHighWatermark)
	must(t, s.l.checkpoint())
	must(t, s.m.Checkpoint())
	return s
}

func TestAFullDiskFreesTheCommittedPartOfASegment(t *testing.T) {
	for name, c := range map[string]struct {
		free      int64
		retention []string
		deleteTo  int64
		base      int64 // of the first segment afterwards
		blocked   bool
	}{
		"by time":                {free: fullDiskFree, retention: []string{"retention.ms", "1800000"}, base: 6},
		"by size":                {free: fullDiskFree, retention: []string{"retention.bytes", "1"}, base: 6},
		"deleted":                {free: fullDiskFree, deleteTo: 6, base: 6},
		"deleted within a batch": {free: fullDiskFree, deleteTo: 5, base: 4},
		"not expired":            {free: fullDiskFree, retention: []string{"retention.ms", "7200000"}},
		"within the size":        {free: fullDiskFree, retention: []string{"retention.bytes", "4096"}},
		"only compacted":         {free: fullDiskFree, retention: []string{"retention.ms", "1", "cleanup.policy", "compact"}},
		"enough space":           {free: 300 << 20, retention: []string{"retention.ms", "1"}},
		"no room for the copy":   {free: 1 << 20, retention: []string{"retention.ms", "1"}, blocked: true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStalledLog(t)
			_, err := s.l.DeleteRecordsTo(c.deleteTo)
			must(t, err)
			s.l.SetConfig(topicConfig(t, c.retention...))
			s.disk.free.Store(c.free)
			s.m.Tick(s.c.advance(5 * time.Second))
			if got := s.l.UncommittedBlocksCleanup(); c.base == 0 && got != c.blocked {
				t.Errorf("cleanup is blocked: %t", got)
			}
			for range 2 {
				got := [...]int64{s.l.StartOffset(), s.l.segments.First().Base, s.l.HighWatermark(), s.l.EndOffset()}
				want := [...]int64{max(c.base, c.deleteTo), c.base, stalledHighWatermark, stalledEnd}
				if got != want {
					t.Fatalf("start, first base, high watermark and end are %v, want %v", got, want)
				}
				files := list(t, s.fs, s.l.path())
				old := layout.OffsetName(0, layout.LogSuffix)
				if c.base > 0 && (files[old] || files[old+layout.DeletedSuffix]) {
					t.Errorf("the old segment is left in %v", files)
				}
				s.scrub()
				s.wantDamage("")
				s.restart(func() {})
				must(t, s.l.ready())
			}
		})
	}
}

func TestDeletingRecordsTakesNoLastingSpace(t *testing.T) {
	for _, free := range []int64{lowDiskFree, fullDiskFree} {
		for _, delay := range []time.Duration{time.Minute, time.Hour} {
			t.Run(fmt.Sprint(free, " ", delay), func(t *testing.T) {
				s := newStalledLog(t)
				s.l.SetConfig(topicConfig(t, "retention.ms", "-1", "file.delete.delay.ms", fmt.Sprint(delay.Milliseconds())))
				before := s.segmentBytes()
				s.disk.free.Store(free)
				_, err := s.l.DeleteRecordsTo(4)
				must(t, err)

				const step = 10 * time.Minute
				for waited := time.Minute; waited < delay; waited += step {
					s.m.Tick(s.c.advance(step))
					if got := s.segmentBytes(); got != before {
						t.Fatalf("bytes on disk after %v = %d, want the same %d", waited, got, before)
					}
				}

				s.m.Tick(s.c.advance(step))
				if got := s.segmentBytes(); got >= before {
					t.Errorf("bytes on disk after the delay = %d, want under %d", got, before)
				}
			})
		}
	}
}

func TestARestartEndsTheDelayOfATrim(t *testing.T) {
	s := newStalledLog(t)
	before := s.segmentBytes()
	_, err := s.l.DeleteRecordsTo(4)
	must(t, err)

	must(t, s.m.Close())
	s.m = open(t, options(t, s.disk, s.c))
	s.l, _ = s.m.Log(tp0)
	s.l.SetConfig(topicConfig(t, "retention.ms", "-1", "file.delete.delay.ms", "3600000"))
	must(t, s.l.ready())

	s.disk.free.Store(fullDiskFree)
	s.m.Tick(s.c.advance(10 * time.Minute))
	if got := s.segmentBytes(); got >= before {
		t.Errorf("bytes on disk after the restart = %d, want under %d", got, before)
	}
}

// segmentBytes includes the segments that await their removal.
func (s *stalledLog) segmentBytes() (n int64) {
	for name := range list(s.t, s.fs, s.l.path()) {
		if strings.Contains(name, layout.LogSuffix) {
			info, err := s.fs.Stat(s.l.files().Join(name))
			must(s.t, err)
			n += info.Size()
		}
	}
	return n
}

func TestEmptyingALeaderOnAFullDiskFreesItsActiveSegment(t *testing.T) {
	s := newStalledLog(t)
	s.l.SetHighWatermark(stalledEnd)
	_, err := s.l.DeleteRecordsTo(-1)
	must(t, err)
	s.disk.free.Store(fullDiskFree)
	s.m.Tick(s.c.advance(5 * time.Second))
	if size := s.l.Size(); size != 0 {
		t.Errorf("%d bytes are left", size)
	}
}

func TestTheRetentionOfAStalledTieredLogReachesItsHighWatermark(t *testing.T) {
	s := newStalledLog(t)
	for retention, want := range map[time.Duration]int64{time.Minute: stalledHighWatermark, 2 * time.Hour: 0} {
		got, err := s.l.CommittedExpiredBelow(Limits{Ms: retention.Milliseconds(), Bytes: -1, Local: true})
		if err != nil || got != want {
			t.Errorf("a retention of %v expires the offsets below %d (%v), want %d", retention, got, err, want)
		}
	}
}

func TestATrimKeepsASegmentWhoseUncommittedRecordsAreCorrupt(t *testing.T) {
	s := newStalledLog(t)
	patch(t, s.fs, segmentFile(0), func(b []byte) []byte {
		b[len(b)-2] ^= 1
		return b
	})
	s.l.SetConfig(topicConfig(t, "retention.bytes", "1"))
	s.disk.free.Store(fullDiskFree)
	s.m.Tick(s.c.advance(5 * time.Second))
	s.wantDamage("10-10")
	if base := s.l.segments.First().Base; base != 0 {
		t.Errorf("the first segment is at %d", base)
	}
}

//race:off tries a crash at each step
func TestATrimSurvivesACrashAtEachStep(t *testing.T) {
	rng := seed(t)
	s := newStalledLog(t)
	expiring := topicConfig(t, "retention.ms", "1800000")
	s.l.SetConfig(expiring)
	s.disk.free.Store(fullDiskFree)
	var crashes []*vfs.Mem
	s.beforeIO = func(op vfs.Op) error {
		if op == vfs.OpRead || op == vfs.OpStat {
			return nil
		}
		for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.LoseSome} {
			crashes = append(crashes, s.fs.CrashClone(how, rng))
		}
		return nil
	}
	s.m.Tick(s.c.advance(5 * time.Second))
	s.beforeIO = noIOFault

	for i, mem := range crashes {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			disk := &smallDisk{FS: mem}
			disk.free.Store(fullDiskFree)
			o := options(t, disk, s.c)
			o.BootID = "another boot"
			after := &testReplica{t: t, fs: mem, c: s.c, m: open(t, o)}
			defer func() { must(t, after.m.Close()) }()
			after.l, _ = after.m.Log(tp0)
			after.l.SetConfig(expiring)
			after.scrub()
			after.wantDamage("")
			after.m.Tick(s.c.Now().Add(time.Minute))
			if base := after.l.segments.First().Base; base != stalledHighWatermark || after.l.lostTail.atLeast(tailDropped) {
				t.Fatalf("the first segment is at %d, and the log ends at %d", base, after.l.EndOffset())
			}
			for name := range list(t, mem, after.l.path()) {
				if strings.HasSuffix(name, layout.CutSuffix) || strings.HasSuffix(name, layout.TmpSuffix) {
					t.Errorf("%s remains, want it removed", name)
				}
			}
			after.wantCommitted(stalledUncommitted)

			// A new leader may lack the uncommitted records. Both transactions are then open again.
			must(t, after.l.TruncateTo(stalledHighWatermark))
			if open := after.l.mu.producers.OpenTransactions(); len(open) != 2 {
				t.Errorf("open transactions: %v", open)
			}
		})
	}
}

// Another program can take the space that a trim has counted on.
func TestATrimThatRunsOutOfSpaceIsRepeated(t *testing.T) {
	for step, reached := 1, true; reached; step++ {
		reached = false
		t.Run(fmt.Sprint(step), func(t *testing.T) {
			s := newStalledLog(t)
			s.l.SetConfig(topicConfig(t, "retention.ms", "1800000"))
			s.disk.free.Store(fullDiskFree)
			writes := 0
			s.beforeIO = func(op vfs.Op) error {
				if op != vfs.OpWrite {
					return nil
				}
				writes++
				if writes < step {
					return nil
				}
				reached = true
				return syscall.ENOSPC
			}
			s.m.Tick(s.c.advance(5 * time.Second))
			s.beforeIO = noIOFault
			for range 3 {
				s.m.Tick(s.c.advance(5 * time.Second))
			}
			must(t, s.l.Err())
			if base := s.l.segments.First().Base; base != stalledHighWatermark {
				t.Errorf("the first segment is at %d", base)
			}
			s.restart(func() {})
			s.scrub()
			s.wantDamage("")
			s.wantCommitted(stalledUncommitted)
		})
	}
}
