package partition

import (
	"math"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/input"

	"github.com/twmb/franz-go/pkg/kadm"
)

// This file has the formats of the commands' input files. Each is read and
// checked completely before a command changes anything.

// readElection reads --path-to-json-file.
func readElection(c *cli.Call, file string) (kadm.TopicsSet, error) {
	set := kadm.TopicsSet{}
	err := input.ReadPartitionList(c, file, "a partition is listed twice", nil, func(tp wire.TopicPartition, _ []input.Value) {
		set.Add(tp.Topic, tp.Partition)
	})
	if err == nil && len(set) == 0 {
		err = &input.Error{File: file, Cause: "it lists no partition"}
	}
	return set, err
}

// readPlan returns the moves in a --reassignment-json-file, or its first fault. Value.Fail only records a
// fault, so parsing continues after it.
func readPlan(c *cli.Call, file string) (moves []move, err error) {
	duplicate := byName(c, "Partition reassignment contains duplicate topic partitions", "a partition is listed twice")
	err = input.ReadPartitionList(c, file, duplicate, []string{"replicas", "log_dirs"}, func(tp wire.TopicPartition, more []input.Value) {
		m, replicas, dirs := move{Topic: tp.Topic, Partition: tp.Partition}, more[0], more[1]
		for replica := range replicas.Items() {
			id := int32(replica.Int(0, math.MaxInt32))
			if slices.Contains(m.Replicas, id) {
				replica.Fail(byName(c, "Partition replica lists may not contain duplicate entries: %s contains multiple entries for %d",
					"the replicas of %s name broker %d twice"), m, id)
			}
			if m.Replicas = append(m.Replicas, id); len(m.Replicas) > math.MaxInt16 {
				replica.Fail("a partition has at most %d replicas", math.MaxInt16)
			}
		}
		if len(m.Replicas) == 0 {
			replicas.Fail("%s", byName(c, "Partition replica list cannot be empty", "a partition needs at least one replica"))
		}

		if dirs.Present() {
			for dir := range dirs.Items() {
				name := dir.Text()
				if name != "any" && !strings.HasPrefix(name, "/") {
					dir.Fail(`a log directory must be "any" or an absolute path, found %.80q`, name)
				}
				m.LogDirs = append(m.LogDirs, name)
			}
		}
		if len(m.LogDirs) != 0 && len(m.LogDirs) != len(m.Replicas) {
			dirs.Fail(byName(c, "Size of replicas list [%s] is different from size of log dirs list [%s] for partition %s",
				"the replicas [%s] and the log_dirs [%s] of %s differ in number"), cli.JoinInts(m.Replicas, ", "), strings.Join(m.LogDirs, ", "), m)
		}

		moves = append(moves, m)
	})

	if err == nil && len(moves) == 0 {
		err = &input.Error{File: file, Cause: byName(c, "Partition reassignment list cannot be empty", "it lists no partition")}
	}
	return moves, err
}

// readTopicsToMove reads --topics-to-move-json-file.
func readTopicsToMove(c *cli.Call, file string) (topics []string, err error) {
	seen := map[string]bool{}
	err = input.ReadList(c, file, "topics", func(entry input.Value) {
		topic := entry.Fields("topic")[0].Text()
		if seen[topic] {
			entry.Fail(byName(c, "List of topics to reassign contains duplicate entries: [%s]", "topic %s is listed twice"), topic)
		}
		seen[topic], topics = true, append(topics, topic)
	})
	return topics, err
}
