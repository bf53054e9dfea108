package markers

import (
	"context"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/wire"
)

func TestStuckMarkerBacksOffWithoutDelayingOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log strings.Builder
		writes, stuck, done := 0, make(chan struct{}), make(chan string, 1)
		w := New(Options{
			BrokerID: 1,
			Leader:   func(wire.TopicPartition) (int32, bool) { return 1, true },
			Write: func(_ context.Context, _ int32, ends []End) (codes [][]wire.Code, _ error) {
				for _, e := range ends {
					code := wire.None
					if e.Partitions[0].Topic == "stuck" {
						code = wire.NotEnoughReplicas
					}
					codes = append(codes, []wire.Code{code})
				}
				if writes++; writes == 20 {
					close(stuck)
				}
				return codes, nil
			},
			Done:  func(_ int32, id string, _ coordinator.Producer) { done <- id },
			Pause: 10 * time.Millisecond, Logger: slog.New(slog.NewTextHandler(&log, nil)),
		})
		send := func(id string) time.Time {
			w.Send(0, txn.Send{TransactionalID: id, Partitions: []wire.TopicPartition{{Topic: id}}})
			return time.Now()
		}
		began := send("stuck")
		if <-stuck; time.Since(began) < 5*time.Second {
			t.Errorf("20 attempts took %v, want at least 5s", time.Since(began))
		}
		began = send("healthy")
		if id := <-done; id != "healthy" || time.Since(began) > 10*time.Millisecond {
			t.Errorf(`%s completed after %v, want "healthy" within 10ms`, id, time.Since(began))
		}
		if w.Close(); strings.Count(log.String(), "stuck-0") != 1 {
			t.Errorf("want one warning that names the partition:\n%s", &log)
		}
	})
}

func TestANewCoordinatorSendsNoMarkerToItsDeadPredecessor(t *testing.T) {
	const dead, self, timeout = 1, 2, 30 * time.Second
	synctest.Test(t, func(t *testing.T) {
		began, done := time.Now(), make(chan struct{})
		w := New(Options{
			BrokerID: self,
			Leader: func(wire.TopicPartition) (int32, bool) {
				if time.Since(began) < time.Millisecond { // UpdateMetadata has yet to arrive
					return dead, true
				}
				return self, true
			},
			Write: func(_ context.Context, broker int32, _ []End) ([][]wire.Code, error) {
				if broker == dead {
					<-time.After(timeout)
					return nil, context.DeadlineExceeded
				}
				return [][]wire.Code{{wire.None}}, nil
			},
			Done:  func(int32, string, coordinator.Producer) { close(done) },
			Pause: 10 * time.Millisecond, Logger: slog.New(slog.DiscardHandler),
		})
		defer w.Close()
		w.Send(0, txn.Send{TransactionalID: "prepared", Partitions: []wire.TopicPartition{{Topic: "orders"}}})
		if <-done; time.Since(began) > time.Second {
			t.Errorf("the transaction completed after %v", time.Since(began))
		}
	})
}
