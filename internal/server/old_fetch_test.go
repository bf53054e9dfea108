package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestAnOldFetchMustRetryThePartitionsThatItHasNoRoomFor(t *testing.T) {
	const partitions = 4
	h := startWith(t, map[string]string{"fetch.max.bytes": "2048"})
	c := h.dial()

	// The sizes leave the third partition no room, a few bytes, or most of a batch.
	for _, size := range []int{700, 900, 945, 950, 954, 1000} {
		topic := fmt.Sprint("t", size)
		r := fetchRequest(topic, h.topic(topic, partitions), 0, 0)
		r.Topics[0].Partitions = slices.Repeat(r.Topics[0].Partitions, partitions)
		for p := range int32(partitions) {
			r.Topics[0].Partitions[p].Partition = p
			for range 1 + p%2 {
				equal(t, "error of a write", c.produce(9, topic, p, 1, set(0, strings.Repeat("v", size))).ErrorCode, 0)
			}
		}
		r.Topics[0].Partitions[3].FetchOffset = 2 // its end

		for version := range int16(3) {
			response := c.fetch(version, r)
			results := &response.Topics[0].Partitions
			equal(t, "partitions in the response", len(*results), partitions)
			*results = slices.DeleteFunc(*results, func(p kmsg.FetchResponseTopicPartition) bool {
				return wire.Code(p.ErrorCode) == wire.NotLeaderOrFollower
			})

			var listed []int32
			for _, p := range *results {
				listed = append(listed, p.Partition)
			}
			if want := append(served(t, response), 3); !slices.Equal(listed, want) || len(want) < 2 {
				t.Errorf("v%d, %d bytes: partitions without an error = %v, want those with a message and the one at its end, %v",
					version, size, listed, want)
			}
		}
	}
}

func TestAnOldFetchGetsTheMessageAfterAMarkerThatEndsItsSegment(t *testing.T) {
	h := start(t)
	id, c := h.topic("t", 1, "segment.bytes", "1100"), h.dial()
	marker := record.NewBuilder(record.BatchOptions{Control: true, Transactional: true, Producer: &record.Producer{ID: 7}})
	marker.Append(0, []byte{0, 0, 0, 1}, make([]byte, 6))
	batch, err := marker.Build()
	if err != nil {
		t.Fatal(err)
	}
	log, _ := h.storage.Log(wire.TopicPartition{Topic: "t"})
	if _, err := log.Append(storage.AppendRequest{Records: batch, LogAppendTime: -1, Origin: storage.Coordinator}); err != nil {
		t.Fatal(err)
	}
	equal(t, "error of a write", c.produce(9, "t", 0, 1, set(0, strings.Repeat("v", 1000))).ErrorCode, 0)

	for version := range int16(4) {
		got := served(t, c.fetch(version, fetchRequest("t", id, 0, 0)))
		equal(t, fmt.Sprintf("partitions with a whole message in v%d", version), len(got), 1)
	}
}
