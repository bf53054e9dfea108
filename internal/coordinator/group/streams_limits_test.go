package group

import (
	"fmt"
	"testing"

	"barnabas/internal/protocol/wire"
)

func TestStreamsEndpointsListARepeatedSourceOnce(t *testing.T) {
	b := newBench(t, map[string]int32{"in": 2})
	r := (&worker{id: "a", process: "A", port: 80}).request()
	r.Topology.Subtopologies = []subtopology{{SubtopologyID: "0", SourceTopics: []string{"in", "in", "in"}}}
	endpoints := b.heartbeat(r).Response.PartitionsByUserEndpoint
	b.expect("endpoints", len(endpoints), 1)
	b.expect("topics", len(endpoints[0].ActivePartitions), 1)
	b.expect("partitions", endpoints[0].ActivePartitions[0].Partitions, "[0 1]")
}

func TestStreamsInputPartitionsAreLimited(t *testing.T) {
	const partitions = 1000
	b := newBench(t, map[string]int32{})
	sub := subtopology{SubtopologyID: "0"}
	join := func() wire.Code {
		r := (&worker{id: "a", process: "A"}).request()
		r.Topology.Subtopologies = []subtopology{sub}
		return wire.Code(b.heartbeat(r).Response.ErrorCode)
	}
	for i := range maxInputPartitions/partitions + 1 {
		name := fmt.Sprint("in", i)
		b.topics[name] = partitions
		sub.SourceTopics = append(sub.SourceTopics, name)
	}
	b.expect("above the limit", join(), wire.StreamsInvalidTopology)
	sub.SourceTopics = sub.SourceTopics[1:]
	b.expect("at the limit", join(), wire.None)
}
