package storage

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// Every operation fails once; with flush.messages=1 what was acknowledged is there
// after a power loss, and what is readable before is what is after.
//
//race:off tries a fault at each step
func TestEachOperationFails(t *testing.T) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		for _, lasting := range []bool{false, true} {
			for k := 0; !faultRun(t, k, lasting, cause); k++ {
				if k > 1000 {
					t.Fatal("there is no end of operations")
				}
			}
		}
	}
}

func faultRun(t *testing.T, k int, lasting bool, cause error) (done bool) {
	mem, c := vfs.NewMem(), newClock()
	armed, n := false, 0
	what := ""
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, size int) error {
		if !armed {
			return nil
		}
		n++
		if n-1 == k || lasting && n-1 > k {
			if what == "" {
				what = fmt.Sprint(op, " ", name)
			}
			if op == vfs.OpWrite && size > 1 {
				return &vfs.ShortWrite{Written: size / 2, Err: cause}
			}
			return cause
		}
		return nil
	})
	m := open(t, options(t, fsys, c))
	size := len(plain(t, 1, 0, "v000"))
	l := create(t, m, topicConfig(t, "flush.messages", "1", "segment.bytes", fmt.Sprint(3*size), "retention.bytes", fmt.Sprint(7*size), "index.interval.bytes", "1"))
	acked := map[int64]string{}
	put := func(i int) {
		v := fmt.Sprintf("v%03d", i)
		info, err := l.Append(AppendRequest{Records: plain(t, 1, c.Now().UnixMilli(), v), LogAppendTime: -1, LeaderEpoch: 1})
		if err == nil {
			acked[info.FirstOffset] = v
			l.SetHighWatermark(info.LastOffset + 1)
		}
	}
	put(0)
	armed = true
	for i := 1; i < 16; i++ {
		put(i)
		if i%5 == 4 {
			_ = l.retain(c.Now().UnixMilli())
			m.dirs[0].work(&Options{})
			_ = m.dirs[0].saveRecoveryPoints(true)
		}
	}
	done = n <= k
	armed = false
	id := fmt.Sprintf("op %d (%s) lasting %v %v: online %v", k, what, lasting, cause, m.dirs[0].Online())
	if strings.HasPrefix(what, "sync") && m.dirs[0].Online() {
		t.Errorf("%s: the directory is online after a failed sync, want it offline", id)
	}
	for _, how := range []vfs.Crash{vfs.KillProcess, vfs.LoseUnsynced} {
		after := mem.CrashClone(how, nil)
		o := options(t, after, c)
		if how != vfs.KillProcess {
			o.BootID = "other"
		}
		m2 := open(t, o)
		l2, _ := m2.Log(tp0)
		if l2 == nil {
			t.Errorf("%s, %v: the log is missing after the restart", id, how)
		} else if err := l2.Err(); err != nil {
			t.Errorf("%v, %v: log error after a restart = %v, want none", id, how, err)
		} else {
			_ = l2.ready()
			got := map[int64]string{}
			for _, r := range readAll(t, l2, l2.StartOffset(), l2.EndOffset(), 1000) {
				got[r.offset] = r.value
			}
			for off, v := range acked {
				if off >= l2.StartOffset() && got[off] != v {
					t.Errorf("%s, %v: record %d = %q, want the acknowledged %q; the log spans offsets %d to %d", id, how, off, got[off], v, l2.StartOffset(), l2.EndOffset())
				}
			}
			if l2.StartOffset() > 9 {
				t.Errorf("%s, %v: the log spans offsets %d to %d, want a start of at most 9", id, how, l2.StartOffset(), l2.EndOffset())
			}
			// the log goes on
			if _, err := l2.Append(AppendRequest{Records: plain(t, 1, 0, "x"), LogAppendTime: -1, LeaderEpoch: 1}); err != nil {
				t.Errorf("%v, %v: appending after a restart failed: %v", id, how, err)
			}
		}
		must(t, m2.Close())
	}
	if m.dirs[0].Online() { // comes back
		if _, err := l.Append(AppendRequest{Records: plain(t, 1, 0, "x"), LogAppendTime: -1, LeaderEpoch: 1}); err != nil {
			t.Error(id, "online, but does not take records again:", err)
		}
		var e error
		if _, e = l.Read(l.StartOffset(), 100, l.EndOffset(), true); e != nil && !errors.Is(e, ErrOffsetOutOfRange) {
			t.Errorf("%s: read error = %v, want none or ErrOffsetOutOfRange", id, e)
		}
	}
	_ = m.Close()
	return done
}

func TestAFailedRenameOfASegmentLeavesItsIndexesAndNoGap(t *testing.T) {
	r := newTestReplica(t)
	keyed(t, r.l, record.BatchOptions{}, 1, "a", "v")
	roll(t, r.l)
	r.produceTxn(1, 0, "aborted")
	mark(t, r.l, 1, false)
	roll(t, r.l)
	keyed(t, r.l, record.BatchOptions{}, 1, "b", "v")
	must(t, r.m.Close())

	m := open(t, options(t, vfs.NewFaulty(r.fs, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpRename && name == segmentFile(1) {
			return syscall.EIO
		}
		return nil
	}), r.c))
	l, _ := m.Log(tp0)
	if err := l.TruncateFullyAndStartAt(100); !errors.Is(err, syscall.EIO) {
		t.Fatalf("error = %v, want EIO", err)
	}
	after := r.fs.CrashClone(vfs.KillProcess, nil)
	_ = m.Close() // the directory is offline

	files := list(t, after, part)
	for _, name := range []string{layout.OffsetName(0, layout.LogSuffix), layout.OffsetName(1, layout.TxnIndexSuffix)} {
		if !files[name] {
			t.Errorf("files = %v, want %s among them", files, name)
		}
	}
	r.reopenedOn(after, after).wantCommitted("map[a:0 v]")
}
