//go:build interop

package groups

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// onOneNodeAndTwoOfThree runs a test on a single node, and on a quorum with a node down.
func onOneNodeAndTwoOfThree(t *testing.T, test func(t *testing.T, u fixture.User)) {
	properties := []string{
		"offsets.topic.num.partitions=1", "transaction.state.log.num.partitions=1", real.PatientPeers,
		"group.consumer.min.heartbeat.interval.ms=300", "group.consumer.heartbeat.interval.ms=300",
	}
	t.Run("one node", func(t *testing.T) {
		t.Parallel()
		test(t, fixture.Single(t, properties...).User)
	})
	t.Run("two of three", func(t *testing.T) {
		t.Parallel()
		c := fixture.Start(t, 3, fixture.With(properties...))
		c.Node(3).Stop()
		u := c.Via(c.Node(1), c.Node(2))
		u.AwaitLiveBrokers(2)
		test(t, u)
	})
}

func librdkafka(u fixture.User, mode, group, topics string, properties ...string) *exec.Cmd {
	args := []string{mode, topics, "bootstrap.servers=" + u.Bootstrap, "group.id=" + group}
	return real.Python(u.T(), "testdata/librdkafka.py", append(args, properties...)...)
}

// With either property, librdkafka commits with generation -1 and an id.
func TestAConsumerThatAssignsItsPartitionsResumesFromItsCommit(t *testing.T) {
	t.Parallel()
	onOneNodeAndTwoOfThree(t, func(t *testing.T, u fixture.User) {
		u.CreateTopic("events", 1)

		// Such a consumer does not retry NOT_COORDINATOR, which it can get while __consumer_offsets is new.
		u.Commit("earlier", "events", 0, 0)
		for run := range 3 {
			produce(t, u.Bootstrap, "events", 10*run, 10*run+10)
			for _, mode := range []string{"assign", "transact"} {
				for _, property := range []string{"group.protocol=consumer", "group.instance.id=one"} {
					read := real.Run(t, patience, librdkafka(u, mode, mode+"-"+property, "events", property))
					if strings.TrimSpace(read) != "10" {
						t.Errorf("run %d of %s with %s: want 10 records, got %s", run+1, mode, property, read)
					}
				}
			}
		}
	})
}

//tier:release starts several Python clients
func TestStaticMembersThatReturnToTheClassicProtocolAreCopartitioned(t *testing.T) {
	t.Parallel()
	onOneNodeAndTwoOfThree(t, func(t *testing.T, u fixture.User) {
		// The uniform assignor gives two members three partitions each, so it cannot keep pairs together.
		const group, partitions = "joiner", 3
		u.CreateTopic("left", partitions)
		u.CreateTopic("right", partitions)
		start := func(instance int, properties ...string) *real.Process {
			properties = append(properties, fmt.Sprint("group.instance.id=", instance))
			return real.Start(t, "librdkafka", librdkafka(u, "subscribe", group, "left,right", properties...))
		}
		members := []*real.Process{start(0, "group.protocol=consumer"), start(1, "group.protocol=consumer")}
		var coordinator string
		real.Until(t, patience, "the group has a coordinator", func() bool {
			r := raw.Ask[*kmsg.FindCoordinatorResponse](t, u.Seeds()[0], &kmsg.FindCoordinatorRequest{CoordinatorKey: group})
			coordinator = fmt.Sprint(r.Host, ":", r.Port)
			return r.ErrorCode == 0
		})
		for i, member := range members {
			settled(t, coordinator, group, "left", len(members), partitions)
			member.Stop()
			start(i, "partition.assignment.strategy=range", "heartbeat.interval.ms=300")
		}
		real.Until(t, patience, "a classic group with the range assignor keeps pairs of partitions together", func() bool {
			left := share(t, coordinator, group, "left")
			right := share(t, coordinator, group, "right")
			for p := range int32(partitions) {
				if len(left.owners[p]) != 1 || !slices.Equal(left.owners[p], right.owners[p]) {
					return false
				}
			}
			return left.members == len(members) && describe(t, coordinator, group).Protocol == "range"
		})
	})
}
