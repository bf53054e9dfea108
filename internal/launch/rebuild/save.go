package rebuild

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// SaveToDir writes the plan as the data of a single embedded server, from which a quorum can
// form too. It fails if the directory has data.
func SaveToDir(fsys vfs.FS, dir string, p *Plan, now time.Time) error {
	nodes := map[string][]byte{}
	for _, e := range p.znodes(now) {
		nodes[e.path] = e.data
	}
	state, err := keeper.StateOf(nodes, now)
	if err != nil {
		return err
	}
	_, err = state.Save(fsys, dir)
	return err
}

// SaveToZooKeeper creates the plan's znodes. It can be repeated after an interruption.
func SaveToZooKeeper(ctx context.Context, zk *zookeeper.Client, p *Plan, now time.Time) error {
	for _, e := range p.znodes(now) {
		_, _, err := zk.CreateRecursive(ctx, e.path, e.data, zookeeper.Persistent)
		if err != nil && !errors.Is(err, jute.ErrNodeExists) {
			return fmt.Errorf("creating %s: %w", e.path, err)
		}
	}

	for _, u := range p.updates {
		if err := saveUpdate(ctx, zk, u); err != nil {
			return err
		}
	}
	return nil
}

func saveUpdate(ctx context.Context, zk *zookeeper.Client, u *update) error {
	for _, path := range u.obsolete() {
		if err := zk.Delete(ctx, path, zookeeper.AnyVersion); err != nil && !errors.Is(err, jute.ErrNoNode) {
			return fmt.Errorf("deleting %s: %w", path, err)
		}
	}

	for _, e := range u.znodes() {
		_, err := zk.Set(ctx, e.path, e.data, zookeeper.AnyVersion)
		if errors.Is(err, jute.ErrNoNode) {
			_, _, err = zk.CreateRecursive(ctx, e.path, e.data, zookeeper.Persistent)
		}
		if err != nil {
			return fmt.Errorf("writing %s: %w", e.path, err)
		}
	}
	return nil
}

// Stored is what a running ZooKeeper already has.
type Stored struct {
	clusterID string
	brokers   []string
	// assignments has the znode of each topic.
	assignments map[string][]byte
	topics      map[string]StoredTopic
	// configs has the config znodes of the topics that have no znode of their own.
	configs map[string][]byte
}

// ReadStored reads the cluster id, the registered brokers and the topics.
func ReadStored(ctx context.Context, zk *zookeeper.Client) (*Stored, error) {
	if err := zk.Barrier(ctx); err != nil {
		return nil, err
	}

	r := reader{ctx: ctx, zk: zk}
	s := &Stored{assignments: map[string][]byte{}, topics: map[string]StoredTopic{}, configs: map[string][]byte{}}
	s.brokers = r.children(znode.BrokerIDs)
	for _, name := range r.children(znode.Topics) {
		s.assignments[name] = r.data(znode.TopicPath(name))
		s.topics[name] = r.topic(name, s.assignments[name])
	}

	for _, name := range r.children(znode.Config + "/" + string(znode.TopicEntity)) {
		if _, exists := s.assignments[name]; !exists {
			s.configs[name] = r.data(znode.TopicConfig(name).Path())
		}
	}

	id := r.data(znode.ClusterIDPath)
	if r.err != nil || id == nil {
		return s, r.err
	}
	var err error
	s.clusterID, err = znode.DecodeClusterID(id)
	return s, err
}

// Topics returns the topics that have a znode.
func (s *Stored) Topics() map[string]StoredTopic { return s.topics }

// Check adds an obstacle for whatever in ZooKeeper contradicts the plan (invariant 1).
func (s *Stored) Check(p *Plan) {
	switch {
	case p.addsOnly && s.clusterID == "":
		p.reject("ZooKeeper has no cluster: leave out --add-missing-topics to rebuild all of it")
	case p.addsOnly && s.clusterID != p.ClusterID:
		p.reject("ZooKeeper belongs to cluster %s, and the logs to cluster %s", s.clusterID, p.ClusterID)
	case !p.addsOnly && s.clusterID != "":
		p.reject("ZooKeeper already has the metadata of cluster %s. To add only the topics that it lacks, pass --add-missing-topics", s.clusterID)
		return
	}
	if len(s.brokers) > 0 {
		p.reject("brokers %v are registered in ZooKeeper: stop them, or wait until the sessions of stopped ones have expired", s.brokers)
	}

	for _, t := range p.Topics {
		assignment, assigned := s.assignments[t.Name]
		config, configured := s.configs[t.Name]
		if assigned && !bytes.Equal(assignment, t.assignment()) {
			p.reject("ZooKeeper already has another topic %s", t.Name)
		} else if configured && !bytes.Equal(config, znode.EncodeConfig(t.Configs)) {
			p.reject("ZooKeeper has the config of an earlier topic %s, whose retention would apply: delete %s",
				t.Name, znode.TopicConfig(t.Name).Path())
		}
	}

	for name := range s.assignments {
		planned := slices.ContainsFunc(p.Topics, func(t Topic) bool { return t.Name == name })
		if !planned && !p.addsOnly {
			p.reject("ZooKeeper already has metadata: the topic %s", name)
			return
		}
	}
}

// reader reads znodes that may be missing, and keeps the first other error.
type reader struct {
	ctx context.Context
	zk  *zookeeper.Client
	err error
}

func (r *reader) note(path string, err error) {
	if err != nil && !errors.Is(err, jute.ErrNoNode) && r.err == nil {
		r.err = fmt.Errorf("reading %s: %w", path, err)
	}
}

func (r *reader) data(path string) []byte {
	data, _, err := r.zk.Get(r.ctx, path)
	r.note(path, err)
	return data
}

// topic takes a malformed znode for a missing one. The brokers report it.
func (r *reader) topic(name string, assignment []byte) StoredTopic {
	var t StoredTopic
	if decoded, err := znode.DecodeTopic(assignment); err == nil {
		t.Assignment = decoded
	}
	if tiered, err := znode.DecodeTieredTopic(r.data(znode.TieredTopicPath(t.Assignment.ID.String()))); err == nil {
		t.Tiered = &tiered
	}
	t.Configs, _ = znode.DecodeConfig(r.data(znode.TopicConfig(name).Path()))

	last := int32(len(t.Assignment.Partitions) - 1)
	t.Unfinished = last >= 0 && r.data(znode.StatePath(name, last)) == nil
	return t
}

func (r *reader) children(path string) []string {
	names, _, err := r.zk.Children(r.ctx, path)
	r.note(path, err)
	return names
}
