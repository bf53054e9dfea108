package zkadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

// ReadConfig reads an entity's configuration; without a node there is none.
func ReadConfig(ctx context.Context, zk *zookeeper.Client, e znode.ConfigEntity) (map[string]string, error) {
	data, _, err := zk.Get(ctx, e.Path())
	return configOf(data, err)
}

// ReadConfigs is ReadConfig for several entities, with pipelined reads. With an error, it returns the
// configurations before the one that failed.
func ReadConfigs(ctx context.Context, zk *zookeeper.Client, entities []znode.ConfigEntity) (all []map[string]string, err error) {
	paths := make([]string, len(entities))
	for i, e := range entities {
		paths[i] = e.Path()
	}
	reads, err := zk.GetMany(ctx, paths, false)
	if err != nil {
		return nil, err
	}

	for _, r := range reads {
		props, err := configOf(r.Data, r.Err)
		if err != nil {
			return all, err
		}
		all = append(all, props)
	}
	return all, nil
}

// configOf decodes the result of reading a config znode.
func configOf(data []byte, err error) (map[string]string, error) {
	if errors.Is(err, jute.ErrNoNode) {
		return map[string]string{}, nil
	}
	if err != nil {
		return nil, err
	}
	return znode.DecodeConfig(data)
}

// WriteConfig writes an entity's configuration and tells every broker.
func WriteConfig(ctx context.Context, zk *zookeeper.Client, e znode.ConfigEntity, props map[string]string, validateOnly bool) error {
	if err := cmp.Or(validateConfig(e, props), CheckLengths(e, props)); err != nil {
		return err
	}
	if e.Type == znode.TopicEntity && props["cleanup.policy"] != "compact" {
		if err := CheckSchemasNotOwned(ctx, zk, e.Name); err != nil {
			return err
		}
	}
	if validateOnly {
		return nil
	}
	if e.Type == znode.TopicEntity {
		maps.DeleteFunc(props, config.IsFixedTopicDefault)
	}
	if err := WriteNode(ctx, zk, e.Path(), znode.EncodeConfig(props)); err != nil {
		return err
	}
	_, _, err := zk.CreateRecursive(ctx, znode.ConfigChanges+"/"+znode.ConfigChangePrefix, znode.EncodeConfigChange(e), zookeeper.PersistentSequential)
	return err
}

// CheckLengths rejects what no broker could describe. Requests are bounded when they are decoded, but a write
// to ZooKeeper is not. A password may be longer, since no response has it.
func CheckLengths(e znode.ConfigEntity, props map[string]string) error {
	if max(len(e.Name), len(e.Client.Name)) > wire.MaxString {
		return fmt.Errorf("the entity's name is too long: Kafka's protocol carries at most %d bytes", wire.MaxString)
	}
	for key, value := range props {
		if len(key) > wire.MaxString || len(value) > wire.MaxString && !config.IsPassword(key) {
			return fmt.Errorf("the config %.80s is too long: Kafka's protocol carries at most %d bytes", key, wire.MaxString)
		}
	}
	return nil
}

func validateConfig(e znode.ConfigEntity, props map[string]string) error {
	switch {
	case e.Type == znode.TopicEntity:
		broker, err := config.NewBroker(nil)
		if err != nil {
			return err
		}
		return broker.ValidateTopic(props)
	case e.Type == znode.UserEntity && !e.HasClient:
		return config.ValidateEntity(config.Users, props)
	case e.Type == znode.IPEntity:
		return config.ValidateEntity(config.IPs, props)
	case e.Type != znode.BrokerEntity:
		return config.ValidateEntity(config.Clients, props)
	}
	return nil
}
