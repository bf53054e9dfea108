// Package moves plans the moves of replicas for the commands and the web UI, and rejects a plan that would
// lose records or stop writes. It changes nothing, and keeps no state.
package moves

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kgo"
)

// MinISRKey is the topic config that bounds how far a partition may shrink.
const MinISRKey = "min.insync.replicas"

// RebalanceIntent returns the intent of the rebalance command.
func RebalanceIntent() mover.Intent {
	return mover.Intent{Goal: balance.Goal{Balance: true, EmptyCordoned: true}, ElectAll: true}
}

// Plan returns the plan for a goal, or the reason why the goal is rejected.
func Plan(ctx context.Context, k *kgo.Client, goal balance.Goal) (*balance.Plan, error) {
	client := mover.Client{Kafka: k}
	cluster, err := SnapshotAfterElections(ctx, client)
	if err != nil {
		return nil, err
	}
	return PlanFor(ctx, client, cluster, goal)
}

func PlanFor(ctx context.Context, client mover.Client, c *balance.Cluster, goal balance.Goal) (*balance.Plan, error) {
	if goal.Balance || len(goal.Remove) > 0 {
		if err := CheckSeesAllTopics(ctx, client, c); err != nil {
			return nil, err
		}
	}
	status, err := client.Status(ctx)
	if err != nil {
		return nil, err
	}
	var leaving []int32
	if status != nil {
		goal.DiskLimit = cmp.Or(goal.DiskLimit, status.DiskLimit)
		if status.Intent != nil {
			leaving = status.Intent.Goal.Remove
		}
	}
	if err := checkBrokersExist(c, balance.Without(goal.Remove, leaving)); err != nil {
		return nil, err
	}
	goal = balance.Goal{Remove: leaving}.Merge(goal)
	plan := balance.NewPlan(c, goal)
	if err := balance.Check(c, goal, &plan); err != nil {
		return &plan, operation.Errorf("%v; nothing was changed", err)
	}
	if err := checkKeepsOlderRecords(ctx, client, c, status, &plan); err != nil {
		return &plan, err
	}
	return &plan, checkMinISR(ctx, client, &plan)
}

// electionTimeout exceeds the default ZooKeeper session, after which a dead leader is replaced.
const electionTimeout = 30 * time.Second

// SnapshotAfterElections waits for the failover of a broker that has just died, because a
// partition without a leader cannot move.
func SnapshotAfterElections(ctx context.Context, client mover.Client) (*balance.Cluster, error) {
	for deadline := time.Now().Add(electionTimeout); ; {
		cluster, err := mover.Snapshot(ctx, client)
		if err != nil || !cluster.Electing() || time.Now().After(deadline) || !pacing.Sleep(ctx, 250*time.Millisecond) {
			return cluster, err
		}
	}
}

// CheckSeesAllTopics keeps a plan for the whole cluster from leaving out the topics that ACLs hide.
func CheckSeesAllTopics(ctx context.Context, client mover.Client, c *balance.Cluster) error {
	hidden, err := survey.HidesTopics(ctx, client.Kafka, c)
	if err == nil && hidden {
		return operation.Errorf("this principal may not describe some topics, so the plan would leave them out; nothing was changed. " +
			"It needs Describe on all topics: grant that with barnabas acls add --allow-principal User:NAME --operation Describe --topic '*' --bootstrap-server HOST:PORT")
	}
	return err
}

// checkBrokersExist keeps a mistyped id from being reported as safe to turn off.
func checkBrokersExist(cluster *balance.Cluster, ids []int32) error {
	var running []int32
	for _, b := range cluster.Brokers {
		if b.Alive {
			running = append(running, b.ID)
		}
	}
	for _, id := range ids {
		if !slices.Contains(running, id) && !slices.ContainsFunc(cluster.Partitions, func(p balance.Partition) bool { return p.On(id) }) {
			return operation.Errorf("broker %d is not running and has no replicas, so it is already removed or never existed; the running brokers are %v", id, running)
		}
	}
	return nil
}

// checkMinISR rejects a plan that shrinks a partition below min.insync.replicas.
func checkMinISR(ctx context.Context, client mover.Client, plan *balance.Plan) error {
	shrinking := slices.DeleteFunc(slices.Clone(plan.Moves), func(m balance.Move) bool { return len(m.To) >= len(m.From) })
	var topics []mover.Resource
	for _, m := range shrinking {
		topics = append(topics, mover.TopicResource(m.Topic))
	}
	configs, err := client.Configs(ctx, slices.Compact(topics), []string{MinISRKey})
	for _, m := range shrinking {
		if least, _ := strconv.Atoi(configs[mover.TopicResource(m.Topic)][MinISRKey]); least > len(m.To) {
			return operation.Errorf("topic %s has %s=%d, so writes with acks=all would fail; lower that first. Nothing was changed", m.Topic, MinISRKey, least)
		}
	}
	return err
}
