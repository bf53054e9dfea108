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

// WatchedSince returns the last time at which this broker's partitions of the topic, or their replicas,
// changed. Before that, a broker that no longer has a replica may have served clients.
func (t *Topic) WatchedSince() time.Time {
	return t.usage.created.Add(time.Duration(t.usage.watchFrom.Load()))
}

// restartWatch must precede the change that it stands for. A reader that sees the change, and then
// calls WatchedSince, so never gets the earlier time.
func (t *Topic) restartWatch() {
	if t != nil {
		t.usage.watchFrom.Store(int64(time.Since(t.usage.created)))
	}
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
