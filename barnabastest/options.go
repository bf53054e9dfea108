package barnabastest

import (
	"cmp"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/cluster/bootstrap"
	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/protocol/topicname"
)

// An Option configures [Start].
type Option func(*options)

type options struct {
	brokers      int
	voters       int
	topics       map[string]int // partitions by name
	topicConfigs map[string]map[string]string
	properties   map[string]string
	logger       *slog.Logger
	files        []string
	declared     *spec.Spec // from the files
	firstUsers   bootstrap.Credentials
}

// WithBrokers starts n brokers, with the ids 0 to n-1. The default is one.
// Topics are replicated to three brokers, or to all if there are fewer.
func WithBrokers(n int) Option { return func(o *options) { o.brokers = n } }

// WithVoters replicates ZooKeeper in the first n brokers, as process.roles=broker,controller
// does, so that [Cluster.Kill] ends a voter too. There are at least n brokers. While a
// majority of the voters is down, leaders and ISRs cannot change, so Stop, Kill and
// Restart return without waiting for that.
func WithVoters(n int) Option { return func(o *options) { o.voters = n } }

// WithTopic creates a topic. Other topics are created on first use if the client
// asks for that, as in Kafka.
func WithTopic(name string, partitions int) Option {
	return func(o *options) { o.topics[name] = partitions }
}

// WithTopicConfig sets a property, such as cleanup.policy, of a topic that
// [WithTopic] creates.
func WithTopicConfig(topic, key, value string) Option {
	return func(o *options) {
		if o.topicConfigs[topic] == nil {
			o.topicConfigs[topic] = map[string]string{}
		}
		o.topicConfigs[topic][key] = value
	}
}

// WithFiles creates the topics, users, ACLs, quotas and schemas that files of "barnabas apply"
// declare. A path may be a directory of such files. Schemas turn on the schema registry. ACLs need
// the property authorizer.class.name.
//
// A replication factor above the number of brokers is lowered to it, and so is min.insync.replicas,
// so that the files of a production cluster serve a test with one broker.
func WithFiles(paths ...string) Option {
	return func(o *options) { o.files = append(o.files, paths...) }
}

// WithProperty sets a property of every broker, as in server.properties. Broker
// ids, log directories and zookeeper.connect belong to the cluster.
func WithProperty(key, value string) Option {
	return func(o *options) { o.properties[key] = value }
}

// WithSchemaRegistry makes every broker serve the schema registry; see [Cluster.SchemaRegistryURLs].
func WithSchemaRegistry() Option { return WithProperty("schema.registry.listen", "127.0.0.1:0") }

// WithLogger sends the brokers' log to logger. By default warnings and errors go
// to the test's output.
func WithLogger(logger *slog.Logger) Option { return func(o *options) { o.logger = logger } }

var reservedProperties = []string{"broker.id", "node.id", "log.dir", "log.dirs", "zookeeper.connect"}

const credentialsProperty = "bootstrap.credentials.file"

// newOptions applies the options to the defaults, validates the result and reads the files that it
// names. The number of brokers is raised to that of the voters if it is lower.
func newOptions(list []Option) (*options, error) {
	o := &options{brokers: 1, topics: map[string]int{}, topicConfigs: map[string]map[string]string{}, properties: map[string]string{}}
	for _, apply := range list {
		apply(o)
	}

	if o.brokers < 1 {
		return nil, fmt.Errorf("WithBrokers(%d): a cluster needs at least one broker", o.brokers)
	}
	if o.voters < 0 {
		return nil, fmt.Errorf("WithVoters(%d): the number must not be negative", o.voters)
	}
	o.brokers = max(o.brokers, o.voters)

	for name, partitions := range o.topics {
		if !topicname.IsLegal(name) {
			return nil, fmt.Errorf("WithTopic(%q): a name has up to 249 ASCII letters, digits, '.', '_' and '-'", name)
		}
		if partitions < 1 {
			return nil, fmt.Errorf("WithTopic(%q, %d): a topic needs at least one partition", name, partitions)
		}
	}
	for name := range o.topicConfigs {
		if o.topics[name] == 0 {
			return nil, fmt.Errorf("WithTopicConfig(%q): there is no WithTopic of that name", name)
		}
	}

	for key := range o.properties {
		if slices.Contains(reservedProperties, key) {
			return nil, fmt.Errorf("WithProperty(%q): the cluster sets this property itself", key)
		}
	}

	if path := o.properties[credentialsProperty]; path != "" {
		file, err := bootstrap.Read(path)
		if err != nil {
			return nil, fmt.Errorf("WithProperty(%q): %w", credentialsProperty, err)
		}
		o.firstUsers = file.Credentials
	}
	return o, o.loadFiles()
}

const defaultListeners = "PLAINTEXT://127.0.0.1:0"

// brokerConfig takes the properties of a node of a quorum, or nil.
func (o *options) brokerConfig(id int, dir, zookeeper string, quorum map[string]string) (*config.Broker, error) {
	replicas := strconv.Itoa(min(o.brokers, 3))
	properties := map[string]string{
		"broker.id":                                strconv.Itoa(id),
		"log.dirs":                                 dir,
		"zookeeper.connect":                        zookeeper,
		"listeners":                                defaultListeners,
		"default.replication.factor":               replicas,
		"offsets.topic.replication.factor":         replicas,
		"offsets.topic.num.partitions":             replicas,
		"transaction.state.log.replication.factor": replicas,
		"transaction.state.log.num.partitions":     replicas,
		"transaction.state.log.min.isr":            "1",
		"log.flush.visible.topics":                 "none",
		"group.initial.rebalance.delay.ms":         "0",
		"controlled.shutdown.retry.backoff.ms":     "100",
	}
	maps.Copy(properties, o.properties)
	if quorum != nil {
		maps.Copy(properties, quorum)
		const protocols = "listener.security.protocol.map"
		properties[protocols] = controllerListener + ":PLAINTEXT," +
			cmp.Or(properties[protocols], "PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL")
	}
	return config.NewBroker(properties) // unlike Load, it ignores KAFKA_OPTS
}

// warnings name the given properties that are misspelled or have no effect.
func (o *options) warnings() []config.Warning {
	l := config.NewLoader()
	for key, value := range o.properties {
		l.Set("WithProperty", key, value)
	}
	warnings := l.Check(config.JVMOptions{}).Warnings // brokerConfig reports the errors
	return slices.DeleteFunc(warnings, func(w config.Warning) bool { _, given := o.properties[w.Key]; return !given })
}
