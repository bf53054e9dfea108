package broker

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/config"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/clients"
	"barnabas/internal/service/creation"
	"barnabas/internal/zk/znode"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// teamRun sends random requests to three brokers, and keeps a model of what must result.
type teamRun struct {
	*cluster
	rng      *rand.Rand
	kafka    *kgo.Client
	admin    *kadm.Client
	model    teamModel
	action   string
	verdicts map[string]int // by action, and "admitted" or the limit that was broken
	groups   int
}

func startTeamRun(t *testing.T) *teamRun {
	c := startCluster(t, 3, map[string]string{
		"log.segment.bytes": strconv.Itoa(2 * mib), "num.partitions": "2", "default.replication.factor": "2",
		"group.coordinator.rebalance.protocols": "classic,share,streams", "offsets.topic.num.partitions": "1",
		"group.streams.initial.rebalance.delay.ms": "0",
		// A controlled shutdown would wait for other leaders of the partitions with one replica.
		"controlled.shutdown.enable": "false",
	})
	c.makeTopic("__source", 1)

	r := &teamRun{cluster: c, rng: rand.New(rand.NewPCG(testseed.New(t), 0)), kafka: c.client(), verdicts: map[string]int{}}
	r.admin = kadm.NewClient(r.kafka)
	r.model = teamModel{topics: map[string]modelTopic{"__source": {[]int{3}, map[string]string{}}}, limits: map[string]int64{}}
	r.setDefault("team.a.prefixes", new("a."))
	r.setDefault("team.b.prefixes", new("b."))
	return r
}

//race:off sends one request at a time
func TestRandomRequestsAreRejectedExactlyIfTheyBreakALimit(t *testing.T) {
	r := startTeamRun(t)
	actions := map[string]func(){
		"CreateTopics": r.createTopics, "Metadata": r.createOnFirstUse, "StreamsGroupHeartbeat": r.createForStreams,
		"dead letters": r.createForDeadLetters, "CreatePartitions": r.addPartitions,
		"AlterConfigs": func() { r.alterConfigs(false) }, "IncrementalAlterConfigs": func() { r.alterConfigs(true) },
		"AlterPartitionReassignments": r.reassign, mover.SubmitCommand: r.submitFactor,
	}
	names := slices.Sorted(maps.Keys(actions))

	const leastSteps, mostSteps = 150, 5000
	for step := 0; step < leastSteps || len(r.unexercised()) > 0; step++ {
		if step == mostSteps {
			t.Fatalf("verdicts after %d steps = %v, want those of %v", step, r.verdicts, limitsByAction)
		}
		switch n := r.rng.IntN(10); {
		case n < 2:
			r.changeLimits()
		case n == 2 || len(r.model.topics) > 12:
			r.deleteTopic()
		}

		r.action = pickOne(r.rng, names...)
		if left := r.unexercised(); len(left) > 0 && r.rng.IntN(4) > 0 {
			r.action = pickOne(r.rng, left...)
		}
		actions[r.action]()
		r.checkStored()
	}
}

// limitsByAction has the limits that each action can break. A run lasts until each of them has alone caused a rejection.
var limitsByAction = map[string]string{
	"CreateTopics":                "min.replicas max.partitions max.retention.ms max.total.partitions max.total.bytes segment.bytes",
	"Metadata":                    "max.total.partitions",
	"StreamsGroupHeartbeat":       "min.replicas",
	"dead letters":                "max.total.partitions",
	"CreatePartitions":            "max.partitions max.total.partitions max.total.bytes",
	"AlterConfigs":                "max.retention.ms max.total.bytes segment.bytes",
	"IncrementalAlterConfigs":     "max.retention.ms max.total.bytes segment.bytes",
	"AlterPartitionReassignments": "min.replicas max.total.bytes",
	mover.SubmitCommand:           "min.replicas max.total.bytes",
}

// unexercised returns the actions that have not had all of their verdicts.
func (r *teamRun) unexercised() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(limitsByAction)), func(action string) bool {
		unseen := func(verdict string) bool { return r.verdicts[action+" "+verdict] == 0 }
		return !slices.ContainsFunc(strings.Fields("admitted "+limitsByAction[action]), unseen)
	})
}

