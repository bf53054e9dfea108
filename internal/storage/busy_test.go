package storage

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/manifest"
	"barnabas/internal/sys/vfs"
)

// openRunning opens a manager with its background work, on the clock of a synctest bubble.
func openRunning(t *testing.T, fsys vfs.FS, dirs ...string) *Manager {
	o := options(t, fsys, newClock())
	o.Manual = false
	o.Now = time.Now
	o.Dirs = dirs
	m := open(t, o)
	t.Cleanup(func() { must(t, m.Close()) })
	return m
}

func setClusterDefaults(t *testing.T, m *Manager, properties map[string]string) {
	t.Helper()
	b, err := m.o.Config.With(nil, properties)
	must(t, err)
	m.SetConfig(b)
}

func TestAMoveBetweenDirectoriesOutrunsWritesOnlyUnderAMarkedThrottle(t *testing.T) {
	const key, rate = "replica.alter.log.dirs.io.max.bytes.per.second", "10000"
	const backlog = 10 // seconds at that rate
	for _, marked := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			m := openRunning(t, vfs.NewMem(), "/a", "/b")
			properties := map[string]string{key: rate}
			if marked {
				properties[config.ThrottleMarker(key, rate)] = "true"
			}
			setClusterDefaults(t, m, properties)

			must(t, m.Prefer(tp0, "/a"))
			l, err := m.Create(tp0, wire.UUID{7}, topicConfig(t, "segment.bytes", "11000", "retention.ms", "-1"))
			must(t, err)
			write := func(batches int) {
				for range batches {
					appendPlain(t, l, 1, time.Now().UnixMilli(), strings.Repeat("v", 10_000))
				}
			}
			write(backlog)

			must(t, m.Move(tp0, "/b"))
			seconds := 0
			for ; l.Dir() == "/a" && seconds < 3*backlog; seconds++ {
				<-time.After(time.Second)
				write(4)
			}

			if moved := l.Dir() == "/b"; moved != marked {
				t.Fatalf("moved after %d s = %t, want %t", seconds, moved, marked)
			}
			if marked && (seconds < backlog-2 || seconds > backlog+2) {
				t.Errorf("the move took %d s, want %d", seconds, backlog)
			}
		})
	}
}

func TestCompactionKeepsUpWithWrites(t *testing.T) {
	const keys, valueBytes, seconds = 200, 1000, 240
	const live, perSecond = keys * valueBytes, 10
	synctest.Test(t, func(t *testing.T) {
		disk := &meteredFS{FS: vfs.NewMem()}
		m := openRunning(t, disk, "/d")
		l := create(t, m, topicConfig(t, "cleanup.policy", "compact", "segment.bytes", "50000"))

		var largest int64
		for i := range seconds * perSecond {
			<-time.After(time.Second / perSecond)
			keyed(t, l, record.BatchOptions{}, time.Now().UnixMilli(), fmt.Sprint(i%keys), strings.Repeat("v", valueBytes))
			largest = max(largest, l.Size())
		}

		// Half of the log may be dirty, and the active segment and log.cleaner.backoff.ms add to that.
		if largest > 4*live {
			t.Errorf("largest size = %d, want at most 4 times the %d bytes of live keys", largest, live)
		}
		if read, written := disk.read.Load(), l.AppendedBytes(); read > 4*written {
			t.Errorf("bytes read = %d, want at most 4 times the %d written", read, written)
		}
	})
}

func TestTheScrubberFollowsItsDynamicSettings(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := openRunning(t, vfs.NewMem(), "/d")
		appendPlain(t, create(t, m, topicConfig(t)), 1, time.Now().UnixMilli(), "v")

		const week, minute = "604800000", "60000"
		for _, step := range []struct {
			rate, interval string
			completes      bool
		}{
			{"0", week, false}, {"1", week, false}, {"0", week, false}, {"1", week, false},
			{"1000000", week, true}, {"1000000", week, false}, {"1000000", minute, true},
		} {
			before := m.ScrubStats()[0].Completed
			setClusterDefaults(t, m, map[string]string{"log.scrub.bytes.per.second": step.rate, "log.scrub.interval.ms": step.interval})
			<-time.After(3*scrubPoll + time.Second)
			if completed := m.ScrubStats()[0].Completed.After(before); completed != step.completes {
				t.Errorf("%+v: a pass completed = %t", step, completed)
			}
		}
	})
}

func TestAReadOverItsBudgetKeepsItsCheck(t *testing.T) {
	a := newAgedLog(t, 1000)
	a.restart(func() {
		patch(t, a.disk, segmentFile(0), func(data []byte) []byte {
			data[len(data)/2+15] ^= 1 // the leader epoch of a batch far from the read
			return data
		})
	})

	read := func(budget SpanBudget) error {
		s, err := a.l.ReadForConsumer(0, 2000, a.l.EndOffset(), true, ConsumerRead{Spans: &budget})
		s.Release()
		return err
	}
	if err := read(SpanBudget{spent: manifest.SpanSize}); !errors.Is(err, ErrOverBudget) {
		t.Fatalf("error without a budget = %v, want %v", err, ErrOverBudget)
	}
	if err := read(SpanBudget{}); !a.l.Damaged() {
		t.Errorf("the next read returned %v, and did not find the damage", err)
	}
}
