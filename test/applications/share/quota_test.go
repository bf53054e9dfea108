//go:build interop

package share

import (
	"strings"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Brokers and clients are all anonymous. At a byte a second, a throttle shows what was charged to that user.
//
//tier:release runs a cluster for a rarer case
func TestDeadLettersAreNotChargedToAQuota(t *testing.T) {
	t.Parallel()
	c := barnabastest.Start(t, barnabastest.WithBrokers(2), barnabastest.WithTopic("jobs", 2), barnabastest.WithProperty("num.partitions", "1"),
		barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"), barnabastest.WithProperty("auto.create.topics.enable", "false"),
		barnabastest.WithProperty("errors.deadletterqueue.auto.create.topics.enable", "true"))
	addrs := strings.Join(c.Addrs(), ",")
	client := connect(t, addrs)
	for partition := range int32(2) {
		produce(t, addrs, "jobs", partition, 0, 1)
	}

	// Brokers apply changes in order, so the quota precedes the group's settings.
	_, err := kadm.NewClient(client).AlterClientQuotas(bounded(t), []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user"}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
	}})
	fixture.Check(t, err)
	configure(t, addrs, "workers", longLock, earliest, "errors.deadletterqueue.topic.name=dlq.workers")

	newMember(t, coordinatorOf(t, c.Addrs()[0], "workers"), "workers", "a", "jobs").join()
	for partition := range int32(2) {
		m := newMember(t, c.Addrs()[c.Leader("jobs", int(partition))], "workers", "a", "jobs")
		m.partition = partition
		expect(t, m.fetch(1), "0-0×1")
		expect(t, m.acknowledge(acks(0, 0, reject)), "ok")
	}
	real.Until(t, patience, "the dead letters are written", func() bool {
		ends, _ := kadm.NewClient(client).ListEndOffsets(bounded(t), "dlq.workers")
		return ends["dlq.workers"][0].Offset == 2
	})

	// A broker's client id does not exempt a client.
	namesake := connect(t, addrs, kgo.ClientID("broker-1-dead-letters"))
	for _, broker := range namesake.SeedBrokers() {
		response, err := broker.Request(bounded(t), raw.ProduceRequest(9, 1, "absent", 0, nil))
		fixture.Check(t, err)
		throttle := time.Duration(response.(*kmsg.ProduceResponse).ThrottleMillis) * time.Millisecond
		if throttle == 0 || throttle > 100*time.Second {
			t.Errorf("throttle = %v, want that of this request alone, which has under 100 bytes", throttle)
		}
	}
}
