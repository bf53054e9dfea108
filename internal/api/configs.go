package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/cluster/dynconfig"
	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The kinds of resources that have configs (ConfigResource.Type).
const (
	topicResource   = kmsg.ConfigResourceTypeTopic
	brokerResource  = kmsg.ConfigResourceTypeBroker
	loggerResource  = kmsg.ConfigResourceTypeBrokerLogger
	metricsResource = kmsg.ConfigResourceTypeClientMetrics
)

// entityConfig reads an entity's properties. As in Kafka, a missing or malformed
// znode has none.
func (b *Broker) entityConfig(ctx context.Context, e znode.ConfigEntity) (map[string]string, error) {
	c, err := b.ZooKeeper.Config(ctx, e)
	if c.Malformed != nil {
		b.Log.Warn("malformed config znode", "err", c.Malformed)
	}
	return c.Props, err
}

// updateConfig stores the properties that change returns and notifies every
// broker. change may be called more than once.
func (b *Broker) updateConfig(ctx context.Context, e znode.ConfigEntity, validateOnly bool, change func(dynconfig.Config) (map[string]string, error)) error {
	if validateOnly {
		c, err := b.ZooKeeper.Config(ctx, e)
		if err == nil {
			_, err = change(c)
		}
		return err
	}
	err := b.ZooKeeper.UpdateConfig(ctx, e, change)
	switch {
	case errors.Is(err, dynconfig.ErrNoController):
		return reject(wire.NotController, "There is no controller at the moment.")
	case errors.Is(err, dynconfig.ErrNoTopic):
		return reject(wire.UnknownTopicOrPartition, "The topic '"+e.Name+"' does not exist.")
	}
	return err
}

// topicConfig returns the overrides of a topic as they stand in its node.
func (b *Broker) topicConfig(ctx context.Context, topic string) (map[string]string, error) {
	return b.entityConfig(ctx, znode.TopicConfig(topic))
}

// topicKnown reports whether a topic exists, in the metadata or in ZooKeeper.
func (b *Broker) topicKnown(ctx context.Context, topic string) (bool, error) {
	if b.Metadata.Topic(topic) != nil {
		return true, nil
	}
	if badTopicName(topic) != "" {
		return false, nil
	}
	_, there, err := b.ZooKeeper.Exists(ctx, znode.TopicPath(topic))
	return there, err
}

// validateTopicConfig checks the whole of a topic's new overrides. Unknown keys
// that are stored already, such as a vendor's, may stay.
func (b *Broker) validateTopicConfig(topic string, overrides, stored map[string]string) error {
	overrides = maps.Clone(overrides)
	for key, value := range stored {
		known := slices.ContainsFunc(config.TopicDefinitions(), func(d *config.Definition) bool { return d.Name == key })
		if !known && overrides[key] == value {
			delete(overrides, key)
		}
	}
	if err := b.Config.Load().ValidateTopic(overrides); err != nil {
		bad := config.First(err)
		message := bad.Text
		if bad.Kind == config.BadValue {
			message = "Invalid config value for resource ConfigResource(type=TOPIC, name='" + topic + "'): " + message
		}
		return reject(wire.InvalidConfig, message)
	}
	return nil
}

// brokerEntity returns the entity of a broker resource: this broker, or with
// an empty name the default of all.
func (b *Broker) brokerEntity(name string) (znode.ConfigEntity, error) {
	if name == "" {
		return znode.BrokerDefaultConfig(), nil
	}
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil {
		return znode.ConfigEntity{}, reject(wire.InvalidRequest, "Node id must be an integer, but it is: "+name)
	}
	if int32(id) != b.ID {
		return znode.ConfigEntity{}, reject(wire.InvalidRequest, fmt.Sprintf("Unexpected broker id, expected %d, but received %s", b.ID, name))
	}
	return znode.BrokerConfig(b.ID), nil
}

