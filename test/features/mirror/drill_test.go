//go:build interop

package mirror

import (
	"testing"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// drill is a standby on which the group "readers" and the share group "workers" have processed all of t-in.
// At the primary both are at offset 1. Their members on the standby are left behind, as if they were killed.
type drill struct {
	primary, standby fixture.User
	source, broker   *fixture.Node
}

func runDrill(t *testing.T) drill {
	var d drill
	d.primary, d.source = single(t)
	d.standby, d.broker = single(t)
	d.primary.CreateTopic("t-in", 1)
	d.primary.CreateTopic("t-out", 1)
	writeBatches(d.primary, "t-in", "a")
	d.finishInput(d.primary, 1)
	writeBatches(d.primary, "t-in", "b", "c")
	createLink(d.standby, "t", d.primary, "--without-cuts") // a cut would bring its own offsets
	awaitValues(d.standby, "t-in", "a b c")
	d.standby.Succeeds("mirror failover --name t")
	writeBatches(d.standby, "t-out", "B C")
	d.finishInput(d.standby, 3)

	reader := d.standby.Client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics("t-in"), kgo.DisableAutoCommit(),
		kgo.SessionTimeout(patience))
	t.Cleanup(reader.Close)
	d.standby.Await("consumer-groups --describe --state --group readers", "Stable")
	join := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "killed", SubscribedTopicNames: []string{"t-in"}}
	joined, err := join.RequestWith(d.standby.Context(), d.standby.SharedAdmin().Raw)
	fixture.Check(t, err)
	fixture.Check(t, expect("the error of the heartbeat", joined.ErrorCode, 0))
	return d
}

// finishInput moves both groups to the end of t-in.
func (drill) finishInput(c fixture.User, end int64) {
	commit(c, "readers", "t-in", end)
	awaitSuccess(c, "share-groups --reset-offsets --to-latest --execute --group workers --topic t-in")
}

func TestAFailoverRightAfterADrillTakesTheSafeOffsets(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	d.standby.Succeeds("mirror follow --name t --truncate")
	d.standby.Succeeds("mirror status") // the comparison has ended
	d.standby.Await("mirror status", "group readers has offset 3 in t-in-0 here, and 1 at the source",
		"group workers has offset 3 in t-in-0 here, and 1 at the source")
	d.source.Kill()
	report := d.standby.Succeeds("mirror failover --name t", "readers: its offsets were replaced while it had members here; restart")
	fixture.Lacks(t, report, "has offset 3", "group workers", "no safe offset")
	fixture.Contains(t, report, "Share groups whose finished jobs can run again (1): workers")
	d.standby.AwaitCommitted("readers", "t-in", 1)
	d.standby.Succeeds("share-groups --describe --group workers", "t-in 0 1 ")
	workers := []kgo.Opt{kgo.ShareGroup("workers"), kgo.ConsumeTopics("t-in")}
	fixture.Equal(t, consumeUntil(d.standby, "c", workers...), "b", "c")
}

func TestAFailoverRightAfterADrillRestartsGroupsWithoutSafeOffsets(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	leaveOpen(d.primary, "t-out")
	d.finishInput(d.primary, 3) // their results are in that transaction
	d.standby.Succeeds("mirror follow --name t --truncate")
	d.standby.Await("mirror status", "written to t-out-0")
	d.source.Kill()
	d.standby.Succeeds("mirror failover --name t", "readers: it had no safe offset", "workers: it had no safe offset")
	d.standby.AwaitCommitted("readers", "t-in", 0)
	d.standby.Succeeds("share-groups --describe --group workers", "t-in 0 0 ")
}

func TestAFailoverWarnsOfADrillsOffsetsThatItCannotReplace(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	leaveOpen(d.primary, "t-out")
	d.finishInput(d.primary, 3)
	d.standby.Succeeds("mirror follow --name t --truncate")
	d.source.Kill()
	d.broker.Kill() // so the controller that fails over does not know the source's groups
	d.broker.Restart(t)
	d.standby.AwaitCommitted("readers", "t-in", 3)
	d.standby.Succeeds("mirror failover --name t", "readers: it keeps offsets from before", "share groups may keep offsets from before")
}

func TestAFailoverTrustsOffsetsThatWereCopiedAfterADrill(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	leave := &kmsg.ShareGroupHeartbeatRequest{GroupID: "workers", MemberID: "killed", MemberEpoch: -1}
	_, err := leave.RequestWith(d.standby.Context(), d.standby.SharedAdmin().Raw)
	fixture.Check(t, err)
	d.standby.Succeeds("mirror follow --name t --truncate")
	d.standby.Await("share-groups --describe --group workers", "t-in 0 1 ")
	d.finishInput(d.primary, 3) // takes another sync, so the first has ended
	d.standby.Await("share-groups --describe --group workers", "t-in 0 3 ")
	d.source.Kill()
	d.broker.Kill()
	d.broker.Restart(t)
	d.standby.Await("share-groups --describe --group workers", "t-in 0 3 ")
	fixture.Lacks(t, d.standby.Succeeds("mirror failover --name t"), "share groups", "group workers")
	d.standby.Succeeds("share-groups --describe --group workers", "t-in 0 3 ")
}

func TestAFailoverRightAfterADrillKeepsOffsetsThatEqualTheSafeOnes(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	d.finishInput(d.primary, 3)
	d.standby.Succeeds("mirror follow --name t --truncate")
	commit(d.primary, "later", "t-in", 2)
	d.standby.AwaitCommitted("later", "t-in", 2)
	// The members may have acknowledged records beyond that offset.
	d.standby.Await("mirror promote --name t --quiet-period 1ms --timeout 1ms", "changed nothing",
		"share groups have members here from before the topics followed again (workers)")
	d.source.Kill()
	fixture.Lacks(t, d.standby.Succeeds("mirror failover --name t"), "group readers", "group workers", "not at this point")
	d.standby.AwaitCommitted("readers", "t-in", 3)
	d.standby.Succeeds("share-groups --describe --group workers", "t-in 0 3 ")
}

func TestAFailoverOfOtherTopicsLeavesADrillsOffsets(t *testing.T) {
	t.Parallel()
	d := runDrill(t)
	d.standby.Succeeds("mirror follow --name t --truncate")
	d.standby.Await("mirror status", "group workers has offset 3 in t-in-0 here")
	fixture.Lacks(t, d.standby.Succeeds("mirror failover --name t --topics t-out"), "group workers", "workers:", "readers:")
	d.standby.Succeeds("share-groups --describe --group workers", "t-in 0 3 ")
}
