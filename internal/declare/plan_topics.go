package declare

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
)

const minISR = "min.insync.replicas"

func (p *planner) planTopic(topic spec.Topic) {
	current := p.state.topics[topic.Name]
	if current == nil {
		p.checkBrokers(topic)
		p.Steps = append(p.Steps, Step{
			Action: CreateTopic, Name: topic.Name, Detail: describeTopic(topic), at: topic.At, topic: topic, set: topic.Config,
		})
		if topic.ReplicaCounts != nil && !p.policy.CreateOnly {
			detail := fmt.Sprint(topic.ReplicaCounts)
			p.Steps = append(p.Steps, Step{Action: TrimReplicas, Name: topic.Name, Detail: detail, at: topic.At, topic: topic})
		}
		return
	}
	if p.policy.CreateOnly {
		return
	}
	p.planPartitions(topic, current)
	p.planFactor(topic, current)
	p.planTopicConfig(topic, current)
}

func describeTopic(topic spec.Topic) string {
	var parts []string
	if topic.Partitions > 0 {
		parts = append(parts, fmt.Sprint("partitions=", topic.Partitions))
	}
	if topic.Factor > 0 {
		parts = append(parts, fmt.Sprint("replicationFactor=", topic.Factor))
	}
	for _, key := range slices.Sorted(maps.Keys(topic.Config)) {
		parts = append(parts, key+"="+topic.Config[key].Value)
	}
	return strings.Join(parts, ", ")
}

func (p *planner) checkBrokers(topic spec.Topic) {
	if topic.Factor > p.state.brokers && !p.state.absent.creatable[topic.Name] {
		p.faults.Addf(topic.At, "topic %s: %w for a replication factor of %d: the cluster has %d running%s",
			topic.Name, ErrTooFewBrokers, topic.Factor, p.state.brokers, p.state.absent.hint())
	}
}

func (p *planner) planPartitions(topic spec.Topic, current *topicState) {
	if topic.Partitions == 0 || topic.Partitions == current.partitions {
		return
	}
	if topic.Partitions < current.partitions {
		p.faults.Addf(topic.At, "topic %s has %d partitions, and their number cannot be lowered to %d",
			topic.Name, current.partitions, topic.Partitions)
		return
	}
	detail := fmt.Sprintf("%d (was %d)", topic.Partitions, current.partitions)
	if !p.policy.AllowMorePartitions {
		p.faults.Addf(topic.At, "topic %s: going from %d to %d partitions sends keys to other partitions; "+
			"--allow-more-partitions allows it", topic.Name, current.partitions, topic.Partitions)
	}
	p.Steps = append(p.Steps, Step{Action: AddPartitions, Name: topic.Name, Detail: detail, at: topic.At, topic: topic, had: current.partitions})
}

func (p *planner) planFactor(topic spec.Topic, current *topicState) {
	if topic.ReplicaCounts != nil {
		if !slices.Equal(topic.ReplicaCounts, current.counts) {
			p.notef("topic %s keeps its replicas, because replicaCounts applies only to a new topic", topic.Name)
		}
		return
	}
	if topic.Factor == 0 || current.hasFactor(topic.Factor) {
		return
	}

	was := strconv.Itoa(current.most)
	if current.fewest != current.most {
		was = fmt.Sprintf("%d to %d", current.fewest, current.most)
	}
	step := Step{Action: AddReplicas, Name: topic.Name, at: topic.At, topic: topic}
	step.Detail = fmt.Sprintf("replicationFactor=%d (was %s)", topic.Factor, was)
	p.checkBrokers(topic)

	if topic.Factor < current.most {
		step.Action = RemoveReplicas
		p.checkLeastReplicas(topic)
		p.needsRecordLoss(topic.At, "topic "+topic.Name, step.Detail+" deletes copies of records")
		least := current.effective[minISR]
		if declared, found := topic.Config[minISR]; found {
			least = declared.Value
		}
		if n, _ := strconv.Atoi(least); n > topic.Factor {
			p.faults.Addf(topic.At, "topic %s: with %s=%d, %d replicas would reject writes", topic.Name, minISR, n, topic.Factor)
		}
	}

	p.Steps = append(p.Steps, step)
}

func (p *planner) planTopicConfig(topic spec.Topic, current *topicState) {
	owner := "topic " + topic.Name
	declared := topic.Config
	own := current.own
	if p.state.restorePaused && wouldResume(topic, current, p.policy) {
		declared = maps.Clone(declared)
		maps.DeleteFunc(declared, func(key string, _ spec.Setting) bool { return pausedByRestore(key) })
		own = maps.Clone(own)
		maps.DeleteFunc(own, func(key, _ string) bool { return pausedByRestore(key) })
		p.notef("%s keeps its retention and tiering, which a restore has paused; "+
			"apply again after barnabas restore resume-retention --bootstrap-server HOST:PORT", owner)
	}
	step := p.compare(Step{Action: ConfigureTopic, Name: topic.Name, at: topic.At}, owner, declared, own)
	compacted := strings.Contains(current.effective[cleanupPolicy], "compact")
	p.checkLoss(step, owner, current.effective, func(key string) bool { return compacted || !onlyForCompaction(key) })
	p.addChange(step, own)
}

