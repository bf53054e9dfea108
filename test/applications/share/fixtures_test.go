package share

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// patience is for what takes long on a busy machine only.
const patience = 90 * time.Second

// quickLocks lets groups choose short locks and heartbeats.
var quickLocks = []string{"group.share.min.record.lock.duration.ms=1000", "offsets.topic.num.partitions=2"}

func must[T any](v T, err error) func(*testing.T) T {
	return func(t *testing.T) T {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return v
	}
}

func bounded(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, addr string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	options = append(options, kgo.SeedBrokers(strings.Split(addr, ",")...), kgo.MetadataMinAge(50*time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	client := must(kgo.NewClient(options...))(t)
	t.Cleanup(client.Close)
	return client
}

// produce writes one batch with the values record-from to record-(to-1).
func produce(t *testing.T, addr, topic string, partition int32, from, to int) {
	t.Helper()
	client := connect(t, addr, kgo.ManualFlushing())
	defer client.Close()
	write(t, client, topic, partition, from, to)
}

func write(t *testing.T, client *kgo.Client, topic string, partition int32, from, to int) {
	t.Helper()
	ctx, first := bounded(t), kgo.AbortingFirstErrPromise(client)
	for i := from; i < to; i++ {
		client.Produce(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, "record-", i)}, first.Promise())
	}
	if err := client.Flush(ctx); err != nil || first.Err() != nil {
		t.Fatalf("flush error = %v, produce error = %v; want neither", err, first.Err())
	}
}

// alterConfig applies settings of the form key=value.
func alterConfig(t *testing.T, addr string, kind kmsg.ConfigResourceType, name string, settings ...string) int16 {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	r := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	return raw.Ask[*kmsg.IncrementalAlterConfigsResponse](t, addr, r).Resources[0].ErrorCode
}

// configure sets a group's configs and waits until the brokers apply them, which the lock
// duration in their responses shows.
func configure(t *testing.T, addrs, group string, lockMillis int32, settings ...string) {
	t.Helper()
	all := strings.Split(addrs, ",")
	settings = append(settings, fmt.Sprint("share.record.lock.duration.ms=", lockMillis))
	if code := alterConfig(t, all[0], kmsg.ConfigResourceTypeGroupConfig, group, settings...); code != 0 {
		t.Fatalf("altering %v: error code = %d, want 0", settings, code)
	}
	for _, addr := range all {
		real.Until(t, patience, "the group config applies", func() bool {
			r := &kmsg.ShareFetchRequest{Version: 2, GroupID: &group, MemberID: new("probe")}
			return raw.Ask[*kmsg.ShareFetchResponse](t, addr, r).AcquisitionLockTimeoutMillis == lockMillis
		})
	}
}

// Configs of a group. Kafka needs earliest, and knows no backoff.
const (
	earliest  = "share.auto.offset.reset=earliest"
	latest    = "share.auto.offset.reset=latest"
	noBackoff = "share.redelivery.backoff.ms=0"
	dropsJobs = "errors.deadletterqueue.topic.name="
)

// longLock differs from the default, for configure, and does not expire in a test.
const longLock = 60_000

// lag returns the sum over a group's partitions, or -1 if it is unknown.
func lag(t *testing.T, client *kgo.Client, group string) (sum int64) {
	described, err := kadm.NewClient(client).DescribeShareGroupOffsets(bounded(t), group)
	offsets := described[group].Offsets.Sorted()
	if err != nil || len(offsets) == 0 {
		return -1
	}
	for _, o := range offsets {
		if o.Err != nil || o.Lag < 0 {
			return -1
		}
		sum += o.Lag
	}
	return sum
}

// coordinatorOf returns the address of a group's coordinator.
func coordinatorOf(t *testing.T, addr, group string) string {
	var c *kmsg.FindCoordinatorResponse
	real.Until(t, patience, "the group has a coordinator", func() bool {
		c = raw.Ask[*kmsg.FindCoordinatorResponse](t, addr, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: group})
		return c.ErrorCode == 0
	})
	return fmt.Sprint(c.Host, ":", c.Port)
}

// member speaks the protocol for one topic on one connection.
type member struct {
	t         *testing.T
	conn      *raw.Conn
	group, id string
	topic     string
	topicID   [16]byte
	partition int32

	epoch, sessionEpoch int32
}

