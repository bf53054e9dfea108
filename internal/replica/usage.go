package replica

import (
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
)

// This file has what package service/clients needs to say who uses a topic. Together, the methods
// implement clients.Hosted.

// usage is the part of a Topic that belongs to this file.
type usage struct {
	users     atomic.Value // see Topic.Users
	removed   atomic.Bool
	created   time.Time
	watchFrom atomic.Int64 // a time.Duration after created

	// changes counts those of the replicas, and leaving reflects the first checked of them.
	changes, checked atomic.Int64
	leaving          atomic.Pointer[[]int32]
}

// releaser is what a Topic needs of the value in its Users.
type releaser interface {
	// Release forgets the topic's clients.
	Release()
}

// Hosted returns the partition's topic, or nil until the partition is in the table.
func (p *Partition) Hosted() *Topic { return p.hosted.Load() }

// Users is where the topic's clients are kept, so that a request finds them without a lookup.
// The value must have a method Release, which is called when the topic ends.
func (t *Topic) Users() *atomic.Value { return &t.usage.users }

// Removed reports whether the topic has left the table. A fetch session may still refer to it.
func (t *Topic) Removed() bool { return t.usage.removed.Load() }

// WatchedSince returns the last time at which a broker that no longer has a replica, and is not among Leaving,
// may have served the topic's clients. After a change of the replicas that is the present, until
// TopicChange.SetLeaving is called.
func (t *Topic) WatchedSince() time.Time {
	if t.usage.checked.Load() != t.usage.changes.Load() {
		return time.Now()
	}
	return t.usage.created.Add(time.Duration(t.usage.watchFrom.Load()))
}

// Leaving returns the brokers that have lost a replica of the topic, and may still serve it. Call it before
// WatchedSince.
func (t *Topic) Leaving() []int32 {
	if brokers := t.usage.leaving.Load(); brokers != nil {
		return *brokers
	}
	return nil
}

// restartWatch must precede the change that it stands for. A reader that sees the change, and then
// calls WatchedSince, so never gets the earlier time.
func (t *Topic) restartWatch() {
	if t != nil {
		t.usage.watchFrom.Store(int64(time.Since(t.usage.created)))
	}
}

// suspendWatch is restartWatch for a change that may have left a former replica behind. The caller wakes
// table.changed once the topic is in the table.
func (t *Topic) suspendWatch() { t.usage.changes.Add(1) }

// TopicChange is a topic that a former replica may still serve.
type TopicChange struct {
	Topic   *Topic
	changes int64
}

// TopicChanged is signaled when TopicChanges has a new one.
func (m *Manager) TopicChanged() <-chan struct{} { return m.table.changed }

// TopicChanges returns the topics that have come to this broker, or whose replicas have changed, and that a
// former replica may still serve.
func (m *Manager) TopicChanges() (changes []TopicChange) {
	for t := range m.table.topics {
		if n := t.usage.changes.Load(); n != t.usage.checked.Load() || len(t.Leaving()) > 0 {
			changes = append(changes, TopicChange{t, n})
		}
	}
	return changes
}

// SetLeaving names the brokers that may still serve the topic, as found after TopicChanges has returned.
// One goroutine makes all calls.
func (c TopicChange) SetLeaving(brokers []int32) {
	u := &c.Topic.usage
	if u.checked.Load() == c.changes && slices.Equal(brokers, c.Topic.Leaving()) {
		return
	}
	c.Topic.restartWatch()
	u.leaving.Store(&brokers)
	u.checked.Store(c.changes)
}

// releaseUsers keeps the clients of a deleted topic from passing to a new one of its name.
func (t *Topic) releaseUsers() {
	t.restartWatch()
	if users, ok := t.usage.users.Load().(releaser); ok {
		users.Release()
	}
}

// Replicas returns the brokers that have a replica of any of the hosted partitions, in order.
func (t *Topic) Replicas() (brokers []int32) {
	for i := range t.Len() {
		if p := t.Partition(int32(i)); p != nil {
			brokers = append(brokers, p.View().Replicas...)
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

// Config returns the topic's config, or nil if no hosted partition has a log.
func (t *Topic) Config() *config.Topic {
	for i := range t.Len() {
		if p := t.Partition(int32(i)); p != nil && p.log != nil {
			return p.log.Config()
		}
	}
	return nil
}