func pickOne[T any](rng *rand.Rand, choices ...T) T { return choices[rng.IntN(len(choices))] }

func (r *teamRun) check(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%s failed: %v", r.action, err)
	}
}

func (r *teamRun) setDefault(key string, value *string) {
	r.setDefaults(map[string]*string{key: value})
}

// setDefaults sets cluster defaults, or deletes those that are nil, and waits until every broker applies that.
func (r *teamRun) setDefaults(values map[string]*string) {
	var changes []kadm.AlterConfig
	for key, value := range values {
		change := kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: value}
		if value == nil {
			change.Op = kadm.DeleteConfig
		}
		changes = append(changes, change)
	}
	results, err := r.admin.AlterBrokerConfigs(r.t.Context(), changes)
	r.check(err)
	r.check(results[0].Err)

	for _, b := range r.brokers {
		until(r.t, "the new defaults", func() bool {
			applied := map[string]*string{}
			for _, entry := range b.config.Load().Describe(slices.Collect(maps.Keys(values))) {
				applied[entry.Name] = entry.Value
			}
			return !slices.ContainsFunc(changes, func(c kadm.AlterConfig) bool { return !reflect.DeepEqual(applied[c.Name], c.Value) })
		})
	}
}

// changeLimits gives each team a few new limits. Its totals come close to what it has.
func (r *teamRun) changeLimits() {
	changes := map[string]*string{}
	clear(r.model.limits)
	for _, team := range []string{"a", "b", "default"} {
		partitions, bytes := r.model.totals(team, "")
		p, b := int64(partitions), int64(bytes)
		values := map[string][]int64{
			"min.replicas": {2, 3}, "max.partitions": {1, 3, 5}, "max.retention.ms": {1000, 604800000},
			"max.total.partitions": {0, p, p + 1, p + 4}, "max.total.bytes": {b / 2, b, b + 4*mib, b + 16*mib},
		}

		for _, property := range slices.Sorted(maps.Keys(values)) {
			key := "team." + team + "." + property
			changes[key] = nil
			if r.rng.IntN(4) == 0 || property == "max.total.bytes" && r.rng.IntN(2) == 0 {
				r.model.limits[key] = pickOne(r.rng, values[property]...)
				changes[key] = new(fmt.Sprint(r.model.limits[key]))
			}
		}
	}
	r.setDefaults(changes)
}

// existing returns up to n different topics.
func (r *teamRun) existing(n int) []string {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(r.model.topics)), func(name string) bool { return name == "__source" })
	r.rng.Shuffle(len(names), func(i, j int) { names[i], names[j] = names[j], names[i] })
	return names[:min(n, len(names))]
}

func (r *teamRun) newName() string {
	return pickOne(r.rng, "a.", "a.", "a.", "b.", "dlq.a.", "other.") + fmt.Sprint(r.rng.Int64()) + pickOne(r.rng, "", "", "", "", "", "-repartition")
}

func (r *teamRun) randomConfigs() map[string]string {
	configs := map[string]string{
		"retention.ms":    pickOne(r.rng, "", "", "1000", "1000", "1001", "-1"),
		"retention.bytes": pickOne(r.rng, "", "-1", "0", "0", "1048576", "1048576", "2097152", "2097152", "10485760"),
		"segment.bytes":   pickOne(r.rng, "", "", "", "", "", "", "1048576", "4194304", "1048575", "4096"),
		"cleanup.policy":  pickOne(r.rng, "", "", "", "", "delete", "compact", "compact,delete"),
	}
	maps.DeleteFunc(configs, func(_, value string) bool { return value == "" })
	return configs
}

func (r *teamRun) randomReplicas() []int32 {
	brokers := []int32{1, 2, 3}
	r.rng.Shuffle(3, func(i, j int) { brokers[i], brokers[j] = brokers[j], brokers[i] })
	return brokers[:1+r.rng.IntN(3)]
}

