package transactions

import (
	"context"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/memlog"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// silentPeers are brokers that never respond.
type silentPeers struct{}

func (silentPeers) VerifyTransaction(ctx context.Context, _ int32, _ Verification) ([]wire.Code, error) {
	<-ctx.Done()
	return nil, ctx.Err()
}

// stalledCoordinator returns the Verifier of a broker. Broker 1 coordinates the transactional id
// "id", which has the producer id 1, and its log is no longer replicated.
func stalledCoordinator(t *testing.T, broker int32) *Verifier {
	c, err := config.NewBroker(nil)
	if err != nil {
		t.Fatal(err)
	}
	o := VerifierOptions{
		BrokerID: broker, Config: config.NewDynamic(c), Metadata: metadata.New(),
		Peers: silentPeers{}, Tasks: service.NewTasks(), Logger: slog.New(slog.DiscardHandler),
	}
	o.Metadata.Update(&kmsg.UpdateMetadataRequest{Version: 8, TopicStates: []kmsg.UpdateMetadataRequestTopicState{
		{Topic: topicname.Transactions, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{Leader: 1}}},
	}})
	o.Transactions = coordinator.New(coordinator.Options[*txn.Machine]{
		Topic: topicname.Transactions, Logger: o.Logger, Perform: func(int32, any) {},
		New: func(_, epoch int32) *txn.Machine {
			return txn.New(txn.Config{IDExpiration: time.Hour, IDCheck: time.Hour}, epoch)
		},
	})
	t.Cleanup(o.Transactions.Close)
	o.Coordinators = routing.NewCoordinators(routing.CoordinatorOptions{Config: o.Config, Metadata: o.Metadata, Transactions: o.Transactions})
	var log memlog.Partition
	o.Transactions.Elected(0, log.Lead())
	synctest.Wait()
	_, code := routing.Await(t.Context(), func(c coordinator.Caller) {
		o.Coordinators.AtTransaction("id", c, func(m *txn.Machine, now time.Time, out *coordinator.Effects) {
			m.Init(txn.Init{TransactionalID: "id", Timeout: 60000, Known: coordinator.Producer{ID: -1, Epoch: -1}, Fresh: 1}, c, now, out)
		})
	})
	if code != wire.None {
		t.Fatalf("code of initializing the producer = %v, want NONE", code)
	}
	log.Hold(true)
	return NewVerifier(o)
}

// Shutdown waits for the goroutine on which a producer's transaction is verified.
func TestCloseEndsTheWaitForATransactionCoordinator(t *testing.T) {
	for where, broker := range map[string]int32{"local": 1, "remote": 2} {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := stalledCoordinator(t, broker)
				consult := v.addToTransaction
				if where == "remote" {
					consult = v.askVerification
				}
				began := time.Now()
				time.AfterFunc(time.Second, v.o.Tasks.Close)
				codes := consult(Verification{"id", coordinator.Producer{ID: 1}, []wire.TopicPartition{{Topic: "t"}}, true})
				if waited := time.Since(began); waited != time.Second || CodeForProducer(codes[0], true) != wire.NotEnoughReplicas {
					t.Errorf("%v after %v; want a retriable error after a second", codes, waited)
				}
			})
		})
	}
}
