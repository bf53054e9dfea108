package core

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// deletionsChanged handles a change of the list of topics to delete, or of its znode's data.
func (m *Machine) deletionsChanged() {
	m.refreshTopics() // or the request for a new topic would be dropped
	requests := m.readOne(Read{Kind: ReadChildren, Path: znode.DeleteTopics, Watch: true})
	fresh := filter(requests.Children, func(name string) bool { return m.queued[name] == nil })
	m.queueDeletions(fresh)
	m.resumeDeletions()

	// The watch on the data has fired only if the version has changed. Otherwise it is still set, and a
	// deletion need not pay for another read.
	if requests.Stat.Version != m.deletionDataVersion {
		m.warnOfDeletionData(m.readOne(Read{Kind: ReadData, Path: znode.DeleteTopics, Watch: true}))
	}
}

// warnOfDeletionData takes a read of /admin/delete_topics. Old descriptions of Kafka put a JSON list
// of topics there. Kafka ignores that list, so one may have lain there for years, and obeying it would
// delete topics that are in use.
func (m *Machine) warnOfDeletionData(node ReadResult) {
	m.deletionDataVersion = node.Stat.Version
	if len(node.Data) > 0 {
		m.warn("ignoring the data of a znode; only a child of it requests the deletion of a topic", "path", znode.DeleteTopics,
			"command", "barnabas topics delete TOPIC --bootstrap-server HOST:PORT")
	}
}

// queueDeletions marks topics for deletion, and drops the requests that name no topic
// or that delete.topic.enable forbids. A topic whose znode is unreadable has no
// replicas to stop, so its znodes are deleted at once.
func (m *Machine) queueDeletions(names []string) {
	var units []Unit
	var unreadable []string
	for _, name := range slices.Sorted(slices.Values(names)) {
		t := m.topics[name]
		switch {
		case t == nil && m.unreadable[name] && m.cfg.DeleteTopicEnable:
			unreadable = append(unreadable, name)
		case t == nil || !m.cfg.DeleteTopicEnable:
			m.info("dropping a deletion request: the topic does not exist, or delete.topic.enable is false", "topic", name)
			units = append(units, Unit{deleteOp(znode.DeleteTopicPath(name))})
		case !t.deletion:
			t.deletion = true
			m.queued[name] = t
			for _, p := range t.partitions { // its old and new replicas are all deleted
				delete(m.reassigning, p)
			}
		}
	}
	m.write(units)
	for _, name := range unreadable {
		m.deleteTree(name)
	}
}

// resumeDeletions continues every queued deletion that is not blocked
// (TopicDeletionManager.resumeDeletions).
func (m *Machine) resumeDeletions() {
	var complete, eligible []*topic
	for _, name := range sortedKeys(m.queued) {
		t := m.queued[name]
		if t.allReplicas(replicaDeleted) {
			complete = append(complete, t)
			continue
		}
		if t.anyReplica(replicaDeletionStarted) || t.ineligible != "" {
			continue
		}
		m.replicasBecome(t.replicasIn(replicaDeletionIneligible), replicaOffline)
		eligible = append(eligible, t)
	}
	if len(complete)+len(eligible) == 0 {
		return
	}
	m.completeDeletions(complete)
	m.startDeletions(eligible)
}

// doomed reports whether deletion is the only remaining operation on a topic.
func (m *Machine) doomed(t *topic) bool { return t.deletion }

func (t *topic) allReplicas(s replicaState) bool {
	for _, p := range t.partitions {
		for _, have := range p.replicaStates {
			if have.state != s {
				return false
			}
		}
	}
	return true
}

func (t *topic) anyReplica(s replicaState) bool { return len(t.replicasIn(s)) > 0 }

func (t *topic) replicasIn(s replicaState) []replica {
	var list []replica
	for _, p := range t.ordered() {
		for _, have := range p.replicaStates {
			if have.state == s {
				list = append(list, replica{p, have.broker})
			}
		}
	}
	return list
}

