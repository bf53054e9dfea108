package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// The protection that survives the loss of any one broker without losing records or rejecting writes.
const (
	SafeReplicas = 3
	SafeMinISR   = 2
)

var (
	singleCopy = problem.Define(problem.Definition{
		Code: "topic-single-copy", Severity: problem.Warning,
		Meaning: "A topic has partitions with one replica, although the cluster has several brokers. " +
			"They are offline whenever that broker is, and are lost with its disk.",
		Remedy:  "[`barnabas protect --execute`](commands/protect.md) adds replicas to all such topics, internal ones included.",
		Runbook: "docs/reference/commands/protect.md",
	})
	lowMinISR = problem.Define(problem.Definition{
		Code: "topic-low-min-isr", Severity: problem.Warning,
		Meaning: "A topic has three replicas or more, but `min.insync.replicas` is 1. " +
			"While the followers are out of sync, `acks=all` is acknowledged with a single copy.",
		Remedy:  "[`barnabas protect --execute`](commands/protect.md) sets it to 2.",
		Runbook: "docs/reference/commands/protect.md",
	})
	noSpareReplica = problem.Define(problem.Definition{
		Code: "topic-no-spare-replica", Severity: problem.Warning,
		Meaning: "A topic has two replicas, and `min.insync.replicas` requires both. " +
			"It rejects writes with `acks=all` whenever either broker is down, as in a rolling restart.",
		Remedy:  "[`barnabas protect --execute`](commands/protect.md) adds a third replica, if the cluster has a third broker.",
		Runbook: "docs/reference/commands/protect.md",
	})
	defaultSingleCopy = problem.Define(problem.Definition{
		Code: "default-single-copy", Severity: problem.Warning,
		Meaning: "The cluster has several brokers, but new topics get one replica by default.",
		Remedy:  "Set `default.replication.factor=3` in each broker's properties, and restart them one at a time.",
		Runbook: "docs/reference/commands/protect.md",
	})
	defaultLowMinISR = problem.Define(problem.Definition{
		Code: "default-low-min-isr", Severity: problem.Warning,
		Meaning: "The cluster has three brokers or more, but the default of `min.insync.replicas` is 1.",
		Remedy:  "[`barnabas protect --execute`](commands/protect.md) sets it to 2, once the existing topics have enough replicas.",
		Runbook: "docs/reference/commands/protect.md",
	})
)

var protectRemedy = problem.Remedy{
	Text: "Give each topic up to three replicas, and min.insync.replicas=2 once it has three. " +
		"Without --execute, the command shows its plan.",
	Command: []string{"protect", "--execute"},
}

// Accepted is the lack of protection that an operator has silenced, and so wants to keep.
type Accepted struct {
	SingleCopy, LowMinISR map[string]bool // by topic
}

// Accepted returns the topics whose warnings are silenced.
func (r *Report) Accepted() Accepted {
	a := Accepted{SingleCopy: map[string]bool{}, LowMinISR: map[string]bool{}}
	for _, f := range r.Findings {
		switch {
		case f.Silenced && f.Code == singleCopy.Code:
			a.SingleCopy[f.Resource.Name] = true
		case f.Silenced && f.Code == lowMinISR.Code:
			a.LowMinISR[f.Resource.Name] = true
		}
	}
	return a
}

// IsLowDefaultMinISR reports whether a finding is about the brokers' default of min.insync.replicas.
func (f Finding) IsLowDefaultMinISR() bool { return f.Code == defaultLowMinISR.Code }

// IsLackOfProtection reports whether a finding is a risk that a topic was configured with, and
// not something that it waits for.
func (f Finding) IsLackOfProtection() bool {
	return f.Code == singleCopy.Code || f.Code == lowMinISR.Code || f.Code == noSpareReplica.Code
}

func singleCopyProblems(c *balance.Cluster) []problem.Problem {
	if len(c.Brokers) < 2 {
		return nil
	}
	single := partitionSet{}
	for i := range c.Partitions {
		if p := &c.Partitions[i]; len(p.Replicas) == 1 {
			single.add(p.Topic, p.Partition)
		}
	}
	return single.problems(singleCopy, "only one replica", protectRemedy)
}

