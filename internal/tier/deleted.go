package tier

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// lateWrites is how long a deleted topic stays registered after its grace period. An upload may
// still arrive, and a topic is registered before it is created.
const lateWrites = 10 * time.Minute

// deleteTopics removes the objects of deleted topics and of ended generations. It goes by the
// registrations, so a ZooKeeper that was restored from before a topic existed deletes nothing of it.
func (m *Manager) deleteTopics() {
	missing := map[string]time.Time{} // since when, by topic id
	for pacing.Sleep(m.ctx, m.interval) {
		var err error
		if m.o.IsController() {
			err = m.reviewTopics(m.ctx, missing)
		} else {
			clear(missing)
		}
		m.report(&m.deletionErr, "deleting the remote records of a topic failed", err)
	}
}

func (m *Manager) reviewTopics(ctx context.Context, missing map[string]time.Time) error {
	if claimed, err := m.claimed(ctx); err != nil || !claimed {
		return err
	}
	if !m.isSettled() || m.checkStore(ctx) != nil || m.fenced() != nil {
		return nil // watch reports it
	}
	ids, _, err := m.o.ZooKeeper.Children(ctx, znode.TieredTopics)
	for _, id := range ids {
		if failed := m.reviewTopic(ctx, id, missing); failed != nil {
			err = failed
		}
	}
	return err
}

func (m *Manager) reviewTopic(ctx context.Context, id string, missing map[string]time.Time) error {
	r, err := m.registration(ctx, id)
	if err != nil {
		return err
	}
	switch gone, err := m.gone(ctx, r.Name, id); {
	case err != nil:
		return err
	case !gone:
		delete(missing, id)
		return errors.Join(m.EndGeneration(ctx, r.Name), m.deleteGenerations(ctx, id, r.TieredTopic))
	case missing[id].IsZero():
		missing[id] = time.Now()
		m.o.Logger.Info("a tiered topic is gone; deleting its remote records after the grace period",
			"topic", r.Name, "topic_id", id, "grace", m.grace)
	}
	overdue := time.Since(missing[id]) - m.grace
	if overdue < 0 {
		return nil
	}
	if err := m.deleteTopic(ctx, r.Name, id); err != nil || overdue < lateWrites {
		return err
	}
	delete(missing, id)
	return m.o.ZooKeeper.Delete(ctx, r.path, r.version)
}

func (m *Manager) gone(ctx context.Context, topic, id string) (bool, error) {
	current, err := topicID(ctx, m.o.ZooKeeper, topic)
	if errors.Is(err, jute.ErrNoNode) {
		return true, nil
	}
	return !current.IsZero() && current.String() != id, err
}

// deleteTopic looks for objects first. They show that the topic was created, so that its absence
// afterwards is final.
func (m *Manager) deleteTopic(ctx context.Context, topic, id string) error {
	if generations, err := m.o.Store.Children(ctx, id+"/"); err != nil || len(generations) == 0 {
		return err
	}
	if err := m.o.ZooKeeper.Barrier(ctx); err != nil {
		return err
	}
	if gone, err := m.gone(ctx, topic, id); err != nil || !gone {
		return err
	}
	return bucket.DeleteAll(ctx, m.o.Store, id+"/")
}

// hasEnded reports whether an operator has given up a generation. A ZooKeeper that was restored can
// skip the number of one that is in the store.
func hasEnded(t znode.TieredTopic, generation int32) bool {
	if len(t.Ended) == 0 { // release 0.4.0 has no list
		return generation < t.Generation
	}
	return slices.Contains(t.Ended, generation)
}

func (m *Manager) deleteGenerations(ctx context.Context, id string, t znode.TieredTopic) error {
	if t.Generation == 0 {
		return nil
	}
	names, err := m.o.Store.Children(ctx, id+"/")
	for _, name := range names {
		if generation, invalid := strconv.Atoi(name); invalid == nil && hasEnded(t, int32(generation)) {
			err = errors.Join(err, bucket.DeleteAll(ctx, m.o.Store, id+"/"+name+"/"))
		}
	}
	return err
}
