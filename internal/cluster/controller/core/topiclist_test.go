package core

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/zk/znode"
)

func TestOwnTopicChangesDoNotListManyTopics(t *testing.T) {
	w := cluster(t, []string{"1"})
	run := func(line string) (listed bool) {
		return strings.Contains(command(t, &w, line), "children /brokers/topics watch")
	}
	run("elect")
	var topics []NewTopic
	for i := range manyTopics + 1 {
		topics = append(topics, NewTopic{Name: fmt.Sprint("t", i), Assignment: [][]int32{{1}}})
	}
	w.call(CreateTopics{topics})
	for _, line := range []string{"create a 1", "timers", "delete a", "timers"} {
		if run(line) {
			t.Errorf("%q listed all topics", line)
		}
	}

	run("topic foreign 1")
	if run("timers"); w.m.topics["foreign"] == nil {
		t.Error("polling missed a topic that another writer created")
	}

	run("create b 1")
	run("topic brief 1")
	if run("set " + znode.DeleteTopicPath("brief")); w.tree[znode.TopicPath("brief")] != nil {
		t.Error("a deletion that was requested between two polls was dropped")
	}

	w.now = w.now.Add(topicPollPeriod + time.Second)
	if !run("timers") || len(w.timers) > 0 {
		t.Error("the controller did not go back from polling to the watch")
	}
}
