package api

import (
	"fmt"
	"maps"
	"sync"

	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
)

// replaced is what an audited request overwrites. Its handler notes that where it reads it, and the
// description of the request gives it as the old values. A nil replaced notes nothing and knows nothing.
type replaced struct {
	// mu is a leaf. A request's resources are altered concurrently, and a coordinator may turn to a
	// request that has timed out. The maps within the maps never change.
	mu struct {
		sync.Mutex
		settings map[any]map[string]string                // by resourceKey or quotaIndex
		layouts  map[wire.TopicPartition]string           // the replicas, or the partition count of wholeTopic
		offsets  map[string]map[wire.TopicPartition]int64 // by group
		commit   groups.Commit
	}
}

// quotaIndex is the index of an entry of AlterClientQuotas. Two entries can have the same entity.
type quotaIndex int

// wholeTopic stands in place of a partition.
const wholeTopic = -1

// locked calls f under the lock, unless r is nil.
func (r *replaced) locked(f func()) {
	if r == nil {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	f()
}

// noteSettings keeps a copy of stored configs or quotas. After a conflict in ZooKeeper, the last attempt counts.
func (r *replaced) noteSettings(key any, stored map[string]string) {
	r.locked(func() {
		if r.mu.settings == nil {
			r.mu.settings = map[any]map[string]string{}
		}
		r.mu.settings[key] = make(map[string]string, len(stored)) // not nil, even if stored is
		maps.Copy(r.mu.settings[key], stored)
	})
}

// configNoter returns the function for alteration.saw.
func (r *replaced) configNoter(key resourceKey) func(map[string]string) {
	return func(stored map[string]string) { r.noteSettings(key, stored) }
}

// settingsOf returns nil if the request failed before it read them.
func (r *replaced) settingsOf(key any) (stored map[string]string) {
	r.locked(func() { stored = r.mu.settings[key] })
	return stored
}

func (r *replaced) noteLayout(topic string, partition int32, layout any) {
	r.locked(func() {
		if r.mu.layouts == nil {
			r.mu.layouts = map[wire.TopicPartition]string{}
		}
		r.mu.layouts[wire.TopicPartition{Topic: topic, Partition: partition}] = fmt.Sprint(layout)
	})
}

func (r *replaced) layoutOf(topic string, partition int32) (layout string) {
	r.locked(func() { layout = r.mu.layouts[wire.TopicPartition{Topic: topic, Partition: partition}] })
	return layout
}

// noteOffsets runs in the group's state machine. If a request names a group twice, the first time counts.
func (r *replaced) noteOffsets(m *groups.Machine, group string) {
	r.locked(func() {
		if r.mu.offsets == nil {
			r.mu.offsets = map[string]map[wire.TopicPartition]int64{}
		}
		if r.mu.offsets[group] == nil {
			r.mu.offsets[group] = m.CommittedOffsets(group)
		}
	})
}

// noteShareOffsets takes the start offsets of a request's only group.
func (r *replaced) noteShareOffsets(group string, starts map[wire.TopicPartition]int64) {
	r.locked(func() { r.mu.offsets = map[string]map[wire.TopicPartition]int64{group: starts} })
}

func (r *replaced) offsetsOf(group string) (offsets map[wire.TopicPartition]int64) {
	r.locked(func() { offsets = r.mu.offsets[group] })
	return offsets
}

// noteCommit takes a commit that the coordinator has responded to, and so no longer changes.
func (r *replaced) noteCommit(c *groups.Commit) {
	r.locked(func() { r.mu.commit = *c })
}

// decidedCommit returns an empty commit if the coordinator has not responded.
func (r *replaced) decidedCommit() (c groups.Commit) {
	r.locked(func() { c = r.mu.commit })
	return c
}
