package loss

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"
)

func rightClock(at time.Time) time.Time { return at }

func TestALossIsSharedAcknowledgedAndPruned(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	log := slog.New(slog.DiscardHandler)
	k, err := keeper.Open(keeper.Options{Logger: log})
	must(err)
	defer k.Close()
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return k.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial})
	must(err)
	must(zk.Start(t.Context()))
	defer zk.Close()
	always := func(znode.Loss) bool { return true }
	finder := New(zk, 1, rightClock, log)
	other := New(zk, 2, rightClock, log)
	id := wire.NewUUID()
	small := wire.TopicPartition{Topic: "small"}

	finder.Note(small, id, 7, Cause{Reason: "a reason"})
	if _, ok := finder.Of(small, id); !ok {
		t.Fatal("a loss does not apply before it is saved")
	}
	for partition := range int32(entriesPerNode + 1) {
		finder.Note(wire.TopicPartition{Topic: "large", Partition: partition}, id, 3, Cause{Reason: "a reboot"})
	}
	finder.Note(small, id, 9, Cause{Reason: "a later reason"})
	// A milder loss hides neither the report of an earlier one nor its effect on transactions.
	finder.Note(small, id, 11, Cause{Reason: "a container's restart", NewMount: true, SparesTransactions: true})
	must(finder.Sync(t.Context()))
	must(other.Sync(t.Context()))
	problems := other.Problems(time.Now(), always)
	if len(problems) != 2 || !strings.Contains(problems[0].Cause, "and 991 more") || !strings.Contains(problems[1].Cause, "a later reason") {
		t.Fatalf(`problems = %+v, want two, with "and 991 more" and "a later reason"`, problems)
	}
	if _, ok := other.Of(small, wire.NewUUID()); ok {
		t.Error("the loss applies to a later topic of the same name")
	}

	partitions, err := other.Acknowledge(t.Context(), "small")
	must(err)
	must(finder.Sync(t.Context()))
	problems = finder.Problems(time.Now(), always)
	if partitions != 1 || len(problems) != 1 || problems[0].Resource.Name != "large" {
		t.Fatalf("%d partitions were acknowledged, which leaves %+v", partitions, problems)
	}
	if entry, _ := other.Of(small, id); entry.LeaderEpoch != 11 || !entry.SparesTransactions {
		t.Errorf("the latest entry of any kind is %+v", entry)
	}
	if entry, _ := finder.Transactions().Of(small, id); entry.LeaderEpoch != 9 {
		t.Errorf("after the acknowledgement, the latest entry is %+v", entry)
	}

	later := time.Now().Add(Retention + time.Minute)
	finder.prune(t.Context(), time.Now(), always)
	finder.prune(t.Context(), later, func(znode.Loss) bool { return false })
	must(finder.Sync(t.Context()))
	if !finder.Transactions().HasTopic("small") || len(finder.Problems(later, always)) > 0 {
		t.Error("an old loss must be kept for a replica that is out of sync, but not reported")
	}
	removal := znode.RemovedReplicaPath(3, id, small.Partition)
	_, _, err = zk.CreateRecursive(t.Context(), removal, []byte(small.Topic), zookeeper.Persistent)
	must(err)
	finder.prune(t.Context(), later, always)
	must(finder.Sync(t.Context()))
	if !finder.Transactions().HasTopic("small") {
		t.Error("an old loss must be kept for a removed replica whose broker has not returned")
	}
	must(zk.Delete(t.Context(), removal, zookeeper.AnyVersion))
	finder.prune(t.Context(), later, always)
	must(finder.Sync(t.Context()))
	if !finder.Transactions().Empty() {
		t.Error("an old loss of a partition in sync was kept")
	}
}

func TestAReportSaysWhetherTransactionsSurvived(t *testing.T) {
	orders := wire.TopicPartition{Topic: "orders"}
	for worse, intact := range map[wire.TopicPartition]bool{
		{Topic: "other"}:                true,
		orders:                          false,
		{Topic: "orders", Partition: 1}: false,
		{Topic: "__transaction_state"}:  false,
	} {
		l := New(nil, 1, rightClock, slog.New(slog.DiscardHandler))
		l.Note(worse, wire.UUID{}, 1, Cause{Reason: "corruption"})
		l.Note(orders, wire.UUID{}, 2, Cause{Reason: "a reboot", SparesTransactions: true})
		cause := l.Problems(time.Now(), func(entry znode.Loss) bool { return entry.Topic == "orders" })[0].Cause
		if !strings.Contains(cause, "may have lost acknowledged records") || strings.Contains(cause, "are intact") != intact {
			t.Errorf("cause after corruption in %v = %q, want a possible loss, and transactions called intact: %t", worse, cause, intact)
		}
	}
}