// judge compares one item's error with the model's verdict, and applies an admitted change to m.
func (r *teamRun) judge(m teamModel, topic string, next modelTopic, err error) {
	r.t.Helper()
	broken := m.brokenBy(topic, next)
	names := func(limit string) bool { return strings.Contains(fmt.Sprint(err), "("+limit+")") }
	if len(broken) == 0 && err != nil || len(broken) > 0 && !slices.ContainsFunc(broken, names) {
		r.t.Fatalf("%s of %s to %v: error = %v, want the broken limits %q\nlimits: %v\ntopics: %v", r.action, topic, next, err, broken, m.limits, m.topics)
	}

	if err == nil {
		m.topics[topic] = next
		r.verdicts[r.action+" admitted"]++
		return
	}
	if len(broken) == 1 && !strings.Contains(err.Error(), "needs a retention.bytes") { // which takes no total
		r.verdicts[r.action+" "+broken[0]]++
	}
}

// violation returns the error of a response's item, which can only be POLICY_VIOLATION.
func (r *teamRun) violation(code int16, message *string) error {
	r.t.Helper()
	err := wire.ResponseError(code, message)
	if err != nil && wire.Code(code) != wire.PolicyViolation {
		r.t.Fatalf("error of %s = %v, want none or %v", r.action, err, wire.PolicyViolation)
	}
	return err
}

// target returns the model that a request changes.
func (r *teamRun) target(validateOnly bool) teamModel {
	if validateOnly {
		return r.model.clone()
	}
	return r.model
}

func (r *teamRun) createTopics() {
	request := &kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, ValidateOnly: r.rng.IntN(4) == 0}
	var wanted []modelTopic
	for range 1 + r.rng.IntN(3) {
		replicas, partitions := r.randomReplicas(), 1+r.rng.IntN(4)
		next := modelTopic{slices.Repeat([]int{len(replicas)}, partitions), r.randomConfigs()}
		t := kmsg.CreateTopicsRequestTopic{Topic: r.newName(), NumPartitions: int32(partitions), ReplicationFactor: int16(len(replicas))}
		if r.rng.IntN(3) == 0 {
			t.NumPartitions, t.ReplicationFactor = -1, -1
			for p := range int32(partitions) {
				t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicas})
			}
		}
		for key, value := range next.configs {
			t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
		}
		request.Topics, wanted = append(request.Topics, t), append(wanted, next)
	}

	response, err := request.RequestWith(r.t.Context(), r.kafka)
	r.check(err)
	m := r.target(request.ValidateOnly)
	for i, t := range response.Topics {
		r.judge(m, t.Topic, wanted[i], r.violation(t.ErrorCode, t.ErrorMessage))
	}
}

// createOnFirstUse takes the reason of a rejection from the broker's list of failing clients.
func (r *teamRun) createOnFirstUse() {
	name, broker := r.newName(), r.kafka.Broker(1+r.rng.IntN(3))
	request := &kmsg.MetadataRequest{AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: &name}}}
	response, err := request.RequestWith(r.t.Context(), broker)
	r.check(err)

	var rejection error
	if wire.Code(response.Topics[0].ErrorCode) == wire.UnknownTopicOrPartition {
		rejection = fmt.Errorf("failures %v", r.failuresOf(broker, name))
	}
	r.judge(r.model, name, modelTopic{[]int{2, 2}, map[string]string{}}, rejection)
}

func (r *teamRun) failuresOf(broker *kgo.Broker, topic string) (details []string) {
	var reports []clients.Report
	r.check(command.Call(r.t.Context(), broker.Request, clients.ListCommand, clients.Selection{Failing: true}, &reports))
	for _, report := range reports {
		for _, f := range report.Failures {
			if f.Kind == clients.NotCreated && f.Resource == topic && !strings.Contains(f.Detail, topic) {
				details = append(details, f.Detail)
			}
		}
	}
	return details
}

