package storage

import (
	"errors"
	"fmt"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/vfs"
)

// movable opens a manager of two directories and makes a log in the first.
func movable(t *testing.T, fsys vfs.FS, c *clock, kv ...string) (*Manager, *Log) {
	t.Helper()
	o := options(t, fsys, c)
	o.Dirs = []string{"/a", "/b"}
	m := open(t, o)
	if l, ok := m.Log(tp0); ok {
		return m, l
	}
	must(t, m.Prefer(tp0, "/a"))
	l, err := m.Create(tp0, wire.UUID{7}, topicConfig(t, append([]string{"segment.bytes", "1000", "index.interval.bytes", "200"}, kv...)...))
	must(t, err)
	if l.Dir() != "/a" {
		t.Fatalf("directory of the new log = %s, want /a", l.Dir())
	}
	return m, l
}

// fillMovable appends some of everything and returns the batch that a producer
// sent last.
func fillMovable(t *testing.T, l *Log) (last []byte) {
	t.Helper()
	for i := range 40 {
		_, err := l.Append(AppendRequest{Records: plain(t, 2, int64(1000+i), fmt.Sprint("value", i)), LogAppendTime: -1, LeaderEpoch: int32(i / 10)})
		must(t, err)
	}
	p := &record.Producer{ID: 9, Epoch: 1}
	last = batch(t, record.BatchOptions{LeaderEpoch: -1, Producer: p, Transactional: true}, 2, 2000, "open")
	_, err := l.Append(AppendRequest{Records: slices.Clone(last), LogAppendTime: -1, LeaderEpoch: 4})
	must(t, err)
	l.SetHighWatermark(l.EndOffset())
	return last
}

func TestALogMovesToAnotherDirectoryWithAllThatItKnows(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c)
	last := fillMovable(t, l)
	_, err := l.DeleteRecordsTo(30)
	must(t, err)
	want := readAll(t, l, 30, l.EndOffset(), 1<<20)
	must(t, m.Move(tp0, "/b"))
	if f := m.Futures(); len(f) != 1 || f[0].Dir != "/b" || f[0].Lag != l.EndOffset() || f[0].Partition != tp0 {
		t.Fatalf("future logs = %+v, want only t-0 in /b with a lag of %d", f, l.EndOffset())
	}
	reader, err := l.Read(40, 1<<20, 1<<62, true) // of the old files
	must(t, err)
	m.Tick(c.Now())
	check := func() {
		t.Helper()
		if l.Dir() != "/b" || len(m.Futures()) != 0 {
			t.Fatalf("log directory = %s, future logs = %v; want /b and none", l.Dir(), m.Futures())
		}
		if got := readAll(t, l, 30, l.EndOffset(), 1<<20); !slices.Equal(got[:len(want)], want) {
			t.Fatalf("records after the move = %v, want them to begin with %v", got, want)
		}
		if l.StartOffset() != 30 || l.LastStableOffset() != 80 || l.LatestEpoch() != 4 || l.TopicID() != (wire.UUID{7}) {
			t.Fatalf("start offset = %d, last stable offset = %d, latest epoch = %d, topic id = %v; want 30, 80, 4 and %v",
				l.StartOffset(), l.LastStableOffset(), l.LatestEpoch(), l.TopicID(), wire.UUID{7})
		}
		if at, found, err := l.OffsetForTimestamp(1020); err != nil || !found || at.Offset != 39 {
			t.Fatalf("OffsetForTimestamp(1020) = %+v, %t, %v; want offset 39", at, found, err)
		}
		info, err := l.Append(AppendRequest{Records: slices.Clone(last), LogAppendTime: -1, LeaderEpoch: 4})
		if err != nil || !info.Duplicate || info.FirstOffset != 80 {
			t.Fatalf("append of a repeated batch = %+v, %v; want a duplicate at offset 80", info, err)
		}
	}
	check()
	b := make([]byte, reader.Len)
	if _, err := reader.ReadAt(b, 0); err != nil {
		t.Fatal("what was handed out can't be read:", err)
	}
	reader.Release()
	_, err = l.Append(AppendRequest{Records: plain(t, 3, 3000, "after"), LogAppendTime: -1, LeaderEpoch: 4})
	must(t, err)
	l.SetHighWatermark(l.EndOffset())
	must(t, m.Close())
	m, l = movable(t, mem, c)
	l.SetHighWatermark(l.EndOffset())
	check()
	for name := range list(t, mem, "/a") {
		if strings.HasPrefix(name, "t-") && !strings.HasSuffix(name, "-delete") {
			t.Fatalf("/a still holds %s, want only directories marked for deletion", name)
		}
	}
	if list(t, mem, "/b/t-0")[CopyFile] {
		t.Fatalf("%s remains after the move, want it removed", CopyFile)
	}
	must(t, m.Close())
}

