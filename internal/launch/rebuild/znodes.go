package rebuild

import (
	"math"
	"slices"
	"time"

	"barnabas/internal/zk/znode"
)

// skippedEpochs are left unused after a log's latest leader epoch. Epochs without a record leave
// no trace in the logs, and a running client ignores metadata with a lower epoch than it has seen.
const skippedEpochs = 1000

// skippedProducerIDs are left unused after the highest that is known, for the blocks of nodes that
// are missing or have not recorded theirs.
const skippedProducerIDs = 1 << 32

// entry is a znode.
type entry struct {
	path string
	data []byte
}

// znodes returns the plan's znodes in the order in which they must be created (invariant 4).
func (p *Plan) znodes(now time.Time) []entry {
	var entries []entry
	for _, t := range p.Topics {
		entries = append(entries, t.znodes()...)
	}
	if p.addsOnly {
		return entries
	}
	if p.skipsFirstUsers {
		entries = append(entries, entry{znode.BootstrapPath, nil})
	}
	if len(p.moves) > 0 {
		ids := slices.Compact(slices.Sorted(slices.Values(p.moves)))
		entries = append(entries, entry{znode.MovesPath, znode.EncodeMoves(ids)})
	}
	// Invariant 6. A mirror's or a restored cluster's ids lie far above the clock. Kafka's directories
	// record none, but Kafka counts from 0, and no cluster issues one every millisecond since 1970.
	used := max(now.UnixMilli(), p.producerID+skippedProducerIDs)
	block := znode.ProducerIDs{Start: used - znode.ProducerIDBlockSize + 1, End: used}
	return append(entries,
		entry{znode.ProducerIDBlock, block.Encode()},
		entry{znode.ClusterIDPath, znode.EncodeClusterID(p.ClusterID)},
	)
}

func (t Topic) assignment() []byte {
	assigned := znode.Topic{ID: t.ID, Partitions: map[int32]znode.Assignment{}}
	for index, partition := range t.Partitions {
		assigned.Partitions[int32(index)] = znode.Assignment{Replicas: partition.Replicas}
	}
	return assigned.Encode()
}

func (t Topic) znodes() []entry {
	var entries []entry
	if t.Tiered != nil { // it must precede the config that turns tiering on
		entries = append(entries, entry{znode.TieredTopicPath(t.ID.String()), t.Tiered.Encode()})
	}
	entries = append(entries,
		entry{znode.TopicConfig(t.Name).Path(), znode.EncodeConfig(t.Configs)},
		entry{znode.TopicPath(t.Name), t.assignment()},
	)
	for index, partition := range t.Partitions {
		entries = append(entries, entry{znode.StatePath(t.Name, int32(index)), partition.state().Encode()})
	}
	return entries
}

// state establishes invariant 3. Without a state, the controller would take the partition for a
// new one, and elect the first replica that starts.
func (p Partition) state() znode.PartitionState {
	s := znode.PartitionState{Leader: znode.NoLeader, ISR: p.Replicas[:1]}
	// An epoch near the limit is corrupt. The brokers raise a low one to what their batches show.
	if p.LeaderEpoch < math.MaxInt32/2 {
		s.LeaderEpoch = p.LeaderEpoch + skippedEpochs
	}
	if len(p.Replicas) > 1 {
		s.Unverified = s.ISR
	}
	return s
}
