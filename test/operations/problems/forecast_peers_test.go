//go:build interop

package problems

import (
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// warningsWithLeader has broker 1 coordinate a stalled group and one with a loss, in a partition that broker 2 leads.
func warningsWithLeader(t *testing.T, add func(*fixture.Cluster) *fixture.Node) (warnings []string) {
	c := fixture.StartOn(t, fixture.Standalone, 1, fastHistory, fixture.With(real.PatientPeers, "offsets.topic.replication.factor=1"))
	stall(c.User, "first") // while broker 1 is alone, so that it is the coordinator
	leader := add(c)
	c.AwaitLiveBrokers(2)

	c.CreateTopicOn("orders", []int32{2})
	c.Produce("orders", "a=", "b=", "c=", "d=")
	c.Commit("stopped", "orders", 0, 0)
	c.Commit("stuck", "orders", 0, 3)
	join(c.User, "stuck", "orders")
	c.DeleteRecords("orders", 0, 3)
	before := []string{c.Node(1).Output(), leader.Output()}
	stall(c.User, "witness")

	for i, n := range []*fixture.Node{c.Node(1), leader} {
		fixture.Lacks(t, strings.TrimPrefix(n.Output(), before[i]), "ERROR", "WARN")
	}
	return groupWarnings(t, c.User)
}

//tier:release runs a cluster to check a report
func TestALeaderOnAnotherBrokerServesTheForecasts(t *testing.T) {
	t.Parallel()
	warnings := warningsWithLeader(t, func(c *fixture.Cluster) *fixture.Node { return c.Add(2) })
	fixture.Equal(t, warnings, "group-lost-records stopped", "group-stalled first", "group-stalled stuck", "group-stalled witness")
}

//tier:release builds the previous release
func TestALeaderOfThePreviousReleaseCausesNoForecastAndNoError(t *testing.T) {
	t.Parallel()
	warnings := warningsWithLeader(t, func(c *fixture.Cluster) *fixture.Node { return c.Add(2, fixture.OfRelease(real.Release0_13)) })
	fixture.Equal(t, warnings, "group-stalled first", "group-stalled witness")
}

//tier:release starts Kafka
func TestAKafkaLeaderCausesNoForecastAndNoError(t *testing.T) {
	t.Parallel()
	warnings := warningsWithLeader(t, func(c *fixture.Cluster) *fixture.Node { return c.AddKafka(2, "3.9.1") })
	fixture.Equal(t, warnings, "group-stalled first", "group-stalled witness")
}

//tier:release the unit tests have the same jumps
func TestABrokersClockThatJumpsChangesNoForecast(t *testing.T) {
	t.Parallel()
	clock := real.NewWallClock(t, real.Binary(t))
	c := fixture.Start(t, 1, fastHistory, func(_ testing.TB, n *fixture.Node) { n.Binary = clock.Binary })
	c.CreateTopic("orders", 1)
	c.Produce("orders", "a=", "b=")
	c.Commit("nightly", "orders", 0, 0)
	stall(c.User, "first")

	// Six days are most of the retention, and twice the time after which a group is abandoned.
	clock.Step(t, c.Node(1).Process, 6*24*time.Hour)
	stall(c.User, "second")
	fixture.Equal(t, groupWarnings(t, c.User), "group-stalled first", "group-stalled second")

	clock.Step(t, c.Node(1).Process, -6*24*time.Hour)
	stall(c.User, "third")
	fixture.Equal(t, groupWarnings(t, c.User), "group-stalled first", "group-stalled second", "group-stalled third")
}

//tier:release the unit tests have a paused link
func TestTheGroupsOfAPausedLinkRaiseNoForecastOnTheStandby(t *testing.T) {
	t.Parallel()
	primary := fixture.Start(t, 1, fixture.With(roomyDisk))
	standby := fixture.Start(t, 1, fastHistory)
	primary.CreateTopic("orders", 1, "retention.bytes=100")
	primary.SendRecords(primary.Client(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders", Value: make([]byte, 1000)})
	primary.Commit("billing", "orders", 0, 1)
	standby.Run("mirror create --name east --topics orders --source " + primary.Bootstrap)
	standby.AwaitCommitted("billing", "orders", 1)
	standby.Run("mirror pause --name east")

	stall(standby.User, "witness")
	fixture.Equal(t, groupWarnings(t, standby.User), "group-stalled witness")
}
