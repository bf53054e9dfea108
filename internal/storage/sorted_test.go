package storage

import (
	"maps"
	"slices"
	"strconv"
	"testing"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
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
		got, want = next, slices.SortedFunc(maps.Values(table), func(a, b *Log) int { return comparePartitions(a.tp, b.tp) })
		if !slices.Equal(got, want) {
			t.Fatalf("round %d: the list differs from the table", round)
		}
	}
}

// The copies of moving logs follow the sorted logs.
func TestCheckpointSortsEntriesAndListsEachPartitionOnce(t *testing.T) {
	c := offsetCheckpoint{fs: vfs.OS, path: t.TempDir() + "/checkpoint"}
	a, b := wire.TopicPartition{Topic: "a"}, wire.TopicPartition{Topic: "b"}
	for _, step := range []struct {
		entries []checkpointEntry
		want    string
	}{
		{[]checkpointEntry{{b, 1}, {a, 2}, {b, 3}}, "0\n2\na 0 2\nb 0 3\n"},
		{[]checkpointEntry{{a, 2}}, "0\n1\na 0 2\n"},
		{nil, "0\n0\n"},
	} {
		must(t, c.write(slices.Values(step.entries), false))
		if got, err := vfs.ReadFile(c.fs, c.path, 100); err != nil || string(got) != step.want {
			t.Errorf("got %q, %v; want %q", got, err, step.want)
		}
	}
}
