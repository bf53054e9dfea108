//go:build interop

package migration

import (
	"fmt"
	"os/exec"
	"regexp"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

// restoreTopicID runs the command that the check prints.
func (s *site) restoreTopicID(m *machine, cause string) {
	s.t.Helper()
	stored := regexp.MustCompile(`topic_id: (\S+)`).FindStringSubmatch(s.follow(m, topicIDPage, "grep"))[1]
	output := s.fails(m, s.lines(topicIDPage, "barnabas check-config")[0], "topic orders", cause, stored+", restore it with: ")
	s.run(m, regexp.MustCompile(`restore it with: (.*)`).FindStringSubmatch(output)[1])
}

//problem:causes topic-id-mismatch needs a change in ZooKeeper while no controller runs
func TestALostTopicIDIsReportedAndRepaired(t *testing.T) {
	t.Parallel()
	s := newSite(t, 2)
	first := s.machines[0]
	s.use(real.StartKeeper(t), "/kafka")
	s.start(s.machines...)
	s.CreateTopicOn("orders", []int32{1, 2}, "retention.ms=-1")
	s.Produce("orders", "a=1")
	// File times are coarse, so a log can look older than its topic.
	for _, m := range s.machines {
		s.run(m, "touch -r data/orders-0/partition.metadata -d '-1 second' data/orders-0/partition.metadata")
	}
	// A running Barnabas controller would write the id back.
	dropID := func() {
		s.stop(s.machines...)
		s.run(first, `barnabas zookeeper-shell zookeeper1:2181/kafka set /brokers/topics/orders '{"version":1,"partitions":{"0":[1,2]}}'`)
	}
	loseID := func() {
		dropID()
		s.start(s.machines...)
		s.Await("status", "topic-id-mismatch", "unavailable", topicIDPage)
	}

	ledger := []string{"0:a=1"}
	configs := s.Await("configs describe --topic orders", "retention.ms=-1")
	isRepaired := func() {
		t.Helper()
		fixture.Lacks(t, s.awaitHealthy(), "topic-id-mismatch", "stray-logs", "set-aside-files")
		s.User = s.In(t) // its shared client knows the previous id
		s.Produce("orders", "a=1")
		ledger = append(ledger, fmt.Sprintf("%d:a=1", len(ledger)))
		fixture.Equal(t, s.Read("orders", 0), ledger...)
		fixture.Equal(t, []string{s.Run("configs describe --topic orders")}, configs)
	}
	removeID := func(m *machine) {
		s.stop(m)
		s.follow(m, topicIDPage, "rm")
		s.start(m)
	}

	abandons := []bool{false}
	if load.EveryVariant() {
		abandons = []bool{false, false, true}
	}
	for _, abandoned := range abandons {
		dropID()
		s.restoreTopicID(first, "has no topic_id")
		s.start(s.machines...)
		isRepaired()

		loseID()
		if abandoned { // with a mistyped id
			s.run(first, `barnabas zookeeper-shell zookeeper1:2181/kafka set /brokers/topics/orders `+
				`'{"version":3,"topic_id":"b7KxQm2TRaWc0dXy1ZpLfA","partitions":{"0":[1,2]}}'`)
			s.follow(first, topicIDPage, "barnabas zookeeper-shell")
		}
		s.restoreTopicID(first, "but this broker's logs have")
		s.follow(first, topicIDPage, "barnabas zookeeper-shell")
		for _, m := range s.machines {
			s.stop(m)
			s.start(m)
		}
		isRepaired()

		loseID()
		if abandoned { // after one broker
			removeID(first)
		}
		for _, m := range s.machines {
			removeID(m)
		}
		isRepaired()
	}
}

//tier:release runs a cluster to check a report
func TestTheCheckDoesNotAdviseRestoringTheIDOfADeletedTopic(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2)
	absent := c.Node(2)
	c.CreateTopicOn("orders", []int32{2})
	c.Produce("orders", "deleted=1")

	absent.Stop()
	u := c.Via(c.Node(1))
	u.AwaitLiveBrokers(1)
	u.Run("topics delete --topic orders")
	u.Await("topics create --topic orders --replica-assignment 1:2", "Created topic orders")

	// The new topic is under-replicated, so the check may fail for that.
	output, _ := exec.Command(real.Binary(t), "check-config", "--cluster", absent.File(t)).CombinedOutput()
	fixture.Contains(t, string(output), "brokers [1], controller 1")
	fixture.Lacks(t, string(output), "topic_id", "restore it with")
}
