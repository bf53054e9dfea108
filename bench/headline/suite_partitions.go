//go:build linux

package main

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// quietSuite measures the cost of partitions that get few records. It runs only on request.
var quietSuite = suite{
	startup:   30 * time.Second,
	systems:   clusters(0),
	workloads: []workload{{name: "quiet", budget: 900 * time.Second, length: 440, rounds: 1, round: quietPartitions}},
}

// quietPartitions sends each of 3,000 partitions a record every 3 s. The last third of the round is
// idle, so that the CPU includes the last background fsyncs.
func quietPartitions(ctx context.Context, s *system, d time.Duration) (_ sample, err error) {
	const partitions, size, perRequest = 3000, 100, 100
	t, err := createTopic(ctx, s, partitions)
	if err != nil {
		return nil, err
	}
	defer closeInto(ctx, &err, t)
	c := t.client(false, kgo.ProducerLinger(10*time.Millisecond))
	var largest float64
	got, err := s.measure(func() (int, error) {
		began := time.Now()
		n, err := produce(ctx, c, func(i int) *kgo.Record {
			at := time.Duration(i-i%perRequest) * time.Millisecond
			if at > d*2/3 {
				return nil
			}
			time.Sleep(time.Until(began.Add(at)))
			return &kgo.Record{Partition: int32(i % partitions), Value: event(i)[:size]}
		})
		for _, p := range s.brokers {
			largest = max(largest, p.residentMB())
		}
		time.Sleep(d / 3)
		return n, err
	})
	return sample{cpuPerRecord: got[cpuPerRecord], resident: largest}, err
}
