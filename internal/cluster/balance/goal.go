package balance

import (
	"cmp"
	"maps"
	"slices"
)

// DefaultDiskLimit is the default of Goal.DiskLimit.
const DefaultDiskLimit = 80

// Goal is what a plan should achieve. Its JSON form is stored in ZooKeeper, and can only gain
// optional keys, because a controller of an earlier release deletes what it cannot decode.
type Goal struct {
	// Balance applies all goals. Without it, only what Remove and Factors require moves.
	Balance bool `json:"balance,omitempty"`
	// EmptyCordoned moves logs out of cordoned directories, and implies Rebuild for all brokers.
	EmptyCordoned bool `json:"empty_cordoned,omitempty"`
	// Remove lists the brokers, alive or dead, that must end with no replica.
	Remove []int32 `json:"remove,omitempty"`
	// Rebuild lists the brokers whose replicas in failed directories are rebuilt.
	Rebuild []int32 `json:"rebuild,omitempty"`
	// Factors are new replication factors, by topic.
	Factors map[string]int `json:"factors,omitempty"`
	// TopicIDs are the ids of the topics in Factors. A factor without one applies to any topic of its name.
	TopicIDs map[string]string `json:"topic_ids,omitempty"`
	// DiskLimit is the percentage of a disk above which it is relieved.
	DiskLimit int `json:"disk_limit,omitempty"`
	// Requested is the part of the goal that an operator has asked for, or nil for all of it.
	Requested *Goal `json:"-"`
}

// IsZero reports whether the goal asks for nothing.
func (g Goal) IsZero() bool { return !g.Balance && len(g.Remove)+len(g.Rebuild)+len(g.Factors) == 0 }

// Rebuilds reports whether the replicas in the failed directories of a broker are to move.
func (g Goal) Rebuilds(broker int32) bool {
	return g.EmptyCordoned || slices.Contains(g.Rebuild, broker)
}

// Factor returns the replication factor that the goal gives a partition, or 0.
func (g Goal) Factor(p *Partition) int {
	if id, known := g.TopicIDs[p.Topic]; known && !p.TopicID.IsZero() && id != p.TopicID.String() {
		return 0
	}
	return g.Factors[p.Topic]
}

// WithTopicIDs returns a goal whose factors apply only to the topics that now have their names.
func (g Goal) WithTopicIDs(c *Cluster) Goal {
	ids := map[string]string{}
	maps.Copy(ids, g.TopicIDs)
	for i := range c.Partitions {
		if p := &c.Partitions[i]; g.Factors[p.Topic] > 0 && ids[p.Topic] == "" && !p.TopicID.IsZero() {
			ids[p.Topic] = p.TopicID.String()
		}
	}
	g.TopicIDs = ids
	return g
}

// automatic reports whether any balancing is the automatic mode's, and not an operator's.
func (g Goal) automatic() bool { return g.Requested != nil && !g.Requested.Balance }

// Merge returns a goal that includes both. Where they conflict, later wins.
func (g Goal) Merge(later Goal) Goal {
	merged := Goal{
		Balance:       g.Balance || later.Balance,
		EmptyCordoned: g.EmptyCordoned || later.EmptyCordoned,
		Remove:        union(g.Remove, later.Remove),
		Rebuild:       union(g.Rebuild, later.Rebuild),
		Factors:       map[string]int{},
		TopicIDs:      map[string]string{},
		DiskLimit:     cmp.Or(later.DiskLimit, g.DiskLimit),
		Requested:     cmp.Or(later.Requested, g.Requested),
	}

	for _, source := range []Goal{g, later} {
		for topic, factor := range source.Factors {
			merged.Factors[topic] = factor
			delete(merged.TopicIDs, topic)
			if id, known := source.TopicIDs[topic]; known {
				merged.TopicIDs[topic] = id
			}
		}
	}
	return merged
}

func union(a, b []int32) []int32 {
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(a, b))))
}
