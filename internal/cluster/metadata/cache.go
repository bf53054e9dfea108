package metadata

import (
	"cmp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Cache is a broker's view of its cluster. It is safe for concurrent use, and lookups
// never wait for an update.
type Cache struct {
	cluster atomic.Pointer[Cluster]
	topics  sync.Map // topic name to *Topic
	ids     sync.Map // wire.UUID to topic name
	added   atomic.Uint64
	filled  atomic.Bool // see HasPartitions

	mu struct {
		sync.Mutex
		changed chan struct{} // closed at the next update; nil while nobody waits
		updates uint64
	}
}

// New returns an empty cache.
func New() *Cache {
	c := &Cache{}
	c.cluster.Store(&Cluster{ControllerID: -1})
	return c
}

// Cluster returns the live brokers and the controller.
func (c *Cache) Cluster() *Cluster { return c.cluster.Load() }

// Topic returns a topic, or nil if it is unknown.
func (c *Cache) Topic(name string) *Topic {
	if v, ok := c.topics.Load(name); ok {
		return v.(*Topic)
	}
	return nil
}

// TopicByID returns the topic with this id, or nil.
func (c *Cache) TopicByID(id wire.UUID) *Topic {
	name, ok := c.ids.Load(id)
	if !ok {
		return nil
	}
	if t := c.Topic(name.(string)); t != nil && t.ID == id {
		return t
	}
	return nil
}

// Partition returns a partition, or nil if it is unknown.
func (c *Cache) Partition(topic string, index int32) *Partition {
	if t := c.Topic(topic); t != nil {
		return t.Partition(index)
	}
	return nil
}

// Offline reports whether a replica's broker is not live or its log directory has failed.
func (c *Cache) Offline(tp wire.TopicPartition, broker int32) bool {
	p := c.Partition(tp.Topic, tp.Partition)
	return c.Cluster().Broker(broker) == nil || p != nil && slices.Contains(p.Offline, broker)
}

// Topics returns every known topic, in order of name.
func (c *Cache) Topics() []*Topic {
	var all []*Topic
	c.topics.Range(func(_, v any) bool {
		all = append(all, v.(*Topic))
		return true
	})
	slices.SortFunc(all, func(a, b *Topic) int { return strings.Compare(a.Name, b.Name) })
	return all
}

// Names calls f with each known topic's name, in no order, until it returns false.
func (c *Cache) Names(f func(string) bool) {
	c.topics.Range(func(name, _ any) bool { return f(name.(string)) })
}

// TopicsAdded returns how many topics have been added to the cache since startup.
func (c *Cache) TopicsAdded() uint64 { return c.added.Load() }

// HasPartitions reports whether an update that lists partitions has been applied in full.
func (c *Cache) HasPartitions() bool { return c.filled.Load() }

// Changed returns a channel that is closed at the next update. Call it before checking
// the condition to wait for.
func (c *Cache) Changed() <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.changed == nil {
		c.mu.changed = make(chan struct{})
	}
	return c.mu.changed
}

// WaitFor calls ok now and after each update, until it returns true or expired is
// ready. It returns the last result.
func (c *Cache) WaitFor(ok func() bool, expired <-chan struct{}) bool {
	for {
		changed := c.Changed()
		if ok() {
			return true
		}
		select {
		case <-changed:
		case <-expired:
			return ok()
		}
	}
}

// Update applies an UpdateMetadata request of any version, which it does not retain,
// and returns the partitions that it removed. As in Kafka, a request below version 7,
// which has no topic ids, removes the ids of the topics it lists.
//
// If a newer controller's request has been applied, nothing changes and ok is false.
func (c *Cache) Update(r *kmsg.UpdateMetadataRequest) (removed []wire.TopicPartition, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r.ControllerEpoch < c.Cluster().ControllerEpoch {
		return nil, false
	}
	c.mu.updates++
	now := clusterOf(r)
	now.setSince(c.Cluster(), c.mu.updates)
	now.setGone(c.Cluster())
	c.cluster.Store(now)
	if r.Version < 5 {
		for name, parts := range groupByTopic(r.PartitionStates) {
			removed = c.updateTopicLocked(name, wire.UUID{}, parts, removed)
		}
	}
	for i := range r.TopicStates {
		t := &r.TopicStates[i]
		removed = c.updateTopicLocked(t.Topic, t.TopicID, pointers(t.PartitionStates), removed)
	}
	if len(r.TopicStates) > 0 || len(r.PartitionStates) > 0 {
		c.filled.Store(true)
	}
	c.notifyLocked()
	return removed, true
}

// Drop removes a topic whose deletion was never announced, unless it has been
// updated since t was looked up. It reports whether it did.
func (c *Cache) Drop(t *Topic) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.topics.CompareAndDelete(t.Name, t) {
		return false
	}
	c.ids.Delete(t.ID)
	c.notifyLocked()
	return true
}

