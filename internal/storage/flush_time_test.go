package storage

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// The manager looks at its logs once a second; flush.ms may be less.
func TestRecordsAreOnTheDiskAfterFlushMs(t *testing.T) {
	for _, ms := range []int{1, 20, 1000, 2500} {
		synctest.Test(t, func(t *testing.T) {
			m, logs := running(t, vfs.NewMem(), 1)
			defer m.Close()
			l := logs[0]
			l.SetConfig(topicConfig(t, "flush.ms", strconv.Itoa(ms)))
			for end := int64(2); end < 200; end += 2 {
				appendPlain(t, l, 1, 1000, "v")
				pass(time.Duration(ms-1) * time.Millisecond)
				appendPlain(t, l, 1, 1000, "v") // does not put it off
				synctest.Wait()
				if l.FlushedOffset() == end {
					t.Fatalf("flush.ms=%d: synced too early", ms)
				}
				pass(time.Millisecond)
				synctest.Wait()
				if l.FlushedOffset() != end {
					t.Fatalf("flush.ms=%d: on the disk up to %d, not %d", ms, l.FlushedOffset(), end)
				}
			}
		})
	}
}

func TestADeletedLogIsNotSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fsys, syncs := countOf(vfs.NewMem(), vfs.OpSync, func(name string) bool { return strings.HasSuffix(name, layout.LogSuffix) })
		m, logs := running(t, fsys, 1)
		logs[0].SetConfig(topicConfig(t, "flush.ms", "20"))
		appendPlain(t, logs[0], 1, 1000, "v")
		must(t, m.Delete(logs[0].tp))
		pass(time.Minute)
		must(t, m.Close())
		if *syncs > 0 {
			t.Errorf("syncs of the deleted log = %d, want 0", *syncs)
		}
	})
}

func TestFlushMessagesCountsRecords(t *testing.T) {
	m := open(t, options(t, vfs.NewMem(), newClock()))
	defer m.Close()
	l := create(t, m, topicConfig(t, "flush.messages", "10"))
	for _, x := range []struct{ n, flushed int64 }{{9, 0}, {1, 10}, {5, 10}, {4, 10}, {1, 20}} {
		appendPlain(t, l, int(x.n), 1000, "v")
		if l.FlushedOffset() != x.flushed {
			t.Errorf("%d records, on the disk up to %d, expected %d", l.EndOffset(), l.FlushedOffset(), x.flushed)
		}
	}
}

func TestAClockThatIsSetBackPutsOffNoSync(t *testing.T) {
	for _, ms := range []string{"1000", "9223372036854775807"} { // with a timer, and with the manager's tick alone
		synctest.Test(t, func(t *testing.T) {
			var back atomic.Int64
			o := options(t, vfs.NewMem(), nil)
			o.Manual, o.Now = false, func() time.Time { return time.Now().Add(-time.Duration(back.Load())) }
			m := open(t, o)
			defer m.Close()
			l := create(t, m, topicConfig(t, "flush.ms", ms))
			appendPlain(t, l, 1, 1000, "v")
			back.Store(int64(time.Hour))
			pass(2 * time.Second)
			synctest.Wait()
			if l.FlushedOffset() != 1 {
				t.Errorf("flush.ms=%s: not on the disk", ms)
			}
		})
	}
}

func TestLogsThatRollTogetherAreFlushedOverABoundedTime(t *testing.T) {
	for _, partitions := range []int{1, 20, 400} {
		synctest.Test(t, func(t *testing.T) {
			m, logs := running(t, vfs.NewMem(), partitions)
			defer m.Close()
			flushedAfter := func(d time.Duration) (n int) {
				pass(d)
				synctest.Wait()
				for _, l := range logs {
					n += int(l.FlushedOffset())
				}
				return n
			}
			for _, l := range logs {
				appendPlain(t, l, 1, 1000, "v")
				roll(t, l)
			}
			if n := flushedAfter(0); n != 1 {
				t.Errorf("%d of %d logs were flushed at once, want 1", n, partitions)
			}
			if n := flushedAfter(2 * min(staggerWindow, time.Duration(partitions)*staggerStep)); n != partitions {
				t.Errorf("only %d of %d logs were flushed in time", n, partitions)
			}
		})
	}
}