// minISRProblems names no partitions, so that all leaders of a topic report the same.
func minISRProblems(partitions []balance.Partition, minISR map[string]int) []problem.Problem {
	low := map[string]bool{}
	noSpare := map[string]bool{}
	for i := range partitions {
		p := &partitions[i]
		least, known := minISR[p.Topic]
		replicas := len(SettledReplicas(p))
		switch {
		case !known:
		case least < SafeMinISR && replicas >= SafeReplicas:
			low[p.Topic] = true
		case least >= SafeMinISR && replicas == SafeMinISR:
			noSpare[p.Topic] = true
		}
	}

	var problems []problem.Problem
	for _, topic := range slices.Sorted(maps.Keys(low)) {
		cause := fmt.Sprintf("topic %s has min.insync.replicas=1, so acks=all may keep a single copy", topic)
		problems = append(problems, lowMinISR.New(problem.Topic(topic), cause, protectRemedy))
	}

	for _, topic := range slices.Sorted(maps.Keys(noSpare)) {
		cause := fmt.Sprintf("topic %s has two replicas and min.insync.replicas=%d, so acks=all fails while either is down",
			topic, minISR[topic])
		problems = append(problems, noSpareReplica.New(problem.Topic(topic), cause, problem.Remedy{
			Text:    "Give the topic a third replica, which needs a third broker. Without --execute, the command shows its plan.",
			Command: protectRemedy.Command,
		}))
	}
	return problems
}

func (b *Broker) checkDefaults(ctx context.Context) ([]problem.Problem, error) {
	live := b.Metadata.Cluster()
	brokers := len(live.Brokers)
	if brokers < SafeReplicas {
		brokers += len(b.Metadata.Fenced(live)) // the advice must not change while one is down
	}
	if brokers < 2 {
		return nil, nil
	}
	var problems []problem.Problem
	if brokers >= SafeReplicas && b.Config.Load().Int("min.insync.replicas") < SafeMinISR {
		const cause = "the default of min.insync.replicas is 1, so acks=all may keep a single copy"
		problems = append(problems, defaultLowMinISR.New(problem.Cluster(), cause, protectRemedy))
	}
	// An unknown default costs only this warning, and the failure of ZooKeeper is reported anyway.
	if factor, err := b.defaultReplicationFactor(ctx); err == nil && factor == 1 {
		const cause = "new topics get only one replica, because default.replication.factor is 1"
		advice := fmt.Sprintf("Set default.replication.factor=%d in each broker's properties, and restart them one at a time.",
			min(brokers, SafeReplicas))
		problems = append(problems, defaultSingleCopy.New(problem.Cluster(), cause, problem.Remedy{Text: advice}))
	}
	return problems, nil
}

// defaultReplicationFactor is the voters' for a broker that sets none, as when it creates a topic.
func (b *Broker) defaultReplicationFactor(ctx context.Context) (int32, error) {
	const key = "default.replication.factor"
	c := b.Config.Load()
	if c.IsSet(key) || b.Quorum == nil {
		return c.Int32(key), nil
	}
	data, err := b.publishedDefaults(ctx)
	if len(data) == 0 {
		return c.Int32(key), err
	}
	defaults, err := znode.DecodeTopicDefaults(data)
	return defaults.Factor, err
}

func (b *Broker) publishedDefaults(ctx context.Context) ([]byte, error) {
	if local := b.Voters.Local(); local != nil {
		return local.Data(znode.TopicDefaultsPath), nil
	}
	if !b.ZooKeeper.Connected() {
		return nil, errors.New("not connected to the quorum")
	}
	data, _, err := b.ZooKeeper.Get(ctx, znode.TopicDefaultsPath)
	if errors.Is(err, jute.ErrNoNode) {
		return nil, nil
	}
	return data, err
}
