//go:build interop

package problems

import (
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// shortSessions shortens the wait of a rebooted node for its old session.
const shortSessions = "zookeeper.session.timeout.ms=6000"

// unsyncedTransactions lets a power loss take markers and the coordinator's records.
var unsyncedTransactions = fixture.With(real.NoFsync, "log.flush.transactions=false")

func sizeOf(t *testing.T, path string) int64 { return int64(len(read(t, path))) }

// begin opens a transaction with one record. The topic is also its transactional id.
func begin(t *testing.T, u fixture.User, topic string) *kgo.Client {
	producer := u.Client(kgo.TransactionalID(topic), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, producer.BeginTransaction())
	u.Send(producer, topic, 0, "key=value")
	return producer
}

// commit returns once the transaction's marker is written.
func commit(t *testing.T, u fixture.User, producer *kgo.Client, topic string) {
	fixture.Check(t, producer.EndTransaction(u.Context(), kgo.TryCommit))
	u.Read(topic, 0)
}

func TestEachProblemOfAPowerLossShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 3, fixture.OnDisks(128), fixture.WithoutFsync, fixture.With(roomyDisk, real.PatientPeers, shortSessions,
		"replica.high.watermark.checkpoint.interval.ms=3600000", "majority.leader.election.wait.ms=1000"))
	o.run([]problemCase{{
		codes: []string{"election-waits"}, state: "unavailable", after: "degraded",
		cause: func(o observer) {
			o.Run("topics create --topic orders --replica-assignment 3:1:2 --config min.insync.replicas=2")
			o.Run("topics create --topic pair --replica-assignment 3:1")
			o.Produce("pair", "kept=")
			o.Produce("orders", "kept=")
			kept := sizeOf(t, firstSegment(o.Node(3), "orders"))
			o.Produce("orders", "late=")
			for _, n := range o.Nodes {
				n.Disk.Sync()
			}
			o.LosePower(o.Nodes...)
			for _, n := range o.Nodes[:2] {
				fixture.Check(t, os.Truncate(firstSegment(n, "orders"), kept))
				o.Launch(n)
			}
			// Two of three replicas elect a leader by themselves, but one of two does not.
			o.Await("status", "orders-0 may have lost acknowledged records")
			o.Produce("orders", "new=")
			o.Await("status", "replicas [1] of pair-0 may lack records, so its election waits for replicas [3]")
		},
	}, {
		codes: []string{"possible-loss"}, state: "degraded", after: "degraded",
		cause: func(o observer) { o.Await("status", "pair-0 may have lost acknowledged records") },
	}, {
		codes: []string{"late-replica-records"}, state: "healthy",
		cause: func(o observer) { o.Start(o.Node(3)) },
		check: func(_ observer, s status) {
			fixture.Contains(t, s.find("late-replica-records").Cause, "broker 3 has set aside offsets 1-1 of orders-0")
		},
	}})
}

//tier:release adds only the reports to a case of test/durability/power
func TestATransactionThatItsCoordinatorForgotShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 1, fixture.OnDisks(64), unsyncedTransactions,
		fixture.With(roomyDisk, shortSessions, "transaction.state.log.num.partitions=1"))
	n := o.Node(1)
	o.run([]problemCase{{
		codes: []string{"transaction-aborted"}, state: "healthy",
		cause: func(o observer) {
			o.Run("topics create --topic orders")
			producer := begin(t, o.User, "orders")
			commit(t, o.User, producer, "orders")
			known := sizeOf(t, firstSegment(n, "__transaction_state"))
			fixture.Check(t, producer.BeginTransaction())
			o.Send(producer, "orders", 0, "key=forgotten")
			producer.Close()
			n.Disk.Sync()
			o.LosePower(n)
			fixture.Check(t, os.Truncate(firstSegment(n, "__transaction_state"), known))
			o.Start(n)
		},
		check: func(o observer, _ status) {
			fixture.Lacks(t, strings.Join(o.Read("orders", 0), " "), "forgotten")
		},
	}})
}
