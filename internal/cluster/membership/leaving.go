package membership

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/replica"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// TrackLeavingBrokers tells each topic whose replicas have changed when no former replica can serve it any
// longer, until ctx ends. A leader that is cut off goes on serving clients after its replica was removed, or its
// topic deleted. It removes its record below znode.DeletedReplicas only once it has stopped.
//
// The records are read only after a change, and only those of a broker whose watch has fired.
func (m *Member) TrackLeavingBrokers(ctx context.Context, replicas *replica.Manager) {
	records := deletionRecords{zk: m.zk, byBroker: map[int32]*brokerRecords{}}
	defer records.close()

	for {
		// The controller writes a record before it makes the change, so the barrier must follow this call.
		changes := replicas.TopicChanges()
		awaited, err := records.settle(ctx, changes)

		// The pause lets many changes share a round.
		if !pacing.Sleep(ctx, retryBackoff) {
			return
		}
		if err == nil && !awaitChange(ctx, replicas.TopicChanged(), awaited) {
			return
		}
	}
}

// awaitChange returns when a topic has changed, or one of the awaited records may have gone. It returns false
// if ctx ends.
func awaitChange(ctx context.Context, topicChanged <-chan struct{}, awaited []*brokerRecords) bool {
	for !slices.ContainsFunc(awaited, (*brokerRecords).isStale) {
		var again <-chan time.Time
		if len(awaited) > 0 {
			again = time.After(retryBackoff)
		}
		select {
		case <-again:
		case <-topicChanged:
			return true
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// AwaitOwnRemovals waits briefly until [Member.ApplyMissedDeletions] has removed this broker's records. A broker
// that is turned off right after its decommission would otherwise leave its former topics in doubt.
func (m *Member) AwaitOwnRemovals(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, 2*retryBackoff)
	defer cancel()
	for m.zk.Connected() {
		records, _ := m.children(ctx, znode.DeletedReplicasPath(m.id)) // after an error, there are none to wait for
		if len(records) == 0 || !pacing.Sleep(ctx, retryBackoff/10) {
			return
		}
	}
}

// deletionRecords caches the znodes below znode.DeletedReplicas. TrackLeavingBrokers owns it.
type deletionRecords struct {
	zk       *zookeeper.Client
	byBroker map[int32]*brokerRecords
}

// brokerRecords are those of one broker.
type brokerRecords struct {
	topics  map[string]string // by the record's path
	watched bool              // topics is complete, unless fired has a token
	fired   <-chan struct{}
	cancel  func()
}

func (b *brokerRecords) isStale() bool {
	select {
	case <-b.fired:
		b.watched = false
	default:
	}
	return !b.watched
}

// settle tells each topic which brokers have a record of it, and returns the records of those brokers.
func (r *deletionRecords) settle(ctx context.Context, changes []replica.TopicChange) (awaited []*brokerRecords, _ error) {
	if len(changes) == 0 {
		return nil, nil
	}
	if err := r.refresh(ctx); err != nil {
		return nil, err
	}

	leaving := r.brokersByTopic()
	for _, c := range changes {
		c.SetLeaving(leaving[c.Topic.Name])
		for _, id := range leaving[c.Topic.Name] {
			if b := r.byBroker[id]; !slices.Contains(awaited, b) {
				awaited = append(awaited, b)
			}
		}
	}
	return awaited, nil
}

// refresh makes the cache reflect every record that was written before the call. The events of earlier
// writes arrive before the barrier's response.
func (r *deletionRecords) refresh(ctx context.Context) error {
	if err := r.zk.Barrier(ctx); err != nil {
		return err
	}
	names, _, err := r.zk.Children(ctx, znode.DeletedReplicas)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}

	for _, name := range names {
		if id, err := strconv.ParseInt(name, 10, 32); err == nil && r.byBroker[int32(id)] == nil {
			b := &brokerRecords{}
			b.fired, b.cancel = r.zk.Subscribe(znode.DeletedReplicasPath(int32(id)))
			r.byBroker[int32(id)] = b
		}
	}

	for id, b := range r.byBroker {
		if !b.isStale() {
			continue
		}
		if err := r.read(ctx, id, b); errors.Is(err, jute.ErrNoNode) {
			b.cancel()
			delete(r.byBroker, id)
		} else if err != nil {
			return err
		}
	}
	return nil
}

// read lists and watches a broker's records, and reads those that are new.
func (r *deletionRecords) read(ctx context.Context, broker int32, b *brokerRecords) error {
	dir := znode.DeletedReplicasPath(broker)
	names, _, err := r.zk.ChildrenW(ctx, dir)
	if err != nil {
		return err
	}

	topics := make(map[string]string, len(names))
	var unread []string
	for _, name := range names {
		path := dir + "/" + name
		if topic, known := b.topics[path]; known {
			topics[path] = topic
		} else {
			unread = append(unread, path)
		}
	}

	reads, err := r.zk.GetManySmall(ctx, unread)
	if err != nil {
		return err
	}
	for i, read := range reads {
		if read.Err == nil {
			topics[unread[i]] = string(read.Data)
		} else if !errors.Is(read.Err, jute.ErrNoNode) {
			return read.Err
		}
	}
	b.topics, b.watched = topics, true
	return nil
}

// brokersByTopic returns the brokers that have a record of each topic, in order. It goes by the name, because
// the clients of a deleted topic do.
func (r *deletionRecords) brokersByTopic() map[string][]int32 {
	brokers := map[string][]int32{}
	for _, id := range slices.Sorted(maps.Keys(r.byBroker)) {
		for _, topic := range r.byBroker[id].topics {
			if !slices.Contains(brokers[topic], id) {
				brokers[topic] = append(brokers[topic], id)
			}
		}
	}
	return brokers
}

func (r *deletionRecords) close() {
	for _, b := range r.byBroker {
		b.cancel()
	}
}
