//go:build bench

package bench

import (
	"cmp"
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// setting returns a number from the environment, for shorter runs.
func setting(name string, fallback int) int {
	n, _ := strconv.Atoi(os.Getenv(name))
	return cmp.Or(n, fallback)
}

// TestFailoverOfManyPartitions measures how long it takes after kill -9 until each of 10,000 partitions
// accepts acks=all again. Each broker is the victim in turn, and so is the controller.
func TestFailoverOfManyPartitions(t *testing.T) {
	for _, s := range systems {
		t.Run(s.name, func(t *testing.T) {
			deploy(t, s, false).reportFailover("kill", setting("BARNABAS_BENCH_PARTITIONS", 10_000))
		})
	}
}

func (d *deployment) reportFailover(fault string, partitions int) {
	const perTopic = 2500 // Kafka 4 creates fewer than 10,000 partitions in one request
	topics := map[string]int{}
	for left := partitions; left > 0; left -= perTopic {
		topic := fmt.Sprint("times", len(topics))
		topics[topic] = min(left, perTopic)
		spread(d.Cluster, topic, topics[topic])
		awaitWrites(d.Cluster, topic, topics[topic], -1) // the first write creates a log's files
	}
	var times series
	for victim := int32(1); victim <= 3; victim++ {
		began := time.Now()
		heal := d.inject(fault, victim)
		for topic, n := range topics {
			awaitWrites(d.Cluster, topic, n, victim)
		}
		times = append(times, float64(time.Since(began).Milliseconds()))
		heal()
		for topic, n := range topics {
			settle(d.Cluster, topic, n)
		}
	}
	fmt.Printf("%-20s %-8s %6d partitions  %s ms\n", d.name, fault, partitions, times)
}

// awaitWrites returns once each partition has acknowledged a record without the victim.
func awaitWrites(c *fixture.Cluster, topic string, partitions int, victim int32) {
	pending := map[int32]bool{}
	for p := range int32(partitions) {
		pending[p] = true
	}
	for began, pause := time.Now(), time.Tick(10*time.Millisecond); len(pending) > 0; <-pause {
		if time.Since(began) > 2*time.Minute {
			c.T().Fatalf("%d partitions have not recovered", len(pending))
		}
		for _, n := range c.Nodes {
			id := int32(n.ID)
			if id != victim {
				offer(c, id, topic, pending)
			}
		}
	}
}

// offer sends a record for each pending partition to one broker, whether it leads
// them or not, so that no client's metadata refresh is measured. It removes the
// partitions that were acknowledged.
func offer(c *fixture.Cluster, id int32, topic string, pending map[int32]bool) {
	r := kmsg.NewPtrProduceRequest()
	r.Version, r.Acks, r.TimeoutMillis = 10, -1, int32(50+len(pending)/10)
	r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic}}
	for p := range pending {
		r.Topics[0].Partitions = append(r.Topics[0].Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batchOf(100)})
	}
	conn := dial(c, id, time.Minute)
	defer conn.close()
	if conn == nil || len(pending) == 0 {
		return
	}
	response, err := conn.do(r)
	if err != nil {
		return
	}
	for _, t := range response.(*kmsg.ProduceResponse).Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode == 0 {
				delete(pending, p.Partition)
			}
		}
	}
}
