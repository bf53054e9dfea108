package preflight

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// tally collects the topics or partitions that share a problem, so that a large
// cluster yields one finding per problem.
type tally map[string][]string

func (t tally) add(problem, name string) { t[problem] = append(t[problem], name) }

func (t tally) report(to *Findings) {
	const examples = 5
	for _, problem := range slices.Sorted(maps.Keys(t)) {
		to.addf("", "%s: %s", problem, prose.First(slices.Sorted(slices.Values(t[problem])), examples))
	}
}

const foreignTier = "topics that use tiered storage in Kafka's format, which is not supported"

type partition struct {
	znode.Assignment
	name   string
	minISR int
}

// checkTopics reads the assignment, config and partition states of every topic from ZooKeeper, and
// records the blockers and warnings that they give rise to, grouped by kind.
func (in *inspection) checkTopics(ctx context.Context) error {
	topics, err := in.readChildren(ctx, znode.Topics)
	if err != nil {
		return err
	}
	configs, err := in.readChildren(ctx, znode.ConfigPath(znode.TopicEntity))
	if err != nil {
		return err
	}
	tiered, err := in.readChildren(ctx, znode.TieredTopics)
	if err != nil && !errors.Is(err, jute.ErrNoNode) {
		return err
	}

	blockers, warnings := tally{}, tally{}
	var partitions []partition
	var paths []string
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		topic, err := znode.DecodeTopic(topics[name])
		if err != nil {
			blockers.add("topics with a malformed assignment", name)
			continue
		}
		if err := in.checkTopicID(ctx, name, topic); err != nil {
			return err
		}

		c := in.topicConfig(name, configs[name], blockers, warnings)
		if _, ours := tiered[topic.ID.String()]; c.RemoteStorage && !ours {
			blockers.add(foreignTier, name)
		} else if c.RemoteStorage && !in.Config.Bool(config.TierEnable) {
			blockers.add("tiered topics, which need "+config.TierEnable, name)
		}

		minISR := int(c.MinInsyncReplicas)
		for index, assignment := range topic.Partitions {
			partitions = append(partitions, partition{assignment, fmt.Sprintf("%s-%d", name, index), minISR})
			paths = append(paths, znode.StatePath(name, index))
		}
	}

	states, err := in.read(ctx, paths...)
	if err != nil {
		return err
	}
	for i, p := range partitions {
		in.checkPartition(p, states[i], blockers, warnings)
	}

	in.Cluster.Topics, in.Cluster.Partitions = len(topics), len(partitions)
	blockers.report(&in.Cluster.Blockers)
	warnings.report(&in.Warnings)
	return nil
}

func (in *inspection) topicConfig(name string, data []byte, blockers, warnings tally) *config.Topic {
	overrides, err := znode.DecodeConfig(data)
	if err != nil {
		blockers.add("topics with a malformed config", name)
	}

	topic, _ := in.Config.StoredTopic(overrides, nil)
	if topic.CleanupSuspended != "" {
		blockers.add("topics whose cleanup would be suspended because of an invalid config", name)
	}
	if isOldFormat(in.Config, overrides[topicFormatKey]) {
		warnings.add("topics whose "+topicFormatKey+" must be deleted, for consumers from before 0.11, "+oldFormatRemedy, name)
	}

	problems, _ := in.Config.ValidateTopic(overrides).(config.Errors)
	for _, e := range problems {
		switch {
		case e.Key == "remote.storage.enable" && topic.RemoteStorage: // checkTopics reports it
		case e.Key == "confluent.tier.enable" && strings.EqualFold(overrides[e.Key], "true"):
			blockers.add(foreignTier, name)
		case e.Kind == config.UnknownKey:
			warnings.add("topics whose "+e.Key+" would have no effect", name)
		default:
			warnings.add("topics with an invalid config ("+e.Text+")", name)
		}
	}

	for _, d := range config.TopicDefinitions() {
		if _, set := overrides[d.Name]; set && d.Status() == config.NoEffect {
			warnings.add("topics whose "+d.Name+" would have no effect", name)
		}
	}
	return topic
}

// checkPartition blocks on conditions that can pass, and warns of unavailability
// that any restart of this broker causes.
func (in *inspection) checkPartition(p partition, data []byte, blockers, warnings tally) {
	state, err := znode.DecodePartitionState(data)
	isDown := func(id int32) bool { _, live := in.brokers[id]; return !live }
	switch isr := slices.DeleteFunc(state.ISR, isDown); {
	case err != nil || isDown(state.Leader):
		in.Cluster.Offline++
		blockers.add("offline partitions", p.name)
	case len(p.Adding)+len(p.Removing) > 0:
		blockers.add("partitions with a reassignment in progress", p.name)
	case len(isr) < len(p.Replicas):
		in.Cluster.UnderReplicated++
		blockers.add("under-replicated partitions", p.name)
	case in.next != nil: // a move stops all brokers anyway
	case !slices.Contains(isr, in.Cluster.BrokerID):
	case len(isr) == 1:
		warnings.add("partitions that have no other replica and are offline during the restart", p.name)
	case len(isr) <= p.minISR:
		warnings.add("partitions that fall below min.insync.replicas during the restart", p.name)
	}
}
