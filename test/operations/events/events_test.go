//go:build interop

package events

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	patience = 2 * time.Minute
	password = "a-password-for-tests"
	// roomyDisk keeps the disk of the test's machine out of the events.
	roomyDisk = "balance.disk.limit.percent=100"
)

// history is the JSON that scripts rely on.
type history struct {
	Events []struct {
		Time               int64
		Kind, Action, User string
		Resource           struct{ Kind, Name string }
		Offsets            []struct {
			Topic     string
			Partition int32
			Old, New  int64
		}
	}
	Gaps []struct {
		Node  int32
		Cause string
	}
}

func historyOf(u fixture.User, options string) (h history) {
	u.T().Helper()
	fixture.Check(u.T(), json.Unmarshal([]byte(u.Run("events --output json "+options)), &h))
	return h
}

func awaitOutput(p *real.Process, text string) {
	p.UntilRunning(patience, text, func() bool { return strings.Contains(p.Output(), text) })
}

func TestEventsAreFollowedThroughAKillAndReadWithoutAQuorum(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 3, fixture.With(roomyDisk, "history.interval.ms=500"))
	c.Await("events", "nodes 1, 2, 3 started")
	fixture.Lacks(t, c.Run("status --wait=1m"), "24 hours")
	follower := real.Start(t, "events -f", c.Command("events -f"))
	awaitOutput(follower, "the history begins")
	c.CreateTopic("clicks", 1)

	// A broker records the changes of its own configs, so only node 3 knows of these.
	const setBy3 = "configs set --broker 3 log.cleaner.backoff.ms="
	c.Run(setBy3 + "1001")
	c.Await("events", "to 1001")
	c.Node(3).Kill()
	awaitOutput(follower, "node 3 has been unreachable")
	fixture.Lacks(t, c.Succeeds("events", "the history of broker 3 is missing"), "1001")

	c.Start(c.Node(3))
	c.Run(setBy3 + "1002")
	awaitOutput(follower, "from 1001 to 1002")
	awaitOutput(follower, "node 3 crashed or was killed")
	c.Succeeds("events --node 3", "from the default to 1001", "node 3 crashed or was killed")
	c.Await("status", "In the last 24 hours: 1 node failure", "3 changes. See barnabas events")

	c.Kill(c.Node(1), c.Node(2))
	c.Via(c.Node(3)).Succeeds("events", "from 1001 to 1002", "the history of brokers 1, 2 is missing")

	follower.Stop()
	for _, text := range []string{"to 1001", "to 1002", "node 3 crashed", "the history begins"} {
		if n := strings.Count(follower.Output(), text); n != 1 {
			t.Errorf("events -f printed %q %d times, want once:\n%s", text, n, follower.Output())
		}
	}
}

func TestWhyNamesALossAndTheLatestChanges(t *testing.T) {
	t.Parallel()
	c := fixture.Single(t, roomyDisk, "history.interval.ms=200", "offsets.topic.num.partitions=1")
	c.CreateTopic("clicks", 1, "retention.ms=259200000")
	c.Produce("clicks", "a=1", "b=2", "c=3", "d=4")
	c.Commit("billing", "clicks", 0, 3)
	c.Run("groups reset-offsets billing --topic clicks --to-offset 1 --execute")
	c.Run("configs set clicks retention.ms=2d")

	c.Await("why clicks", "waits for nothing", "set retention.ms of clicks from 3d to 2d", "moved group billing back by 2 records (clicks-0 from 3 to 1)")
	if got := fmt.Sprint(historyOf(c.User, "--group billing").Events[0].Offsets); got != "[{clicks 0 3 1}]" {
		t.Errorf("offsets of the reset = %s, want partition 0 of clicks from 3 to 1", got)
	}

	// After the commit, nothing in the group's offsets shows the loss.
	const loss = "group billing lost 3 unread records of clicks"
	c.DeleteRecords("clicks", 0, 4)
	c.Await("events --topic clicks", loss)
	c.Commit("billing", "clicks", 0, 4)
	summary, _, _ := strings.Cut(c.Run("why --group billing --interval 1ms"), "\n")
	fixture.Contains(t, summary, "Group billing has no lag. But on", loss)
	fixture.Contains(t, c.Output("status"), "In the last 24 hours: unread records lost in 1 topic")

	_, err := c.Using(kgo.ClientID("\x1b[2Jscript\n")).Admin().DeleteGroups(c.Context(), "billing")
	fixture.Check(t, err)
	fixture.Lacks(t, c.Await("events", `(client "\x1b[2Jscript\n") deleted group billing (clicks-0 was at 4)`), "\x1b")

	c.Fails("events --since 1h --until 2h", "after the end")
	c.Fails("events --follow --until 2h", "has no end")
	c.Fails("events --node one", "one")
	c.Fails("events --topic=", "topic")
}

func TestStatusAndWhySayNothingOfAHistoryThatCannotBeRead(t *testing.T) {
	t.Parallel()
	off := fixture.Single(t, roomyDisk, "history.enable=false")
	off.CreateTopic("clicks", 1)
	off.Fails("events", "the history of broker 1 is missing (history.enable is false)")
	fixture.Lacks(t, off.Output("status")+off.Output("why clicks"), "events")

	c := fixture.Init(t, 1)
	c.CreateTopic("clicks", 1)
	viewer := addUser(c, "viewer", "--operation Describe --cluster --topic clicks")
	viewer.Await("why clicks", "waits for nothing")
	fixture.Lacks(t, viewer.Output("status")+viewer.Output("why clicks"), "events")
	viewer.Fails("events", "Describe and DescribeConfigs on the cluster")
	c.Await("events", "admin granted viewer Describe on")
}

// addUser returns a user who has the ACLs that the options of "acls add" give.
func addUser(c *fixture.Secured, name, options string) fixture.User {
	c.Run(fmt.Sprintf("configs --alter --user %s --add-config SCRAM-SHA-512=[password=%s]", name, password))
	c.Run(fmt.Sprintf("acls add --allow-principal User:%s %s", name, options))
	user := c.Login(name, password)
	for _, n := range c.Nodes {
		user.Via(n).Await("cluster cluster-id", "Cluster ID")
	}
	return user
}
