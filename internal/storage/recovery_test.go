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

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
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
			if op != vfs.OpRead || !strings.HasSuffix(name, layout.LogSuffix) {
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
				t.Errorf("end offset of %v = %d (log error %v), want %d", l.tp, l.EndOffset(), l.Err(), s.end)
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
		size += len(readFile(t, s.fs, s.name(i, layout.LogSuffix)))
	}
	synctest.Test(t, func(t *testing.T) {
		var lines bytes.Buffer
		o := options(t, vfs.NewFaulty(s.fs, func(op vfs.Op, name string, _ int) error {
			if op == vfs.OpRead && strings.HasSuffix(name, layout.LogSuffix) {
				pass(2 * time.Second)
			}
			return nil
		}), newClock())
		o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
		m := open(t, o)
		last, told := -1, 0
		for line := range strings.SplitSeq(lines.String(), "\n") {
			_, progress, ok := strings.Cut(line, `msg="log recovery in progress" done=0 logs=1 partition=t-0 `)
			if !ok {
				continue
			}
			var done, of int
			if _, err := fmt.Sscanf(progress, `bytes=%d total_bytes=%d`, &done, &of); err != nil || of != size || done < last || done > size {
				t.Errorf("progress line = %q, want %d to all of %d bytes (parse error %v)", line, last, size, err)
			}
			last, told = done, told+1
		}
		if told < 3 || last <= 0 {
			t.Errorf("told %d times:\n%s", told, &lines)
		}
		must(t, m.Close())
	})
}

func TestARenamedSegmentIsKeptAndItsOffsetsAreRepaired(t *testing.T) {
	for _, base := range []int64{38, 41, 1000} {
		r, peer := filledReplica(t), filledReplica(t)
		want := readFile(t, r.fs, segmentFile(40))
		r.restart(func() { must(t, r.fs.Rename(segmentFile(40), segmentFile(base))) })
		must(t, r.l.ready())
		if !r.l.DamagedBetween(40, 60) || !bytes.Contains(append(r.bytes(), r.cutFiles()...), want) || r.l.EndOffset() != 100 {
			t.Errorf("renamed to %d: damage %v, end %d, files %v", base, r.l.Damage(), r.l.EndOffset(), list(t, r.fs, part))
		}
		if must(t, r.repairFrom(peer)); contents(t, r.l) != contents(t, peer.l) {
			t.Errorf("renamed to %d: the log has %s", base, contents(t, r.l))
		}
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
	stopped, err := os.Stat(filepath.Join(dir, "logs", layout.CleanFile))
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
		t.Errorf("end offset = %d, high watermark = %d; want 2 and at most 2", l.EndOffset(), l.HighWatermark())
	}
}

func TestALogReportsACorrectedEndOffset(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	m := open(t, o)
	appendPlain(t, create(t, m, nil), 1, 1000, "v")
	must(t, m.Close())
	must(t, mem.Remove(filepath.Join(part, layout.OffsetName(0, layout.LogSuffix)))) // which changes no directory's time in memory
	var told []wire.TopicPartition
	o.OnEndCorrected = func(tp wire.TopicPartition) { told = append(told, tp) }
	m = open(t, o)
	defer m.Close()
	l, _ := m.Log(tp0)
	if l.EndOffset() != 1 {
		t.Fatalf("end offset before the log is loaded = %d, want 1", l.EndOffset())
	}
	must(t, l.ready())
	m.Tick(c.Now())
	m.Tick(c.Now())
	if l.EndOffset() != 0 || !slices.Equal(told, []wire.TopicPartition{tp0}) {
		t.Errorf("end offset = %d, reported partitions = %v; want 0 and t-0", l.EndOffset(), told)
	}
}