func TestAMoveIsCanceledChangedAndRejected(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	o := options(t, mem, c)
	o.Dirs = []string{"/a", "/b", "/c"}
	m := open(t, o)
	must(t, m.Prefer(tp0, "/a"))
	l := create(t, m, topicConfig(t))
	fillMovable(t, l)
	if err := m.Move(tp0, "/x"); !errors.Is(err, ErrNoSuchDir) || Code(err) != wire.LogDirNotFound {
		t.Fatalf("Move to an unknown directory = %v, want ErrNoSuchDir with LOG_DIR_NOT_FOUND", err)
	}
	if err := m.Move(wire.TopicPartition{Topic: "none"}, "/b"); !errors.Is(err, ErrNotFound) {
		t.Fatalf("Move of an unknown partition = %v, want ErrNotFound", err)
	}
	must(t, m.Move(tp0, "/a"))
	if len(m.Futures()) != 0 {
		t.Fatalf("future logs after a move to the current directory = %v, want none", m.Futures())
	}
	must(t, m.Move(tp0, "/b"))
	must(t, m.Move(tp0, "/b"))
	must(t, m.Move(tp0, "/c"))
	if f := m.Futures(); len(f) != 1 || f[0].Dir != "/c" {
		t.Fatalf("future logs after changing the target = %+v, want only one in /c", f)
	}
	must(t, m.Move(tp0, "/a"))
	m.Tick(c.Now())
	if len(m.Futures()) != 0 || l.Dir() != "/a" {
		t.Fatalf("after canceling: future logs = %v, log directory = %s; want none and /a", m.Futures(), l.Dir())
	}
	must(t, m.Move(tp0, "/b"))
	must(t, m.Delete(tp0))
	m.Tick(c.advance(time.Hour))
	for _, dir := range o.Dirs {
		for name := range list(t, mem, dir) {
			if strings.HasPrefix(name, "t-") {
				t.Fatalf("%s still holds %s, want nothing of the deleted partition", dir, name)
			}
		}
	}
	must(t, m.Close())
}

// A copy that an earlier run left is brought in line with the log, which went
// another way meanwhile.
func TestAMoveContinuesAfterARestartAndATruncation(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c)
	fillMovable(t, l)
	must(t, m.Move(tp0, "/b"))
	mv := m.moveOf(tp0)
	for range 30 {
		if _, _, err := mv.step(); err != nil {
			t.Fatal(err)
		}
	}
	if m.Futures()[0].Lag != 0 {
		t.Fatalf("future logs after 30 steps = %+v, want no lag", m.Futures())
	}
	must(t, m.Close())
	var future string
	for name := range list(t, mem, "/b") {
		if strings.HasSuffix(name, "-future") {
			future = name
		}
	}
	if future == "" {
		t.Fatalf("entries of /b = %v, want a future directory", list(t, mem, "/b"))
	}
	m, l = movable(t, mem, c)
	must(t, l.TruncateTo(33))
	_, err := l.Append(AppendRequest{Records: plain(t, 9, 5000, "another way"), LogAppendTime: -1, LeaderEpoch: 7})
	must(t, err)
	want := readAll(t, l, 0, l.EndOffset(), 1<<20)
	if got := filepath.Base(m.moveOf(tp0).copy.path()); got != future {
		t.Fatalf("future directory after a restart = %s, want %s", got, future)
	}
	m.Tick(c.Now())
	if got := readAll(t, l, 0, l.EndOffset(), 1<<20); l.Dir() != "/b" || !slices.Equal(got, want) {
		t.Fatalf("log is in %s with the records %v, want /b with %v", l.Dir(), got, want)
	}
	must(t, m.Close())
}

