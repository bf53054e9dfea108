package core

import (
	"fmt"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// maxOpsAtOnce is the largest transaction in which a topic is created or expanded
// together with its partition states.
const maxOpsAtOnce = 250

// createTopics handles CreateTopics. One transaction writes the configuration, the
// topic znode and, for all but huge topics, the partition states.
func (m *Machine) createTopics(topics []NewTopic) []Rejection {
	rejections := make([]Rejection, len(topics))
	news := make([]*newTopic, 0, len(topics))
	taken := map[string]bool{}
	for i, t := range topics {
		switch known := m.topics[t.Name]; {
		case known != nil && known.deletion:
			rejections[i] = Rejection{wire.TopicAlreadyExists, fmt.Sprintf("Topic '%s' is marked for deletion.", t.Name)}
		case known != nil || m.unreadable[t.Name] || taken[t.Name]:
			rejections[i] = Rejection{wire.TopicAlreadyExists, fmt.Sprintf("Topic '%s' already exists.", t.Name)}
		default:
			taken[t.Name] = true
			news = append(news, m.newTopic(i, t))
		}
	}
	m.makeTopics(news, rejections)
	// The states of a huge topic did not fit into its transaction.
	var rest []*partition
	for _, n := range news {
		if n.made && !n.whole {
			rest = append(rest, n.topic.ordered()...)
		}
	}
	m.startPartitions(rest)
	m.flush()
	return rejections
}

// newTopic is a topic being created.
type newTopic struct {
	index     int // among the call's topics
	name      string
	node      znode.Topic
	config    []byte
	states    map[int32]znode.PartitionState
	whole     bool // the partition states are in the same transaction
	hasConfig bool // a leftover configuration exists and is overwritten
	topic     *topic
	made      bool
}

func (m *Machine) newTopic(index int, t NewTopic) *newTopic {
	n := &newTopic{index: index, name: t.Name, config: znode.EncodeConfig(t.Config)}
	n.node = znode.Topic{Version: 3, ID: t.ID, Partitions: map[int32]znode.Assignment{}}
	if n.node.ID.IsZero() && m.hasTopicIDs() {
		n.node.ID = m.cfg.NewTopicID()
	}
	n.states = map[int32]znode.PartitionState{}
	for i, replicas := range t.Assignment {
		n.node.Partitions[int32(i)] = znode.Assignment{Replicas: replicas}
		live := m.suspectsLast(filter(replicas, func(id int32) bool { return m.online(id, nil) }), nil)
		if len(live) > 0 {
			n.states[int32(i)] = m.firstState(replicas, live)
		}
	}
	n.whole = 2*len(n.states)+3 <= maxOpsAtOnce
	return n
}

// The positions of the first operations in a new topic's unit.
const (
	configOp = iota
	topicOp
)

func (n *newTopic) unit() Unit {
	config := Op{Kind: OpCreate, Path: znode.TopicConfig(n.name).Path(), Data: n.config}
	if n.hasConfig {
		config.Kind = OpSet
		config.Version = -1
	}
	u := Unit{
		configOp: config,
		topicOp:  {Kind: OpCreate, Path: znode.TopicPath(n.name), Data: n.node.Encode()},
	}
	if !n.whole {
		return u
	}
	u = append(u, Op{Kind: OpCreate, Path: znode.PartitionsPath(n.name)})
	for _, id := range sortedKeys(n.states) {
		u = append(u,
			Op{Kind: OpCreate, Path: znode.PartitionPath(n.name, id)},
			Op{Kind: OpCreate, Path: znode.StatePath(n.name, id), Data: n.states[id].Encode()})
	}
	return u
}

// makeTopics writes new topics and adds them to the cluster, or fills in their rejections.
func (m *Machine) makeTopics(news []*newTopic, rejections []Rejection) {
	for len(news) > 0 {
		units := make([]Unit, len(news))
		for i, n := range news {
			units[i] = n.unit()
		}
		var again, exist []*newTopic
		results := m.write(units)
		for i, r := range results {
			n := news[i]
			switch {
			case r.Err == jute.OK:
				m.topicCreated(n)
			case r.Err == jute.ErrNodeExists && r.Op == configOp && !n.hasConfig:
				n.hasConfig = true // so each topic is retried at most once
				again = append(again, n)
			case r.Err == jute.ErrNodeExists && r.Op == topicOp:
				exist = append(exist, n)
			case r.Err == errTooLarge:
				rejections[n.index] = tooLarge(wire.InvalidPartitions, n.name)
			default:
				rejections[n.index] = Rejection{wire.UnknownServerError, fmt.Sprintf("Topic '%s' could not be created: %v", n.name, r.Err)}
			}
		}
		m.checkExistingTopics(exist, rejections)
		news = again
	}
}

// checkExistingTopics reads topic znodes that already existed. One with the id that we
// chose is our own write, whose response was lost.
func (m *Machine) checkExistingTopics(exist []*newTopic, rejections []Rejection) {
	reads := make([]Read, len(exist))
	for i, n := range exist {
		reads[i] = Read{Kind: ReadData, Path: znode.TopicPath(n.name)}
	}
	results := m.read(reads)
	for i, n := range exist {
		node, err := znode.DecodeTopic(results[i].Data)
		readable := results[i].Err == jute.OK && err == nil
		if readable && !node.ID.IsZero() && node.ID == n.node.ID {
			m.topicCreated(n)
			continue
		}
		rejections[n.index] = Rejection{wire.TopicAlreadyExists, fmt.Sprintf("Topic '%s' already exists.", n.name)}
	}
}

// topicCreated adds a written topic to the cluster and batches its requests to
// brokers.
func (m *Machine) topicCreated(n *newTopic) {
	n.made = true
	t := m.addTopic(n.name, n.node, jute.Stat{})
	n.topic = t
	m.changedTopicList()
	m.list.unwatched = append(m.list.unwatched, t)
	if !n.whole {
		return
	}
	t.hasParts = true
	for _, p := range t.ordered() {
		s, ok := n.states[p.id]
		m.partitionCreated(p, s, ok)
	}
}

// partitionCreated is startPartitions for a partition whose state was written
// with its topic; ok is false for one without a live replica.
func (m *Machine) partitionCreated(p *partition, s znode.PartitionState, ok bool) {
	for _, id := range p.replicas {
		p.replicaStates.set(id, replicaOnline)
	}
	if !ok {
		p.offlineReason = "no replica is on a live broker"
		m.setPartitionState(p, partitionNew)
		return
	}
	m.setState(p, s, 0)
	m.setPartitionState(p, partitionOnline)
	m.addLeaderAndISR(s.ISR, p, true)
}

// createPartitions handles CreatePartitions. One transaction writes the topic znode and, if they
// fit, the states of the new partitions. After a version conflict, the call is queued again.
//
// The call is rejected if the topic is missing or being deleted, has a reassignment in progress,
// or no longer has r.From partitions.
func (m *Machine) createPartitions(call uint64, r CreatePartitions) {
	// A write whose response was lost is resent, and then conflicts with itself. mayGrow would
	// reject that call although it has succeeded.
	t := m.topics[r.Topic]
	if r.retried && alreadyGrown(t, r) {
		m.reply(call, Rejection{})
		return
	}
	if rejection := m.mayGrow(t, r); rejection.Code != wire.None {
		m.reply(call, rejection)
		return
	}

	node := t.node()
	states := map[int32]znode.PartitionState{}
	for i, replicas := range r.Added {
		id := int32(r.From + i)
		node.Partitions[id] = znode.Assignment{Replicas: replicas}
		live := m.suspectsLast(filter(replicas, func(id int32) bool { return m.online(id, nil) }), nil)
		if len(live) > 0 {
			states[id] = m.firstState(replicas, live)
		}
	}

	// If the states are too many for one transaction, or their parent znode is missing,
	// grown creates them afterwards.
	unit := Unit{{Kind: OpSet, Path: znode.TopicPath(t.name), Data: node.Encode(), Version: t.version}}
	whole := t.hasParts && 2*len(states)+1 <= maxOpsAtOnce
	if whole {
		for _, id := range sortedKeys(states) {
			unit = append(unit,
				Op{Kind: OpCreate, Path: znode.PartitionPath(t.name, id)},
				Op{Kind: OpCreate, Path: znode.StatePath(t.name, id), Data: states[id].Encode()})
		}
	}

	result := m.writeOne(unit...)
	switch {
	case result.Err == jute.OK:
		t.version = result.Version
		m.grown(t, r, states, whole)
		m.reply(call, Rejection{})
	case result.Err == jute.ErrBadVersion:
		// The znode was modified externally, or by this very write. The change is processed
		// first, so that the retry is checked against the current partitions.
		r.retried = true
		m.queue = append([]Event{Changed{znode.TopicPath(t.name)}, Call{call, r}}, m.queue...)
	case result.Err == errTooLarge:
		m.reply(call, tooLarge(wire.InvalidPartitions, t.name))
	default:
		m.reply(call, Rejection{wire.UnknownServerError, fmt.Sprintf("Partitions of '%s' could not be created: %v", t.name, result.Err)})
	}
}

// alreadyGrown reports whether the requested partitions exist, from our own write
// whose response was lost.
func alreadyGrown(t *topic, r CreatePartitions) bool {
	if t == nil || len(t.partitions) < r.From+len(r.Added) {
		return false
	}
	for i, replicas := range r.Added {
		if p := t.partitions[int32(r.From+i)]; p == nil || !slices.Equal(p.replicas, replicas) {
			return false
		}
	}
	return true
}

func (m *Machine) mayGrow(t *topic, r CreatePartitions) Rejection {
	if t == nil || t.deletion {
		return Rejection{wire.UnknownTopicOrPartition, fmt.Sprintf("The topic '%s' does not exist.", r.Topic)}
	}
	for _, p := range t.partitions {
		if p.moving() {
			return Rejection{wire.ReassignmentInProgress, fmt.Sprintf("A partition reassignment is in progress for the topic '%s'.", r.Topic)}
		}
	}
	if n := len(t.node().Partitions); n != r.From {
		return Rejection{wire.InvalidPartitions, fmt.Sprintf("Topic currently has %d partitions.", n)}
	}
	return Rejection{}
}

// grown adds written partitions to the cluster. whole is whether their states are written too.
func (m *Machine) grown(t *topic, r CreatePartitions, states map[int32]znode.PartitionState, whole bool) {
	var fresh []*partition
	for i, replicas := range r.Added {
		p := m.addPartition(t, int32(r.From+i), znode.Assignment{Replicas: replicas})
		if whole {
			s, ok := states[p.id]
			m.partitionCreated(p, s, ok)
		} else {
			fresh = append(fresh, p)
		}
	}
	m.startPartitions(fresh)
	m.flush()
}

// deleteTopics queues topics for deletion for the DeleteTopics API. One that is
// queued already is no error.
func (m *Machine) deleteTopics(call uint64, topics []string, ids map[string]wire.UUID) {
	rejections := make([]Rejection, len(topics))
	var names []string
	var units []Unit
	index := map[int]int{}
	for i, name := range topics {
		t := m.topics[name]
		exists := t != nil || m.unreadable[name]
		if id := ids[name]; !id.IsZero() {
			exists = t != nil && t.id == id
		}
		if !exists {
			rejections[i] = Rejection{wire.UnknownTopicOrPartition, wire.UnknownTopicOrPartition.Error()}
			continue
		}
		index[len(units)] = i
		names = append(names, name)
		units = append(units, Unit{{Kind: OpCreate, Path: znode.DeleteTopicPath(name)}})
	}

	results := m.write(units)
	queued := names[:0]
	for i, r := range results {
		if createFailed(r) {
			rejections[index[i]] = Rejection{wire.UnknownServerError, r.Err.Error()}
			continue
		}
		queued = append(queued, names[i])
	}

	// The requests are in ZooKeeper, so the next controller would carry them out too.
	m.reply(call, rejections)
	m.queueDeletions(queued)
	m.resumeDeletions()
}
