package storage

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"maps"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/segment"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/vfs"
)

// A file of an old segment that can't be opened costs readers its records alone, and
// the broker's log says so, once in a while.
func TestAnUnreadableSegmentIsReported(t *testing.T) {
	s := newScene(t)
	var reject atomic.Bool
	c := newClock()
	o := options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
		if reject.Load() && op == vfs.OpOpen && name == s.name(1, layout.LogSuffix) {
			return syscall.EACCES
		}
		return nil
	}), c)
	var lines bytes.Buffer
	o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
	m := open(t, o)
	defer m.Close()
	l, _ := m.Log(tp0)
	reject.Store(true)
	lines.Reset()
	for range 3 {
		if _, err := l.Read(s.bases[1], 1000, s.end, true); !errors.Is(err, fs.ErrPermission) {
			t.Fatalf("read of the unreadable segment: error = %v, want ErrPermission", err)
		}
		if got := readAll(t, l, s.bases[2], s.end, 1000); int64(len(got)) != s.end-s.bases[2] {
			t.Errorf("records after the unreadable segment = %d, want %d", len(got), s.end-s.bases[2])
		}
	}
	if n := strings.Count(lines.String(), cannotRead); n != 1 {
		t.Errorf("told %d times:\n%s", n, &lines)
	}
	c.advance(logburst.Interval)
	if _, err := l.Read(s.bases[1], 1000, s.end, true); err == nil || !strings.Contains(lines.String(), "suppressed=2") {
		t.Errorf("read error = %v, log = %s; want a failure logged with suppressed=2", err, &lines)
	}
}

// A reader that began before the last appends finds a damaged index after the segment
// was rolled: the rebuilt index has the later records' times, too.
func TestAnIndexThatALateReaderRebuildsIsWhole(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "index.interval.bytes", "1"))
	appendPlain(t, l, 1, 1000, "early")
	appendPlain(t, l, 1, 1000, "early")
	view, segs := l.segments.View(0, 0)
	appendPlain(t, l, 1, 5000, "late")
	roll(t, l)
	appendPlain(t, l, 1, 2000, "next")
	segs[0].Offsets.Replace([]byte{0, 0, 0, 0, 0, 0, 0, 7}) // no batch begins there
	if at, ok, err := segs[0].Locate(1, segs[0].Readable(view)); err != nil || !ok || at.Base != 1 {
		t.Fatalf("Locate(1) = %+v, %t, %v; want the batch at offset 1", at, ok, err)
	}
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	if at, ok, err := l.OffsetForTimestamp(3000); err != nil || !ok || at.Offset != 2 {
		t.Errorf("OffsetForTimestamp(3000) = %+v, %t, %v; want offset 2", at, ok, err)
	}
}

// If the end of the cleaner's output is unreadable, nothing is
// put in its place.
func TestAReadErrorLeavesWhatTheCleanerWasAt(t *testing.T) {
	s := newScene(t)
	b := append(readFile(t, s.fs, s.name(1, layout.LogSuffix)), readFile(t, s.fs, s.name(2, layout.LogSuffix))...)
	must(t, vfs.WriteFile(s.fs, s.name(1, layout.LogSuffix+layout.SwapSuffix), b, 0o644))
	remove(t, s.fs, s.name(1, layout.LogSuffix))
	before := list(t, s.fs, part)
	m := open(t, options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRead && strings.HasSuffix(name, layout.SwapSuffix) {
			return syscall.EIO
		}
		return nil
	}), newClock()))
	if l, _ := m.Log(tp0); !errors.Is(l.Err(), syscall.EIO) {
		t.Errorf("log with an unreadable swap file: error = %v, want EIO", l.Err())
	}
	_ = m.Close() // it says so too
	if after := list(t, s.fs, part); !maps.Equal(after, before) {
		t.Errorf("files after the read error = %v, want them unchanged: %v", after, before)
	}
}

// A read error is no reason to rebuild the indexes, from what can be
// read: retention goes by the newest time in them.
func TestAReadErrorLeavesTheIndexes(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	broken, reads := false, 0
	o := options(t, vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if broken && op == vfs.OpRead && strings.HasSuffix(name, layout.LogSuffix) {
			if reads++; reads != 2 { // a piece of it can be read
				return syscall.EIO
			}
		}
		return nil
	}), c)
	m := open(t, o)
	l := create(t, m, topicConfig(t, "index.interval.bytes", "1"))
	for ts := range int64(10) {
		appendPlain(t, l, 1, 1000*ts, strings.Repeat("v", segment.ScanWindow/4))
	}
	roll(t, l)
	broken = true
	for _, offset := range []int64{0, 8} {
		reads = 0
		if _, err := l.Read(offset, 1000, 10, true); Code(err) != wire.KafkaStorageError { // clients try again, elsewhere
			t.Errorf("failed read at offset %d: error = %v, want KAFKA_STORAGE_ERROR", offset, err)
		}
	}
	broken = false
	must(t, m.Close())
	m = open(t, o)
	defer m.Close()
	l, _ = m.Log(tp0)
	if at, ok, err := l.OffsetForTimestamp(9000); err != nil || !ok || at.Offset != 9 {
		t.Errorf("OffsetForTimestamp(9000) = %+v, %t, %v; want offset 9", at, ok, err)
	}
}

// A start that looks for producers in an old segment goes on without what the disk
// does not give: one file costs no more than it holds.
func TestAStartContinuesWithoutAnUnreadableSegment(t *testing.T) {
	for _, readable := range []int{0, 1} {
		s := newScene(t)
		for name := range list(t, s.fs, part) {
			if strings.HasSuffix(name, layout.SnapshotSuffix) {
				remove(t, s.fs, part+"/"+name)
			}
		}
		reads := 0
		m := open(t, options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpRead && name == s.name(1, layout.LogSuffix) {
				if reads++; reads > readable {
					return syscall.EIO
				}
			}
			return nil
		}), newClock()))
		l, _ := m.Log(tp0)
		if err := l.Err(); err != nil {
			t.Fatalf("readable %v: log error = %v, want none", readable, err)
		}
		if got := readAll(t, l, s.bases[2], s.end, 1000); int64(len(got)) != s.end-s.bases[2] {
			t.Errorf("records after the unreadable segment = %d, want %d", len(got), s.end-s.bases[2])
		}
		must(t, m.Close())
	}
}