// At each change of the files during a move the process is killed, or the power
// goes: the log is there with all its records, once, and the move goes on.
//
//race:off tries a fault at each step
func TestAMoveSurvivesCrashesAtEachStep(t *testing.T) {
	for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced, vfs.LoseSome} {
		rng := seed(t)
		for stopAt := 1; ; stopAt++ {
			mem, c, n := vfs.NewMem(), newClock(), 0
			var clone *vfs.Mem
			moving := false
			m, l := movable(t, vfs.NewFaulty(mem, func(op vfs.Op, _ string, _ int) error {
				switch op {
				case vfs.OpMkdir, vfs.OpRemove, vfs.OpRename, vfs.OpWrite, vfs.OpTruncate, vfs.OpSync, vfs.OpSyncDir:
					if n++; moving && n == stopAt {
						clone = mem.CrashClone(how, rng)
					}
				}
				return nil
			}), c)
			fillMovable(t, l)
			must(t, l.Flush())
			must(t, m.Checkpoint())
			want := readAll(t, l, 0, l.EndOffset(), 1<<20)
			n, moving = 0, true
			must(t, m.Move(tp0, "/b"))
			m.Tick(c.Now())
			moving = false
			must(t, m.Close())
			if clone == nil {
				if stopAt < 20 {
					t.Fatalf("steps of the move = %d, want at least 20", stopAt)
				}
				break
			}
			o := options(t, clone, c)
			o.Dirs = []string{"/a", "/b"}
			if how != vfs.KillProcess {
				o.BootID = "another"
			}
			m, err := Open(o)
			if err != nil {
				t.Fatalf("%v at step %d: %v", how, stopAt, err)
			}
			l, _ = m.Log(tp0)
			if got := readAll(t, l, 0, l.EndOffset(), 1<<20); !slices.Equal(got, want) {
				t.Fatalf("%v at step %d: %d records in %s, expected %d", how, stopAt, len(got), l.Dir(), len(want))
			}
			appendPlain(t, l, 1, 9000, "more")
			must(t, m.Move(tp0, "/b"))
			m.Tick(c.Now())
			if got := readAll(t, l, 0, l.EndOffset(), 1<<20); l.Dir() != "/b" || !slices.Equal(got[:len(want)], want) || len(got) != len(want)+1 {
				t.Fatalf("%v at step %d, moved again: %d records in %s", how, stopAt, len(got), l.Dir())
			}
			must(t, m.Close())
		}
	}
}

// A copy that was called off is not gone on with after the power went, when the
// log may hold other records.
func TestAMoveThatWasCanceledStaysSo(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c)
	fillMovable(t, l)
	must(t, m.Move(tp0, "/b"))
	_, _, err := m.moveOf(tp0).step()
	must(t, err)
	must(t, m.Checkpoint())
	must(t, mem.SyncDir("/b"))
	must(t, m.Move(tp0, "/a"))
	o := options(t, mem.CrashClone(vfs.LoseUnsynced, nil), c)
	o.Dirs, o.BootID = []string{"/a", "/b"}, "another"
	after, err := Open(o)
	must(t, err)
	defer after.Close()
	if f := after.Futures(); len(f) != 0 {
		t.Fatalf("goes on with %+v", f)
	}
	must(t, m.Close())
}

// A log whose records have all gone below its end has moved without a file.
func TestALogWithoutRecordsIsTruncatedAfterItMoved(t *testing.T) {
	m, l := movable(t, vfs.NewMem(), newClock())
	defer m.Close()
	_, err := l.AppendFollower(batch(t, record.BatchOptions{BaseOffset: 3, LeaderEpoch: 1}, 2, 1000, "v"))
	must(t, err)
	must(t, l.TruncateTo(4)) // the whole batch goes
	must(t, m.Move(tp0, "/b"))
	m.Tick(l.dir().now())
	if l.Dir() != "/b" {
		t.Fatalf("log directory after the move = %s, want /b", l.Dir())
	}
	must(t, l.TruncateTo(1))
	produced := plain(t, 2, 1000, "after")
	if info, err := l.Append(AppendRequest{Records: produced, LogAppendTime: -1, LeaderEpoch: 1}); err != nil || info.FirstOffset > 1 {
		t.Fatalf("append after truncation = %+v, %v; want a first offset of at most 1", info, err)
	}
}

