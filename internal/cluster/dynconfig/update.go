package dynconfig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"path"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

var (
	// ErrNoController rejects a write while the cluster has no controller.
	ErrNoController = errors.New("no controller")
	// ErrNoTopic rejects a write to the config of a topic that was deleted.
	ErrNoTopic = errors.New("topic does not exist")
)

// Config is the content of an entity's znode.
type Config struct {
	Props     map[string]string // never nil; empty if the znode is missing or malformed
	Malformed error             // why the znode could not be decoded

	exists  bool
	version int32
	data    []byte
}

// Config reads an entity.
func (s Store) Config(ctx context.Context, e znode.ConfigEntity) (Config, error) {
	data, stat, err := s.Get(ctx, e.Path())
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return Config{}, err
	}
	c := Config{exists: err == nil, version: stat.Version, data: data}
	if c.Props, err = znode.DecodeConfig(data); err != nil {
		c.Props, c.Malformed = map[string]string{}, fmt.Errorf("%s: %w", e.Path(), err)
	}
	return c, nil
}

// Entry is an entity with its properties.
type Entry struct {
	Entity znode.ConfigEntity
	Props  map[string]string
}

// Configs reads all entities of a type. Users include their clients.
func (s Store) Configs(ctx context.Context, t znode.EntityType) ([]Entry, error) {
	if err := s.zk.Retry(ctx, func() error { return s.zk.Sync(ctx, "/") }); err != nil {
		return nil, err
	}
	entities, err := list(ctx, s.zk, t)
	if err != nil {
		return nil, err
	}
	found, err := readEntities(ctx, s.zk, entities)
	if err != nil {
		return nil, err
	}
	entries := make([]Entry, len(entities))
	for i, e := range entities {
		if errors.Is(found[e].err, jute.ErrNoAuth) {
			return nil, found[e].err
		}
		entries[i] = Entry{e, found[e].props}
	}
	return entries, nil
}

// UpdateConfig replaces an entity's properties with the result of change, which
// may modify its argument. The write is conditional on the version that was
// read, and change is called again after a conflict, so concurrent updates do
// not undo each other. The notification is part of the same transaction.
func (s Store) UpdateConfig(ctx context.Context, e znode.ConfigEntity, change func(Config) (map[string]string, error)) error {
	return s.update(ctx, e, nil, change)
}

// UpdateRetention is UpdateConfig for a change that sets or deletes some retention configs of a topic. The
// same transaction takes those keys out of what a restore has paused. The stored value cannot show the
// operator's choice, because the pause uses -1 too.
func (s Store) UpdateRetention(ctx context.Context, topic string, keys []string, change func(Config) (map[string]string, error)) error {
	return s.update(ctx, znode.TopicConfig(topic), keys, change)
}

// unpauseOps returns the write, if any, that removes keys from a topic's znode below znode.PausedTopics.
func (s Store) unpauseOps(ctx context.Context, topic string, keys []string) ([]zookeeper.Op, error) {
	if len(keys) == 0 {
		return nil, nil
	}

	at := path.Join(znode.PausedTopics, topic)
	data, stat, err := s.Get(ctx, at)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	paused, malformed := znode.DecodeConfig(data)
	if malformed != nil { // nothing can be resumed from it either
		return nil, nil
	}

	for _, key := range keys {
		delete(paused, key)
	}
	return []zookeeper.Op{zookeeper.SetOp(at, znode.EncodeConfig(paused), stat.Version)}, nil
}

func (s Store) update(ctx context.Context, e znode.ConfigEntity, unpaused []string, change func(Config) (map[string]string, error)) error {
	ctx = withoutPreloaded(ctx) // after a conflict, the same version would be tried forever

	var unacknowledged []byte // data of a write whose response was lost
	for {
		current, err := s.Config(ctx, e)
		if err != nil {
			return err
		}
		props := current.Props
		if unacknowledged == nil || !bytes.Equal(current.data, unacknowledged) {
			if props, err = change(current); err != nil {
				return err
			}
		}
		unpause, err := s.unpauseOps(ctx, e.Name, unpaused)
		if err != nil {
			return err
		}

		data := znode.EncodeConfig(props)
		switch err := s.write(ctx, e, current, data, unpause...); {
		case errors.Is(err, jute.ErrConnectionLoss):
			unacknowledged = data
		case errors.Is(err, jute.ErrBadVersion), errors.Is(err, jute.ErrNodeExists):
		case errors.Is(err, jute.ErrNoNode):
			if err := s.zk.EnsurePaths(ctx, path.Dir(e.Path()), znode.ConfigChanges); err != nil {
				return err
			}
		default:
			if err == nil && len(props) == 0 {
				s.removeEmptied(ctx, e)
			}
			return err
		}
	}
}

// write requires a controller, as Kafka 3.9 does.
func (s Store) write(ctx context.Context, e znode.ConfigEntity, current Config, data []byte, also ...zookeeper.Op) error {
	ops := []zookeeper.Op{zookeeper.CheckOp(znode.ControllerPath, zookeeper.AnyVersion)}
	if e.Type == znode.TopicEntity {
		ops = append(ops, zookeeper.CheckOp(znode.TopicPath(e.Name), zookeeper.AnyVersion))
	}
	checks := len(ops)
	if current.exists {
		ops = append(ops, zookeeper.SetOp(e.Path(), data, current.version))
	} else {
		ops = append(ops, zookeeper.CreateOp(e.Path(), data, zookeeper.Persistent))
	}
	ops = append(ops, zookeeper.CreateOp(znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(e), zookeeper.PersistentSequential))
	_, err := s.zk.Multi(ctx, append(ops, also...)...)
	var failed *zookeeper.MultiError
	switch {
	case !errors.As(err, &failed) || failed.Err != jute.ErrNoNode || failed.Index >= checks:
		return err
	case failed.Index == 0:
		return ErrNoController
	}
	return ErrNoTopic
}

// removeEmptied deletes the znode of a user, client or IP that has no properties left,
// and then its parents if they are empty, as Kafka 3.9 does. A concurrent write takes
// precedence.
func (s Store) removeEmptied(ctx context.Context, e znode.ConfigEntity) {
	if e.Type == znode.TopicEntity || e.Type == znode.BrokerEntity {
		return
	}
	c, err := s.Config(ctx, e)
	if err != nil || !c.exists || c.Malformed != nil || len(c.Props) > 0 || s.Delete(ctx, e.Path(), c.version) != nil {
		return
	}
	if e.HasClient && s.Delete(ctx, znode.UserClientsPath(e.EntityName), zookeeper.AnyVersion) == nil {
		s.removeEmptied(ctx, znode.UserConfig(e.EntityName))
	}
}