// wouldResume reports whether applying a topic would end a restore's pause, if the topic has one.
func wouldResume(topic spec.Topic, current *topicState, policy Policy) bool {
	if current == nil || !current.keepsEverything() {
		return false
	}
	for key, setting := range topic.Config {
		if pausedByRestore(key) && !spec.SameValue(key, current.own[key], setting.Value) {
			return true
		}
	}
	for key := range current.own {
		_, isDeclared := topic.Config[key]
		if policy.Prune && pausedByRestore(key) && !isDeclared {
			return true
		}
	}
	return false
}

func pausedByRestore(key string) bool {
	return slices.Contains(config.KeysGoverning(config.Retention, config.LocalRetention), key) || strings.HasPrefix(key, "remote.")
}

// UnknownDefaults returns the cluster's properties that Barnabas does not define. Brokers would store
// them, but neither use them nor show them again.
func UnknownDefaults(declared spec.Config) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(declared)), config.Known)
}

func (p *planner) planDefaults(declared spec.Config) {
	if len(declared) == 0 {
		return
	}
	for _, key := range UnknownDefaults(declared) {
		if !p.state.foreign[key] {
			p.faults.Addf(declared[key].At, "unknown broker property %s", key)
		}
	}
	const owner = "the cluster"
	// The other defaults are never pruned: they belong to no one file, and Kafka sets one itself.
	current := maps.Clone(p.state.defaults)
	maps.DeleteFunc(current, func(key, _ string) bool {
		_, isDeclared := declared[key]
		return !isDeclared
	})
	first := declared[slices.Min(slices.Collect(maps.Keys(declared)))]
	step := p.compare(Step{Action: SetDefaults, at: first.At}, owner, declared, current)
	if p.policy.CreateOnly {
		maps.DeleteFunc(step.set, func(key string, setting spec.Setting) bool {
			_, isSet := current[key]
			return isSet || (p.state.hasTopics && canLoseRecords(key, "", setting.Value))
		})
	}
	p.checkLoss(step, owner, current, func(string) bool { return p.state.hasTopics })
	p.addChange(step, current)
}

// checkLoss finds the changes of a step that can delete records. applies is false for a property
// that has no effect on any.
func (p *planner) checkLoss(step Step, owner string, effective map[string]string, applies func(key string) bool) {
	for _, key := range slices.Sorted(maps.Keys(step.set)) {
		setting := step.set[key]
		if !applies(key) || !canLoseRecords(key, effective[key], setting.Value) {
			continue
		}
		change := key + "=" + setting.Value
		if effective[key] != "" {
			change += " (now " + effective[key] + ")"
		}
		p.needsRecordLoss(setting.At, owner, change+" can delete records")
	}
	// What applies in the place of a removed property may differ among the brokers.
	for _, key := range step.unset {
		if applies(key) && canLoseRecords(key, effective[key], "") {
			p.needsRecordLoss(step.at, owner, fmt.Sprintf("removing %s=%s can delete records", key, effective[key]))
		}
	}
}

func (p *planner) needsRecordLoss(at spec.Position, owner, change string) {
	if !p.policy.AllowRecordLoss {
		p.faults.Addf(at, "%s: %s; --allow-record-loss allows it", owner, change)
	}
}

const cleanupPolicy = "cleanup.policy"

func onlyForCompaction(key string) bool {
	return slices.Contains(config.KeysGoverning(config.Compaction), key)
}

// canLoseRecords reports whether changing a property of a topic, or the brokers' default for it, can
// delete records that would have stayed. A value is "" if it is unknown.
func canLoseRecords(key, old, now string) bool {
	key = strings.TrimPrefix(strings.TrimPrefix(key, "log."), "cleaner.")
	switch {
	case slices.Contains(recordBounds, key):
		return limit(now, 0) < limit(old, math.MaxInt64)
	case key == cleanupPolicy:
		return old == "" || now == "" || !spec.SameValue(key, old, now)
	case key == "remote.storage.enable":
		return strings.EqualFold(old, "true") && !strings.EqualFold(now, "true")
	case key == "unclean.leader.election.enable":
		return !strings.EqualFold(old, "true") && !strings.EqualFold(now, "false")
	}
	return false
}

// limit parses a bound, which is unlimited if it is negative.
func limit(text string, ifUnknown int64) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	switch {
	case text == "":
		return ifUnknown
	case err != nil || n < 0: // the brokers reject what is no number
		return math.MaxInt64
	}
	return n
}
