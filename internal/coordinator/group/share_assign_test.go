package group

import (
	"reflect"
	"slices"
	"testing"
)

func TestEveryShareMemberAndPartitionIsAssigned(t *testing.T) {
	for count := 1; count <= 12; count++ {
		partitions := make([]int32, count)
		for i := range partitions {
			partitions[i] = int32(i)
		}
		var held [][]int32
		for members := 1; members <= 25; members++ {
			held = sharePartitions(partitions, append(held, nil))
			sharers := map[int32]int{}
			for _, of := range held {
				if len(of) == 0 || len(slices.Compact(slices.Clone(of))) != len(of) {
					t.Fatalf("assignment of %d partitions = %v, want some for each member, without duplicates", count, held)
				}
				for _, p := range of {
					sharers[p]++
				}
			}
			for _, p := range partitions {
				if sharers[p] != (members+count-1)/count {
					t.Fatalf("assignment of %d partitions = %v, want the same number of members on each", count, held)
				}
			}
			if again := sharePartitions(partitions, held); count%members == 0 && !reflect.DeepEqual(again, held) {
				t.Fatalf("a balanced assignment changed from %v to %v", held, again)
			}
		}
	}
}
