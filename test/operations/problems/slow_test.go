//go:build interop && release

package problems

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

func TestAnUnreconciledTransactionShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 3, fixture.OnDisks(128), unsyncedTransactions, fixture.With(roomyDisk, real.PatientPeers, shortSessions))
	leader := o.Node(1)
	o.run([]problemCase{{
		codes: []string{"producer-unreconciled"}, state: "unavailable", after: "unavailable",
		cause: func(o observer) {
			o.Run("topics create --topic __transaction_state --replica-assignment 2 " +
				"--config cleanup.policy=compact --config min.insync.replicas=1")
			o.Run("topics create --topic orders --replica-assignment 1")
			producer := begin(t, o.User, "orders")
			withoutMarker := sizeOf(t, firstSegment(leader, "orders"))
			commit(t, o.User, producer, "orders")
			leader.Disk.Sync()
			o.LosePower(leader)
			fixture.Check(t, os.Truncate(firstSegment(leader, "orders"), withoutMarker))
			o.Node(2).Kill()
			o.Launch(leader)
		},
	}})
	fixture.Equal(t, o.Read("orders", 0))
}

func TestAHangingTransactionShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	observe(t, 1, fixture.With(roomyDisk, "transaction.partition.verification.enable=false")).run([]problemCase{{
		codes: []string{"transaction-hanging"}, state: "degraded",
		cause: func(o observer) {
			o.Run("topics create --topic orders")
			commit(t, o.User, begin(t, o.User, "orders"), "orders")
			// No coordinator knows this producer.
			request := kmsg.NewPtrTxnOffsetCommitRequest()
			request.TransactionalID = "unknown"
			request.Group = "app"
			request.ProducerID = 9100
			request.Topics = []kmsg.TxnOffsetCommitRequestTopic{
				{Topic: "orders", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1}}},
			}
			client := o.Client(kgo.MaxVersions(kversion.V3_7_0()))
			real.Until(t, patience, "the offset commit", func() bool {
				response, err := request.RequestWith(o.Context(), client)
				return err == nil && response.Topics[0].Partitions[0].ErrorCode == 0
			})
		},
	}})
}

func TestOffsetsThatALinkHoldsBackShowEverywhereAndClear(t *testing.T) {
	t.Parallel()
	source := fixture.Start(t, 1)
	source.Produce("orders", "a=1")
	producer := begin(t, source.User, "orders")
	observe(t, 1, fixture.With(roomyDisk)).run([]problemCase{{
		codes: []string{"mirror-offsets-behind"}, state: "healthy",
		cause: func(o observer) {
			source.Commit("app", "orders", 0, 2)
			o.Run("mirror create --without-cuts --name east --topics orders --source " + source.Bootstrap)
		},
		check: explains("mirror-offsets-behind", "orders-0"),
		cure:  func(observer) { commit(t, source.User, producer, "orders") },
	}})
}

func TestACorruptObjectOfTheBackupShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	var object string
	var intact []byte
	// With this lag the controller reads the objects again about twice a minute.
	observe(t, 1, fixture.With(storeAt(root)...), fixture.With(roomyDisk, "backup.max.lag.ms=3000")).run([]problemCase{{
		codes: []string{"backup-object-corrupt"}, state: "healthy",
		cause: func(o observer) {
			o.Produce("orders", "a=1")
			o.Run("backup now")
			objects, err := filepath.Glob(root + "/barnabas-backup/*/topics/*/*/*/*")
			if err != nil || len(objects) != 1 {
				t.Fatalf("the backup has the objects %v: %v", objects, err)
			}
			o.Produce("orders", "b=2")
			o.DeleteRecords("orders", 0, 1)
			o.Run("backup now")
			object = objects[0]
			intact = read(t, object)
			damaged := slices.Clone(intact)
			damaged[len(damaged)-1] ^= 1
			write(t, object, damaged)
		},
		cure: func(observer) { write(t, object, intact) },
	}})
}

func TestASuspectBrokerShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	o := observe(t, 3, fixture.With(roomyDisk, "zookeeper.session.timeout.ms=120000"))
	var stopped []*fixture.Node
	o.run([]problemCase{{
		codes: []string{"failure-detected"}, state: "degraded",
		cause: func(o observer) {
			stopped = others(o)[:1]
			stopped[0].Kill()
		},
		cure: func(o observer) { o.Start(stopped...) },
	}})
}

func TestAQuorumInOneRackShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	racks := func(_ testing.TB, n *fixture.Node) {
		n.Properties = append(n.Properties, "broker.rack="+"aabc"[n.ID-1:n.ID])
	}
	c := fixture.New(t, 4, racks, fixture.With(roomyDisk, real.PatientPeers))
	real.ListEachOther(c.Node(1).QuorumNode, c.Node(2).QuorumNode, c.Node(3).QuorumNode)
	c.Node(4).Voters = c.Node(1).Voters
	c.Start(c.Nodes[:3]...)
	watch(t, c).run([]problemCase{{
		codes: []string{"quorum-depends-on-rack"}, state: "healthy",
		cause: func(o observer) { o.Start(o.Node(4)) }, // the first in a third rack
		cure: func(o observer) {
			o.Await("metadata-quorum add-controller --controller-id 4", "Added controller 4")
			o.Await("metadata-quorum remove-controller --controller-id 1", "Removed")
		},
	}})
}
