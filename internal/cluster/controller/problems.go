package controller

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/cluster/controller/core"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/zk/znode"
)

var electionWaits = problem.Define(problem.Definition{
	Code: "election-waits", Severity: problem.Unavailable,
	Meaning: "A partition has live replicas but no leader. They may have lost records, as after a power loss, so the election " +
		"waits for the replicas that may hold more.",
	Remedy: "Start the awaited brokers. If they are gone, request an unclean election, or set " +
		"[`majority.leader.election.wait.ms`](../operate/durability.md#when-a-partition-stays-offline) to end such waits without an operator.",
	Runbook: "docs/recover/offline-partition.md",
})

var deletionBlocked = problem.Define(problem.Definition{
	Code: "deletion-blocked", Severity: problem.Warning,
	Meaning: "The deletion of a topic waits for a replica, so its name cannot be used again. The replica's log directory has " +
		"failed, or its broker is down while the topic has no id, a live broker runs Kafka, or that broker was last seen as Kafka. " +
		"A controller that runs Kafka does not report this.",
	Remedy: "Start the broker, on an empty disk if need be, or replace its failed disk and restart it. The deletion then completes. " +
		"If the broker ran Kafka and is retired, [clear its record](../operate/migration/rolling.md#deleting-a-topic-while-a-broker-is-down).",
	Runbook: "docs/recover/lost-machine.md",
})

var topicIDMismatch = problem.Define(problem.Definition{
	Code: "topic-id-mismatch", Severity: problem.Unavailable,
	Meaning: "A broker that should lead a partition rejects the topic's id, because its log has another. Some or all clients " +
		"cannot use the partition. Usually a tool from before Kafka 2.8 has dropped the id from ZooKeeper, and a controller has generated a new one.",
	Remedy:  "Compare the ids in the logs of all replicas, and [restore the topic's id](../recover/topic-id.md). No record has been deleted.",
	Runbook: "docs/recover/topic-id.md",
})

// TopicIDProblem describes a topic whose id a log contradicts.
func TopicIDProblem(topic, cause string) problem.Problem {
	return topicIDMismatch.New(problem.Topic(topic), cause, problem.Remedy{
		Text: "Delete no log. Compare partition.metadata on all replicas, and restore the topic's id as the runbook says.",
	})
}

// waits is what the controller cannot finish without an operator.
type waits struct {
	elections []core.ElectionWait
	deletions []core.BlockedDeletion
	topicIDs  []core.RejectedID
}

// waitsRequest is the event that asks the loop for its waits.
type waitsRequest chan<- waits

// Problems is a problem.Source. It does not wait for ZooKeeper, and returns nothing unless this
// broker is the active controller.
func (c *Controller) Problems(ctx context.Context) ([]problem.Problem, error) {
	reply := make(chan waits, 1)
	if !c.push(waitsRequest(reply)) {
		return nil, nil
	}
	select {
	case found := <-reply:
		var problems []problem.Problem
		for _, alike := range groupWaits(found.elections) {
			problems = append(problems, waitProblem(alike))
		}
		for _, d := range found.deletions {
			problems = append(problems, deletionProblem(d))
		}
		for _, r := range found.topicIDs {
			cause := fmt.Sprintf("%s has the topic id %s, but its logs on brokers %v have another", r.Topic, r.ID, r.Brokers)
			problems = append(problems, TopicIDProblem(r.Topic, cause))
		}
		return problems, nil
	case <-c.ctx.Done():
		return nil, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// groupWaits puts the partitions of a topic that wait for the same brokers together.
func groupWaits(waits []core.ElectionWait) (groups [][]core.ElectionWait) {
	positions := map[string]int{}
	for _, w := range waits {
		key := fmt.Sprint(w.Topic, slices.Sorted(slices.Values(w.Awaited)), w.Until.IsZero())
		i, known := positions[key]
		if !known {
			i = len(groups)
			positions[key] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], w)
	}
	return groups
}

func waitProblem(alike []core.ElectionWait) problem.Problem {
	w := alike[0]
	cause := fmt.Sprintf("replicas %v of %s may lack records, so its election waits for replicas %v", w.Live, w.TopicPartition, w.Awaited)
	remedy := problem.Remedy{
		Loss: fmt.Sprintf("Records that only replicas %v hold are set aside when they return.", w.Awaited),
		Text: "Start those brokers instead, if you can. The command elects the most complete live replica.",
		Command: []string{
			"leader-election", "--election-type", "unclean", "--topic", w.Topic, "--partition", strconv.Itoa(int(w.Partition)),
		},
	}
	if !w.Until.IsZero() {
		cause += ", until " + w.Until.UTC().Format(time.RFC3339)
	}
	if len(alike) > 1 {
		cause += fmt.Sprintf("; in all, %d of the topic's partitions wait for them", len(alike))
		remedy.Text = "Start those brokers instead, if you can. The command elects the most complete live replica " +
			"of every partition that has no leader, in all topics."
		remedy.Command = []string{"leader-election", "--election-type", "unclean", "--all-topic-partitions"}
	}
	return electionWaits.New(problem.Topic(w.Topic), cause, remedy)
}

func deletionProblem(d core.BlockedDeletion) problem.Problem {
	cause := fmt.Sprintf("the deletion of %s waits for brokers %v: %s", d.Topic, d.Brokers, d.Reason)
	return deletionBlocked.New(problem.Topic(d.Topic), cause, problem.Remedy{
		Text: "Start those brokers, on an empty disk if need be. If one runs, replace its failed disk and restart it. " +
			"The deletion then completes. If a retired one ran Kafka, clear its record with " +
			"barnabas zookeeper-shell HOST:PORT delete " + znode.KafkaBrokers + "/ID.",
	})
}
