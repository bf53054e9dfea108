//go:build interop

package cases

import (
	"fmt"
	"os/exec"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

// target is a broker that a case is asked of.
type target struct {
	addr, zk string
	apache   bool
}

var topics atomic.Int32

// oldRecordsStay: many records of the cases have timestamps of long ago, and the
// retention check comes 30 s after a start.
const oldRecordsStay = "log.retention.ms=-1"

// runCase runs a case that states its own expectations on Barnabas. make test-release also
// checks the expectations against Kafka. Properties are name=value.
func runCase(t *testing.T, f func(t *testing.T, to target), properties ...string) {
	onBarnabas(t, f, properties)
	if load.EveryVariant() {
		onKafka(t, f, properties)
	}
}

// onBoth runs a case whose results the test compares between the two brokers.
func onBoth(t *testing.T, f func(t *testing.T, to target), properties ...string) {
	onBarnabas(t, f, properties)
	onKafka(t, f, properties)
}

func onBarnabas(t *testing.T, f func(t *testing.T, to target), properties []string) {
	t.Run("barnabas", func(t *testing.T) {
		b := real.Barnabas(t, 1, append([]string{oldRecordsStay}, properties...)...)
		f(t, target{addr: b.Addr, zk: b.Keeper})
	})
}

func onKafka(t *testing.T, f func(t *testing.T, to target), properties []string) {
	t.Run("kafka-3.9.1", func(t *testing.T) {
		addr, zk := real.SharedKafka(t, "3.9.1", append([]string{oldRecordsStay}, properties...)...)
		f(t, target{addr: addr, zk: zk, apache: true})
	})
}

// newTopic makes a topic of one partition with config name=value pairs and
// returns its name and id once it has a leader.
func newTopic(t *testing.T, to target, config ...string) (string, [16]byte) {
	t.Helper()
	return newTopicNamed(t, to, fmt.Sprintf("topic-%d", topics.Add(1)), config...)
}

func newTopicNamed(t *testing.T, to target, name string, config ...string) (string, [16]byte) {
	t.Helper()
	r := kmsg.NewPtrCreateTopicsRequest()
	r.Version = 7
	r.TimeoutMillis = 30000
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = name, 1, 1
	for i := 0; i+1 < len(config); i += 2 {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: config[i], Value: &config[i+1]})
	}
	r.Topics = append(r.Topics, topic)
	c := raw.Dial(t, to.addr)
	resp := raw.Do[*kmsg.CreateTopicsResponse](c, r)
	if code := resp.Topics[0].ErrorCode; code != 0 {
		t.Fatalf("creating topic %s: error code = %d, want 0", name, code)
	}
	return name, resp.Topics[0].TopicID
}

// batch returns a v2 batch of n records with keys and values of one byte.
func batch(t *testing.T, n int, o record.BatchOptions) record.Batch {
	t.Helper()
	o.LeaderEpoch = -1
	b := record.NewBuilder(o)
	now := time.Now().UnixMilli()
	for i := range n {
		b.Append(now, []byte{'k'}, []byte{byte('a' + i%26)})
	}
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// produce sends a set to partition 0 and returns the partition's response.
func produce(t *testing.T, c *raw.Conn, version int16, topic string, set []byte) kmsg.ProduceResponseTopicPartition {
	t.Helper()
	resp := raw.Do[*kmsg.ProduceResponse](c, produceRequest(version, -1, topic, 0, set))
	return resp.Topics[0].Partitions[0]
}

func produceRequest(version, acks int16, topic string, partition int32, set []byte) *kmsg.ProduceRequest {
	r := raw.ProduceRequest(version, acks, topic, partition, set)
	r.TimeoutMillis = 10_000
	return r
}

// fetchRequest asks for one partition of a topic, by name below v13.
func fetchRequest(version int16, topic string, id [16]byte, partition int32, offset int64) *kmsg.FetchRequest {
	r := kmsg.NewPtrFetchRequest()
	r.Version, r.ReplicaID, r.MaxWaitMillis, r.MinBytes, r.MaxBytes = version, -1, 500, 1, 50<<20
	r.SessionID, r.SessionEpoch = 0, -1
	p := kmsg.NewFetchRequestTopicPartition()
	p.Partition, p.FetchOffset, p.PartitionMaxBytes, p.CurrentLeaderEpoch = partition, offset, 1<<20, -1
	top := kmsg.NewFetchRequestTopic()
	top.Topic, top.TopicID, top.Partitions = topic, id, append(top.Partitions, p)
	r.Topics = append(r.Topics, top)
	return r
}

func fetch(t *testing.T, c *raw.Conn, r *kmsg.FetchRequest) kmsg.FetchResponseTopicPartition {
	t.Helper()
	resp := raw.Do[*kmsg.FetchResponse](c, r)
	if resp.ErrorCode != 0 {
		t.Fatalf("fetch error code = %d, want 0", resp.ErrorCode)
	}
	return resp.Topics[0].Partitions[0]
}

// started is a broker whose listeners a test chose itself.
type started struct {
	*real.Process
	keeper string
}

func start(t *testing.T, properties ...string) started {
	t.Helper()
	dir := t.TempDir()
	s := started{keeper: "127.0.0.1:" + real.FreePort(t)}
	args := []string{"start"}
	for _, p := range append([]string{"broker.id=1", "log.dirs=" + dir + "/data", "keeper.dir=" + dir + "/keeper", "keeper.listen=" + s.keeper}, properties...) {
		args = append(args, "--override", p)
	}
	s.Process = real.Start(t, "barnabas", exec.Command(real.Binary(t), args...))
	return s
}

func portText(port int32) string { return strconv.Itoa(int(port)) }
