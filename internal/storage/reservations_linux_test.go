//go:build interop

package storage

import (
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

// With preallocate the active segment has its room on the disk from its first
// record on, and gives back what it has not used when it is sealed or closed.
func TestPreallocatedSegmentsHaveTheirSpaceAtOnce(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{dir}
	m := open(t, o)
	l := create(t, m, topicConfig(t, "preallocate", "true", "segment.bytes", "1000000"))
	appendPlain(t, l, 1, 1000, "value")
	l.dir().writeBack()
	room := func(name string) (length, blocks int64) {
		t.Helper()
		var st unix.Stat_t
		must(t, unix.Stat(filepath.Join(dir, "t-0", name), &st))
		return st.Size, st.Blocks * 512
	}
	first, second := layout.OffsetName(0, layout.LogSuffix), layout.OffsetName(1, layout.LogSuffix)
	if length, blocks := room(first); length != l.Size() {
		t.Fatalf("length of the segment file = %d, want the log's size %d", length, l.Size())
	} else if blocks < 1_000_000 {
		t.Skip("the file system has no reservations: ", blocks)
	}
	roll(t, l)
	appendPlain(t, l, 1, 2000, "value")
	l.dir().writeBack()
	if _, blocks := room(second); blocks < 1_000_000 {
		t.Fatalf("space allocated to the second segment = %d bytes, want at least 1000000", blocks)
	}
	must(t, l.checkpoint())
	if _, blocks := room(first); blocks > 100_000 {
		t.Fatalf("space allocated to the sealed segment = %d bytes, want at most 100000", blocks)
	}
	must(t, m.Close())
	if length, blocks := room(second); blocks > 100_000 || length == 0 {
		t.Fatalf("closed segment has %d bytes allocated and length %d, want at most 100000 and more than 0", blocks, length)
	}
	m = open(t, o)
	l, _ = m.Log(tp0)
	if got := readAll(t, l, 0, 2, 1<<20); len(got) != 2 {
		t.Fatalf("records after a restart = %v, want 2", got)
	}
	must(t, m.Close())
}

// A large active segment has room for a few more records than it holds, and no
// more than that; it gives it back when it is sealed or closed.
func TestLargeSegmentsHaveReservedSpace(t *testing.T) {
	dir := t.TempDir()
	o := options(t, vfs.OS, newClock())
	o.Dirs = []string{dir}
	m := open(t, o)
	l := create(t, m, topicConfig(t, "max.message.bytes", "2000000"))
	room := func(name string) int64 {
		t.Helper()
		var st unix.Stat_t
		must(t, unix.Stat(filepath.Join(dir, "t-0", name), &st))
		return st.Blocks * 512
	}
	const slack = 64 << 10 // of the file system itself
	value := strings.Repeat("v", 1<<20)
	first, second := layout.OffsetName(0, layout.LogSuffix), layout.OffsetName(7, layout.LogSuffix)
	for i := range 3 {
		appendPlain(t, l, 1, int64(i), value)
		l.dir().writeBack()
	}
	must(t, l.Flush())
	if blocks := room(first); blocks > l.Size()+slack {
		t.Fatalf("a segment of %d bytes takes %d of the disk", l.Size(), blocks)
	}
	for i := range 4 {
		appendPlain(t, l, 1, int64(i), value)
		l.dir().writeBack()
	}
	must(t, l.Flush())
	if blocks := room(first); blocks <= l.Size()+slack {
		t.Skip("the file system has no reservations")
	} else if blocks < 2*reserveStep || blocks > l.Size()+reserveStep+slack {
		t.Fatalf("a segment of %d bytes takes %d of the disk", l.Size(), blocks)
	}
	must(t, l.TruncateTo(6))
	appendPlain(t, l, 1, 5, value)
	roll(t, l)
	for i := range 5 {
		appendPlain(t, l, 1, int64(i), value)
		l.dir().writeBack()
	}
	must(t, l.checkpoint())
	if blocks := room(first); blocks > 7*(1<<20)+slack {
		t.Fatalf("space allocated to the sealed segment = %d bytes, want at most %d", blocks, 7<<20+slack)
	}
	if blocks := room(second); blocks < 2*reserveStep {
		t.Fatalf("space allocated to the second segment = %d bytes, want at least %d", blocks, 2*reserveStep)
	}
	must(t, m.Close())
	if blocks := room(second); blocks > 5*(1<<20)+slack {
		t.Fatalf("space allocated to the closed segment = %d bytes, want at most %d", blocks, 5<<20+slack)
	}
	m = open(t, o)
	l, _ = m.Log(tp0)
	if got := readAll(t, l, 0, 12, 2<<20); len(got) != 12 {
		t.Fatalf("records after a restart = %d, want 12", len(got))
	}
	must(t, m.Close())
}
