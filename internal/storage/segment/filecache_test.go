package segment

import (
	"errors"
	"testing"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// Two readers open a segment's file while retention closes it: each enters it, one
// after the other, and each takes it out. If it stayed in the list, it would be the
// one that is chosen whenever there are too many, and no other would be closed.
func TestAFileThatIsClosedUnderTwoReadersLeavesTheCache(t *testing.T) {
	mem := vfs.NewMem()
	must(t, mem.Mkdir("/f", 0o755))
	c := NewFileCache(mem, 2)
	at := &location{}
	at.Home.Store(&Directory{&Volume{Cache: c}, "/f"})
	h := &Handle{At: at, suffix: layout.LogSuffix}
	c.add(h)
	c.add(h)
	h.Drop()
	h.Drop()
	if n := len(c.mu.open); n != 0 {
		t.Errorf("%d files are in the list", n)
	}
}

// While a reader opens a segment's file, the cleaner puts another one in its place:
// where batches begin in the old one says nothing of that.
func TestAFileThatIsReplacedWhileItIsOpenedIsNotRead(t *testing.T) {
	mem := vfs.NewMem()
	must(t, mem.Mkdir("/f", 0o755))
	at := &location{}
	h := &Handle{At: at, suffix: layout.LogSuffix}
	fsys := vfs.NewFaulty(mem, func(op vfs.Op, name string, _ int) error {
		if op == vfs.OpOpen {
			h.close()
			must(t, vfs.WriteFile(mem, name, []byte("new"), 0o644))
		}
		return nil
	})
	at.Home.Store(&Directory{&Volume{Cache: NewFileCache(fsys, 2)}, "/f"})
	must(t, vfs.WriteFile(mem, h.path(), []byte("old"), 0o644))
	if r, err := h.Acquire(); !errors.Is(err, ErrClosed) {
		t.Errorf("Acquire of a replaced file = %v, %v; want ErrClosed", r, err)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
