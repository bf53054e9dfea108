//go:build linux

package main

import (
	"context"
	"time"
)

// startupSuite starts each system on an empty directory.
var startupSuite = suite{
	onDemand: true,
	systems: func(r *runner) []*system {
		return []*system{r.kafkaSystem(barnabas, brokerOptions{}), r.kafkaSystem(kafka3, brokerOptions{}),
			r.kafkaSystem(kafka4, brokerOptions{}), r.nats(false), r.rabbitMQ(rabbitClassic), r.activeMQ(false)}
	},
	workloads: []workload{{name: "startup", rounds: 3, round: startAndIdle}},
}

func startAndIdle(ctx context.Context, s *system, d time.Duration) (sample, error) {
	defer s.stop()
	if err := s.start(ctx); err != nil {
		return nil, err
	}

	p := s.brokers[0]
	time.Sleep(d)
	return sample{elapsed: milliseconds(p.startup), resident: p.residentMB()}, nil
}