// A directory that fails while a log is moved there takes the copy with it, not
// the log.
func TestAMoveToADirectoryThatFailsLeavesTheLogAlone(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpSync, vfs.OpRename, vfs.OpTruncate} {
		bad := false
		m, l := movable(t, vfs.NewFaulty(vfs.NewMem(), func(o vfs.Op, name string, _ int) error {
			if bad && o == op && strings.HasPrefix(name, "/b/") {
				return errors.New("I/O error")
			}
			return nil
		}), newClock())
		fillMovable(t, l)
		want := readAll(t, l, 0, l.EndOffset(), 1<<20)
		bad = true
		must(t, m.Move(tp0, "/b"))
		m.Tick(l.dir().now())
		if got := readAll(t, l, 0, l.EndOffset(), 1<<20); l.Dir() != "/a" || !slices.Equal(got, want) || l.move.Load() != nil {
			t.Fatalf("failing %v: log is in %s with %d records, want /a with its %d records and no move", op, l.Dir(), len(got), len(want))
		}
		if m.Dirs()[1].Err == nil || len(m.Futures()) != 0 {
			t.Fatalf("failing %v: directories = %v, future logs = %v; want /b offline and none", op, m.Dirs(), m.Futures())
		}
		appendPlain(t, l, 1, 9000, "more")
		_ = m.Close()
	}
}

// Producers and consumers go on while a log moves to and fro.
func TestALogMovesUnderLoad(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{filepath.Join(dir, "a"), filepath.Join(dir, "b")}
	o.Manual, o.Now = false, time.Now
	m := open(t, o)
	l := create(t, m, topicConfig(t, "segment.bytes", "200000", "retention.ms", "-1", "file.delete.delay.ms", "0", "flush.messages", "20"))
	stop := make(chan struct{})
	var wg sync.WaitGroup
	for p := range 2 {
		wg.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-stop:
					return
				default:
				}
				if _, err := l.Append(AppendRequest{Records: plain(t, 1+i%3, int64(i), fmt.Sprint(p, "-", i)), LogAppendTime: -1}); err != nil {
					t.Error(err)
					return
				}
				l.SetHighWatermark(l.EndOffset())
			}
		})
		wg.Go(func() {
			next := int64(0)
			for {
				end := l.EndOffset()
				for _, r := range readAll(t, l, next, end, 3000) {
					if r.offset != next {
						t.Errorf("offset %d where %d comes next", r.offset, next)
						return
					}
					next++
				}
				if end > 0 {
					if _, _, err := l.OffsetForTimestamp(end / 4); err != nil {
						t.Error(err)
					}
				}
				select {
				case <-stop:
					return
				default:
				}
			}
		})
	}
	for i := range 6 {
		to := o.Dirs[(i+1)%2]
		if l.Dir() == to {
			to = o.Dirs[i%2]
		}
		must(t, m.Move(tp0, to))
		for l.Dir() != to {
			if err := l.Err(); err != nil {
				t.Fatal(err)
			}
			runtime.Gosched()
		}
	}
	close(stop)
	wg.Wait()
	end := l.EndOffset()
	must(t, m.Close())
	o.Manual = true
	m = open(t, o)
	l, _ = m.Log(tp0)
	if got := readAll(t, l, 0, end, 1<<20); int64(len(got)) != end {
		t.Fatalf("records after a restart = %d, want %d", len(got), end)
	}
	must(t, m.Close())
}

func TestThePaceOfMoves(t *testing.T) {
	p, now := throttle.NewPace(1000), time.Unix(1000, 0)
	if d, _ := p.Owe(500, now); d != 500*time.Millisecond {
		t.Fatalf("delay for 500 bytes at 1000 per second = %v, want 500ms", d)
	}
	if d, _ := p.Owe(0, now.Add(400*time.Millisecond)); d.Round(time.Millisecond) != 100*time.Millisecond {
		t.Fatalf("delay left after 400ms = %v, want 100ms", d)
	}
	_, changed := p.Owe(1<<40, now)
	p.Set(1 << 62)
	<-changed
	if d, _ := p.Owe(0, now.Add(time.Second)); d != 0 {
		t.Fatalf("delay after raising the rate = %v, want 0", d)
	}
}