// encodeBrokerConfig checks the whole of the dynamic properties of
// this broker or of all, and returns them in their stored form.
func (b *Broker) encodeBrokerConfig(ctx context.Context, e znode.ConfigEntity, props map[string]string, validateOnly bool) (map[string]string, error) {
	other := znode.BrokerDefaultConfig()
	if e.Default {
		other = znode.BrokerConfig(b.ID)
	}
	stored, err := b.brokerConfig(ctx, other)
	if err != nil {
		return nil, err
	}
	perBroker, clusterWide := props, stored
	if e.Default {
		perBroker, clusterWide = stored, props
	}
	next, err := b.Config.Load().Alter(perBroker, clusterWide)
	if err != nil {
		return nil, reject(wire.InvalidRequest, config.First(err).Text)
	}
	if err := b.checkTierDefaults(ctx, next); err != nil {
		return nil, err
	}
	if b.CheckConfig != nil && !e.Default {
		if err := b.CheckConfig(next); err != nil {
			if config.HasJAASReference(props) {
				b.Log.Warn("rejected dynamic broker config", "err", err)
				return nil, reject(wire.InvalidRequest, "Invalid listener settings. The cause is in the broker's log, because sasl.jaas.config refers to a config provider.")
			}
			return nil, reject(wire.InvalidRequest, err.Error())
		}
	}
	if validateOnly {
		return props, nil
	}
	if props, err = b.Config.Load().EncodePasswords(props); errors.Is(err, config.ErrNoSecret) {
		return nil, reject(wire.InvalidRequest, "Password encoder secret not configured")
	} else if err != nil {
		return nil, reject(wire.InvalidRequest, err.Error())
	}
	return props, nil
}

// brokerConfig returns the valid dynamic properties of a broker or of the cluster
// default.
func (b *Broker) brokerConfig(ctx context.Context, e znode.ConfigEntity) (map[string]string, error) {
	stored, err := b.entityConfig(ctx, e)
	if err != nil {
		return nil, err
	}
	props, _ := b.Config.Load().Stored(stored, !e.Default) // dynconfig logs the warnings
	return props, nil
}

// checkChanges rejects duplicate keys and null values, as Kafka does for every kind of
// resource.
func checkChanges(keys []string, null []bool) error {
	var nulls []string
	seen := map[string]bool{}
	for i, key := range keys {
		if seen[key] {
			return reject(wire.InvalidRequest, "Error due to duplicate config keys")
		}
		seen[key] = true
		if null[i] {
			nulls = append(nulls, key)
		}
	}
	if len(nulls) > 0 {
		return reject(wire.InvalidRequest, "Null value not supported for : "+strings.Join(nulls, ","))
	}
	return nil
}

// knownResource reports whether Kafka knows the kind of resource.
func knownResource(t kmsg.ConfigResourceType) bool {
	return t == topicResource || t == brokerResource || t == loggerResource || t == metricsResource || t == groupResource
}

// unsupportedResource is the error for resource types that cannot be altered.
func unsupportedResource(t kmsg.ConfigResourceType) error {
	if t == metricsResource {
		return reject(wire.InvalidRequest, "AlterConfigs is only supported for topics and brokers, but resource type is CLIENT_METRICS")
	}
	return reject(wire.InvalidRequest, fmt.Sprintf("Unknown resource type %d", int8(t)))
}

// rootLogger is the one logger that this broker has.
const rootLogger = "root"

// logLevels maps log4j's level names to slog's levels.
var logLevels = map[string]slog.Level{
	"TRACE": slog.LevelDebug - 4, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo,
	"WARN": slog.LevelWarn, "ERROR": slog.LevelError, "FATAL": slog.LevelError + 4,
}

// levelName returns the log4j name of a level.
func levelName(l slog.Level) string {
	best := "FATAL"
	for name, level := range logLevels {
		if level >= l && level <= logLevels[best] {
			best = name
		}
	}
	return best
}

// loggerBroker checks the name of a logger resource.
func (b *Broker) loggerBroker(name string) error {
	id, err := strconv.ParseInt(name, 10, 32)
	switch {
	case name == "":
		return reject(wire.InvalidRequest, "Broker id must not be empty")
	case err != nil:
		return reject(wire.InvalidRequest, "Broker id must be an integer, but it is: "+name)
	case int32(id) != b.ID:
		return reject(wire.InvalidRequest, fmt.Sprintf("Unexpected broker id, expected %d but received %s", b.ID, name))
	}
	return nil
}

// validLevels lists the levels as Kafka's message does.
func validLevels() string { return strings.Join(slices.Sorted(maps.Keys(logLevels)), ", ") }
