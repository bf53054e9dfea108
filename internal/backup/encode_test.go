package backup

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
)

// withOffsets returns a snapshot with ten offsets for each group, and an empty topic beside them.
func withOffsets(groups int) *snapshot {
	s := cutSnapshot(1)
	s.Topics["empty"] = &topic{Name: "empty"}
	for g := range groups {
		for p := range int32(10) {
			s.Topics["t"].Offsets = append(s.Topics["t"].Offsets, groupOffset{group: group{fmt.Sprint("group-", g), consumerGroup}, Partition: p, Offset: 1})
		}
	}
	return s
}

//race:off has one goroutine
func TestSnapshotEncodesOnlyTheOffsetsThatChanged(t *testing.T) {
	s := withOffsets(2000)
	a := newStore(t).add("b", s)
	change := func(name string, edit func([]groupOffset) []groupOffset) {
		s.Seq++
		s.Topics["t"].Offsets = edit(slices.Clone(s.Topics["t"].Offsets))
		before := a.encoder.encoded
		must(t, a.write(t.Context(), s))
		if encoded := a.encoder.encoded - before; encoded > 5000 {
			t.Errorf("%s: %d of 20,000 offsets were encoded again", name, encoded)
		}
		read, err := a.read(t.Context(), s.Seq)
		must(t, err)
		if !reflect.DeepEqual(read.Topics, s.Topics) {
			t.Fatalf("%s: the snapshot reads differently", name)
		}
	}
	change("a commit", func(all []groupOffset) []groupOffset {
		all[len(all)/2].Offset++
		return all
	})
	change("a new first group", func(all []groupOffset) []groupOffset {
		return slices.Insert(all, 0, groupOffset{group{`"quoted"`, shareGroup}, 0, 7, "metadata", 3})
	})
	change("the first block is gone", func(all []groupOffset) []groupOffset { return all[blockLength(all):] })
}

// BenchmarkSnapshotOf600000Offsets has ten groups commit between two snapshots.
func BenchmarkSnapshotOf600000Offsets(b *testing.B) {
	s := withOffsets(60_000)
	var e snapshotEncoder
	_, err := e.encode(s)
	for round := 0; err == nil && b.Loop(); round++ {
		offsets := slices.Clone(s.Topics["t"].Offsets)
		for g := range 10 {
			offsets[(g*60_000+round*10)%len(offsets)].Offset++
		}
		s.Topics["t"].Offsets = offsets
		_, err = e.encode(s)
	}
	if err != nil {
		b.Fatal(err)
	}
}
