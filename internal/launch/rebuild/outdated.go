package rebuild

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/zk/znode"
)

// This file compares the topics of restored metadata with the logs (invariant 7).

// StoredTopic is a topic as restored metadata has it.
type StoredTopic struct {
	Assignment znode.Topic
	Configs    map[string]string
	Tiered     *znode.TieredTopic // nil if it was never tiered
	// Unfinished says that its last partition has no state, as after an interrupted run.
	Unfinished bool
}

// update holds the differences of a stored topic from the logs and the remote store.
type update struct {
	name   string
	stored StoredTopic

	// reasons is empty if the stored topic is current.
	reasons []string
	// required says that brokers would not serve the topic's records without the update.
	required bool

	// The topic as it will be. configs and tiered are nil if they stay.
	assignment znode.Topic
	changed    map[int32]Partition
	configs    map[string]string
	tiered     *znode.TieredTopic
}

func (u *update) recreated() bool { return u.assignment.ID != u.stored.Assignment.ID }

func (u *update) setPartition(index int32, partition Partition) {
	u.changed[index] = partition
	u.assignment.Partitions[index] = znode.Assignment{Replicas: partition.Replicas}
}

// compareTopic notes how the logs of a stored topic differ from it.
func (p *Plan) compareTopic(name string, replicas []replica, o Options) {
	stored := o.Existing[name]
	id, agreed := p.topicID(name, replicas)
	malformed := len(stored.Assignment.Partitions) == 0
	if !agreed || malformed {
		return
	}

	// The brokers may get their store from --override, which the inventories then do not show.
	if stored.Tiered != nil && config.Tiered(stored.Configs) {
		p.usesTiering = true
	}

	bothHaveIDs := !id.IsZero() && !stored.Assignment.ID.IsZero()
	recreated := bothHaveIDs && id != stored.Assignment.ID
	if stored.Unfinished && !recreated {
		p.addTopic(name, replicas, o)
		return
	}

	u := &update{name: name, stored: stored, assignment: stored.Assignment, changed: map[int32]Partition{}}
	u.assignment.Partitions = maps.Clone(stored.Assignment.Partitions)
	p.updates = append(p.updates, u)
	if recreated {
		p.replaceTopic(u, replicas, o)
		return
	}

	found, count := partitionsOf(replicas)
	p.compareReplicas(u, found)
	p.comparePartitionCount(u, found, count, o)
}

// replaceTopic rebuilds a topic that was created again. It keeps nothing of the deleted one, whose retention could delete records.
func (p *Plan) replaceTopic(u *update, replicas []replica, o Options) {
	t, ok := p.topicOf(u.name, replicas, o)
	if !ok {
		return
	}

	u.required = true
	u.reasons = append(u.reasons, fmt.Sprintf("it was deleted and created again, with the id %s for %s", t.ID, u.stored.Assignment.ID))

	u.configs = t.Configs
	u.assignment = znode.Topic{ID: t.ID, Partitions: map[int32]znode.Assignment{}}
	for index, partition := range t.Partitions {
		u.setPartition(int32(index), partition)
	}
}

// compareReplicas finds the partitions that have a log on a node outside their assignment.
func (p *Plan) compareReplicas(u *update, found map[int32]Partition) {
	var moved []int32
	for index, assigned := range u.stored.Assignment.Partitions {
		partition := found[index]
		added := slices.DeleteFunc(slices.Clone(partition.Replicas), func(node int32) bool { return slices.Contains(assigned.Replicas, node) })
		if len(added) == 0 {
			continue
		}

		// A node without an inventory may still have its log.
		kept := slices.DeleteFunc(slices.Clone(assigned.Replicas), func(node int32) bool {
			return slices.Contains(p.Nodes, node) && !slices.Contains(partition.Replicas, node)
		})
		u.required = u.required || len(kept) < len(assigned.Replicas)

		partition.Replicas = slices.Concat(kept, added)
		u.setPartition(index, partition)
		moved = append(moved, index)
	}

	if len(moved) > 0 {
		slices.Sort(moved)
		u.reasons = append(u.reasons, fmt.Sprintf("partitions %v have replicas on other nodes", moved))
	}
}

func (p *Plan) comparePartitionCount(u *update, found map[int32]Partition, count int, o Options) {
	had := len(u.stored.Assignment.Partitions)
	if count <= had {
		return
	}

	// Only the added partitions need a log.
	known := maps.Clone(found)
	for index, assigned := range u.assignment.Partitions {
		known[index] = Partition{Replicas: assigned.Replicas}
	}
	if !p.acceptsMissing(u.name, count, known, o) {
		return
	}

	u.reasons = append(u.reasons, fmt.Sprintf("it has grown from %d to %d partitions", had, count))
	for i, partition := range assign(count, found)[had:] {
		u.setPartition(int32(had+i), partition)
	}
}

// ReviewUpdates names the stored topics that are outdated. It follows FindTiered. Unless the operator
// has allowed them, it drops the updates, and a required one becomes an obstacle.
func (p *Plan) ReviewUpdates(allowed bool) {
	p.updates = slices.DeleteFunc(p.updates, func(u *update) bool { return len(u.reasons) == 0 })
	if allowed {
		return
	}

	const remedy = "Pass --update-topics to take that from the logs, which deletes no record"
	for _, u := range p.updates {
		finding := fmt.Sprintf("%s has changed since this metadata was copied: %s", u.name, strings.Join(u.reasons, "; "))
		if u.required {
			p.reject("%s. Brokers would not serve all its records. %s", finding, remedy)
		} else {
			p.warn("%s. %s", finding, remedy)
		}
	}
	p.updates = nil
}

// obsolete returns the znodes of the deleted topic of the same name, children first.
func (u *update) obsolete() []string {
	if !u.recreated() {
		return nil
	}

	// The first would delete the new topic, and the second whatever the remote store has of the old one.
	paths := []string{znode.DeleteTopicPath(u.name), znode.TieredTopicPath(u.stored.Assignment.ID.String())}
	for index := range u.stored.Assignment.Partitions {
		if _, remains := u.changed[index]; !remains {
			state := znode.StatePath(u.name, index)
			paths = append(paths, state, path.Dir(state))
		}
	}
	return paths
}

// znodes returns the znodes to set. Those that show the topic to be outdated come last, so that an
// interrupted run can be repeated.
func (u *update) znodes() []entry {
	var entries []entry
	if u.configs != nil {
		entries = append(entries, entry{znode.TopicConfig(u.name).Path(), znode.EncodeConfig(u.configs)})
	}
	for index, partition := range u.changed {
		entries = append(entries, entry{znode.StatePath(u.name, index), partition.state().Encode()})
	}

	entries = append(entries, entry{znode.TopicPath(u.name), u.assignment.Encode()})
	if u.tiered != nil {
		entries = append(entries, entry{znode.TieredTopicPath(u.assignment.ID.String()), u.tiered.Encode()})
	}
	return entries
}
