//go:build linux

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"time"
)

const withMetrics = "Barnabas, http.listen"

// startupSuite starts each system on an empty directory.
var startupSuite = suite{
	systems: func(r *runner) []*system {
		return []*system{r.kafkaSystem(barnabas, brokerOptions{}), r.barnabasWithMetrics(), r.kafkaSystem(kafka3, brokerOptions{}),
			r.kafkaSystem(kafka4, brokerOptions{}), r.nats(false), r.rabbitMQ(rabbitClassic), r.activeMQ(false)}
	},
	workloads: []workload{{name: "startup", budget: 75 * time.Second, rounds: 3, round: startAndIdle}},
}

func (r *runner) barnabasWithMetrics() *system {
	addr := r.newAddr()
	s := r.kafkaSystem(barnabas, brokerOptions{properties: []string{"http.listen=" + addr}})
	s.name, s.httpAddr = withMetrics, addr
	return s
}

func startAndIdle(ctx context.Context, s *system, d time.Duration) (sample, error) {
	defer s.stop()
	if err := s.start(ctx); err != nil {
		return nil, err
	}
	p := s.brokers[0]
	time.Sleep(d)
	got := sample{elapsed: milliseconds(p.startup), resident: p.residentMB()}
	if s.httpAddr == "" {
		return got, nil
	}
	if err := scrape(s); err != nil {
		return nil, err
	}
	time.Sleep(d)
	got[scraped] = p.residentMB()
	before := p.cpu()
	scrapes, err := repeat(d/4, func() (int, error) { return 1, scrape(s) })
	got[scrapeCPU] = milliseconds(p.cpu()-before) / float64(scrapes)
	return got, err
}

func scrape(s *system) error {
	response, err := http.Get("http://" + s.httpAddr + "/metrics")
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("scrape failed: %s", response.Status)
	}
	_, err = io.Copy(io.Discard, response.Body)
	return err
}
