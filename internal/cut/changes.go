package cut

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/topicname"
)

// Most groups commit nothing between two cuts. So the controller keeps the offsets of the last cut,
// and the coordinators send only the groups that have changed.

// keepCollected is how long a broker that takes no more cuts keeps the offsets of its last one.
const keepCollected = time.Hour

// offsetChanges brings the groupOffsets of one version to the next.
type offsetChanges struct {
	Version string
	Whole   bool // the sender's version is unknown, so these are all groups
	// Groups has all offsets of each changed group, by topic name. A group that is gone has none.
	Groups map[string]map[string][]Offset
}

func (r *offsetReplay) changesSince(known string) *offsetChanges {
	c := &offsetChanges{Version: rand.Text(), Whole: known == "" || known != r.version, Groups: map[string]map[string][]Offset{}}
	r.version = c.Version
	for _, group := range r.offsets.TakeChanged(c.Whole) {
		topics := map[string][]Offset{}
		r.offsets.Each(group, func(topic string, partition int32, offset int64, metadata string) {
			if offset >= 0 {
				topics[topic] = append(topics[topic], Offset{Partition: partition, Offset: offset, Metadata: metadata})
			}
		})
		c.Groups[group] = topics
	}
	return c
}

// groupOffsets are the offsets in one partition of __consumer_offsets.
type groupOffsets struct {
	version string
	groups  map[string][]topicOffsets
	names   []string // of the groups, sorted
}

type topicOffsets struct {
	topic   string
	offsets []Offset
}

func (g *groupOffsets) apply(c *offsetChanges) {
	if c.Whole {
		*g = groupOffsets{groups: map[string][]topicOffsets{}}
	}
	g.version = c.Version
	sameNames := true
	for group, topics := range c.Groups {
		_, existed := g.groups[group]
		sameNames = sameNames && existed == (len(topics) > 0)
		delete(g.groups, group)
		for topic, decoded := range topics {
			offsets := slices.Clone(decoded) // without its spare capacity
			for i := range offsets {
				offsets[i].Group = group
			}
			slices.SortFunc(offsets, func(a, b Offset) int { return cmp.Compare(a.Partition, b.Partition) })
			g.groups[group] = append(g.groups[group], topicOffsets{topic, offsets})
		}
	}
	if !sameNames {
		g.names = slices.Sorted(maps.Keys(g.groups))
	}
}

// byTopic returns the value of Cut.Offsets.
func byTopic(partitions []*groupOffsets) map[string]TopicOffsets {
	all := map[string]TopicOffsets{}
	for _, p := range partitions {
		for _, group := range p.names {
			for _, t := range p.groups[group] {
				all[t.topic] = append(all[t.topic], t.offsets)
			}
		}
	}
	return all
}

// dropOffsetsOfLaterPartitions removes the offsets of partitions that were added while the cut was
// taken. The replay puts groups at offset 0 there, although no commit before the cut says so.
func (c *Cut) dropOffsetsOfLaterPartitions() {
	for _, t := range c.Topics {
		isLater := func(o Offset) bool { return int(o.Partition) >= len(t.Partitions) }
		for i, offsets := range c.Offsets[t.Name] {
			for len(offsets) > 0 && isLater(offsets[len(offsets)-1]) {
				offsets = offsets[:len(offsets)-1]
			}
			c.Offsets[t.Name][i] = offsets
		}
	}
}

// readOffsets asks for one partition of __consumer_offsets at a time, which bounds the responses.
func (t *taking) readOffsets(ctx context.Context, leaders []leadership, positions []Partition) (map[string]TopicOffsets, error) {
	collected := t.swapCollected(nil)
	if collected == nil {
		collected = map[int32]*groupOffsets{}
	}
	defer t.swapCollected(collected)
	var partitions []*groupOffsets
	for i, position := range positions {
		index := int32(i)
		if position.End <= position.Start {
			delete(collected, index)
			continue
		}
		known := cmp.Or(collected[index], &groupOffsets{})
		var changes offsetChanges
		if err := t.call(ctx, leaders[i].broker, offsetsCommand, offsetsRequest{t.id, index, known.version}, &changes); err != nil {
			return nil, fmt.Errorf("%s-%d: %w", topicname.Offsets, i, err)
		}
		known.apply(&changes)
		collected[index] = known
		partitions = append(partitions, known)
	}
	return byTopic(partitions), nil
}

func (s *Service) swapCollected(next map[int32]*groupOffsets) map[int32]*groupOffsets {
	s.mu.Lock()
	defer s.mu.Unlock()
	previous := s.mu.collected
	s.mu.collected = next
	s.mu.collectedAt = time.Now()
	return previous
}
