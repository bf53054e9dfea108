package declare

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// read returns the state of what a Spec declares. It asks for nothing else, so that a principal
// needs no rights beyond its own files.
func (c Cluster) read(ctx context.Context, s *spec.Spec, policy Policy) (*state, error) {
	current := &state{}
	readers := []func(context.Context, *spec.Spec, Policy, *state) error{
		c.readTopics, c.readAbsence, c.readDefaults, c.readTeams, c.readGroups, c.readAccess, c.readRegistry,
	}
	for _, read := range readers {
		if err := read(ctx, s, policy, current); err != nil {
			return nil, err
		}
	}
	return current, nil
}

func (c Cluster) readTopics(ctx context.Context, s *spec.Spec, policy Policy, current *state) error {
	names := []string{}
	for _, topic := range s.Topics {
		names = append(names, topic.Name)
	}
	metadata, err := c.metadata(ctx, names)
	if err != nil {
		return err
	}

	current.brokers = len(metadata.Brokers)
	if current.brokers > 0 {
		current.anyBroker = strconv.Itoa(int(metadata.Brokers[0].NodeID))
	}
	current.topics = topicsOf(metadata, nil)

	if policy.CreateOnly {
		return nil
	}
	if err := c.readMoves(ctx, s.Topics, names, current); err != nil {
		return err
	}
	if err := c.readTopicConfigs(ctx, current.topics); err != nil {
		return err
	}

	// The question needs Describe on the cluster, which the owner of a topic may lack.
	mayResume := func(topic spec.Topic) bool { return wouldResume(topic, current.topics[topic.Name], policy) }
	if !slices.ContainsFunc(s.Topics, mayResume) {
		return nil
	}
	return c.readRestorePaused(ctx, current)
}

// readMoves corrects the replication factors where a reassignment may hide them. Its extra replicas
// can make a topic seem to differ from its declaration, or to match it.
func (c Cluster) readMoves(ctx context.Context, topics []spec.Topic, names []string, current *state) error {
	var differs, mayBeMoving bool
	for _, topic := range topics {
		existing := current.topics[topic.Name]
		if existing != nil && topic.Factor > 0 && topic.ReplicaCounts == nil {
			differs = differs || !existing.hasFactor(topic.Factor)
			mayBeMoving = mayBeMoving || existing.underReplicated
		}
	}
	if !differs && !mayBeMoving {
		return nil
	}
	corrected, err := c.topicsAfterMoves(ctx, names)
	switch {
	case err == nil:
		current.topics = corrected
	case differs || !isDenied(err): // a broker that is down must not stop a principal without rights on the cluster
		return err
	}
	return nil
}

func (c Cluster) readRestorePaused(ctx context.Context, current *state) (err error) {
	current.restorePaused, err = c.RestorePaused(ctx)
	if err != nil {
		return fmt.Errorf("asking whether a restore has paused retention: %w", withRight(err, describesCluster))
	}
	return nil
}

// metadata describes those of the named topics that exist, or all if names is nil.
func (c Cluster) metadata(ctx context.Context, names []string) (*kmsg.MetadataResponse, error) {
	request := kmsg.NewPtrMetadataRequest()
	request.AllowAutoTopicCreation = false
	if names != nil {
		request.Topics = []kmsg.MetadataRequestTopic{}
	}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, err
	}
	response.Topics = slices.DeleteFunc(response.Topics, func(t kmsg.MetadataResponseTopic) bool {
		return t.Topic == nil || t.ErrorCode == kerr.UnknownTopicOrPartition.Code
	})
	for _, t := range response.Topics {
		if err := operation.ResponseError(t.ErrorCode, nil); err != nil {
			return nil, fmt.Errorf("describing topic %s: %w", *t.Topic, withRight(err, "Describe on the topic"))
		}
	}
	return response, nil
}

type partition struct {
	topic string
	index int32
}

// topicsOf takes the number of replicas from targets for a partition that is there.
func topicsOf(metadata *kmsg.MetadataResponse, targets map[partition]int) map[string]*topicState {
	topics := map[string]*topicState{}
	for _, t := range metadata.Topics {
		var counts []int
		underReplicated := false
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
		for _, p := range t.Partitions {
			underReplicated = underReplicated || len(p.ISR) < len(p.Replicas)
			count, moving := targets[partition{*t.Topic, p.Partition}]
			if !moving {
				count = len(p.Replicas)
			}
			counts = append(counts, count)
		}
		if len(counts) > 0 {
			topics[*t.Topic] = &topicState{
				partitions: len(counts), fewest: slices.Min(counts), most: slices.Max(counts), counts: counts,
				underReplicated: underReplicated,
			}
		}
	}
	return topics
}

// topicsAfterMoves does not count the extra replicas of a partition that is being reassigned. It lists
// the reassignments before and after the metadata, since one may end or begin in between.
func (c Cluster) topicsAfterMoves(ctx context.Context, names []string) (map[string]*topicState, error) {
	targets := map[partition]int{}
	if err := c.addMoveTargets(ctx, targets); err != nil {
		return nil, err
	}
	metadata, err := c.metadata(ctx, names)
	if err != nil {
		return nil, err
	}
	if err := c.addMoveTargets(ctx, targets); err != nil {
		return nil, err
	}
	return topicsOf(metadata, targets), nil
}

