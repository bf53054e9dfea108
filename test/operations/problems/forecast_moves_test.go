//go:build interop

package problems

import (
	"fmt"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

func TestWarningsOnGroupsMoveWithTheirCoordinator(t *testing.T) {
	t.Parallel()
	r := newReceiver(t, httptest.NewServer)
	c := fixture.Start(t, 3, fastHistory, fixture.With(fastChecks, "offsets.topic.replication.factor=3", "notify.url="+r.url()))
	c.CreateTopicOn("orders", []int32{1, 2, 3})
	c.Produce("orders", "a=", "b=", "c=", "d=", "e=", "f=", "g=", "h=", "i=")
	c.Commit("billing", "orders", 0, 0)
	c.Commit("stuck", "orders", 0, 8)
	join(c.User, "stuck", "orders")
	c.Await("status", `group "stuck" commits no progress`)

	// Each broker is the coordinator at some time, and the group loses two more records while each is down.
	lost := func(records int) string { return fmt.Sprintf(`group "billing" has lost %d unread records`, records) }
	c.DeleteRecords("orders", 0, 2)
	posts := []string{"began group-lost-records group billing", "began group-stalled group stuck"}
	r.await(posts...)
	for i, n := range c.Nodes {
		for _, post := range posts {
			awaitCopies(t, strings.TrimPrefix(post, "began "), c.Nodes...)
		}
		others := c.Via(slices.Delete(slices.Clone(c.Nodes), i, i+1)...)
		n.Stop()
		others.Await("status", lost(2+2*i))
		others.DeleteRecords("orders", 0, int64(4+2*i))
		others.Await("status", lost(4+2*i), `group "stuck" commits no progress`)
		c.Start(n)
		c.Run("status --wait=2m")
	}
	fixture.Contains(t, c.Output("why --group billing --interval 100ms"), " 8 unread records of")

	c.Run("groups delete billing")
	r.await("ended group-lost-records group billing")
	fixture.Equal(t, groupWarnings(t, c.User), "group-stalled stuck")

	r.mu.Lock()
	defer r.mu.Unlock()
	ofGroups := slices.DeleteFunc(slices.Clone(r.posts), func(post string) bool { return !strings.Contains(post, " group-") })
	fixture.Equal(t, slices.Sorted(slices.Values(ofGroups)), append(posts, "ended group-lost-records group billing")...)
}

//tier:release runs a cluster to check a report
func TestATailWithoutRecordsIsNoBacklogAndNoLossAfterARestart(t *testing.T) {
	t.Parallel()
	o := observe(t, 1, fastHistory)
	o.CreateTopic("payments", 1, "retention.bytes=100")
	transactor := o.Client(kgo.TransactionalID("payer"))
	for _, outcome := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
		fixture.Check(t, transactor.BeginTransaction())
		o.Send(transactor, "payments", 0, "a=", "b=")
		fixture.Check(t, transactor.EndTransaction(o.Context(), outcome))
	}
	transactor.Close()
	real.Until(t, patience, "the last marker", func() bool {
		_, end, _ := o.Bounds("payments", 0)
		return end == 6
	})
	o.Commit("ledger", "payments", 0, 2)

	o.restart()
	stall(o.User, "first")
	fixture.Equal(t, groupWarnings(t, o.User), "group-stalled first")

	// The consumer asks for the deleted offsets before it finds the new record.
	o.Run("configs alter payments --delete-config retention.bytes --yes")
	o.DeleteRecords("payments", 0, 6)
	o.Produce("payments", "c=")
	ledger := join(o.User, "ledger", "payments")
	fixture.Check(t, ledger.CommitRecords(o.Context(), poll(o.User, ledger, 1)...))
	stall(o.User, "second")
	fixture.Lacks(t, o.Run("events")+o.Run("status"), "unread record")
}

func TestTheResetOfAShareGroupIsRecordedWithItsOldOffsets(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fastHistory)
	c.Run("share-groups create workers --topic jobs -p 1")
	c.Produce("jobs", "a=", "b=", "c=")
	c.Run("groups reset-offsets --topic jobs:0 --to-offset 2 --execute --group workers")
	c.Await("events --group workers", "moved group workers forward, past 2 records (jobs-0 from 0 to 2)")
}
