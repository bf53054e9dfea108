package storage

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Each log is read only once the other is, too.
func TestLogsAreRecoveredAtTheSameTime(t *testing.T) {
	s := newScene(t)
	must(t, s.fs.Mkdir("/d/t-1", 0o755))
	for name := range list(t, s.fs, part) {
		must(t, vfs.WriteFile(s.fs, "/d/t-1/"+name, readFile(t, s.fs, part+"/"+name), 0o644))
	}
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		come, both := map[string]bool{}, make(chan struct{})
		o := options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
			if op != vfs.OpRead || !strings.HasSuffix(name, logSuffix) {
				return nil
			}
			mu.Lock()
			if partDir := filepath.Dir(name); !come[partDir] {
				if come[partDir] = true; len(come) == 2 {
					close(both)
				}
			}
			mu.Unlock()
			select {
			case <-both:
				return nil
			case <-time.After(time.Hour):
				return errors.New("the other log is not read meanwhile")
			}
		}), newClock())
		o.Config = brokerWith(t, "num.recovery.threads.per.data.dir", "2")
		m := open(t, o)
		for _, l := range m.Logs() {
			if l.EndOffset() != s.end {
				t.Error(l.tp, l.EndOffset(), l.Err())
			}
		}
		must(t, m.Close())
	})
}

// A log that takes long to check, here from a disk on which each read takes two
// seconds, is told of while it does.
func TestRecoveryLogsProgress(t *testing.T) {
	s := newScene(t)
	s.forgetRecoveryPoint(t)
	var size int
	for i := range s.bases {
		size += len(readFile(t, s.fs, s.name(i, logSuffix)))
	}
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		o := options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpRead && strings.HasSuffix(name, logSuffix) {
				pass(2 * time.Second)
			}
			return nil
		}), newClock())
		o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
		m := open(t, o)
		last, told := -1, 0
		for _, line := range strings.Split(lines.String(), "\n") {
			_, progress, ok := strings.Cut(line, `msg="log recovery in progress" done=0 logs=1 partition=t-0 `)
			if !ok {
				continue
			}
			var done, of int
			if _, err := fmt.Sscanf(progress, `bytes=%d total_bytes=%d`, &done, &of); err != nil || of != size || done < last || done > size {
				t.Errorf("%s after %d of %d bytes: %v", line, last, size, err)
			}
			last, told = done, told+1
		}
		if told < 3 || last <= 0 {
			t.Errorf("told %d times:\n%s", told, &lines)
		}
		must(t, m.Close())
	})
}

// The batches know their offsets, whatever the segment's file is called and
// wherever recovery begins. Apache Kafka 3.9.1 keeps such a name if it can, and
// else does not start.
func TestARenamedSegmentKeepsItsOffsets(t *testing.T) {
	for _, records := range []int{1, 5} {
		for _, batches := range []int{1, 2, 7} { // in the segment that is renamed
			for _, flushed := range []int{0, 10, 10 + batches} {
				for _, by := range []int64{-2, -1, 1, 2, 1000} {
					mem, c := vfs.NewMem(), newClock()
					m := open(t, options(t, mem, c))
					l := create(t, m, nil)
					for i := range 10 + batches {
						if i == 10 {
							roll(t, l)
						}
						if i == flushed {
							must(t, l.checkpoint())
						}
						appendPlain(t, l, records, 1000, "v")
					}
					if flushed == 10+batches {
						must(t, l.checkpoint())
					}
					must(t, m.Checkpoint())
					want, base := readAll(t, l, 0, l.EndOffset(), 1), int64(10*records)
					clone := mem.CrashClone(vfs.KillProcess, nil)
					must(t, m.Close())
					must(t, clone.Rename(filepath.Join(part, offsetName(base, logSuffix)), filepath.Join(part, offsetName(base+by, logSuffix))))
					m = open(t, options(t, clone, c))
					l, _ = m.Log(tp0)
					if got := readAll(t, l, 0, l.EndOffset(), 1); !slices.Equal(got, want) {
						t.Errorf("%d batches of %d, %d flushed, renamed by %d: %d records of %d, up to %d", batches, records, flushed, by, len(got), len(want), l.EndOffset())
					}
					must(t, m.Close())
				}
			}
		}
	}
}

