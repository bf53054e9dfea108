package storage

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/space"
	"barnabas/internal/sys/vfs"
)

const part = "/d/t-0"

// scene is a partition with five segments of twelve batches of five records,
// the last segment active, left by a killed process. The recovery point is at
// the start of the last segment.
type scene struct {
	fs     *vfs.Mem
	bases  []int64
	starts map[int64][]int64 // positions of the batches, by segment
	end    int64
}

func newScene(t *testing.T) *scene {
	t.Helper()
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	m := open(t, o)
	size := len(plain(t, 5, 0, "value of a record"))
	l := create(t, m, topicConfig(t, "segment.bytes", fmt.Sprint(12*size), "index.interval.bytes", fmt.Sprint(size)))
	for i := range 60 {
		appendPlain(t, l, 5, int64(1000+10*i), "value of a record")
		if i == 47 {
			must(t, l.checkpoint())
			must(t, m.Checkpoint())
		}
	}
	l.SetHighWatermark(300)
	if !l.staggered.Load() {
		t.Fatal("a roll asks for a sync")
	}
	s := &scene{fs: mem.CrashClone(vfs.KillProcess, nil), end: 300, starts: map[int64][]int64{}}
	must(t, m.Close())
	for name := range list(t, s.fs, part) {
		base, ok := layout.ParseOffsetName(name, layout.LogSuffix)
		if !ok {
			continue
		}
		s.bases = append(s.bases, base)
		for sp := record.Split(readFile(t, s.fs, filepath.Join(part, name))); sp.Next(); {
			s.starts[base] = append(s.starts[base], int64(sp.Position()))
		}
	}
	slices.Sort(s.bases)
	if len(s.bases) != 5 || len(s.starts[s.bases[4]]) != 12 {
		t.Fatalf("segment bases = %v, batch positions = %v; want 5 segments, the last with 12 batches", s.bases, s.starts)
	}
	return s
}

func (s *scene) name(i int, suffix string) string {
	return filepath.Join(part, layout.OffsetName(s.bases[i], suffix))
}

// forgetRecoveryPoint leaves no sign that any segment is durable.
func (s *scene) forgetRecoveryPoint(t *testing.T) {
	remove(t, s.fs, "/d/"+layout.RecoveryPointFile, filepath.Join(part, manifestFile))
}

func remove(t *testing.T, fsys vfs.FS, names ...string) {
	t.Helper()
	for _, n := range names {
		must(t, fsys.Remove(n))
	}
}

func appendBytes(b []byte) func([]byte) []byte {
	return func(old []byte) []byte { return append(old, b...) }
}

func random(n int) []byte {
	b := make([]byte, n)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b) // never fails
	return b
}

