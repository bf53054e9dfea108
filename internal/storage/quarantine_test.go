package storage

import (
	"bytes"
	"strings"
	"syscall"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// crashedWithTail returns what a kill leaves of three unlisted batches, after change has altered the last.
func crashedWithTail(t *testing.T, change func(batch []byte)) *vfs.Mem {
	r := newTestReplica(t)
	for range 3 {
		appendPlain(t, r.l, 2, 1000, "value")
	}
	crashed := r.fs.CrashClone(vfs.KillProcess, nil)
	patch(t, crashed, segmentFile(0), func(b []byte) []byte { change(b[len(b)/3*2:]); return b })
	return crashed
}

func garble(batch []byte) { batch[30] ^= 1 }

// failingQuarantine makes one kind of operation fail on quarantined files.
func failingQuarantine(fsys vfs.FS, failing vfs.Op, err error) vfs.FS {
	return vfs.NewFaulty(fsys, func(op vfs.Op, name string, _ int) error {
		if op == failing && strings.HasSuffix(name, layout.CutSuffix) {
			return err
		}
		return nil
	})
}

func TestATailIsJudgedByItsBytesEvenWithoutACopy(t *testing.T) {
	disks := map[string]func(vfs.FS) vfs.FS{
		"room":         func(fsys vfs.FS) vfs.FS { return fsys },
		"only reserve": func(fsys vfs.FS) vfs.FS { return &diskOf{fsys, 1 << 20} },
		"no inode":     func(fsys vfs.FS) vfs.FS { return failingQuarantine(fsys, vfs.OpOpen, syscall.ENOSPC) },
		"no block":     func(fsys vfs.FS) vfs.FS { return failingQuarantine(fsys, vfs.OpWrite, syscall.ENOSPC) },
	}
	for name, on := range disks {
		t.Run(name, func(t *testing.T) {
			for want, change := range map[tailLoss]func([]byte){tailDamaged: garble, tailDropped: func(b []byte) { clear(b) }} {
				o := options(t, on(crashedWithTail(t, change)), newClock())
				o.BootID = "another"
				m := open(t, o)
				l, _ := m.Log(tp0)
				must(t, l.ready())

				if got := tailLoss(l.lostTail.worst.Load()); got != want || l.EndOffset() != 4 {
					t.Errorf("tail loss = %d at offset %d, want %d at 4", got, l.EndOffset(), want)
				}
				must(t, m.Close())
			}
		})
	}
}

func TestHeldBytesStayInTheLogIfAnIOErrorPreventsTheirCopy(t *testing.T) {
	for _, failing := range []vfs.Op{vfs.OpOpen, vfs.OpWrite, vfs.OpSync} {
		t.Run(string(failing), func(t *testing.T) {
			mem := crashedWithTail(t, garble)
			want := readFile(t, mem, segmentFile(0))
			if m, err := Open(options(t, failingQuarantine(mem, failing, syscall.EIO), newClock())); err == nil {
				_ = m.Close() // the directory is offline
			}
			if got := readFile(t, mem, segmentFile(0)); !bytes.Equal(got, want) {
				t.Fatalf("segment has %d bytes, want %d", len(got), len(want))
			}

			r := (&testReplica{t: t, c: newClock()}).reopenedOn(mem, mem)
			if got := append(r.bytes(), r.cutFiles()...); !bytes.Equal(got, want) || r.l.EndOffset() != 4 {
				t.Errorf("the next start keeps %d bytes and ends at %d, want %d and 4", len(got), r.l.EndOffset(), len(want))
			}
		})
	}
}

func TestAReadErrorLeavesNoPartialCopyInQuarantine(t *testing.T) {
	mem, copying := crashedWithTail(t, garble), false
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		copying = copying || (op == vfs.OpOpen && strings.HasSuffix(name, layout.CutSuffix))
		if copying && op == vfs.OpRead {
			return syscall.EIO
		}
		return nil
	})
	if m, err := Open(options(t, fsys, newClock())); err == nil {
		_ = m.Close() // the directory is offline
	}
	if !copying {
		t.Fatal("recovery began no copy, want one")
	}

	for name := range list(t, mem, part) {
		if strings.HasSuffix(name, layout.CutSuffix) {
			t.Errorf("found %s, want no quarantined file", name)
		}
	}
}