func (r *teamRun) createForStreams() {
	changelog := kmsg.TopicInfo{Topic: r.newName(), ReplicationFactor: int16(len(r.randomReplicas()))}
	next := modelTopic{[]int{int(changelog.ReplicationFactor)}, r.randomConfigs()}
	for key, value := range next.configs {
		changelog.Configs = append(changelog.Configs, kmsg.TopicInfoConfig{Key: key, Value: value})
	}

	r.groups++
	none := []kmsg.TaskIDs{}
	request := &kmsg.StreamsGroupHeartbeatRequest{
		Group: fmt.Sprint("app-", r.groups), MemberID: "m", RebalanceTimeoutMillis: 60_000, ProcessID: new("p"),
		ActiveTasks: none, StandbyTasks: none, WarmupTasks: none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
			{SubtopologyID: "0", SourceTopics: []string{"__source"}, StateChangelogTopics: []kmsg.TopicInfo{changelog}},
		}},
	}
	var response *kmsg.StreamsGroupHeartbeatResponse
	until(r.t, "a coordinator responds", func() (done bool) {
		found, err := r.admin.FindGroupCoordinators(r.t.Context(), request.Group)[request.Group], error(nil)
		if found.Err == nil {
			response, err = request.RequestWith(r.t.Context(), r.kafka.Broker(int(found.NodeID)))
		}
		return found.Err == nil && err == nil && response.ErrorCode == 0
	})

	var rejection error
	if status := fmt.Sprint(response.Status); strings.Contains(status, "Creation failed") {
		rejection = errors.New(status)
	}
	r.judge(r.model, changelog.Topic, next, rejection)
}

// createForDeadLetters makes the call of package deadletter.
func (r *teamRun) createForDeadLetters() {
	next := modelTopic{[]int{2, 2}, map[string]string{config.DeadLetterTopicKey: "true"}}
	wanted := creation.Request{Name: "dlq." + pickOne(r.rng, "a.", "b.", "c.") + fmt.Sprint(r.rng.Int64()), Partitions: -1, Factor: -1, Configs: next.configs}
	r.judge(r.model, wanted.Name, next, pickOne(r.rng, r.brokers...).api.Creator.CreateAndWait(r.t.Context(), wanted))
}

func (r *teamRun) addPartitions() {
	request := &kmsg.CreatePartitionsRequest{TimeoutMillis: 60_000, ValidateOnly: r.rng.IntN(4) == 0}
	wanted := map[string]modelTopic{}
	for _, name := range r.existing(2) {
		old := r.model.topics[name]
		wanted[name] = modelTopic{slices.Concat(old.factors, slices.Repeat(old.factors[:1], 1+r.rng.IntN(2))), old.configs}
		request.Topics = append(request.Topics, kmsg.CreatePartitionsRequestTopic{Topic: name, Count: int32(len(wanted[name].factors))})
	}

	response, err := request.RequestWith(r.t.Context(), r.kafka)
	r.check(err)
	m := r.target(request.ValidateOnly)
	for _, t := range response.Topics {
		r.judge(m, t.Topic, wanted[t.Topic], r.violation(t.ErrorCode, t.ErrorMessage))
	}
}

func (r *teamRun) alterConfigs(incrementally bool) {
	validateOnly := r.rng.IntN(4) == 0
	replace := &kmsg.AlterConfigsRequest{ValidateOnly: validateOnly}
	change := &kmsg.IncrementalAlterConfigsRequest{ValidateOnly: validateOnly}
	wanted := map[string]modelTopic{}
	for _, name := range r.existing(3) {
		next := modelTopic{r.model.topics[name].factors, r.randomConfigs()}
		if incrementally {
			key := pickOne(r.rng, "retention.ms", "retention.bytes", "retention.bytes", "segment.bytes", "cleanup.policy")
			item := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete}
			value := next.configs[key]
			next.configs = maps.Clone(r.model.topics[name].configs)
			delete(next.configs, key)
			if value != "" {
				item.Op, item.Value, next.configs[key] = kmsg.IncrementalAlterConfigOpSet, &value, value
			}
			change.Resources = append(change.Resources, kmsg.IncrementalAlterConfigsRequestResource{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{item},
			})
		}

		resource := kmsg.AlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name}
		for key, value := range next.configs {
			resource.Configs = append(resource.Configs, kmsg.AlterConfigsRequestResourceConfig{Name: key, Value: &value})
		}
		replace.Resources, wanted[name] = append(replace.Resources, resource), next
	}

	m, broker := r.target(validateOnly), r.kafka.Broker(1+r.rng.IntN(3))
	if incrementally {
		response, err := change.RequestWith(r.t.Context(), broker)
		r.check(err)
		for _, t := range response.Resources {
			r.judge(m, t.ResourceName, wanted[t.ResourceName], r.violation(t.ErrorCode, t.ErrorMessage))
		}
		return
	}
	response, err := replace.RequestWith(r.t.Context(), broker)
	r.check(err)
	for _, t := range response.Resources {
		r.judge(m, t.ResourceName, wanted[t.ResourceName], r.violation(t.ErrorCode, t.ErrorMessage))
	}
}

