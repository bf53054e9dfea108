package metrics

import (
	"context"
	"iter"
	"maps"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

// uncommittedBacklog reports the records that the lag leaves out. An entry with an unavailable
// partition has no sample, since a partial sum would look like progress. It returns the logLengths.
func (s *scrape) uncommittedBacklog(entries []lagEntry) map[wire.TopicPartition]int64 {
	wanted := map[wire.TopicPartition]int32{}
	for _, e := range entries {
		maps.Insert(wanted, s.uncommitted(e))
	}
	lengths := s.logLengths(wanted)
	s.out.Gauge("barnabas_consumer_group_uncommitted_backlog", "Records in the partitions of a topic for which a group has no commit.")
	for _, e := range entries {
		var backlog int64
		complete := true
		for tp := range s.uncommitted(e) {
			length, known := lengths[tp]
			backlog += length
			complete = complete && known
		}
		if complete {
			s.out.Sample(float64(backlog), "group", e.group, "topic", e.topic)
		}
	}
	return lengths
}

// uncommitted yields the partitions for which an entry has no commit, with their leaders.
func (s *scrape) uncommitted(e lagEntry) iter.Seq2[wire.TopicPartition, int32] {
	return func(yield func(wire.TopicPartition, int32) bool) {
		topic := s.Metadata.Topic(e.topic)
		if topic == nil {
			return
		}
		committed := map[int32]bool{}
		for _, c := range e.committed {
			committed[c.Partition] = c.Offset >= 0
		}
		for _, p := range topic.Partitions {
			if !committed[p.Index] && !yield(wire.TopicPartition{Topic: e.topic, Partition: p.Index}, p.Leader) {
				return
			}
		}
	}
}

// logLengths returns the high watermark minus the start offset of each partition whose leader responds.
func (s *scrape) logLengths(leaders map[wire.TopicPartition]int32) map[wire.TopicPartition]int64 {
	lengths := map[wire.TopicPartition]int64{}
	remote := map[int32][]wire.TopicPartition{}
	for tp, leader := range leaders {
		local := s.Replicas.Partition(tp)
		switch {
		case local != nil && local.View().Role == replica.Leader && local.Log() != nil:
			lengths[tp] = max(0, local.HighWatermark()-local.Records().StartOffset())
		case leader >= 0 && leader != s.ID:
			remote[leader] = append(remote[leader], tp)
		}
	}
	// Each lookup has its own timeout, so that one silent leader does not hide the others.
	ctx, cancel := context.WithTimeout(context.Background(), componentTimeout/4)
	defer cancel()
	starts := s.offsets.StartOffsets(ctx, remote)
	ctx, cancel = context.WithTimeout(context.Background(), componentTimeout/4)
	defer cancel()
	for tp, end := range s.offsets.HighWatermarks(ctx, remote) {
		if start, known := starts[tp]; known {
			lengths[tp] = max(0, end-start)
		}
	}
	return lengths
}
