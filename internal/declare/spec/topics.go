package spec

import (
	"maps"
	"math"
	"slices"
	"strconv"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
)

// IsInternal reports whether the brokers or their schema registry create and configure a topic themselves.
func IsInternal(topic string) bool {
	return topicname.IsInternal(topic) || topic == wire.SchemasTopic
}

// readTopic reads a topic of our format, or the spec of a KafkaTopic. They name the factor differently.
func (l *loader) readTopic(o *object, name, factorKey string) {
	topic := Topic{
		Name:       name,
		Partitions: o.count("partitions", math.MaxInt32),
		Factor:     o.count(factorKey, math.MaxInt16),
		Config:     o.config(),
		At:         o.at,
	}
	if o.has("replicaCounts") {
		readReplicaCounts(o, &topic)
	}
	// Kafka's metrics do not tell . from _, so it rejects the second of two such names.
	collisionKey := "name like " + topicname.CollisionKey(name)
	similar, collides := l.declared[collisionKey]
	switch {
	case name == "":
	case !topicname.IsLegal(name):
		o.failf("name", "invalid topic name %.260q: use up to 249 ASCII letters, digits, '.', '_' and '-'", name)
	case IsInternal(name):
		l.notef(o.at, "topic %s is internal, and is left out", name)
	case !l.once("topic "+name, o.at):
	case collides:
		o.failf("name", "topic %s differs only in '.' and '_' from the one at %s, which Kafka does not allow", name, similar)
	default:
		l.declared[collisionKey] = o.at
		l.spec.Topics = append(l.spec.Topics, topic)
	}
}

func readReplicaCounts(o *object, topic *Topic) {
	const key = "replicaCounts"
	if topic.Factor > 0 {
		o.failf(key, "give only one of replicationFactor and %s", key)
	}
	for _, text := range o.texts(key) {
		count, err := strconv.Atoi(text)
		if err != nil || count < 1 || count > math.MaxInt16 {
			o.failf(key, "%s must be whole numbers from 1 to %d, not %.40q", key, math.MaxInt16, text)
			return
		}
		topic.ReplicaCounts = append(topic.ReplicaCounts, count)
		topic.Factor = max(topic.Factor, count)
	}
	if len(topic.ReplicaCounts) != topic.Partitions {
		o.failf(key, "%s needs the key partitions, and one number for each partition", key)
	}
}

func (l *loader) readGroup(o *object) {
	o.allow("name", "config")
	group := Group{Name: o.required("name"), Config: o.config(), At: o.at}
	if group.Name != "" && l.once("group "+group.Name, o.at) {
		l.spec.Groups = append(l.spec.Groups, group)
	}
}

func (l *loader) readCluster(o *object) {
	o.allow("config", "compatibility", PolicyKey, ModeKey)
	defaults := o.config()
	for _, key := range slices.Sorted(maps.Keys(defaults)) {
		l.addDefault(key, defaults[key])
	}
	l.readLevel(o, "")
	l.readRegistrySettings(o, "")
}

func (l *loader) addDefault(key string, setting Setting) {
	if l.once("the cluster's "+key, setting.At) {
		l.spec.Defaults[key] = setting
	}
}