// startDeletions announces the deletions to the brokers, and requests the deletion of
// the replicas. A replica on a dead broker blocks the deletion, because a new topic of the
// same name could adopt its log. The deletion skips such a replica only if maySkip rules that
// out: the topic has an id, and the brokers set aside a log that has another.
func (m *Machine) startDeletions(topics []*topic) {
	if len(topics) == 0 {
		return
	}

	var alive []replica
	for _, t := range topics {
		for _, p := range t.ordered() {
			if !t.started {
				m.setPartitionState(p, partitionAbsent)
			}
			m.broadcastMetadata(p)
		}
		t.started = true
	}
	m.flush()

	// maySkip must know which unregistered brokers were last seen as Kafka. Such a broker
	// would serve its old log in a new topic of the same name.
	if slices.ContainsFunc(topics, m.awaitsUnregistered) {
		m.readKafkaBrokers()
	}

	skipped := false
	for _, t := range topics {
		var dead []replica
		for _, p := range t.ordered() {
			for _, have := range p.replicaStates {
				switch id := have.broker; {
				case have.state == replicaDeleted:
				case m.online(id, nil):
					// An offline replica is asked too: if its log could never be created, nothing else would end the
					// wait. A broker rejects the request if the log may be in a failed log directory.
					alive = append(alive, replica{p, id})
				default:
					dead = append(dead, replica{p, id})
				}
			}
		}
		if m.handleDeadReplicas(t, dead) {
			skipped = true
		}
	}

	m.replicasOffline(alive)
	m.replicasDeletionStarted(alive)

	// No response will continue a deletion that had no live replica to ask.
	complete := func(t *topic) bool { return t.allReplicas(replicaDeleted) }
	if skipped || slices.ContainsFunc(topics, complete) {
		m.resumeDeletions()
	}
}

// handleDeadReplicas skips the replicas that cannot be deleted now, or blocks the
// deletion. It reports whether they were skipped.
func (m *Machine) handleDeadReplicas(t *topic, dead []replica) bool {
	if len(dead) == 0 {
		return false
	}
	if m.maySkip(t, dead) {
		for _, r := range dead {
			r.skipDeletion()
		}
		m.info("deleting topic without its offline replicas", "topic", t.name, "brokers", brokersOf(dead))
		return true
	}
	for _, r := range dead {
		if r.replicaStates.of(r.broker) != replicaDeletionIneligible {
			r.replicaStates.set(r.broker, replicaDeletionIneligible)
		}
	}
	t.ineligible = "replicas are on brokers that are not live"
	m.warn("topic deletion is blocked", "topic", t.name, "brokers", brokersOf(dead), "reason", t.ineligible+m.whyNotSkip(t))
	return false
}

// skipDeletion counts a dead replica as deleted. Its broker deletes the log later.
func (r replica) skipDeletion() {
	r.replicaStates.set(r.broker, replicaDeleted)
	if !slices.Contains(r.topic.missedBy, r.broker) {
		r.topic.missedBy = append(r.topic.missedBy, r.broker)
	}
}

// missedDeletions returns the writes that record the deletion of topics for the brokers
// that have missed it. A topic's absence is no evidence: ZooKeeper may have been restored.
func missedDeletions(topics []*topic) (units []Unit) {
	created := map[string]bool{}
	for _, t := range topics {
		for _, id := range t.missedBy {
			dir := znode.DeletedReplicasPath(id)
			for _, parent := range []string{znode.DeletedReplicas, dir} {
				if !created[parent] { // it may exist already, so it is a unit of its own
					created[parent] = true
					units = append(units, Unit{{Kind: OpCreate, Path: parent}})
				}
			}
			units = append(units, Unit{{Kind: OpCreate, Path: dir + "/" + t.id.String(), Data: []byte(t.name)}})
		}
	}
	return units
}

