package scenarios

import (
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

var repeatedDeletion = regexp.MustCompile(`echo '(.*)' \| barnabas (delete-records .*) --bootstrap-server`)

func TestADeletionNamesAReplicaThatIsDownAndCouldLeadWithTheRecords(t *testing.T) {
	t.Parallel()
	c := fixture.StartOn(t, fixture.Standalone, 2, fixture.With(real.PatientPeers, "controlled.shutdown.max.retries=1"))
	c.AwaitLiveBrokers(2)
	replicas := []int32{1, 2}
	c.CreateTopicOn("eligible", replicas, "min.insync.replicas=2")
	c.CreateTopicOn("unclean", replicas, "unclean.leader.election.enable=true")
	c.CreateTopicOn("ordinary", replicas)
	for _, topic := range []string{"eligible", "unclean", "ordinary"} {
		c.AwaitISR(topic, 1, 2)
		c.Produce(topic, "a=1", "b=2")
	}

	c.Node(2).Stop()
	first := c.Via(c.Node(1))
	first.AwaitLiveBrokers(1)
	first.Succeeds("topics empty ordinary", "Emptied topic ordinary.")
	output := first.Exits(1, "topics empty eligible,unclean", "eligible-0, unclean-0 on broker 2 is down")
	fixture.Lacks(t, output, "Emptied topic")
	printed := repeatedDeletion.FindStringSubmatch(output)
	if printed == nil {
		t.Fatalf("the output has no command that repeats the deletion:\n%s", output)
	}
	repeat := func(u fixture.User) (string, error) {
		cmd := u.Command(printed[2])
		cmd.Stdin = strings.NewReader(printed[1])
		output, err := cmd.CombinedOutput()
		return string(output), err
	}
	if output, err := repeat(first); err == nil || !strings.Contains(output, "on broker 2 is down") {
		t.Errorf("the repeat while the replica is down returned %v, want a failure that names it:\n%s", err, output)
	}

	// The warning was true of both topics, and the third needed none.
	c.Node(1).Stop()
	c.Start(c.Node(2))
	second := c.Via(c.Node(2))
	second.AwaitISR("eligible", 2, 1)
	second.AwaitISR("unclean", 2, 1)
	second.Succeeds("topics describe ordinary", "Leader: none")
	second.Produce("unclean", "c=3")
	fixture.Equal(t, second.Read("unclean", 0), "0:a=1", "1:b=2", "2:c=3")

	c.Start(c.Node(1))
	c.AwaitLiveBrokers(2)
	second.Eventually(func() error { _, err := repeat(second); return err })
	fixture.Equal(t, second.Read("unclean", 0), "2:c=3")
	start, _, err := second.Bounds("eligible", 0)
	if start != 2 || err != nil {
		t.Errorf("start offset after the repeat = %d (%v), want 2", start, err)
	}
}