// damages are what can happen to a directory, each with the end of the log after a
// start; all records below it must be there.
var damages = []struct {
	name  string
	do    func(t *testing.T, s *scene)
	end   int64
	kept  bool // what was cut lies in a .cut file
	clean bool // the clean mark is there
}{
	{name: "nothing", do: func(*testing.T, *scene) {}, end: 300},
	{name: "a .swap without a batch", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(2, layout.LogSuffix+layout.SwapSuffix), bytes.Repeat([]byte("no"), 150), 0o644))
		must(t, vfs.WriteFile(s.fs, s.name(3, layout.LogSuffix+layout.SwapSuffix), nil, 0o644))
	}},
	{name: "an empty segment at the end", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(300, layout.LogSuffix)), nil, 0o644))
	}},
	{name: "torn last batch", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		half := plain(t, 5, 9999, "half of this")
		record.AssignOffsets(half, 300, 0)
		patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(half[:len(half)/2]))
	}},
	{name: "last batch cut", end: 295, kept: true, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(4, layout.LogSuffix), func(b []byte) []byte { return b[:len(b)-1] })
	}},
	{name: "40 random bytes at the end", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(random(40)))
	}},
	{name: "4096 zeros at the end", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(make([]byte, 4096)))
	}},
	{name: "clean mark and zeros at the end", end: 300, clean: true, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.RecoveryPointFile, []byte("0\n1\nt 0 300\n"), 0o644))
		patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(make([]byte, 4096)))
	}},
	{name: "flipped bit in the second batch of the active segment", end: 245, kept: true, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(4, layout.LogSuffix), func(b []byte) []byte { b[s.starts[240][1]+70] ^= 4; return b })
	}},
	{name: "flipped bit in an old segment", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(1, layout.LogSuffix), func(b []byte) []byte { b[s.starts[60][1]+70] ^= 4; return b })
	}},
	{name: "sealed index random", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(1, layout.IndexSuffix), func(b []byte) []byte { return random(len(b)) })
	}},
	{name: "sealed index of wrong length", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(1, layout.IndexSuffix), appendBytes([]byte{1, 2, 3}))
	}},
	{name: "index past the log", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(1, layout.IndexSuffix), appendBytes([]byte{0, 0, 0, 100, 0, 100, 0, 0}))
	}},
	{name: "indexes with the zeros of preallocation", end: 300, do: func(t *testing.T, s *scene) {
		patch(t, s.fs, s.name(1, layout.IndexSuffix), appendBytes(make([]byte, 800)))
		patch(t, s.fs, s.name(1, layout.TimeIndexSuffix), appendBytes(make([]byte, 1200)))
	}},
	{name: "sealed indexes missing", end: 300, do: func(t *testing.T, s *scene) {
		remove(t, s.fs, s.name(1, layout.IndexSuffix), s.name(1, layout.TimeIndexSuffix), s.name(2, layout.TimeIndexSuffix))
	}},
	{name: "all indexes missing", end: 300, do: func(t *testing.T, s *scene) {
		for name := range list(t, s.fs, part) {
			if strings.HasSuffix(name, layout.IndexSuffix) || strings.HasSuffix(name, layout.TimeIndexSuffix) {
				remove(t, s.fs, filepath.Join(part, name))
			}
		}
	}},
	{name: "empty recovery-point-offset-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.RecoveryPointFile, nil, 0o644))
	}},
	{name: "garbage recovery-point-offset-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.RecoveryPointFile, random(100), 0o644))
	}},
	{name: "half-written replication-offset-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.HighWatermarkFile, []byte("0\n3\nt 0 3"), 0o644))
	}},
	{name: "garbage log-start-offset-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.LogStartFile, []byte("0\n1\nt zero 7\n"), 0o644))
	}},
	{name: "garbage leader-epoch-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.EpochFile), random(60), 0o644))
	}},
	{name: "garbage partition.metadata", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.PartitionFile), random(60), 0o644))
	}},
	{name: "garbage snapshot", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(4, layout.SnapshotSuffix), random(60), 0o644))
	}},
	{name: "missing snapshots", end: 300, do: func(t *testing.T, s *scene) {
		for name := range list(t, s.fs, part) {
			if strings.HasSuffix(name, layout.SnapshotSuffix) {
				remove(t, s.fs, filepath.Join(part, name))
			}
		}
	}},
	{name: "garbage transaction index", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(4, layout.TxnIndexSuffix), random(35), 0o644))
	}},
	{name: "left over .deleted, .cleaned and .tmp", end: 300, do: func(t *testing.T, s *scene) {
		for _, n := range []string{layout.LogSuffix + layout.DeletedSuffix, layout.LogSuffix + layout.CleanedSuffix, layout.IndexSuffix + layout.CleanedSuffix, layout.LogSuffix + layout.TmpSuffix} {
			must(t, vfs.WriteFile(s.fs, s.name(2, n), random(100), 0o644))
		}
	}},
	{name: "complete .swap", end: 300, do: func(t *testing.T, s *scene) {
		removeMatching(t, s.fs, "*"+layout.DeletedSuffix) // as Kafka does
		b := readFile(t, s.fs, s.name(1, layout.LogSuffix))
		b = append(b, readFile(t, s.fs, s.name(2, layout.LogSuffix))...)
		must(t, vfs.WriteFile(s.fs, s.name(1, layout.LogSuffix+layout.SwapSuffix), b, 0o644))
		remove(t, s.fs, s.name(1, layout.LogSuffix)) // as far as the cleaner came
	}},
	{name: ".swap above a .cleaned", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(2, layout.LogSuffix+layout.SwapSuffix), random(100), 0o644))
		must(t, vfs.WriteFile(s.fs, s.name(1, layout.LogSuffix+layout.CleanedSuffix), random(100), 0o644))
	}},
	{name: "empty active segment", end: 240, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(4, layout.LogSuffix), nil, 0o644))
	}},
	{name: "a wrong base name above the recovery point", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		must(t, s.fs.Rename(s.name(4, layout.LogSuffix), filepath.Join(part, layout.OffsetName(241, layout.LogSuffix))))
		b := readFile(t, s.fs, filepath.Join(part, layout.OffsetName(241, layout.LogSuffix)))
		must(t, vfs.WriteFile(s.fs, s.name(4, layout.LogSuffix), b, 0o644)) // 241 repeats 240
	}},
	{name: "an empty file amid a segment above the recovery point", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		s.forgetRecoveryPoint(t)
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(90, layout.LogSuffix)), nil, 0o644))
	}},
	{name: "an empty file amid a segment below the recovery point", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(90, layout.LogSuffix)), nil, 0o644))
	}},
	{name: "an empty file amid the last segment", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.RecoveryPointFile, []byte("0\n1\nt 0 300\n"), 0o644))
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(270, layout.LogSuffix)), nil, 0o644))
	}},
	{name: "a copy of a segment amid it, above the recovery point", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		s.forgetRecoveryPoint(t)
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(90, layout.LogSuffix)), readFile(t, s.fs, s.name(1, layout.LogSuffix)), 0o644))
	}},
	{name: "a copy of a segment amid it, below the recovery point", end: 300, kept: true, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(90, layout.LogSuffix)), readFile(t, s.fs, s.name(1, layout.LogSuffix)), 0o644))
	}},
	{name: "an emptied segment below the recovery point", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, s.name(1, layout.LogSuffix), nil, 0o644))
	}},
	{name: "an emptied segment above the recovery point", end: 300, do: func(t *testing.T, s *scene) {
		s.forgetRecoveryPoint(t)
		must(t, vfs.WriteFile(s.fs, s.name(1, layout.LogSuffix), nil, 0o644))
	}},
	{name: "garbage cleaner-offset-checkpoint", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, "/d/"+layout.CleanerFile, random(60), 0o644))
	}},
	{name: "a missing segment in the middle", end: 300, do: func(t *testing.T, s *scene) {
		remove(t, s.fs, s.name(2, layout.LogSuffix))
	}},
	{name: "unknown files and directories", end: 300, do: func(t *testing.T, s *scene) {
		must(t, vfs.WriteFile(s.fs, part+"/notes.txt", []byte("x"), 0o644))
		must(t, vfs.WriteFile(s.fs, part+"/123.log", []byte("x"), 0o644))
		must(t, s.fs.Mkdir("/d/lost+found", 0o755))
		must(t, s.fs.Mkdir("/d/__cluster_metadata-0", 0o755))
	}},
}

