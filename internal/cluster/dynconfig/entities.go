package dynconfig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// list returns the entities of a type that have a znode. Users include their
// clients.
func list(ctx context.Context, zk *zookeeper.Client, t znode.EntityType) ([]znode.ConfigEntity, error) {
	names, err := childNames(ctx, zk, t, []string{znode.ConfigPath(t)})
	if err != nil {
		return nil, err
	}
	var entities []znode.ConfigEntity
	var parents []string
	for _, name := range names[0] {
		entities = append(entities, znode.ConfigEntity{Type: t, EntityName: name})
		if t == znode.UserEntity {
			parents = append(parents, znode.UserClientsPath(name))
		}
	}
	clients, err := childNames(ctx, zk, znode.ClientEntity, parents)
	for i := range clients {
		for _, client := range clients[i] {
			entities = append(entities, znode.UserClientConfig(names[0][i], client))
		}
	}
	return entities, err
}

// childNames returns the valid entity names under each parent.
func childNames(ctx context.Context, zk *zookeeper.Client, t znode.EntityType, parents []string) ([][]znode.EntityName, error) {
	reads, err := zk.ChildrenMany(ctx, parents, false)
	if err != nil {
		return nil, err
	}
	names := make([][]znode.EntityName, len(parents))
	for i, r := range reads {
		if r.Err != nil && !errors.Is(r.Err, jute.ErrNoNode) {
			return nil, fmt.Errorf("%s: %w", parents[i], r.Err)
		}
		for _, child := range r.Children {
			if name, err := znode.ParseEntityName(t, child); err == nil {
				names[i] = append(names[i], name)
			}
		}
	}
	return names, nil
}

// readEntities reads each distinct entity once, pipelined.
func readEntities(ctx context.Context, zk *zookeeper.Client, entities []znode.ConfigEntity) (map[znode.ConfigEntity]stored, error) {
	found := make(map[znode.ConfigEntity]stored, len(entities))
	var distinct []znode.ConfigEntity
	var paths []string
	for _, e := range entities {
		if _, ok := found[e]; !ok {
			found[e] = stored{}
			distinct, paths = append(distinct, e), append(paths, e.Path())
		}
	}
	reads, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}
	for i, r := range reads {
		if errors.Is(r.Err, jute.ErrNoNode) || errors.Is(r.Err, jute.ErrBadArguments) { // no such path can exist
			continue
		}
		s := stored{err: r.Err}
		if s.err == nil {
			s.props, s.err = znode.DecodeConfig(r.Data)
		}
		if s.err != nil {
			s.props, s.err = salvage(r.Data), fmt.Errorf("%s: %w", paths[i], s.err)
		}
		found[distinct[i]] = s
	}
	return found, nil
}

// salvage returns the string values of a malformed config, so that one unquoted
// number does not cancel the other keys. It returns nil for invalid JSON.
func salvage(data []byte) map[string]string {
	var node struct{ Config map[string]any }
	if json.Unmarshal(data, &node) != nil || len(node.Config) == 0 {
		return nil
	}
	props := map[string]string{}
	for key, value := range node.Config {
		if text, ok := value.(string); ok {
			props[key] = text
		}
	}
	return props
}
