package core

import (
	"slices"
	"testing"
)

// failoverWrites fails a broker that leads every partition together with the controller. It
// returns the bytes of the new controller's largest Writes, and of all of them.
func failoverWrites(t testing.TB, partitions int) (largest, total int) {
	w := newWorld(t, testConfig())
	for id := int32(1); id <= 3; id++ {
		w.up(id)
	}
	w.elect()
	topic := NewTopic{Name: "orders", Assignment: slices.Repeat([][]int32{{2, 1, 3}}, partitions)}
	w.ask(CreateTopics{[]NewTopic{topic}}, func(any) {})
	w.quiet()

	w.down(2)
	w.failover()
	for len(w.io) > 0 {
		writes, _ := w.io[0].(Writes)
		size := 0
		for _, op := range slices.Concat(writes.Units...) {
			size += len(op.Path) + len(op.Data)
		}
		largest = max(largest, size)
		total += size
		w.doIO()
		for w.deliver() {
		}
	}
	elected := filter(w.m.allPartitions(), func(p *partition) bool { return p.state == partitionOnline && p.lead.Leader == 1 })
	if len(elected) != partitions || len(w.problems) > 0 {
		t.Fatalf("%d of %d partitions have their new leader; problems: %v", len(elected), partitions, w.problems)
	}
	return largest, total
}

//race:off runs one goroutine at a time
func TestAFailoverEncodesABoundedPartOfItsWritesAtATime(t *testing.T) {
	largest, total := failoverWrites(t, 7500)
	if largest > 700_000 {
		t.Errorf("%d of %d bytes were encoded at once", largest, total)
	}
}

// BenchmarkFailoverWrites counts bytes. Its time is mostly that of the fake ZooKeeper.
func BenchmarkFailoverWrites(b *testing.B) {
	var largest, total int
	for b.Loop() {
		largest, total = failoverWrites(b, 100_000)
	}
	b.ReportMetric(float64(largest), "bytes-at-once")
	b.ReportMetric(float64(total), "bytes-in-all")
}
