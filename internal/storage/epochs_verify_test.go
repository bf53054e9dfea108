package storage

import (
	"slices"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/vfs"
)

//race:off tries corruption at many places
func TestNoFlippedBitInTheEpochCheckpointChangesAnEpoch(t *testing.T) {
	c := newClock()
	clean, killed := epochScene(t, c)
	for stop, original := range map[string]*vfs.Mem{"clean shutdown": clean, "kill": killed} {
		data := readFile(t, original, part+"/"+layout.EpochFile)
		for bit := range 8 * len(data) {
			flipped, fsys := slices.Clone(data), original.CrashClone(vfs.KillProcess, nil)
			flipped[bit/8] ^= 1 << (bit % 8)
			must(t, vfs.WriteFile(fsys, part+"/"+layout.EpochFile, flipped, 0o644))
			m := open(t, options(t, fsys, c))
			l, _ := m.Log(tp0)
			if end, err := l.LogEnd(); err != nil || end.Epoch != 6 || end.Offset != 110 {
				t.Errorf("%s, %q: log end %+v, %v", stop, flipped, end, err)
			}
			for offset := int64(0); offset < 110; offset += 2 { // the batches' base offsets
				want := int32(4 + min(offset/20, 1) + offset/100)
				// One batch alone cannot outvote a lower epoch in the checkpoint.
				if got := l.EpochForOffset(offset + 1); got != want && (got != want-1 || offset != 20 && offset != 100) {
					t.Errorf("%s, %q: offset %d has epoch %d, want %d", stop, flipped, offset, got, want)
				}
			}
			must(t, m.Close())
		}
	}
}

//race:off tries corruption at many places
func TestNoFlippedBitRaisesTheCompactionState(t *testing.T) {
	mem, c := vfs.NewMem(), newClock()
	m := open(t, options(t, mem, c))
	l := create(t, m, topicConfig(t))
	stored := wire.Compaction{Expired: 10, Cleaned: 20}
	must(t, l.InheritCompaction(stored))
	appendEpochs(t, m, l)
	must(t, m.Close())
	load := func(data []byte) wire.Compaction {
		must(t, vfs.WriteFile(mem, part+"/"+layout.CompactionFile, data, 0o644))
		m := open(t, options(t, mem, c))
		defer m.Close()
		l, _ := m.Log(tp0)
		return l.Compaction()
	}
	data := readFile(t, mem, part+"/"+layout.CompactionFile)
	for bit := range 8 * len(data) {
		flipped := slices.Clone(data)
		flipped[bit/8] ^= 1 << (bit % 8)
		if got := load(flipped); got != stored && got != (wire.Compaction{Expired: 110}) {
			t.Errorf("compaction state from %q = %+v, want %+v or only Expired 110", flipped, got, stored)
		}
	}
	if got := load([]byte("version: 0\nexpired: 10\ncleaned: 20\n")); got != stored {
		t.Errorf("without a checksum, as earlier releases wrote it: %+v", got)
	}
}