// Amend replaces partitions of a topic ahead of the controller's update, unless the
// topic has been updated since t was looked up.
func (c *Cache) Amend(t *Topic, partitions []*Partition) {
	now := &Topic{Name: t.Name, ID: t.ID, FirstCount: t.FirstCount, Partitions: slices.Clone(t.Partitions)}
	for _, p := range partitions {
		if i, known := now.find(p.Index); known {
			now.Partitions[i] = p
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.topics.CompareAndSwap(t.Name, t, now) {
		c.notifyLocked()
	}
}

// AmendController names a controller ahead of its first update, unless that has arrived.
func (c *Cache) AmendController(id, epoch int32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := *c.cluster.Load(); epoch > now.ControllerEpoch && id != now.ControllerID {
		now.ControllerID = id
		c.cluster.Store(&now)
		c.notifyLocked()
	}
}

func (c *Cache) notifyLocked() {
	if c.mu.changed != nil {
		close(c.mu.changed)
		c.mu.changed = nil
	}
}

func clusterOf(r *kmsg.UpdateMetadataRequest) *Cluster {
	cluster := &Cluster{ControllerID: max(r.ControllerID, -1), ControllerEpoch: r.ControllerEpoch, Brokers: make([]*Broker, 0, len(r.LiveBrokers))}
	for i := range r.LiveBrokers {
		b := &r.LiveBrokers[i]
		broker := &Broker{ID: b.ID, Rack: b.Rack}
		if r.Version == 0 {
			broker.Endpoints = []Endpoint{{Listener: protocolName(0), Host: b.Host, Port: b.Port}}
		}
		for _, e := range b.Endpoints {
			name := e.ListenerName
			if r.Version < 3 { // the protocol was the listener's name (KIP-103)
				name = protocolName(e.SecurityProtocol)
			}
			broker.Endpoints = append(broker.Endpoints, Endpoint{Listener: name, Protocol: e.SecurityProtocol, Host: e.Host, Port: e.Port})
		}
		cluster.Brokers = append(cluster.Brokers, broker)
	}
	slices.SortStableFunc(cluster.Brokers, func(a, b *Broker) int { return cmp.Compare(a.ID, b.ID) })
	return cluster
}

// setSince sets Broker.Since, keeping the previous value for unchanged brokers.
func (c *Cluster) setSince(before *Cluster, update uint64) {
	for _, b := range c.Brokers {
		b.Since = update
		if old := before.Broker(b.ID); old != nil && slices.Equal(old.Endpoints, b.Endpoints) {
			b.Since = old.Since
		}
	}
}

func protocolName(id int16) string {
	switch id {
	case 1:
		return "SSL"
	case 2:
		return "SASL_PLAINTEXT"
	case 3:
		return "SASL_SSL"
	default:
		return "PLAINTEXT"
	}
}

func groupByTopic(states []kmsg.UpdateMetadataRequestTopicPartition) map[string][]*kmsg.UpdateMetadataRequestTopicPartition {
	by := make(map[string][]*kmsg.UpdateMetadataRequestTopicPartition)
	for i := range states {
		by[states[i].Topic] = append(by[states[i].Topic], &states[i])
	}
	return by
}

func pointers[T any](s []T) []*T {
	p := make([]*T, len(s))
	for i := range s {
		p[i] = &s[i]
	}
	return p
}

// updateTopicLocked publishes a copy of the topic with these states merged.
func (c *Cache) updateTopicLocked(name string, id wire.UUID, states []*kmsg.UpdateMetadataRequestTopicPartition, removed []wire.TopicPartition) []wire.TopicPartition {
	old := c.Topic(name)
	if old == nil {
		old = &Topic{Name: name}
	}
	now := &Topic{Name: old.Name, ID: id, Partitions: make([]*Partition, len(old.Partitions), max(len(old.Partitions), len(states)))}
	copy(now.Partitions, old.Partitions)
	if old.ID != id && !old.ID.IsZero() && !id.IsZero() { // recreated, perhaps with fewer partitions
		now.Partitions = now.Partitions[:0]
	}

	for _, s := range states {
		i, known := now.find(s.Partition)
		switch {
		case s.Leader == LeaderDuringDelete:
			if known {
				now.Partitions = slices.Delete(now.Partitions, i, i+1)
			}
			removed = append(removed, wire.TopicPartition{Topic: name, Partition: s.Partition})
		case known:
			now.Partitions[i] = partitionOf(s)
		default:
			now.Partitions = slices.Insert(now.Partitions, i, partitionOf(s))
		}
	}

	if old.ID != id && !old.ID.IsZero() {
		c.ids.Delete(old.ID)
	}
	if len(now.Partitions) == 0 {
		c.topics.Delete(name)
		c.ids.Delete(id)
		return removed
	}

	now.FirstCount = len(now.Partitions)
	if sameTopic := old.ID == id || old.ID.IsZero() || id.IsZero(); sameTopic && old.FirstCount > 0 {
		now.FirstCount = min(old.FirstCount, now.FirstCount)
	}

	c.topics.Store(name, now)
	if len(old.Partitions) == 0 || old.ID != id {
		c.added.Add(1) // after the store, so that a reader of the count also sees the topic
	}
	if !id.IsZero() {
		c.ids.Store(id, name)
	}
	return removed
}

func partitionOf(s *kmsg.UpdateMetadataRequestTopicPartition) *Partition {
	return &Partition{
		Index: s.Partition, ControllerEpoch: s.ControllerEpoch, Leader: s.Leader, LeaderEpoch: s.LeaderEpoch,
		PartitionEpoch: s.ZKVersion, ISR: s.ISR, Replicas: s.Replicas, Offline: s.OfflineReplicas,
		Eligible: wire.Int32sIn(&s.UnknownTags, wire.EligibleTag),
	}
}