// lost are the records that a damage takes for good, below the end.
var lost = map[string][2]int64{
	"flipped bit in an old segment":               {65, 70},
	"an emptied segment below the recovery point": {60, 120},
	"an emptied segment above the recovery point": {60, 120},
	"a missing segment in the middle":             {120, 180},
}

func TestRecoveryFromCorruption(t *testing.T) {
	for _, boot := range []string{"boot", "another boot"} {
		for _, d := range damages {
			t.Run(d.name+"/"+boot, func(t *testing.T) {
				s := newScene(t)
				d.do(t, s)
				if d.clean {
					must(t, vfs.WriteFile(s.fs, "/d/"+layout.CleanFile, nil, 0o644))
				}
				o := options(t, s.fs, newClock())
				o.BootID = boot
				m := open(t, o)
				checkSurvivors(t, m, d.name, d.end)
				kept := false
				for name := range list(t, s.fs, part) {
					kept = kept || strings.HasSuffix(name, layout.CutSuffix)
				}
				if kept != d.kept {
					t.Errorf("what was cut is kept: %v, expected %v", kept, d.kept)
				}
				l, _ := m.Log(tp0)
				appendPlain(t, l, 5, 9999, "goes on")
				must(t, m.Close())

				m = open(t, options(t, s.fs, newClock()))
				if l, _ = m.Log(tp0); l.StartOffset() != 0 || l.EndOffset() != d.end+5 {
					t.Errorf("after a clean shutdown it is [%d, %d): %v", l.StartOffset(), l.EndOffset(), l.Err())
				}
				must(t, m.Close())
			})
		}
	}
}