// A damaged offset does not name a segment: what is behind the batch tells that the
// name is right, also where compaction left a gap in front.
func TestACorruptFirstOffsetRenamesNoSegment(t *testing.T) {
	for _, batches := range []int64{1, 2} { // behind the damaged one
		mem, c := vfs.NewMem(), newClock()
		m := open(t, options(t, mem, c))
		l := create(t, m, topicConfig(t, "cleanup.policy", "compact"))
		add := func(base int64) {
			t.Helper()
			_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: base}, 5, 1000, "v"))
			must(t, err)
		}
		add(0)
		l.lockIdle()
		err := l.rollLocked(200, 1000)
		l.mu.Unlock()
		must(t, err)
		must(t, l.checkpoint())
		must(t, m.Checkpoint())
		for i := range 1 + batches {
			add(200 + 5*i)
			if i == 0 && batches == 1 {
				roll(t, l) // the next segment's name tells it
			}
		}
		want := readAll(t, l, 0, l.EndOffset(), 1)
		clone := mem.CrashClone(vfs.KillProcess, nil)
		must(t, m.Close())
		patch(t, clone, filepath.Join(part, offsetName(200, logSuffix)), func(b []byte) []byte { b[7] = 136; return b })
		m = open(t, options(t, clone, c))
		l, _ = m.Log(tp0)
		if got := readAll(t, l, 0, l.EndOffset(), 1); !slices.Equal(got, want) {
			t.Errorf("%d batches behind: %v", batches, got)
		}
		must(t, m.Close())
	}
}

// A clean shutdown does not vouch for a directory that was put there later, whatever its
// files' times.
func TestARestoredDirectoryIsNotTakenForWhatAShutdownLeft(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{filepath.Join(dir, "logs")}
	partDir, saved := filepath.Join(dir, "logs", tp0.String()), filepath.Join(dir, "saved")
	for _, records := range []int{2, 3} {
		m := open(t, o)
		l, ok := m.Log(tp0)
		if !ok {
			l = create(t, m, nil)
		}
		appendPlain(t, l, records, 1000, "v")
		must(t, m.Close())
		if records == 2 {
			must(t, os.CopyFS(saved, os.DirFS(partDir)))
		}
	}
	stopped, err := os.Stat(filepath.Join(dir, "logs", cleanFile))
	must(t, err)
	must(t, os.RemoveAll(partDir))
	must(t, os.Rename(saved, partDir))
	for later := false; !later; { // file systems tell times in steps of some milliseconds
		must(t, os.Chmod(partDir, 0o755))
		info, err := os.Stat(partDir)
		must(t, err)
		later = vfs.Changed(info).After(vfs.Changed(stopped))
	}
	m := open(t, o)
	defer m.Close()
	if l, _ := m.Log(tp0); l.EndOffset() != 2 || l.HighWatermark() > 2 {
		t.Error("the log ends at", l.EndOffset(), "with its high watermark at", l.HighWatermark())
	}
}

func TestALogReportsACorrectedEndOffset(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	m := open(t, o)
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	must(t, m.Close())
	must(t, mem.Remove(filepath.Join(part, offsetName(0, logSuffix)))) // which changes no directory's time in memory
	var told []wire.TopicPartition
	o.OnEndCorrected = func(tp wire.TopicPartition) { told = append(told, tp) }
	m = open(t, o)
	defer m.Close()
	l, _ := m.Log(tp0)
	if l.EndOffset() != 1 {
		t.Fatal("the log was looked at")
	}
	must(t, l.ready())
	m.Tick(c.Now())
	m.Tick(c.Now())
	if l.EndOffset() != 0 || !slices.Equal(told, []wire.TopicPartition{tp0}) {
		t.Error("the log ends at", l.EndOffset(), "told of", told)
	}
}
