//go:build interop && release

package mirror

import (
	"context"
	"encoding/json"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A transactional producer writes 5 MB/s to four partitions, and the source takes a cut every two seconds.
func TestTheRecoveryPointStaysYoungUnderLoad(t *testing.T) {
	const (
		recordSize = 1000
		perSecond  = 5000
		samples    = 20
	)
	primary := fixture.Start(t, 1, fixture.With("mirror.cut.interval.ms=2000"))
	standby := fixture.Start(t, 1)
	primary.Run("topics --create --topic t --partitions 4")
	standby.Run("mirror create --consistent --name t --topics t --source " + primary.Bootstrap)
	standby.Await("mirror status", "The recovery point is")

	producer := primary.Client(kgo.TransactionalID("load"))
	ctx, stop := context.WithCancel(t.Context())
	var producing sync.WaitGroup
	defer producing.Wait()
	defer stop()
	var written atomic.Int64
	began := time.Now()
	producing.Go(func() {
		value := make([]byte, recordSize)
		for ticks := time.Tick(100 * time.Millisecond); ctx.Err() == nil; <-ticks {
			records := make([]*kgo.Record, int64(time.Since(began).Seconds()*perSecond)-written.Load())
			for i := range records {
				records[i] = &kgo.Record{Topic: "t", Partition: int32(i % 4), Value: value}
			}
			err := producer.BeginTransaction()
			if err == nil {
				err = producer.ProduceSync(t.Context(), records...).FirstErr()
			}
			if err == nil {
				err = producer.EndTransaction(t.Context(), kgo.TryCommit)
			}
			if err != nil {
				t.Error(err)
				return
			}
			written.Add(int64(len(records)))
		}
	})
	var ages []float64
	for ticks := time.Tick(1100 * time.Millisecond); len(ages) < samples; <-ticks {
		var status struct {
			Links []struct {
				Point struct {
					Age float64 `json:"age_seconds"`
				} `json:"recovery_point"`
			}
		}
		fixture.Check(t, json.Unmarshal([]byte(standby.Run("mirror status --output json")), &status))
		ages = append(ages, status.Links[0].Point.Age)
	}
	rate := float64(written.Load()) * recordSize / 1e6 / time.Since(began).Seconds()
	slices.Sort(ages)
	t.Logf("at %.1f MB/s, the recovery point's age has a median of %.1f s and a maximum of %.1f s", rate, ages[samples/2], ages[samples-1])
	if rate < 4.5 || ages[0] <= 0 || ages[samples-1] >= 10 {
		t.Errorf("the goal is under 10 s at 5 MB/s; the ages were %v", ages)
	}
}