// A producer whose batches have gone is known after a move and a start. One that
// the log has forgotten does not come back with the copy.
func TestAMoveKeepsWhatTheLogKnowsOfProducers(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c, "file.delete.delay.ms", "0", "retention.ms", "-1")
	transactional(t, l, 9, 0, 1)
	roll(t, l)
	mark(t, l, 9, true)
	_, err := l.DeleteRecordsTo(1)
	must(t, err)
	m.Tick(c.advance(time.Hour))
	if segs := l.segments.All(); segs[0].Base != 1 {
		t.Fatalf("base offset of the first segment = %d, want 1", segs[0].Base)
	}
	_, err = l.Append(AppendRequest{Records: batch(t, record.BatchOptions{Producer: &record.Producer{ID: 8}}, 1, 1000, "v"), LogAppendTime: -1})
	must(t, err)
	l.mu.Lock()
	l.mu.producers.Expire(1000) // only 8: the marker of 9 is newer
	l.mu.Unlock()
	must(t, m.Move(tp0, "/b"))
	m.Tick(c.advance(time.Second))
	if l.Dir() != "/b" {
		t.Fatalf("log directory after the move = %s, want /b", l.Dir())
	}
	must(t, m.Close())
	m, l = movable(t, mem, c)
	defer m.Close()
	transactional(t, l, 9, 1, 1)
	if _, err = produce(t, l, 8, 0, 7, 1); err != nil {
		t.Error(err)
	}
}

func TestAMovedLogKnowsProducersOfDeletedRecordsAfterPowerLoss(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c, "retention.ms", "-1")
	expectAt(t, 0, false)(produce(t, l, 9, 0, 0, 1))
	roll(t, l)
	expectAt(t, 1, false)(produce(t, l, 8, 0, 0, 1))
	roll(t, l)
	appendPlain(t, l, 1, 1000, "v")
	l.SetHighWatermark(3)
	_, err := l.DeleteRecordsTo(1)
	must(t, err)
	must(t, l.retain(c.Now().UnixMilli()))
	must(t, m.Move(tp0, "/b"))
	m.runMove(m.moveOf(tp0))
	if l.Dir() != "/b" || l.segments.First().Base != 1 {
		t.Fatalf("log directory = %s, first base offset = %d; want /b and 1", l.Dir(), l.segments.First().Base)
	}
	appendPlain(t, l, 1, 1000, "v")
	roll(t, l)
	must(t, l.checkpoint())
	after := mem.CrashClone(vfs.LoseUnsynced, nil)
	must(t, m.Close())
	m, l = movable(t, after, c)
	defer m.Close()
	if info, err := produce(t, l, 9, 0, 0, 1); err != nil || !info.Duplicate {
		t.Errorf("the repeat is appended again: %+v %v, files %v", info, err, list(t, after, l.path()))
	}
}

// The disk of a copy that an earlier run made may have been away: its records have
// been deleted since, with the tombstones that told of it, or the topic has.
func TestACopyWhoseDiskWasAwayRestarts(t *testing.T) {
	for _, again := range []bool{false, true} { // the topic is deleted and made again
		mem, c := vfs.NewMem(), newClock()
		o := options(t, mem, c)
		o.Dirs = []string{"/a", "/b"}
		cfg := topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "1")
		if again {
			cfg = topicConfig(t)
		}
		m := open(t, o)
		must(t, m.Prefer(tp0, "/a"))
		l := create(t, m, cfg)
		keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "k", "old")
		must(t, m.Move(tp0, "/b"))
		mv := m.moveOf(tp0)
		_, _, err := mv.step()
		must(t, errors.Join(err, mv.copy.checkpoint(), m.dirs[1].saveRecoveryPoints(true)))
		m.dirs[1].Fail(syscall.EIO)
		m.Tick(c.Now()) // the move gives up
		if again {
			must(t, m.Delete(tp0))
			l = create(t, m, cfg)
		}
		for _, key := range []string{"k", "x", "y"} {
			keyed(t, l, record.BatchOptions{}, c.advance(time.Hour).UnixMilli(), key, "-")
			roll(t, l)
			cleanAll(t, m)
		}
		_ = m.Close() // tells of the directory
		m = open(t, o)
		m.Tick(c.Now())
		l, _ = m.Log(tp0)
		if got := contents(t, l); strings.Contains(got, "old") {
			t.Errorf("made again %v: %s", again, got)
		}
		must(t, m.Close())
	}
}