func checkSurvivors(t *testing.T, m *Manager, damage string, end int64) {
	t.Helper()
	l, ok := m.Log(tp0)
	if !ok {
		t.Fatal("the log is missing after the restart")
	}
	if l.StartOffset() != 0 || l.EndOffset() != end {
		t.Fatalf("the log is [%d, %d), expected [0, %d): %v", l.StartOffset(), l.EndOffset(), end, l.Err())
	}
	gone := lost[damage]
	for from := int64(0); from < end; from += 5 {
		if from >= gone[0] && from < gone[1] {
			continue
		}
		got := readAll(t, l, from, from+5, 1)
		if len(got) != 5 || got[0].offset != from || got[0].ts != 1000+2*from {
			t.Fatalf("records at offset %d = %v, want 5 from that offset and timestamp %d", from, got, 1000+2*from)
		}
	}
	if at, found, err := l.OffsetForTimestamp(1000 + 2*200); err != nil || !found || at.Offset != 200 {
		t.Fatalf("OffsetForTimestamp(1400) = %+v, %t, %v; want offset 200", at, found, err)
	}
	if got := l.EndOffsetForEpoch(0); got != (EpochEnd{Epoch: 0, EndOffset: end}) {
		t.Fatalf("end of epoch 0 = %+v, want offset %d", got, end)
	}
	if hw := l.HighWatermark(); hw > end {
		t.Fatalf("high watermark = %d, want at most the end offset %d", hw, end)
	}
}

// A segment that has gone is told of, at start or when somebody comes to the gap,
// once.
func TestAMissingSegmentIsReported(t *testing.T) {
	for name, i := range map[string]int{"below the recovery point": 2, "above it": 3} {
		t.Run(name, func(t *testing.T) {
			s := newScene(t)
			removeMatching(t, s.fs, filepath.Base(s.name(i, ".*")))
			asKafkaLeftIt(t, s.fs)
			if i == 3 {
				must(t, s.fs.Remove("/d/"+layout.RecoveryPointFile))
			}
			var lines bytes.Buffer
			o := options(t, s.fs, newClock())
			o.Logger = slog.New(slog.NewTextHandler(&lines, nil))
			m := open(t, o)
			l, _ := m.Log(tp0)
			for range 3 {
				if got := readAll(t, l, 0, 300, 1<<20); len(got) != 240 {
					t.Fatalf("records read around the missing segment = %d, want 240", len(got))
				}
			}
			if n := strings.Count(lines.String(), "offset gap in log"); n != 1 {
				t.Fatalf("told %d times:\n%s", n, &lines)
			}
			must(t, m.Close())
		})
	}
}

// What a power loss has torn goes after a week.
func TestTruncatedBytesExpireAfterAWeek(t *testing.T) {
	s, c := newScene(t), newClock()
	patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(random(40)))
	kept := func() (name string) {
		for n := range list(t, s.fs, part) {
			if strings.HasSuffix(n, layout.CutSuffix) {
				name = n
			}
		}
		return name
	}
	o := options(t, s.fs, c)
	o.BootID = "after a power loss"
	m := open(t, o)
	if kept() == "" {
		t.Fatal("recovery kept no file with the truncated bytes")
	}
	m.Tick(c.advance(6 * 24 * time.Hour))
	must(t, s.fs.SetModTime(part+"/"+kept(), c.Now().Add(-6*24*time.Hour)))
	must(t, m.Close())
	m = open(t, options(t, s.fs, c))
	l, _ := m.Log(tp0)
	must(t, l.ready())
	m.Tick(c.advance(12 * time.Hour))
	if kept() == "" {
		t.Fatal("the file with the truncated bytes was removed within a week")
	}
	m.Tick(c.advance(13 * time.Hour))
	if name := kept(); name != "" {
		t.Fatalf("%s still exists after a week, want it removed", name)
	}
	must(t, m.Close())
}