// reassign moves one partition, so that a topic's partitions come to differ in their factors.
func (r *teamRun) reassign() {
	for _, name := range r.existing(1) {
		next := modelTopic{slices.Clone(r.model.topics[name].factors), r.model.topics[name].configs}
		partition, replicas := r.rng.IntN(len(next.factors)), r.randomReplicas()
		next.factors[partition] = len(replicas)

		results, err := r.admin.AlterPartitionAssignments(r.t.Context(), kadm.AlterPartitionAssignmentsReq{name: {int32(partition): replicas}})
		r.check(err)
		var rejection error
		if result := results[name][int32(partition)]; result.Err != nil {
			rejection = fmt.Errorf("%w: %s", result.Err, result.ErrMessage)
		}
		r.judge(r.model, name, next, rejection)
	}
}

// submitFactor leaves out a topic with factors on both sides of the new one, whose verdict depends on the order of its moves.
func (r *teamRun) submitFactor() {
	for _, name := range r.existing(1) {
		old, factor := r.model.topics[name], len(r.randomReplicas())
		waitsForBalancer := len(r.model.brokenBy(name, modelTopic{slices.Repeat([]int{factor}, len(old.factors)), old.configs})) == 0
		if slices.Min(old.factors) < factor && factor < slices.Max(old.factors) || waitsForBalancer && r.verdicts[r.action+" admitted"] >= 2 {
			return
		}

		client := mover.Client{Kafka: r.kafka}
		_, err := client.Submit(r.t.Context(), mover.Intent{Goal: balance.Goal{Factors: map[string]int{name: factor}}})
		r.judge(r.model, name, modelTopic{slices.Repeat([]int{factor}, len(old.factors)), old.configs}, err)
		until(r.t, "the balancer has finished", func() bool {
			status, err := client.Status(r.t.Context())
			return err == nil && status.Intent == nil
		})
	}
}

func (r *teamRun) deleteTopic() {
	for _, name := range r.existing(1) {
		_, err := r.admin.DeleteTopic(r.t.Context(), name)
		r.check(err)
		delete(r.model.topics, name)
	}
}

// checkStored waits until ZooKeeper has the model's topics, with no move in progress, and the brokers know of them.
func (r *teamRun) checkStored() {
	var stored map[string]modelTopic
	defer func() {
		if r.t.Failed() {
			r.t.Logf("topics after %s = %v, want %v", r.action, stored, r.model.topics)
		}
	}()
	until(r.t, "the model's topics", func() bool {
		stored = r.readTopics()
		return reflect.DeepEqual(stored, r.model.topics)
	})

	for _, b := range r.brokers {
		for name, want := range stored {
			until(r.t, "the metadata of "+name, func() bool {
				t := b.metadata.Topic(name)
				hasFactor := func(p *metadata.Partition, factor int) bool { return len(p.Replicas) == factor }
				return t != nil && slices.EqualFunc(t.Partitions, want.factors, hasFactor)
			})
		}
	}
}

// readTopics gives a partition that is moving the factor 0.
func (r *teamRun) readTopics() map[string]modelTopic {
	ctx, zk := r.t.Context(), r.brokers[0].zk
	names, _, err := zk.Children(ctx, znode.Topics)
	r.check(err)

	topics := map[string]modelTopic{}
	for _, name := range slices.DeleteFunc(names, topicname.IsInternal) {
		assignment, _, _ := zk.Get(ctx, znode.TopicPath(name)) // it may be in the middle of its deletion
		overrides, _, _ := zk.Get(ctx, znode.TopicConfig(name).Path())
		decoded, _ := znode.DecodeTopic(assignment)
		props, _ := znode.DecodeConfig(overrides)

		t := modelTopic{make([]int, len(decoded.Partitions)), map[string]string{}}
		maps.Copy(t.configs, props)
		for id, p := range decoded.Partitions {
			if len(p.Adding)+len(p.Removing) == 0 {
				t.factors[id] = len(p.Replicas)
			}
		}
		topics[name] = t
	}
	return topics
}
