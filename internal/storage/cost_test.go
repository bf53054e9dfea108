package storage

import (
	"errors"
	"fmt"
	"io/fs"
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/storage/compact"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/vfs"
)

// meteredFS counts the bytes that are read from its files.
type meteredFS struct {
	vfs.FS
	read atomic.Int64
}

type meteredFile struct {
	vfs.File
	read *atomic.Int64
}

func (m *meteredFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := m.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return meteredFile{file, &m.read}, nil
}

func (f meteredFile) ReadAt(p []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(p, off)
	f.read.Add(int64(n))
	return n, err
}

// agedLog is a log of 1 kB batches in one span.
type agedLog struct {
	t     *testing.T
	disk  *meteredFS
	clock *clock
	m     *Manager
	l     *Log
}

func newAgedLog(t *testing.T, batches int) *agedLog {
	a := &agedLog{t: t, disk: &meteredFS{FS: vfs.NewMem()}, clock: newClock()}
	a.m = open(t, options(t, a.disk, a.clock))
	t.Cleanup(func() { must(t, a.m.Close()) })
	a.l = create(t, a.m, topicConfig(t))
	for range batches {
		a.append()
	}
	return a
}

func (a *agedLog) append() {
	appendPlain(a.t, a.l, 1, a.clock.Now().UnixMilli(), strings.Repeat("v", 1000))
}

// restart calls stopped between a clean shutdown and the next startup.
func (a *agedLog) restart(stopped func()) {
	must(a.t, a.m.Close())
	stopped()
	a.m = open(a.t, options(a.t, a.disk, a.clock))
	a.l = a.m.Logs()[0]
}

func (a *agedLog) read(offset int64, maxBytes int) error {
	s, err := a.l.Read(offset, maxBytes, a.l.EndOffset(), true)
	s.Release()
	return err
}

// costOfNewest returns the bytes that are read in order to serve the newest record.
func (a *agedLog) costOfNewest() int64 {
	before := a.disk.read.Load()
	must(a.t, a.read(a.l.EndOffset()-1, 1<<20))
	return a.disk.read.Load() - before
}

func TestServingTheNewestRecordReadsNoHistory(t *testing.T) {
	const limit = 64 << 10
	for _, batches := range []int{1000, 10_000} {
		t.Run(fmt.Sprint(batches), func(t *testing.T) {
			a := newAgedLog(t, batches)
			a.restart(func() {})
			if cost := a.costOfNewest(); cost > limit {
				t.Errorf("after a restart, %d bytes were read", cost)
			}
			const step = throttle.WarmFor + time.Second
			for age := step; age < 7*24*time.Hour; age += step {
				a.l.dir().recheck.Refill(a.clock.advance(step), 8<<20)
				a.append()
				if cost := a.costOfNewest(); cost > limit {
					t.Fatalf("after %v, %d bytes were read", age, cost)
				}
			}
		})
	}
}

func TestTheScrubberChecksTheSpanThatAReadOfTheNewestRecordLeftOut(t *testing.T) {
	a := newAgedLog(t, 1000)
	a.restart(func() {
		patch(t, a.disk, "/d/t-0/"+layout.OffsetName(0, layout.LogSuffix), func(data []byte) []byte {
			const leaderEpochAt = 15 // which the batch's CRC omits
			data[500*(len(data)/1000)+leaderEpochAt] ^= 1
			return data
		})
	})
	a.l.dir().deferredSpans.enable()
	scrubber := a.m.newScrubber(a.l.dir())
	scrubber.pace = throttle.NewPace(math.MaxInt64) // the clock stands still
	must(t, a.read(999, 1<<20))
	if a.l.Damaged() {
		t.Fatal("the read has checked the whole span")
	}
	must(t, scrubber.checkDeferredSpans())
	if !a.l.Damaged() {
		t.Error("the scrubber found no damage")
	}
}

func TestTheNewestBatchIsVerifiedWithoutItsSpan(t *testing.T) {
	for field, at := range map[string]int{"offset": 7, "epoch": 15, "record": 100} {
		t.Run(field, func(t *testing.T) {
			a := newAgedLog(t, 0)
			must(t, a.l.AssignEpoch(2))
			for range 1000 {
				_, err := a.l.Append(AppendRequest{Records: plain(t, 1, 1, strings.Repeat("v", 1000)), LeaderEpoch: 2, LogAppendTime: -1})
				must(t, err)
			}
			a.restart(func() {
				patch(t, a.disk, "/d/t-0/"+layout.OffsetName(0, layout.LogSuffix), func(data []byte) []byte {
					data[999*(len(data)/1000)+at] ^= 1
					return data
				})
			})
			if err := a.read(999, 1<<20); !errors.Is(err, ErrDamaged) || !a.l.Damaged() {
				t.Errorf("read error = %v, damage = %v; want ErrDamaged and the damage recorded", err, a.l.Damage())
			}
		})
	}
}

func TestTheCleanersMapFitsTheMemoryLimit(t *testing.T) {
	const key, mib = "log.cleaner.dedupe.buffer.size", 1 << 20
	for _, c := range []struct {
		limit      int64
		properties []string
		want       int64
	}{
		{192 * mib, nil, 24 * mib},
		{8192 * mib, nil, 128 * mib},
		{192 * mib, []string{key, fmt.Sprint(48 * mib)}, 48 * mib},
		{192 * mib, []string{key, fmt.Sprint(128 * mib)}, 64 * mib},
	} {
		o := options(t, vfs.NewMem(), newClock())
		o.MemoryLimit, o.Config = c.limit, brokerWith(t, c.properties...)
		m := open(t, o)
		if entries, _ := newCleanerRun(m.cleaner).keys.Limits(); int64(entries) != c.want/compact.EntrySize {
			t.Errorf("%+v: the map has %d bytes", c, entries*compact.EntrySize)
		}
		must(t, m.Close())
	}
}

func TestTheNumberOfCleanersFollowsTheMachine(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		cores      int
		limit      int64
		properties []string
		want       int
	}{
		{2, 64 * gib, nil, 1},
		{16, 64 * gib, nil, 2},
		{128, 64 * gib, nil, 4},
		{128, gib / 4, nil, 1},
		{128, 64 * gib, []string{"log.cleaner.threads", "1"}, 1},
		{128, 64 * gib, []string{"log.cleaner.dedupe.buffer.size", fmt.Sprint(gib)}, 1},
	} {
		m := &Manager{o: Options{Cores: c.cores, MemoryLimit: c.limit}}
		if got := m.cleanerThreads(brokerWith(t, c.properties...)); got != c.want {
			t.Errorf("%+v: cleaner threads = %d, want %d", c, got, c.want)
		}
	}
}
