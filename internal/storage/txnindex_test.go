package storage

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/storage/txnindex"
	"barnabas/internal/sys/vfs"
)

// abortedLater is a log with a transaction of which each segment but the last has
// a record, aborted in the last but one, and other records behind it.
func abortedLater(t *testing.T, mem vfs.FS, c *clock) (*Manager, *Log) {
	t.Helper()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "file.delete.delay.ms", "0"))
	transactional(t, l, 9, 0, 2)
	transactional(t, l, 8, 0, 1)
	roll(t, l)
	transactional(t, l, 9, 2, 2)
	mark(t, l, 8, false)
	roll(t, l)
	mark(t, l, 9, false)
	roll(t, l)
	for i := range int32(3) {
		o := record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: 7, Sequence: i}}
		_, err := l.Append(AppendRequest{Records: batch(t, o, 1, 1000, "v"), LogAppendTime: -1})
		must(t, err)
	}
	l.SetHighWatermark(l.EndOffset())
	return m, l
}

func aborted(t *testing.T, l *Log) string {
	t.Helper()
	got, err := l.AbortedTransactions(0, l.EndOffset())
	must(t, err)
	return fmt.Sprint(got)
}

func TestACorruptTransactionIndexIsRebuiltWithWhatCameBefore(t *testing.T) {
	for _, base := range []int64{3, 6} { // before and behind the newest snapshot
		for _, snapshots := range []bool{true, false} {
			mem, c := vfs.NewMem(), newClock()
			m, l := abortedLater(t, mem, c)
			want := aborted(t, l)
			if want != "[{8 2} {9 0}]" {
				t.Fatalf("aborted transactions before the corruption = %s, want [{8 2} {9 0}]", want)
			}
			must(t, m.Close())
			patch(t, mem, part+"/"+layout.OffsetName(base, layout.TxnIndexSuffix), appendBytes(make([]byte, 16)))
			if !snapshots {
				for name := range list(t, mem, part) {
					if _, ok := layout.ParseOffsetName(name, layout.SnapshotSuffix); ok {
						remove(t, mem, part+"/"+name)
					}
				}
				must(t, mem.Remove("/d/"+layout.CleanFile)) // without a snapshot it would say: no producers
			}
			for i := range 2 { // and it is written
				m = open(t, options(t, mem, c))
				l, _ = m.Log(tp0)
				if got := aborted(t, l); got != want {
					t.Errorf("segment %d, snapshots %v, start %d: %s", base, snapshots, i, got)
				}
				must(t, m.Close())
			}
			all, err := txnindex.Parse(readFile(t, mem, part+"/"+layout.OffsetName(base, layout.TxnIndexSuffix)))
			if err != nil || len(all) != 1 {
				t.Errorf("segment %d holds %v %v", base, all, err)
			}
		}
	}
}

func TestTheCleanerRebuildsACorruptTransactionIndex(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, _ := abortedLater(t, mem, c)
	must(t, m.Close())
	patch(t, mem, part+"/"+layout.OffsetName(3, layout.TxnIndexSuffix), func([]byte) []byte { return []byte("damaged") })
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ := m.Log(tp0)
	l.SetConfig(topicConfig(t, "cleanup.policy", "compact", "min.cleanable.dirty.ratio", "0", "file.delete.delay.ms", "0"))
	cleanAll(t, m)
	if got := readAll(t, l, 7, l.EndOffset(), 1<<20); len(got) != 3 {
		t.Errorf("records from offset 7 after compaction = %v, want 3", got)
	}
	for _, r := range readAll(t, l, 0, 7, 1<<20) {
		if r.key == "k" {
			t.Errorf("the aborted record %v survived compaction, want it removed", r)
		}
	}
}

