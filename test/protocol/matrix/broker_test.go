package matrix

import (
	"crypto/rand"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	patience = time.Minute
	// longTimeout, in ms, does not expire during a run.
	longTimeout = 1_800_000
	// partitions is the size of the topics "left" and "right". One, two or three members share it evenly.
	partitions = 6
)

// Without delays and expiry, an outcome does not depend on time.
var properties = []string{
	"offsets.topic.num.partitions=2",
	"transaction.state.log.num.partitions=1",
	"share.coordinator.state.topic.num.partitions=1",
	"offsets.retention.check.interval.ms=86400000",
	"group.initial.rebalance.delay.ms=0",
	"group.consumer.assignment.interval.ms=0",
	"group.consumer.max.session.timeout.ms=1800000",
	"group.consumer.session.timeout.ms=1800000",
	"group.consumer.max.size=3",
	"group.share.max.session.timeout.ms=1800000",
	"group.share.session.timeout.ms=1800000",
	"group.share.max.record.lock.duration.ms=1800000",
	"group.share.record.lock.duration.ms=1800000",
	"group.share.delivery.count.limit=2",
	"group.share.max.size=3",
	"group.streams.initial.rebalance.delay.ms=0",
	"group.streams.assignment.interval.ms=0",
	"group.streams.max.session.timeout.ms=1800000",
	"group.streams.session.timeout.ms=1800000",
	"group.streams.num.standby.replicas=1",
	"group.streams.max.size=3",
}

// kafkaProperties turn off the delays that only Kafka has.
var kafkaProperties = []string{
	"group.share.assignment.interval.ms=0",
	"group.consumer.assignor.offload.enable=false",
	"group.share.assignor.offload.enable=false",
	"group.streams.assignor.offload.enable=false",
}

// These keep a stall of a busy machine from failing a write, or from fencing Kafka's broker.
const (
	patientWrites = "offsets.commit.timeout.ms=60000"
	patientKRaft  = "broker.session.timeout.ms=600000"
)

// broker is Barnabas or Kafka, with the topics that all cases use. It is immutable.
type broker struct {
	addr  string
	ids   map[string][16]byte
	names map[[16]byte]string
	// groupConfigs make a share group redeliver and drop records as Kafka's defaults do.
	groupConfigs []kmsg.IncrementalAlterConfigsRequestResourceConfig
}

func newBroker(t *testing.T, addr string) *broker {
	b := &broker{addr: addr, ids: map[string][16]byte{"absent": {1}}, names: map[[16]byte]string{}}
	for topic, size := range map[string]int32{"left": partitions, "right": partitions, "queue": 1} {
		raw.CreateTopic(t, addr, topic, size)
		real.Until(t, patience, topic+" has an id", func() bool {
			b.ids[topic] = raw.TopicID(t, addr, topic)
			return b.ids[topic] != [16]byte{}
		})
		b.names[b.ids[topic]] = topic
	}
	// These groups lie in different partitions of __consumer_offsets.
	raw.Coordinated(t, addr, "a")
	raw.Coordinated(t, addr, "b")
	raw.TransactionsCoordinated(t, addr, "a")

	// The queue has the offsets 0 to 11, in three batches.
	producer := fixture.UserOf(t, addr).Client(kgo.ManualFlushing())
	for range 3 {
		result := kgo.AbortingFirstErrPromise(producer)
		for range 4 {
			producer.Produce(t.Context(), &kgo.Record{Topic: "queue"}, result.Promise())
		}
		fixture.Check(t, producer.Flush(t.Context()))
		fixture.Check(t, result.Err())
	}
	// The first share group creates the topic of the share coordinators, which no case should meet.
	stable("a:share")(b.newWorker(t).newGroup())
	return b
}

// worker plays one case at a time. One goroutine owns it, with its groups and their clients.
type worker struct {
	*broker
	t    *testing.T
	conn *raw.Conn
}

func (b *broker) newWorker(t *testing.T) *worker {
	return &worker{broker: b, t: t, conn: raw.Dial(t, b.addr)}
}

func (w *worker) newGroup() *group {
	return &group{worker: w, id: rand.Text()}
}

func (w *worker) until(what string, done func() bool) {
	w.t.Helper()
	real.Until(w.t, patience, what, done)
}

// ask sends a request whose response does not wait for other members.
func ask[R kmsg.Response](g *group, r kmsg.Request) R {
	g.t.Helper()
	return raw.Do[R](g.conn, r)
}

func codeName(code int16) string {
	if code == 0 {
		return "ok"
	}
	return wire.Code(code).String()
}