func newMember(t *testing.T, addr, group, id, topic string) *member {
	r := &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}
	return &member{t: t, conn: raw.Dial(t, addr), group: group, id: id, topic: topic, topicID: raw.Ask[*kmsg.MetadataResponse](t, addr, r).Topics[0].TopicID}
}

func (m *member) heartbeat(epoch int32, topics ...string) *kmsg.ShareGroupHeartbeatResponse {
	return raw.Do[*kmsg.ShareGroupHeartbeatResponse](m.conn, &kmsg.ShareGroupHeartbeatRequest{
		Version: 1, GroupID: m.group, MemberID: m.id, MemberEpoch: epoch, SubscribedTopicNames: topics,
	})
}

// join sends heartbeats until the member is assigned its partition.
func (m *member) join() *member {
	m.t.Helper()
	real.Until(m.t, patience, m.id+" has an assignment", func() bool {
		r := m.heartbeat(m.epoch, m.topic)
		if r.ErrorCode != 0 {
			return false
		}
		m.epoch = r.MemberEpoch
		return r.Assignment != nil && len(r.Assignment.TopicPartitions) > 0 && len(r.Assignment.TopicPartitions[0].Partitions) > int(m.partition)
	})
	return m
}

type ack = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

// The acknowledge types.
const accept, release, reject, renew = 1, 2, 3, 4

func acks(first, last int64, types ...int8) ack {
	return ack{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// request returns a fetch in record-limit mode.
func (m *member) request(records int32, wait time.Duration, batches ...ack) *kmsg.ShareFetchRequest {
	return &kmsg.ShareFetchRequest{
		Version: 2, GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.sessionEpoch, ShareAcquireMode: 1,
		MaxWaitMillis: int32(wait.Milliseconds()), MinBytes: 1, MaxBytes: 1 << 20, MaxRecords: records, BatchSize: records,
		Topics: []kmsg.ShareFetchRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: m.partition, AcknowledgementBatches: batches}}}},
	}
}

// send returns the response as text: errors if there are any, and first-last×deliveries.
func (m *member) send(r *kmsg.ShareFetchRequest) string {
	response := raw.Do[*kmsg.ShareFetchResponse](m.conn, r)
	if response.ErrorCode != 0 {
		return fmt.Sprint("error ", response.ErrorCode)
	}
	m.sessionEpoch = r.ShareSessionEpoch + 1
	var words []string
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
				words = append(words, fmt.Sprintf("partition error %d, acknowledge error %d", p.ErrorCode, p.AcknowledgeErrorCode))
			}
			for _, a := range p.AcquiredRecords {
				words = append(words, fmt.Sprintf("%d-%d×%d", a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
		}
	}
	return strings.Join(words, " ")
}

// fetch waits for records.
func (m *member) fetch(records int32) (got string) {
	m.t.Helper()
	real.Until(m.t, patience, m.id+" gets records", func() bool {
		got = m.send(m.request(records, time.Second))
		return got != ""
	})
	return got
}

// poll does not wait long.
func (m *member) poll() string { return m.send(m.request(500, 100*time.Millisecond)) }

func (m *member) acknowledgeAt(epoch int32, renews bool, batches ...ack) string {
	p := kmsg.ShareAcknowledgeRequestTopicPartition{Partition: m.partition}
	for _, b := range batches {
		p.AcknowledgementBatches = append(p.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(b))
	}
	response := raw.Do[*kmsg.ShareAcknowledgeResponse](m.conn, &kmsg.ShareAcknowledgeRequest{
		Version: 2, GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: epoch, IsRenewAck: renews,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topicID, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{p}}},
	})
	if response.ErrorCode != 0 {
		return fmt.Sprint("error ", response.ErrorCode)
	}
	m.sessionEpoch = epoch + 1
	if len(response.Topics) > 0 && response.Topics[0].Partitions[0].ErrorCode != 0 {
		return fmt.Sprint("partition error ", response.Topics[0].Partitions[0].ErrorCode)
	}
	return "ok"
}

func (m *member) acknowledge(batches ...ack) string {
	return m.acknowledgeAt(m.sessionEpoch, false, batches...)
}

func expect(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("got %q, want %q", got, want)
	}
}