// A file that can't be right is not read whole, and damages no directory.
func TestATransactionIndexLargerThanItsSegmentAllows(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m, l := abortedLater(t, mem, c)
	want := aborted(t, l)
	must(t, m.Close())
	f, err := mem.OpenFile(part+"/"+layout.OffsetName(3, layout.TxnIndexSuffix), 2, 0)
	must(t, err)
	must(t, f.Truncate(100<<20))
	must(t, f.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	if got := aborted(t, l); got != want || m.Dirs()[0].Err != nil {
		t.Errorf("aborted transactions = %s, directories = %v; want %s and the directory online", got, m.Dirs(), want)
	}
}

// An abort marker that comes while a checkpoint syncs is in the index and beyond the
// recovery point. When it is truncated, and the log grows again, a start must not
// find it.
func TestATransactionIndexForgetsWhatWasTruncated(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	var once func()
	var mu sync.Mutex
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		mu.Lock()
		f := once
		if op == vfs.OpSync && strings.HasSuffix(name, layout.LogSuffix) {
			once = nil
		} else {
			f = nil
		}
		mu.Unlock()
		if f != nil {
			f()
		}
		return nil
	})
	o := options(t, fsys, c)
	m := open(t, o)
	l := create(t, m, topicConfig(t))
	transactional(t, l, 1, 0, 2) // 0, 1
	mu.Lock()
	once = func() { appendPlain(t, l, 1, 0, "v"); appendPlain(t, l, 1, 0, "v"); mark(t, l, 1, false) } // 2, 3, abort at 4
	mu.Unlock()
	must(t, l.checkpoint())
	if l.RecoveryPoint() != 2 || l.EndOffset() != 5 {
		t.Fatalf("recovery point = %d, end offset = %d; want 2 and 5", l.RecoveryPoint(), l.EndOffset())
	}
	must(t, l.TruncateTo(3))     // the marker was not replicated, the new leader has none
	mark(t, l, 1, false)         // the coordinator's marker again: abort at 3
	transactional(t, l, 1, 2, 2) // the next transaction, 4 and 5
	mark(t, l, 1, true)          // is committed at 6
	if got, _ := l.AbortedTransactions(4, 7); len(got) != 0 {
		t.Errorf("aborted transactions before the crash = %v, want none", got)
	}
	must(t, m.dirs[0].saveHighWatermarks(true))
	after := mem.CrashClone(vfs.KillProcess, nil)
	m2 := open(t, options(t, after, c))
	l2, _ := m2.Log(tp0)
	got, err := l2.AbortedTransactions(4, l2.EndOffset())
	if err != nil || len(got) != 0 {
		t.Errorf("a committed transaction is told as aborted after a crash: %v %v (end %d)", got, err, l2.EndOffset())
	}
	must(t, m2.Close())
	must(t, m.Close())
}

// A crash amid the deletion of a segment leaves its indexes without it.
func TestASegmentDoesNotTakeOverWhatAnEarlierOneLeft(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	appendPlain(t, create(t, m, nil), 3, 1000, "v")
	must(t, m.Close())
	left := layout.OffsetName(3, layout.TxnIndexSuffix)
	must(t, vfs.WriteFile(mem, part+"/"+left, txnindex.Append(nil, []txnindex.Entry{{ProducerID: 1, First: 3, Last: 5, LastStable: 3}}), 0o644))
	must(t, mem.SyncDir(part))
	m = open(t, options(t, mem, c))
	l, _ := m.Log(tp0)
	must(t, l.ready())
	if list(t, mem.CrashClone(vfs.LoseUnsynced, nil), part)[left] {
		t.Error("it comes back after a power loss")
	}
	roll(t, l)
	transactional(t, l, 1, 0, 2) // 3, 4
	mark(t, l, 1, true)
	must(t, m.Close())
	m = open(t, options(t, mem, c))
	defer m.Close()
	l, _ = m.Log(tp0)
	if got := aborted(t, l); got != "[]" {
		t.Errorf("aborted transactions = %s, want none after a commit", got)
	}
}