func (c Cluster) addMoveTargets(ctx context.Context, targets map[partition]int) error {
	moving, err := topics.ListReassignments(ctx, c.Kafka, topics.ReassignmentQuery{})
	if err != nil {
		return fmt.Errorf("listing reassignments: %w", withRight(err, describesCluster))
	}

	for _, move := range moving {
		targets[partition{move.Topic, move.Partition}] = len(move.Replicas) - len(move.RemovingReplicas)
	}
	return nil
}

func (c Cluster) readTopicConfigs(ctx context.Context, topics map[string]*topicState) error {
	described, err := c.describe(ctx, kmsg.ConfigResourceTypeTopic, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		return err
	}
	for name, topic := range topics {
		topic.own = valuesFrom(described[name], kmsg.ConfigSourceDynamicTopicConfig)
		topic.effective = map[string]string{}
		for _, entry := range described[name] {
			if entry.Value != nil {
				topic.effective[entry.Name] = *entry.Value
			}
			if entry.Name == minISR && entry.Source == kmsg.ConfigSourceDefaultConfig {
				topic.effective[minISR] = "1" // a higher default holds only while the topic has the replicas for it
			}
		}
	}
	return nil
}

func (c Cluster) readDefaults(ctx context.Context, s *spec.Spec, policy Policy, current *state) error {
	if len(s.Defaults)+len(s.Teams) == 0 {
		return nil
	}
	metadata, err := c.metadata(ctx, nil)
	if err != nil {
		return err
	}
	for _, t := range metadata.Topics {
		if !t.IsInternal && !spec.IsInternal(*t.Topic) {
			current.topicNames = append(current.topicNames, *t.Topic)
		}
	}
	current.hasTopics = len(current.topicNames) > 0
	if !current.hasTopics && !policy.CreateOnly {
		// A default also deletes the records of hidden topics, so doubt counts as having some.
		hidden, err := c.HidesTopics(ctx)
		current.hasTopics = hidden || err != nil
	}
	current.defaults, err = c.defaults(ctx)
	if err != nil || policy.CreateOnly || len(UnknownDefaults(s.Defaults)) == 0 || current.brokers == 0 {
		return err
	}
	// A broker describes every property that it knows, and any other as a secret.
	described, err := c.describe(ctx, kmsg.ConfigResourceTypeBroker, []string{current.anyBroker})
	current.foreign = map[string]bool{}
	for _, entry := range described[current.anyBroker] {
		current.foreign[entry.Name] = !entry.IsSensitive
	}
	return err
}

// readTeams follows readDefaults, and reads them for files that have none but lower a replication factor.
// A principal that may not read them learns of a team's limit from the step itself.
func (c Cluster) readTeams(ctx context.Context, s *spec.Spec, policy Policy, current *state) (err error) {
	lowersFactor := func(topic spec.Topic) bool {
		existing := current.topics[topic.Name]
		return existing != nil && topic.Factor > 0 && topic.Factor < existing.most
	}
	if current.defaults != nil || !policy.AllowRecordLoss || !slices.ContainsFunc(s.Topics, lowersFactor) {
		return nil
	}

	if current.defaults, err = c.defaults(ctx); isDenied(err) {
		return nil
	}
	return err
}

func (c Cluster) defaults(ctx context.Context) (map[string]string, error) {
	described, err := c.describe(ctx, kmsg.ConfigResourceTypeBroker, []string{""})
	return valuesFrom(described[""], kmsg.ConfigSourceDynamicDefaultBrokerConfig), err
}

func (c Cluster) readGroups(ctx context.Context, s *spec.Spec, _ Policy, current *state) (err error) {
	var names []string
	for _, group := range s.Groups {
		names = append(names, group.Name)
	}
	current.groups, err = c.groups(ctx, names)
	return err
}

func (c Cluster) groups(ctx context.Context, names []string) (map[string]map[string]string, error) {
	described, err := c.describe(ctx, kmsg.ConfigResourceTypeGroupConfig, names)
	groups := map[string]map[string]string{}
	for name, entries := range described {
		groups[name] = valuesFrom(entries, kmsg.ConfigSourceGroupConfig)
	}
	return groups, err
}

type configEntry = kmsg.DescribeConfigsResponseResourceConfig

// configOwners has the resource whose ACLs apply to each kind of config.
var configOwners = map[kmsg.ConfigResourceType]string{
	kmsg.ConfigResourceTypeTopic: "topic", kmsg.ConfigResourceTypeGroupConfig: "group", kmsg.ConfigResourceTypeBroker: "cluster",
}

func (c Cluster) describe(ctx context.Context, kind kmsg.ConfigResourceType, names []string) (map[string][]configEntry, error) {
	var resources []configs.Resource
	for _, name := range names {
		resources = append(resources, configs.Resource{Type: kind, Name: name})
	}

	described := map[string][]configEntry{}
	for i, d := range configs.DescribeMany(ctx, c.Kafka, resources, configs.Query{}) {
		if d.Err != nil {
			return nil, fmt.Errorf("describing the config of %q: %w", names[i], withRight(d.Err, "DescribeConfigs on the "+configOwners[kind]))
		}
		described[names[i]] = d.Configs
	}
	return described, nil
}

// valuesFrom leaves out secrets, which have no value, so that they are neither pruned nor exported.
func valuesFrom(entries []configEntry, source kmsg.ConfigSource) map[string]string {
	values := map[string]string{}
	for _, entry := range entries {
		if entry.Source == source && entry.Value != nil && !entry.IsSensitive {
			values[entry.Name] = *entry.Value
		}
	}
	return values
}