// maySkip reports whether a deletion may complete without dead replicas. The topic
// must have an id, so that a new topic of the same name cannot adopt an old log. Every
// registered broker must be one that sets such logs aside. And the replicas' brokers
// must be unregistered: one that is shutting down, or whose log directory has failed,
// still has the topic's state. None of them may have been last seen as Kafka, which
// would serve its old log in a new topic. The caller has called readKafkaBrokers.
func (m *Machine) maySkip(t *topic, dead []replica) bool {
	if t.id.IsZero() || m.bouncing || len(m.brokers) == 0 {
		return false
	}
	registered := func(r replica) bool { return m.brokers[r.broker] != nil }
	return !slices.ContainsFunc(dead, registered) && len(m.others()) == 0 && len(m.lastKafka.among(dead)) == 0
}

// others returns the registered brokers that are not known to be Barnabas.
func (m *Machine) others() []int32 {
	return filter(m.brokerIDs(), func(id int32) bool { return id != m.cfg.BrokerID && !m.brokers[id].ours })
}

// identified records that a broker is Barnabas, which may unblock a deletion.
func (m *Machine) identified(e Identified) {
	if b := m.brokers[e.Broker]; b != nil && b.epoch == e.Epoch {
		b.ours = true
		m.forgetDead()
	}
}

// forgetDead resumes the deletions that no longer need to wait for dead brokers.
func (m *Machine) forgetDead() {
	blocked := func(t *topic) bool { return t.ineligible != "" && m.awaitsUnregistered(t) }
	if slices.ContainsFunc(slices.Collect(maps.Values(m.queued)), blocked) {
		m.readKafkaBrokers()
	}
	for _, t := range m.queued {
		if t.ineligible != "" && m.maySkip(t, t.replicasIn(replicaDeletionIneligible)) {
			t.ineligible = ""
		}
	}
	m.resumeDeletions()
}

// whyNotSkip explains why a deletion cannot complete without dead brokers.
func (m *Machine) whyNotSkip(t *topic) string {
	kafka := m.lastKafka.among(t.replicasIn(replicaDeletionIneligible))
	switch {
	case t.id.IsZero():
		return ": the topic has no id, so they could not detect their stale logs"
	case len(m.others()) > 0:
		return fmt.Sprintf(": registered brokers %v are not known to be Barnabas, which sets stale logs aside", m.others())
	case m.lastKafka.err != jute.OK:
		return fmt.Sprintf(": they may run Kafka, since %s cannot be read: %v", znode.KafkaBrokers, m.lastKafka.err)
	case len(kafka) > 0:
		return fmt.Sprintf(": brokers %v were last seen as Kafka, which would keep the old logs; "+
			"if one is retired, delete its znode below %s", kafka, znode.KafkaBrokers)
	}
	return ""
}

func brokersOf(replicas []replica) []int32 {
	ids := map[int32]bool{}
	for _, r := range replicas {
		ids[r.broker] = true
	}
	return sortedKeys(ids)
}

// replicaDeletionFailed postpones the deletions whose replicas could not be deleted.
func (m *Machine) replicaDeletionFailed(replicas []replica, why string) {
	replicas = filter(replicas, func(r replica) bool { return r.topic.deletion })
	if len(replicas) == 0 {
		return
	}
	if slices.ContainsFunc(replicas, m.unregistered) {
		m.readKafkaBrokers()
	}
	for _, r := range replicas {
		if s := r.replicaStates.of(r.broker); s == replicaDeletionStarted || s == replicaOffline {
			r.replicaStates.set(r.broker, replicaDeletionIneligible)
		}
		if m.maySkip(r.topic, []replica{r}) {
			r.skipDeletion()
			r.topic.ineligible = "" // other dead replicas are checked again
			continue
		}
		r.topic.ineligible = why
		m.warn("topic deletion is blocked", "partition", r.String(), "broker", r.broker, "reason", why)
	}
	m.resumeDeletions()
}

