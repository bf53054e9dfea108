package core

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// Setting the watch on /brokers/topics costs a listing of all topics, and the
// controller's own creations and deletions fire it. With many topics, it
// therefore polls the znode's child version for a while instead, and lists them
// only if somebody else has changed the list or the changes have stopped.
const (
	manyTopics        = 500
	topicPollInterval = 25 * time.Millisecond
	topicPollPeriod   = 10 * time.Second
)

// topicList is what the controller knows of the children of /brokers/topics.
type topicList struct {
	version   int32     // the child version if nobody else has changed the list
	changedAt time.Time // of the controller's last change
	unwatched []*topic  // created by the controller; their znodes have no watch yet
	polling   bool      // the watch is not set
	timerSet  bool
}

// changedTopicList records that the controller created or deleted a topic znode.
func (m *Machine) changedTopicList() {
	m.list.version++
	m.list.changedAt = m.now
}

// checkTopics brings the list of topics up to date.
func (m *Machine) checkTopics() {
	if len(m.topics) < manyTopics || m.now.Sub(m.list.changedAt) > topicPollPeriod {
		m.listTopics()
		return
	}
	list := m.readOne(Read{Kind: ReadExists, Path: znode.Topics})
	if list.Err != jute.OK || list.Stat.Cversion != m.list.version {
		m.listTopics()
		return
	}
	if !m.list.timerSet {
		m.emit(Timer{topicPollInterval, pollTopics{}})
	}
	m.list.polling = true
	m.list.timerSet = true
	m.watchTopics()
}

// refreshTopics loads the topics that the watch would have announced by now, if it is not set.
func (m *Machine) refreshTopics() {
	if m.list.polling {
		m.checkTopics()
	}
}

// listTopics reads all topic names and sets the watch.
func (m *Machine) listTopics() {
	list := m.readOne(Read{Kind: ReadChildren, Path: znode.Topics, Watch: true})
	m.list.version = list.Stat.Cversion
	m.list.polling = false
	var fresh []string
	known := 0
	for _, name := range list.Children {
		if m.topics[name] != nil {
			known++
		} else if !m.unreadable[name] {
			fresh = append(fresh, name)
		}
	}
	if known < len(m.topics) || len(m.unreadable) > 0 {
		m.forgetUnlisted(list.Children)
	}
	loaded := m.loadTopics(fresh)
	var parts []*partition
	for _, t := range loaded {
		parts = append(parts, t.ordered()...)
	}
	m.startPartitions(parts)
	m.watchTopics()
}

func (m *Machine) forgetUnlisted(names []string) {
	present := make(map[string]bool, len(names))
	for _, name := range names {
		present[name] = true
	}
	maps.DeleteFunc(m.unreadable, func(name string, _ bool) bool { return !present[name] })
	var gone []string
	for name := range m.topics {
		if !present[name] {
			gone = append(gone, name)
		}
	}
	slices.Sort(gone)
	for _, name := range gone {
		m.warn("topic znode was removed externally; brokers keep its logs", "topic", name)
		m.forgetTopic(m.topics[name])
	}
}

// watchTopics sets the watch on the znodes that the controller created, and
// picks up anything written there since.
func (m *Machine) watchTopics() {
	topics := filter(m.list.unwatched, func(t *topic) bool { return !t.watched && m.topics[t.name] == t })
	m.list.unwatched = nil
	reads := make([]Read, len(topics))
	for i, t := range topics {
		reads[i] = Read{Kind: ReadData, Path: znode.TopicPath(t.name), Watch: true}
	}
	nodes := m.read(reads)
	for i, t := range topics {
		if nodes[i].Err != jute.OK {
			m.list.unwatched = append(m.list.unwatched, t)
			continue
		}
		t.watched = true
		if !t.is(nodes[i].Stat) || t.version != nodes[i].Stat.Version {
			m.queue = append(m.queue, Changed{znode.TopicPath(t.name)})
		}
	}
}