func TestACopyOfADeletedTopicIsNotResumed(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := movable(t, mem, c)
	appendPlain(t, l, 1, 1000, "old")
	must(t, m.Move(tp0, "/b"))
	_, _, err := m.moveOf(tp0).step()
	must(t, err)
	m.dirs[1].Fail(syscall.EIO)
	m.Tick(c.Now()) // the move gives up
	must(t, m.Delete(tp0))
	l, err = m.Create(tp0, wire.UUID{8}, nil)
	must(t, err)
	appendPlain(t, l, 1, 1000, "new")
	_ = m.Close() // tells of the directory
	m, l = movable(t, mem, c)
	defer m.Close()
	m.Tick(c.Now())
	if f := m.Futures(); len(f) > 0 || l.Dir() != "/a" || contents(t, l) != "0:k=new" {
		t.Errorf(`future logs = %v, log directory = %s, records = %q; want none, /a and "0:k=new"`, f, l.Dir(), contents(t, l))
	}
}

// A copy that begins while the cleaner puts its segments in place may hold what was
// there before: it is no clean part of the log.
func TestAMoveThatBeginsWhileTheCleanerInstalls(t *testing.T) {
	c := newClock()
	var m *Manager
	armed := true
	m, l := movable(t, vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if armed && op == vfs.OpRename && strings.Contains(name, layout.CleanedSuffix) {
			armed = false
			must(t, m.Move(tp0, "/b"))
			_, _, err := m.moveOf(tp0).step()
			must(t, err)
		}
		return nil
	}), c, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "delete.retention.ms", "1")
	keyed(t, l, record.BatchOptions{}, c.Now().UnixMilli(), "k", "old")
	for _, key := range []string{"k", "x", "y", "z"} {
		keyed(t, l, record.BatchOptions{}, c.advance(time.Hour).UnixMilli(), key, "-")
		roll(t, l)
		cleanAll(t, m)
		m.Tick(c.Now())
	}
	if got := contents(t, l); armed || strings.Contains(got, "old") {
		t.Errorf(`move not yet begun = %t, records = %q; want false, and no value "old"`, armed, got)
	}
	must(t, m.Close())
}

func TestAMoveWaitsForTheRepairOfACorruptBatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		mem, c := vfs.NewMem(), newClock()
		m, l := movable(t, mem, c)
		defer m.Close()
		fillMovable(t, l)
		peer := &testReplica{}
		peer.m, peer.l = movable(t, vfs.NewMem(), c)
		defer peer.m.Close()
		fillMovable(t, peer.l)
		patch(t, mem, l.path()+"/"+layout.OffsetName(0, layout.LogSuffix), func(b []byte) []byte { b[record.BatchHeaderSize] ^= 1; return b })
		must(t, m.Move(tp0, "/b"))
		var mover sync.WaitGroup
		mover.Go(func() { m.runMove(m.moveOf(tp0)) })
		if synctest.Wait(); l.Dir() != "/a" || !l.Damaged() {
			t.Fatalf("the log is in %s, with damage %v", l.Dir(), l.Damage())
		}
		must(t, m.Repair(l, []Peer{peer}))
		if mover.Wait(); l.Dir() != "/b" {
			t.Errorf("the log is still in %s", l.Dir())
		}
	})
}

// No repair restores such a batch, so the move must not depend on it.
func TestAMoveIgnoresCorruptionBelowTheLogStartOffset(t *testing.T) {
	for _, at := range []int{7, record.BatchHeaderSize} { // the offset, and a record
		mem, c := vfs.NewMem(), newClock()
		m, l := movable(t, mem, c)
		fillMovable(t, l)
		want := readAll(t, l, 5, l.EndOffset(), 1000)
		must(t, l.RaiseStartOffset(5)) // within a batch
		patch(t, mem, l.path()+"/"+layout.OffsetName(0, layout.LogSuffix), func(b []byte) []byte { b[at] ^= 1; return b })
		must(t, m.Move(tp0, "/b"))
		m.runMove(m.moveOf(tp0))
		for range 2 {
			if got := readAll(t, l, 5, l.EndOffset(), 1000); l.Dir() != "/b" || l.StartOffset() != 5 || l.Damaged() || !reflect.DeepEqual(got, want) {
				t.Errorf("byte %d: the log is in %s, starts at %d and has %d batches, want %d", at, l.Dir(), l.StartOffset(), len(got), len(want))
			}
			must(t, m.Close())
			m = open(t, m.o)
			l, _ = m.Log(tp0)
		}
		must(t, m.Close())
	}
}