// handleStopReplicaResponse applies the deletion results of a StopReplica response.
func (m *Machine) handleStopReplicaResponse(b *broker, req *kmsg.StopReplicaRequest, resp *kmsg.StopReplicaResponse) {
	failures := map[wire.TopicPartition]wire.Code{}
	for _, p := range resp.Partitions {
		failures[wire.TopicPartition{Topic: p.Topic, Partition: p.Partition}] = wire.Code(p.ErrorCode)
	}
	var failed []replica
	why := ""
	for _, tp := range deletedIn(req) {
		p := m.partition(tp)
		if p == nil || !p.topic.deletion || p.replicaStates.of(b.id) != replicaDeletionStarted {
			continue
		}
		code := wire.Code(resp.ErrorCode)
		if code == wire.None {
			code = failures[tp]
		}
		if code != wire.None {
			failed = append(failed, replica{p, b.id})
			why = "a broker could not delete a replica: " + code.Error()
			continue
		}
		p.replicaStates.set(b.id, replicaDeleted)
	}
	m.replicaDeletionFailed(failed, why)
	m.resumeDeletions()
}

// deletedIn lists the partitions that a request asks to delete.
func deletedIn(req *kmsg.StopReplicaRequest) []wire.TopicPartition {
	var list []wire.TopicPartition
	for _, t := range req.Topics {
		for _, s := range t.PartitionStates {
			if s.Delete {
				list = append(list, wire.TopicPartition{Topic: t.Topic, Partition: s.Partition})
			}
		}
		if req.Version < 3 && req.DeletePartitions {
			for _, id := range t.Partitions {
				list = append(list, wire.TopicPartition{Topic: t.Topic, Partition: id})
			}
		}
	}
	return list
}

// completeDeletions removes the znodes of topics whose replicas are all deleted: the
// topic, its config and the deletion request.
func (m *Machine) completeDeletions(topics []*topic) {
	units := missedDeletions(topics)
	topicUnits := make([]int, len(topics)) // index of the unit that deletes the topic znode
	for i, t := range topics {
		for _, p := range t.ordered() {
			if p.led {
				units = append(units, Unit{
					deleteOp(znode.StatePath(t.name, p.id)),
					deleteOp(znode.PartitionPath(t.name, p.id))})
			}
		}
		var topicUnit Unit
		if t.hasParts {
			topicUnit = append(topicUnit, deleteOp(znode.PartitionsPath(t.name)))
		}
		topicUnit = append(topicUnit, deleteOp(znode.TopicPath(t.name)))
		topicUnits[i] = len(units)
		units = append(units,
			topicUnit,
			Unit{deleteOp(znode.TopicConfig(t.name).Path())},
			Unit{deleteOp(znode.DeleteTopicPath(t.name))})
	}
	results := m.write(units)

	var failed []string
	for i, t := range topics {
		m.forgetTopic(t)
		if results[topicUnits[i]].Err == jute.OK {
			m.changedTopicList()
			m.info("topic deleted", "topic", t.name)
		} else {
			failed = append(failed, t.name)
		}
	}
	// These may have znodes that the controller does not know of.
	for _, name := range failed {
		m.deleteTree(name)
	}
	m.trimReassignNode()
}

// deleteTree removes a topic's znodes recursively.
func (m *Machine) deleteTree(name string) {
	delete(m.unreadable, name)
	paths := m.listTree(znode.TopicPath(name))
	units := make([]Unit, 0, len(paths)+2)
	for _, path := range slices.Backward(paths) { // only a znode without children can be deleted
		units = append(units, Unit{deleteOp(path)})
	}
	units = append(units,
		Unit{deleteOp(znode.TopicConfig(name).Path())},
		Unit{deleteOp(znode.DeleteTopicPath(name))})
	results := m.write(units)
	if slices.ContainsFunc(results, deleteFailed) {
		m.warn("deleting some znodes of a topic failed", "topic", name)
		return
	}
	m.info("topic deleted", "topic", name)
}

// listTree lists a znode and everything below it, parents first, in one round trip per level.
func (m *Machine) listTree(root string) (paths []string) {
	level := []Read{{Kind: ReadChildren, Path: root}}
	for len(level) > 0 {
		var below []Read
		results := m.read(level)
		for i, r := range results {
			if r.Err != jute.OK {
				continue
			}
			path := level[i].Path
			paths = append(paths, path)
			for _, child := range r.Children {
				below = append(below, Read{Kind: ReadChildren, Path: path + "/" + child})
			}
		}
		level = below
	}
	return paths
}
