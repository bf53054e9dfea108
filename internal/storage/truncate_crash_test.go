package storage

import (
	"math/rand/v2"
	"strings"
	"testing"

	"barnabas/internal/sys/vfs"
)

// A file that was truncated can return with its old size, and zeros in the rest of its new last page.
// An index entry beyond those zeros would make recovery skip them.
func TestAPowerLossDuringATruncationLeavesNoHole(t *testing.T) {
	const records, kept, crashesPerCall = 40, 2, 15
	rng, disk, clock := seed(t), vfs.NewMem(), newClock()
	m := open(t, options(t, disk, clock))
	l := create(t, m, nil)
	for range records {
		appendPlain(t, l, 1, 0, strings.Repeat("v", 500))
	}
	must(t, m.Close())

	var crashes []*vfs.Mem
	truncating, crashRNG := false, rand.New(rand.NewPCG(rng.Uint64(), 1))
	m = open(t, options(t, vfs.NewFaulty(disk, func(vfs.Op, string, int) error {
		for i := 0; truncating && i < crashesPerCall; i++ {
			crashes = append(crashes, disk.CrashClone(vfs.ReorderRenames, crashRNG))
		}
		return nil
	}), clock))
	l = m.Logs()[0]
	must(t, l.ready())
	truncating = true
	must(t, l.TruncateTo(kept))
	truncating = false
	must(t, m.Close())

	for _, crashed := range crashes {
		m := open(t, options(t, crashed, clock))
		l := m.Logs()[0]
		if got := len(valuesOf(t, l)); got < kept || int64(got) != l.EndOffset() {
			t.Errorf("the log has %d records and ends at %d, want no gap and at least %d", got, l.EndOffset(), kept)
		}
		must(t, m.Close())
	}
}
