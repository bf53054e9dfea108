package replica

import (
	"runtime"
	"testing"

	"barnabas/internal/protocol/wire"
)

func liveHeap() int64 {
	runtime.GC()
	runtime.GC() // a sync.Pool keeps its contents for one cycle
	var stats runtime.MemStats
	runtime.ReadMemStats(&stats)
	return int64(stats.HeapAlloc)
}

// A broker may have 100,000 partitions, so a kilobyte more for each costs it over 100 MB.
func TestALeaderWithItsLogTakesLittleMemory(t *testing.T) {
	const (
		partitions = 300
		maxBytes   = 3200
	)
	m := hosted(t, nil)
	id := wire.NewUUID()
	before := liveHeap()
	for partition := range int32(partitions) {
		if codes := apply(t, m, 7, 1, id, state(partition, 1, 0, 1, 2, 3)); codes != "0 0" {
			t.Fatalf("partition %d: error codes %s", partition, codes)
		}
	}
	each := (liveHeap() - before) / partitions
	t.Logf("%d bytes per partition", each)
	if each > maxBytes {
		t.Errorf("a partition takes more than %d bytes; allocate what few partitions need on first use", maxBytes)
	}
}
