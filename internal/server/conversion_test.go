package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/service/limits"
	"barnabas/internal/sys/admission"
	"barnabas/test/support/race"
)

func TestStreamedConversionEqualsWholeConversion(t *testing.T) {
	memory := map[string]int64{"cached": admission.Unlimited, "partly cached": 8 << 20, "recomputed": 1}
	for _, name := range race.Sample([]string{"cached", "partly cached", "recomputed"}, []string{"partly cached"}) {
		t.Run(name, func(t *testing.T) {
			budgets := admission.New(slog.New(slog.DiscardHandler))
			h := start(t, func(o *Options) {
				o.Broker.Limits = limits.New(limits.Options{Admission: budgets, MemoryLimit: memory[name]})
			})
			id, c := h.topic("t", 1), h.dial()
			random := rand.New(rand.NewPCG(1, 2))
			for _, records := range []int{3, 500, 8000, 1} { // batches below and above the window
				for _, codec := range []record.Codec{record.None, record.Gzip, record.Snappy, record.LZ4} {
					values := make([]string, records)
					for i := range values {
						values[i] = fmt.Sprint(random.Uint64())
					}
					equal(t, "produce", c.produce(9, "t", 0, 1, set(codec, values...)).ErrorCode, 0)
				}
			}
			for _, size := range []int32{1 << 20, 400_000} { // the second ends inside a batch
				r := fetchRequest("t", id, 0, 1)
				r.Topics[0].Partitions[0].PartitionMaxBytes = size
				want, err := record.ConvertDown(c.fetch(4, r).Topics[0].Partitions[0].RecordBatches, record.ConvertOptions{Magic: 1, FirstOffset: 1})
				if got := c.fetch(3, r).Topics[0].Partitions[0].RecordBatches; err != nil || len(got) < 200_000 || !bytes.Equal(got, want) {
					t.Errorf("%d bytes, want %d; %v", len(got), len(want), err)
				}
				c.send(r, 3) // never read
				c.nc.Close()
				c = h.dial()
			}
			eventually(t, "all is released", func() bool {
				for _, u := range budgets.Usage() {
					if u.Used != 0 {
						return false
					}
				}
				return h.server.Connections() == 1
			})
		})
	}
}
