//go:build interop

package problems

import (
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/operation/inspect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const partitionsPerTopic = 10

// createPartitions creates unreplicated topics, each of which is a warning on several brokers.
func createPartitions(t testing.TB, c *fixture.Cluster, prefix string, partitions int) {
	admin := c.Admin()
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	var names []string
	for i := range partitions / partitionsPerTopic {
		names = append(names, fmt.Sprint(prefix, i))
	}
	created, err := admin.CreateTopics(c.Context(), partitionsPerTopic, 1, nil, names...)
	fixture.Check(t, err)
	fixture.Check(t, created.Error())
}

// requestCounter leaves out what the client library sends by itself.
type requestCounter struct{ atomic.Int32 }

func (c *requestCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key != int16(kmsg.ApiVersions) && key != int16(kmsg.Metadata) {
		c.Add(1)
	}
}

//tier:release runs a cluster to check a report
func TestTheRequestsOfStatusDoNotGrowWithThePartitions(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(roomyDisk))
	requests := func(partitions int) int32 {
		var counter requestCounter
		client := c.Client(kgo.WithHooks(&counter))
		real.Until(t, patience, "a healthy cluster", func() bool {
			counter.Store(0)
			s, err := inspect.DescribeStatus(c.Context(), client)
			return err == nil && s.State == "healthy" && s.Partitions == partitions
		})
		return counter.Load()
	}
	empty := requests(0)
	createPartitions(t, c, "topic-", 50)
	if got := requests(50); got != empty || got == 0 {
		t.Errorf("%d requests with 50 partitions, and %d with none", got, empty)
	}
}

// BenchmarkStatus times the whole command on three nodes. It should stay below a second.
func BenchmarkStatus(b *testing.B) {
	for _, partitions := range []int{100, 10_000} {
		b.Run(fmt.Sprint("partitions=", partitions), func(b *testing.B) {
			c := fixture.Start(b, 3, fixture.With(roomyDisk, real.PatientPeers))
			const batch = 100
			for i := range partitions / batch {
				createPartitions(b, c, fmt.Sprint("topic-", i, "-"), batch)
			}
			c.Await("status", fmt.Sprintf("healthy: 3 brokers, %d partitions", partitions))
			for b.Loop() {
				c.Run("status")
			}
		})
	}
}
