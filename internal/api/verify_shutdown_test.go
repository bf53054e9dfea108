package api

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/producers"
	"barnabas/internal/protocol/wire"
)

// Shutdown waits for the goroutine on which a producer's transaction is verified.
func TestCloseEndsTheWaitForATransactionCoordinator(t *testing.T) {
	for _, where := range []string{"local", "remote"} {
		t.Run(where, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newCoordinators(t)
				c.ProducerIDs = producers.NewIDs(producers.IDOptions{Go: c.Go, Allocate: func(context.Context) (int64, int32, error) { return 1, 1000, nil }})
				producer, _ := c.initProducer(t)
				consult := c.addToTransaction
				c.transactions.Hold(true)
				if where == "remote" {
					consult = c.askVerification
					c.ID = 2
					c.VerifyTransaction = func(ctx context.Context, _ int32, _ Verification) ([]wire.Code, error) {
						<-ctx.Done()
						return nil, ctx.Err()
					}
				}
				began := time.Now()
				time.AfterFunc(time.Second, c.Close)
				codes := consult(Verification{"id", coordinator.Producer{ID: producer}, []wire.TopicPartition{{Topic: "t"}}, true})
				if waited := time.Since(began); waited != time.Second || codeForProducer(codes[0], true) != wire.NotEnoughReplicas {
					t.Errorf("%v after %v; want a retriable error after a second", codes, waited)
				}
			})
		})
	}
}
