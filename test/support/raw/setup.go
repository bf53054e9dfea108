package raw

import (
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// likeKafka3 starts Barnabas without the group protocols of Kafka 4, which change some
// responses about classic groups too. test/protocol/kafka4 compares those.
func likeKafka3(t *testing.T, properties []string) string {
	return real.Barnabas(t, 1, append([]string{"group.coordinator.rebalance.protocols=classic"}, properties...)...).Addr
}

// OnBoth asks the same of Barnabas and of Apache Kafka 3.9.1. Properties are
// name=value.
func OnBoth(t *testing.T, f func(t *testing.T, addr string), properties ...string) {
	t.Run("barnabas", func(t *testing.T) { f(t, likeKafka3(t, properties)) })
	t.Run("kafka-3.9.1", func(t *testing.T) {
		addr, _ := real.SharedKafka(t, "3.9.1", properties...)
		f(t, addr)
	})
}

// Compare plays a script on Barnabas, and expects the responses that Kafka 3.9.1 gave in the
// recording of this name; see real.Recorded. The script returns what it sent and received,
// one response for each request, without anything that differs from run to run.
func Compare(t *testing.T, name string, script func(t *testing.T, addr string) (requests, responses []string),
	properties ...string) {
	t.Helper()
	requests, ours := script(t, likeKafka3(t, properties))
	theirs := real.Recorded(t, name, slices.Concat(properties, requests), func() []string {
		addr, _ := real.SharedKafka(t, "3.9.1", append([]string{"inter.broker.protocol.version=3.9"}, properties...)...)
		_, responses := script(t, addr)
		return responses
	})
	if len(ours) != len(theirs) || len(ours) == 0 {
		t.Errorf("%d responses, and %d of Kafka", len(ours), len(theirs))
	}
	for i := range min(len(ours), len(theirs)) {
		if ours[i] != theirs[i] {
			t.Errorf("%.400s\nBarnabas:\n%.2000s\nKafka:\n%.2000s", requests[i], ours[i], theirs[i])
		}
	}
}

// Case runs a test that states its own expectations on Barnabas. make test-release also
// checks the expectations against Kafka, which no change to Barnabas can affect.
func Case(t *testing.T, f func(t *testing.T, addr string), properties ...string) {
	if load.EveryVariant() {
		OnBoth(t, f, properties...)
		return
	}
	t.Run("barnabas", func(t *testing.T) { f(t, real.Barnabas(t, 1, properties...).Addr) })
}

// CurrentCase is Case for behavior that Kafka has only without ZooKeeper. make test-release
// checks it against Kafka 4.4.0.
func CurrentCase(t *testing.T, f func(t *testing.T, addr string), properties ...string) {
	t.Run("barnabas", func(t *testing.T) { f(t, real.Barnabas(t, 1, properties...).Addr) })
	if load.EveryVariant() {
		t.Run("kafka-4.4.0", func(t *testing.T) { f(t, real.KRaft(t, properties...).Addr) })
	}
}

var topics atomic.Int32

// NewTopic makes a topic with a name of its own and one replica.
func NewTopic(t testing.TB, addr string, partitions int32) string {
	t.Helper()
	name := fmt.Sprintf("topic-%d", topics.Add(1))
	CreateTopic(t, addr, name, partitions)
	return name
}

// CreateTopic makes a topic with one replica.
func CreateTopic(t testing.TB, addr, name string, partitions int32) {
	t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version, r.TimeoutMillis = 5, 30000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, partitions, 1
	r.Topics = append(r.Topics, topic)
	if code := Do[*kmsg.CreateTopicsResponse](Dial(t, addr), r).Topics[0].ErrorCode; code != 0 {
		t.Fatalf("creating topic %s: error code = %d, want 0", name, code)
	}
}

// Coordinated waits until a group has a coordinator that serves.
func Coordinated(t testing.TB, addr, group string) {
	t.Helper()
	coordinated(t, addr, group, 0, func(c *Conn) bool {
		h := kmsg.NewPtrHeartbeatRequest()
		h.Group, h.MemberID = group, "nobody"
		return Do[*kmsg.HeartbeatResponse](c, h).ErrorCode == 25
	})
}

// TransactionsCoordinated is Coordinated for a transactional id.
func TransactionsCoordinated(t testing.TB, addr, id string) {
	t.Helper()
	coordinated(t, addr, id, 1, func(c *Conn) bool {
		e := kmsg.NewPtrEndTxnRequest()
		e.Version, e.TransactionalID, e.ProducerID = 2, id, 1<<40
		return Do[*kmsg.EndTxnResponse](c, e).ErrorCode == 49
	})
}

func coordinated(t testing.TB, addr, key string, kind int8, serves func(*Conn) bool) {
	t.Helper()
	c := Dial(t, addr)
	real.Until(t, time.Minute, "a coordinator of "+key, func() bool {
		r := kmsg.NewPtrFindCoordinatorRequest()
		r.Version, r.CoordinatorKey, r.CoordinatorType = 2, key, kind
		return Do[*kmsg.FindCoordinatorResponse](c, r).ErrorCode == 0 && serves(c)
	})
}

// TopicID returns the id of an existing topic.
func TopicID(t testing.TB, addr, topic string) [16]byte {
	t.Helper()
	r := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return Ask[*kmsg.MetadataResponse](t, addr, r).Topics[0].TopicID
}
