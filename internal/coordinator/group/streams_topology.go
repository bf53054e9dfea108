package group

import (
	"cmp"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	subtopology      = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
	copartitionGroup = kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup
)

// topology is the graph of an application's subtopologies and topics. It is immutable.
type topology struct {
	kmsg.StreamsGroupHeartbeatRequestTopology // with the subtopologies in the order of their ids

	byID     map[string]*subtopology
	readers  map[string][]*subtopology // by source topic, repartition topics included
	sources  []string                  // the topics that must exist, sorted
	required []string                  // those and the internal topics, sorted
}

// newTopology takes ownership of t.
func newTopology(t kmsg.StreamsGroupHeartbeatRequestTopology) *topology {
	slices.SortStableFunc(t.Subtopologies, func(a, b subtopology) int { return cmp.Compare(a.SubtopologyID, b.SubtopologyID) })
	byID := map[string]*subtopology{}
	readers := map[string][]*subtopology{}
	var sources, internal []string
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		byID[sub.SubtopologyID] = sub
		for _, name := range inputsOf(sub) {
			readers[name] = append(readers[name], sub)
		}
		sources = append(sources, sub.SourceTopics...)
		for _, info := range internalTopicsOf(sub) {
			internal = append(internal, info.Topic)
			slices.SortStableFunc(info.Configs, func(a, b kmsg.TopicInfoConfig) int { return cmp.Compare(a.Key, b.Key) })
		}
	}
	return &topology{
		StreamsGroupHeartbeatRequestTopology: t,

		byID:     byID,
		readers:  readers,
		sources:  sortedNames(sources),
		required: sortedNames(slices.Concat(sources, internal)),
	}
}

// inputsOf returns the topics that a subtopology reads, each once.
func inputsOf(sub *subtopology) []string {
	names := slices.Clone(sub.SourceTopics)
	for _, info := range sub.RepartitionSourceTopics {
		names = append(names, info.Topic)
	}
	seen := map[string]bool{}
	return slices.DeleteFunc(names, func(name string) bool {
		repeated := seen[name]
		seen[name] = true
		return repeated
	})
}

func internalTopicsOf(sub *subtopology) []kmsg.TopicInfo {
	return slices.Concat(sub.RepartitionSourceTopics, sub.StateChangelogTopics)
}

// TopologyTopics returns all topics that a topology names, sorted.
func TopologyTopics(t *kmsg.StreamsGroupHeartbeatRequestTopology) []string {
	var names []string
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		names = append(names, sub.SourceTopics...)
		names = append(names, sub.RepartitionSinkTopics...)
		for _, info := range internalTopicsOf(sub) {
			names = append(names, info.Topic)
		}
	}
	return sortedNames(names)
}

func invalidTopology(format string, args ...any) *rejection {
	return reject(wire.StreamsInvalidTopology, format, args...)
}

// check rejects a topology that no topics could satisfy.
func (t *topology) check() *rejection {
	if t.Epoch < 0 {
		return invalidTopology("Topology epoch must be non-negative.")
	}

	written := map[string]bool{}
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		if t.byID[sub.SubtopologyID] != sub {
			return invalidTopology("Subtopology %s is defined more than once.", sub.SubtopologyID)
		}
		if rejected := checkSubtopology(sub); rejected != nil {
			return rejected
		}
		for _, name := range sub.RepartitionSinkTopics {
			written[name] = true
		}
	}

	// Real partition counts are not needed here. With any count for the source topics, a repartition topic stays
	// without one only if the topology gives no way to derive it.
	counts := map[string]int32{}
	for _, name := range t.sources {
		counts[name] = 1
	}
	t.sizeRepartitionTopics(counts)
	const failed = "Failed to compute number of partitions for all repartition topics"
	for _, name := range slices.Sorted(maps.Keys(t.readers)) {
		switch {
		case counts[name] > 0:
		case written[name]:
			return invalidTopology(failed + ". There may be loops in the topology that cannot be resolved.")
		default:
			return invalidTopology(failed + ", because a repartition source topic is never used as a sink topic.")
		}
	}
	return nil
}

func checkSubtopology(sub *subtopology) *rejection {
	if len(sub.SourceTopicRegex) > 0 {
		return reject(wire.InvalidRequest, "Regular expressions for source topics are not supported yet.")
	}
	for _, info := range sub.StateChangelogTopics {
		if info.NumPartitions != 0 {
			return invalidTopology("Changelog topic %s must have an undefined partition count, but it is set to %d.",
				info.Topic, info.NumPartitions)
		}
	}
	if len(sub.SourceTopics)+len(sub.RepartitionSourceTopics) == 0 {
		return invalidTopology("No source topics found for subtopology %s", sub.SubtopologyID)
	}
	for _, info := range sub.RepartitionSourceTopics {
		if info.NumPartitions < 0 {
			return invalidTopology("Repartition topic %s has a negative partition count.", info.Topic)
		}
	}
	for _, group := range sub.CopartitionGroups {
		valid := len(group.SourceTopicRegex) == 0 &&
			areIndexes(group.SourceTopics, len(sub.SourceTopics)) &&
			areIndexes(group.RepartitionSourceTopics, len(sub.RepartitionSourceTopics))
		if !valid {
			return invalidTopology("A copartition group of subtopology %s names a topic that it does not read.", sub.SubtopologyID)
		}
	}
	return nil
}

func areIndexes(indexes []int16, length int) bool {
	return !slices.ContainsFunc(indexes, func(i int16) bool { return i < 0 || int(i) >= length })
}
