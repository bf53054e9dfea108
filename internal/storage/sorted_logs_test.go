package storage

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/checkpoint"
)

func TestSortedLogsFollowTheTable(t *testing.T) {
	random := seed(t)
	table := map[wire.TopicPartition]*Log{}
	var sorted sortedLogs
	var got, want []*Log
	for round := range 300 {
		for range random.IntN(12) {
			tp := wire.TopicPartition{Topic: strconv.Itoa(random.IntN(4)), Partition: random.Int32N(12)}
			if table[tp] = (&Log{tp: tp}); random.IntN(2) == 0 {
				delete(table, tp)
			}
			sorted.invalidate(tp)
		}
		next := sorted.of(table)
		if !slices.Equal(got, want) {
			t.Fatalf("round %d modified the previous result", round)
		}
		got, want = next, slices.SortedFunc(maps.Values(table), func(a, b *Log) int { return checkpoint.ComparePartitions(a.tp, b.tp) })
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: the list differs from the table", round)
		}
	}
}
