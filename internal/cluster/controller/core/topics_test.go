package core

import (
	"fmt"
	"strings"
	"testing"

	"barnabas/internal/zk/znode"
)

// storedReplicas returns the replica lists in a topic's znode.
func storedReplicas(t *testing.T, w *world, topic string) string {
	t.Helper()
	n, err := znode.DecodeTopic([]byte(w.tree[znode.TopicPath(topic)].data))
	if err != nil {
		t.Fatal(err)
	}

	var all [][]int32
	for _, id := range sortedKeys(n.Partitions) {
		all = append(all, n.Partitions[id].Replicas)
	}
	return fmt.Sprint(all)
}

// The command "topic" drops the topic id, so the controller writes the znode after each edit.
func TestAnEditOfAnInvalidReplicaListIsKept(t *testing.T) {
	const invalid = "topic t 1 2,2; elect; "
	for _, c := range []struct {
		name, topic, commands, stored string
		online                        int
	}{
		{"repaired", "t", invalid + "topic t 1 2,1", "[[1] [2 1]]", 2},
		{"still invalid", "t", invalid + "topic t 1 1,1", "[[1] [1 1]]", 1},
		{"removed", "t", invalid + "topic t 1", "[[1]]", 1},
		{"with an earlier state", "t", "topic t 1 2,1; elect; hide /brokers/topics/t; topic t 1 2,2; " +
			"show /brokers/topics/t; failover; topic t 1 2,1", "[[1] [2 1]]", 2},
		{"of a coordinator's topic", "__consumer_offsets", invalid + "topic t 1 2,1", "[[1] [2 1]]", 2},
		{"beside forbidden growth", "__consumer_offsets", invalid + "topic t 1 2,1 1", "[[1] [2 1]]", 2},
	} {
		t.Run(c.name, func(t *testing.T) {
			var w *world
			command(t, &w, "cluster 1,2")
			for line := range strings.SplitSeq(c.commands, "; ") {
				command(t, &w, strings.Replace(line, "topic t", "topic "+c.topic, 1))
			}

			if got := storedReplicas(t, w, c.topic); got != c.stored {
				t.Errorf("replicas in ZooKeeper = %s, want %s", got, c.stored)
			}
			online := filter(w.m.topics[c.topic].ordered(), func(p *partition) bool { return p.state == partitionOnline })
			if len(online) != c.online {
				t.Errorf("online partitions = %d, want %d", len(online), c.online)
			}
			for _, p := range w.problems {
				t.Errorf("invariant violated: %v", p)
			}
		})
	}
}

func TestARepairSurvivesAWriteThatPrecedesItsWatchEvent(t *testing.T) {
	var w *world
	for _, line := range []string{"cluster 1,2", "topic t 1 2,2", "elect"} {
		command(t, &w, line)
	}

	path := znode.TopicPath("t")
	w.set(path, strings.Replace(w.tree[path].data, "[2,2]", "[2,1]", 1))
	command(t, &w, "reassign t-0 1,2")

	if got, want := storedReplicas(t, w, "t"), "[[1 2] [2 1]]"; got != want {
		t.Errorf("replicas in ZooKeeper = %s, want %s", got, want)
	}
}
