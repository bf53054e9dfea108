//go:build bench

package bench

import (
	"fmt"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	transactingProducers = 4
	transactingRound     = 4 * time.Second // two cuts
)

// transacting is what the transactions in one topic cost their cluster. Each series has a figure for each round.
type transacting struct {
	topic     string
	link      string // the options of the topic's link, if it has one
	producers []*kgo.Client

	perSecond, cpuMillis, fsyncs series
}

// TestMirrorBesideTransactions measures what a default link costs the transactions of a source with three nodes.
// The topics take turns, and each link is paused during the others' rounds. The source then takes no cuts for it.
func TestMirrorBesideTransactions(t *testing.T) {
	source, standby := fixture.Start(t, 3), fixture.Start(t, 1)
	alone := &transacting{topic: "alone"}
	plain := &transacting{topic: "plain", link: "--topics plain --without-cuts"}
	byDefault := &transacting{topic: "default", link: "--topics default"}
	all := []*transacting{alone, plain, byDefault}
	for _, x := range all {
		source.Run("topics --create --partitions 2 --replication-factor 3 --topic " + x.topic)
		for i := range transactingProducers {
			x.producers = append(x.producers, source.Client(kgo.TransactionalID(fmt.Sprint(x.topic, i)), kgo.ProducerLinger(0)))
		}
		x.transact(t, time.Second) // this also finds the coordinators
		if x.link != "" {
			standby.Run(fmt.Sprintf("mirror create --name %s --source %s %s", x.topic, source.Bootstrap, x.link))
			standby.Run("mirror pause --name " + x.topic)
		}
	}

	for round := range rounds {
		for i := range all {
			all[(round+i)%len(all)].measure(t, source, standby)
		}
	}

	for _, x := range all {
		t.Logf("%s: %s transactions/s, each with %s ms of the source's CPU time and %s fsyncs", x.topic, x.perSecond, x.cpuMillis, x.fsyncs)
	}
	rate := byDefault.perSecond.median()
	t.Logf("a default link keeps %.2f of the rate without a link, and %.2f of that without cuts; goal at least 0.9",
		rate/alone.perSecond.median(), rate/plain.perSecond.median())
}

func (x *transacting) measure(t *testing.T, source, standby *fixture.Cluster) {
	if x.link != "" {
		standby.Run("mirror resume --name " + x.topic)
		defer standby.Run("mirror pause --name " + x.topic)
	}
	x.transact(t, 2*time.Second) // until the link asks for cuts again, or the last one's request is served

	cpuBefore, fsyncsBefore := workOf(source)
	began := time.Now()
	count := x.transact(t, transactingRound)
	x.perSecond = append(x.perSecond, count/time.Since(began).Seconds())

	cpu, fsyncs := workOf(source)
	x.cpuMillis = append(x.cpuMillis, (cpu-cpuBefore)*1000/count)
	x.fsyncs = append(x.fsyncs, (fsyncs-fsyncsBefore)/count)
}

// transact has each producer commit a record in both partitions again and again, and returns the number of commits.
func (x *transacting) transact(t *testing.T, duration time.Duration) float64 {
	var count atomic.Int64
	var producing sync.WaitGroup
	deadline := time.Now().Add(duration)
	for _, k := range x.producers {
		producing.Go(func() {
			for time.Now().Before(deadline) {
				err := k.BeginTransaction()
				if err == nil {
					err = k.ProduceSync(t.Context(), &kgo.Record{Topic: x.topic}, &kgo.Record{Topic: x.topic, Partition: 1}).FirstErr()
				}
				if err == nil {
					err = k.EndTransaction(t.Context(), kgo.TryCommit)
				}
				if err != nil {
					t.Errorf("a transaction in %s failed: %v", x.topic, err)
					return
				}
				count.Add(1)
			}
		})
	}
	producing.Wait()
	return float64(count.Load())
}

var fsyncCount = regexp.MustCompile(`(?m)^barnabas_log_flush_duration_seconds_count\S* (\S+)$`)

// workOf returns the CPU seconds that a cluster's nodes have used, and the fsyncs of their log directories.
func workOf(c *fixture.Cluster) (cpu, fsyncs float64) {
	for _, n := range c.Nodes {
		cpu += cpuSeconds(n.PID())
		for _, match := range fsyncCount.FindAllStringSubmatch(n.Page("/metrics"), -1) {
			count, err := strconv.ParseFloat(match[1], 64)
			fixture.Check(c.T(), err)
			fsyncs += count
		}
	}
	return cpu, fsyncs
}