// What is cut off is kept where there is room for it; the log is served anyhow.
func TestATornTailOnAFullDisk(t *testing.T) {
	for _, free := range []int64{1 << 40, space.Reserve(1<<30) + 4000} {
		s, writes := newScene(t), 0
		patch(t, s.fs, s.name(4, layout.LogSuffix), appendBytes(random(5000)))
		full := vfs.NewFaulty(s.fs, func(op vfs.Op, name string, n int) error {
			if op == vfs.OpWrite && strings.HasSuffix(name, layout.CutSuffix) {
				writes++
				return &vfs.ShortWrite{Written: n / 2, Err: syscall.ENOSPC}
			}
			return nil
		})
		m := open(t, options(t, &diskOf{full, free}, newClock()))
		l, _ := m.Log(tp0)
		if l.EndOffset() != 300 || len(readAll(t, l, 0, 300, 1<<20)) != 300 || m.Dirs()[0].Err != nil {
			t.Errorf("end offset = %d, directories = %v; want 300 readable records and the directory online", l.EndOffset(), m.Dirs())
		}
		for name := range list(t, s.fs, part) {
			if strings.HasSuffix(name, layout.CutSuffix) {
				t.Errorf("the partial copy %s remains on the full disk, want it removed", name)
			}
		}
		if tried := writes > 0; tried != (free == 1<<40) {
			t.Errorf("%d bytes free: written %d times", free, writes)
		}
		must(t, m.Close())
	}
}

// After a power loss names may be there whose records' file is not whole. When only
// the process was killed nothing is lost, and the log ends where it was rolled.
func TestEmptySegmentsBehindALostTail(t *testing.T) {
	for boot, want := range map[string]int64{"boot": 300, "another": 290} {
		s := newScene(t)
		patch(t, s.fs, s.name(4, layout.LogSuffix), func(b []byte) []byte { return b[:s.starts[240][10]] })
		for _, base := range []int64{295, 300} {
			must(t, vfs.WriteFile(s.fs, filepath.Join(part, layout.OffsetName(base, layout.LogSuffix)), nil, 0o644))
		}
		o := options(t, s.fs, newClock())
		o.BootID = boot
		m := open(t, o)
		l, _ := m.Log(tp0)
		if l.EndOffset() != want || len(readAll(t, l, 0, 290, 1<<20)) != 290 {
			t.Errorf("%s: the log ends at %d", boot, l.EndOffset())
		}
		must(t, m.Close())
	}
}

// No hash covers the newest batches, but a process crash tears none of them.
func TestAWrongOffsetAfterACrashIsDamageAndTruncatesNothing(t *testing.T) {
	for want, change := range map[string]func(b []byte, at []int64){
		"245-249": func(b []byte, at []int64) { b[at[1]+6] ^= 1 },
		"250-254": func(b []byte, at []int64) { b[at[2]+7] ^= 0x40 },
		"265-269": func(b []byte, at []int64) { clear(b[at[5]:][:8]) },
		"295-299": func(b []byte, at []int64) { b[at[11]+7] ^= 1 },
	} {
		s := newScene(t)
		patch(t, s.fs, s.name(4, layout.LogSuffix), func(b []byte) []byte { change(b, s.starts[240]); return b })
		r := &testReplica{t: t, m: open(t, options(t, s.fs, newClock()))}
		r.l, _ = r.m.Log(tp0)
		if r.wantDamage(want); r.l.EndOffset() != 300 {
			t.Errorf("%s: the log ends at offset %d", want, r.l.EndOffset())
		}
		must(t, r.m.Close())
	}
}
