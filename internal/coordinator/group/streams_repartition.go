package group

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/coordinator"
)

// This file decides the partition counts of repartition topics. A new topic gets the count that
// Kafka 4.4 gives it, even where that depends on an accident of order: Kafka accepts no other, so an
// application could not move there with its state.

// addRepartitionTopics adds their counts to those of the source topics.
func (l *layout) addRepartitionTopics(t *topology, existing map[string]int32) *streamsStatus {
	t.sizeRepartitionTopics(l.partitions)
	// Any count works for a topic without a size, and the state downstream is partitioned by the one that it
	// has. That count does not spread, or the result would depend on which topics were created first.
	var sizes []int32
	for _, sub := range t.Subtopologies {
		for _, info := range sub.RepartitionSourceTopics {
			l.partitions[info.Topic] = cmp.Or(info.NumPartitions, existing[info.Topic], l.partitions[info.Topic])
			if info.NumPartitions > 0 {
				sizes = append(sizes, info.NumPartitions)
			}
		}
	}
	var commonSize int32
	if distinct := sortedIndexes(sizes); len(distinct) == 1 {
		commonSize = distinct[0]
	}
	for _, sub := range t.inKafkaOrder() {
		for _, group := range sub.CopartitionGroups {
			if status := l.copartition(sub, group, existing, commonSize); status != nil {
				return status
			}
		}
	}
	return nil
}

// inKafkaOrder returns the subtopologies in the order of a java.util.HashMap by id. Clients send
// them sorted, which is then their order within a bucket.
func (t *topology) inKafkaOrder() []*subtopology {
	buckets := make([][]*subtopology, 16)
	for 4*len(t.Subtopologies) > 3*len(buckets) {
		buckets = make([][]*subtopology, 2*len(buckets))
	}
	for i := range t.Subtopologies {
		sub := &t.Subtopologies[i]
		hash := uint32(coordinator.HashCode(sub.SubtopologyID))
		bucket := (hash ^ hash>>16) % uint32(len(buckets))
		buckets[bucket] = append(buckets[bucket], sub)
	}
	return slices.Concat(buckets...)
}

// sizeRepartitionTopics adds the repartition topics to the partition counts of the source topics
// (RepartitionTopics.setup). Kafka passes over the subtopologies repeatedly. The first time that one
// has an input with a count, the topics that it writes get the largest count among its inputs so far.
//
// The result depends on Kafka's order, and has to match: Kafka accepts no other count, so an
// application could not move there with its state.
//
// A heap yields just those visits, because the passes over a long chain would take quadratic time.
// It yields them as Kafka makes them: by pass, and within a pass by the index in Kafka's order.
func (t *topology) sizeRepartitionTopics(counts map[string]int32) {
	// A count that the topology specifies takes precedence over one derived from the inputs.
	for _, sub := range t.Subtopologies {
		for _, info := range sub.RepartitionSourceTopics {
			if info.NumPartitions > 0 {
				counts[info.Topic] = info.NumPartitions
			}
		}
	}

	// The first pass visits the subtopologies that already have an input with a count.
	order := t.inKafkaOrder()
	var visits loadHeap[*load]          // count is the pass, and rank the index in order
	waiting := map[*subtopology]*load{} // those without an input that has a count
	for i, sub := range order {
		visit := &load{capacity: 1, rank: i}
		if largestInput(sub, counts) > 0 {
			visits.insert(visit)
		} else {
			waiting[sub] = visit
		}
	}

	for len(visits) > 0 {
		visit := visits.removeLeast()
		largest := largestInput(order[visit.rank], counts)
		for _, name := range order[visit.rank].RepartitionSinkTopics {
			if counts[name] > 0 {
				continue
			}
			counts[name] = largest

			// The topic's readers now have an input with a count. Kafka reaches a reader in this
			// pass if it comes later in the order, and otherwise in the next pass.
			for _, reader := range t.readers[name] {
				next := waiting[reader]
				if next == nil {
					continue
				}
				delete(waiting, reader)
				next.count = visit.count
				if next.rank < visit.rank {
					next.count++
				}
				visits.insert(next)
			}
		}
	}
}

// copartition gives the repartition topics of a group one count (CopartitionedTopicsEnforcer).
// The first of these decides:
//
//   - its source topics
//   - its topics that have a size
//   - its topics that exist
//   - commonSize, that of all the topology's sized topics if they agree; Kafka looks beyond the group
//   - the largest count
func (l *layout) copartition(sub *subtopology, group copartitionGroup, existing map[string]int32, commonSize int32) *streamsStatus {
	fixed := map[string]int32{}
	for _, i := range group.SourceTopics {
		fixed[sub.SourceTopics[i]] = l.partitions[sub.SourceTopics[i]]
	}
	var largest, largestExisting int32
	for _, i := range group.RepartitionSourceTopics {
		info := &sub.RepartitionSourceTopics[i]
		largest = max(largest, l.partitions[info.Topic])
		largestExisting = max(largestExisting, existing[info.Topic])
		if info.NumPartitions > 0 && len(group.SourceTopics) == 0 {
			fixed[info.Topic] = info.NumPartitions
		}
	}

	count := cmp.Or(largestExisting, commonSize, largest)
	switch counts := sortedIndexes(slices.Collect(maps.Values(fixed))); {
	case len(counts) == 1:
		count = counts[0]
	case len(counts) > 1:
		var each []string
		for _, name := range slices.Sorted(maps.Keys(fixed)) {
			each = append(each, fmt.Sprintf("%s=%d", name, fixed[name]))
		}
		return newStatus(incorrectlyPartitioned, "Following topics do not have the same number of partitions: [{%s}]",
			strings.Join(each, ", "))
	}

	for _, i := range group.RepartitionSourceTopics {
		info := &sub.RepartitionSourceTopics[i]
		if info.NumPartitions > 0 && info.NumPartitions != count {
			return newStatus(incorrectlyPartitioned,
				"Number of partitions [%d] of repartition topic [%s] doesn't match number of partitions [%d] of the source topic.",
				info.NumPartitions, info.Topic, count)
		}
		l.partitions[info.Topic] = count
	}
	return nil
}
