//go:build bench

package bench

import (
	"strconv"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestMirrorBesideTheLastRelease has a link of this tree and one of 0.4.0 take turns at the same backlogs.
func TestMirrorBesideTheLastRelease(t *testing.T) {
	source := fixture.Start(t, 1)
	load.CreateTopic(t, load.NewAdmin(t, []string{source.Bootstrap}), "copied", mirrorPartitions, []int32{1}, nil)
	producer := mirrorClient(t, source.Bootstrap, kgo.DefaultProduceTopic("copied"), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(mirrorBatchSize), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	_, release := real.ReleaseAt(t, real.Release0_4)
	names := []string{"this tree", "0.4.0"}
	links := []*copier{startLink(t, real.Binary(t), source.Bootstrap), startLink(t, release, source.Bootstrap)}
	produceBacklog(t, producer, mirrorPartitions)
	total := int64(mirrorPartitions)
	for _, c := range links {
		c.admin = load.NewAdmin(t, []string{c.destination})
		c.await(t, total)
		c.pause()
	}
	const gigabytes = mirrorBacklog * mirrorRecordSize / 1e9
	var cpu, fetches [2]series
	for round := range rounds + 1 {
		produceBacklog(t, producer, mirrorBacklog)
		total += mirrorBacklog
		source.Commit("reader", "copied", 0, total/mirrorPartitions)
		for _, i := range []int{round % 2, 1 - round%2} { // the first may find the source busier
			c := links[i]
			cpuBefore := c.cpu()
			fetchesBefore := countFetches(t, source.Node(1))
			c.rates = append(c.rates, c.catchUp(t, total))
			cpu[i] = append(cpu[i], (c.cpu()-cpuBefore)/gigabytes)
			fetches[i] = append(fetches[i], (countFetches(t, source.Node(1))-fetchesBefore)/gigabytes)
		}
	}
	for i, c := range links {
		t.Logf("%s: MB/s %s; CPU seconds per GB %s; fetches per GB %s", names[i], c.rates, cpu[i], fetches[i])
	}
}

func countFetches(t *testing.T, n *fixture.Node) float64 {
	_, rest, _ := strings.Cut(n.Page("/metrics"), `barnabas_request_duration_seconds_count{request="FetchConsumer"} `)
	value, _, _ := strings.Cut(rest, "\n")
	count, err := strconv.ParseFloat(value, 64)
	fixture.Check(t, err)
	return count
}
