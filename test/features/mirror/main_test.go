//go:build interop

package mirror

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

const patience = 2 * time.Minute

const encoderSecret = "password.encoder.secret=s"

var small = []string{"offsets.topic.num.partitions=2", "transaction.state.log.num.partitions=1",
	"share.coordinator.state.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0",
	"auto.create.topics.enable=false", "log.cleaner.backoff.ms=100", encoderSecret}

func with(properties ...string) []string { return slices.Concat(small, properties) }

// connect returns a user whose producers compress, as most do.
func connect(t testing.TB, addrs ...string) fixture.User {
	return fixture.UserOf(t, strings.Join(addrs, ",")).Using(kgo.AlwaysRetryEOF(), kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(20*time.Millisecond), kgo.ProducerBatchCompression(kgo.SnappyCompression(), kgo.NoCompression()))
}

func single(t testing.TB, properties ...string) (fixture.User, *fixture.Node) {
	c := fixture.Single(t, with(properties...)...)
	return connect(t, c.Bootstrap), c.Node(1)
}

func three(t testing.TB, properties ...string) (fixture.User, *fixture.Cluster) {
	c := fixture.Start(t, 3, fixture.With(with(properties...)...), fixture.With("default.replication.factor=3", "min.insync.replicas=2"))
	return connect(t, c.Bootstrap), c
}

// awaitSuccess repeats a command until it exits with status 0.
func awaitSuccess(c fixture.User, line string) {
	c.T().Helper()
	c.Eventually(func() error {
		output, status := c.Try(line)
		return expect("the exit status after "+output, status, 0)
	})
}

func expect(what string, got, want any) error {
	if fmt.Sprint(got) != fmt.Sprint(want) {
		return fmt.Errorf("%s: got %v, want %v", what, got, want)
	}
	return nil
}

func contains(text string, parts ...string) error {
	for _, part := range parts {
		if !strings.Contains(text, part) {
			return fmt.Errorf("%q is missing from:\n%.3000s", part, text)
		}
	}
	return nil
}

// createLink creates a link for the topics whose names begin with its own.
func createLink(c fixture.User, name string, source fixture.User, more ...string) string {
	c.T().Helper()
	return c.Succeeds(fmt.Sprintf("mirror create --name %s --topics %[1]s.* --source %s %s",
		name, source.Bootstrap, strings.Join(more, " ")))
}

// followLink is createLink for topics that share their records with the source's.
func followLink(c fixture.User, name string, source fixture.User, more ...string) string {
	c.T().Helper()
	return c.Succeeds(fmt.Sprintf("mirror follow --name %s --topics %[1]s.* --source %s %s",
		name, source.Bootstrap, strings.Join(more, " ")))
}

func promoteLink(c fixture.User, name string, more ...string) string {
	c.T().Helper()
	return c.Succeeds("mirror promote --quiet-period 100ms --timeout 2m --name "+name+" "+strings.Join(more, " "), "writable")
}

// sendBatch writes one batch to partition 0 with a new producer. "k=" is a tombstone.
func sendBatch(c fixture.User, topic, values string) error {
	k := c.Client(kgo.ManualFlushing())
	defer k.Close()
	promise := kgo.AbortingFirstErrPromise(k)
	for text := range strings.FieldsSeq(values) {
		r := &kgo.Record{Topic: topic, Value: []byte(text)}
		if key, value, keyed := strings.Cut(text, "="); keyed {
			if r.Key = []byte(key); value == "" {
				r.Value = nil
			}
		}
		k.Produce(c.Context(), r, promise.Promise())
	}
	return errors.Join(k.Flush(c.Context()), promise.Err())
}

func writeBatches(c fixture.User, topic string, batches ...string) {
	c.T().Helper()
	for _, values := range batches {
		fixture.Check(c.T(), sendBatch(c, topic, values))
	}
}

func expectReadOnly(c fixture.User, topic string) {
	c.T().Helper()
	if err := sendBatch(c, topic, "k=rejected"); !errors.Is(err, kerr.PolicyViolation) {
		c.T().Fatalf("writing to %s: error = %v, want POLICY_VIOLATION", topic, err)
	}
}

// storedLog is a partition as its leader serves it, without leader epochs.
type storedLog struct {
	start, end, stable int64
	batches            []byte
}

func fetchLog(c fixture.User, topic string, partition int32) (l storedLog, err error) {
	if l.start, l.end, err = c.Bounds(topic, partition); err != nil {
		return l, err
	}
	topics, err := c.SharedAdmin().ListTopics(c.Context(), topic)
	for offset := l.start; err == nil && offset < l.end; {
		request, p := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, offset, 1<<20
		request.Topics = []kmsg.FetchRequestTopic{
			{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		response, err := request.RequestWith(c.Context(), c.SharedAdmin().Raw.Broker(int(topics[topic].Partitions[partition].Leader)))
		if err != nil || len(response.Topics) == 0 || len(response.Topics[0].Partitions[0].RecordBatches) == 0 {
			return l, fmt.Errorf("fetching %s at %d: %v %+v", topic, offset, err, response)
		}
		l.stable = response.Topics[0].Partitions[0].LastStableOffset
		for s := record.Split(response.Topics[0].Partitions[0].RecordBatches); s.Next(); {
			if s.Batch().Magic() == 2 {
				s.Batch().SetLeaderEpoch(0)
			}
			l.batches, offset = append(l.batches, s.Batch()...), s.Batch().NextOffset()
		}
	}
	return l, err
}

// awaitEqual waits until the partitions have the same bytes at the same offsets.
func awaitEqual(c, source fixture.User, topic string, partitions int32) {
	c.T().Helper()
	for partition := range partitions {
		c.Eventually(func() error {
			want, sourceErr := fetchLog(source, topic, partition)
			got, err := fetchLog(c, topic, partition)
			return errors.Join(sourceErr, err, expect("equal batches", bytes.Equal(got.batches, want.batches), true),
				expect("offsets of "+topic, []int64{got.start, got.stable, got.end}, []int64{want.start, want.stable, want.end}))
		})
	}
}

// awaitValues waits until partition 0 has these values, committed or not.
func awaitValues(c fixture.User, topic, want string) {
	c.T().Helper()
	c.Eventually(func() error { return expect("records of "+topic, valuesOf(c, topic), want) })
}

func valuesOf(c fixture.User, topic string) string {
	l, err := fetchLog(c, topic, 0)
	var values []string
	for s := record.Split(l.batches); s.Next(); {
		err = errors.Join(err, s.Batch().Each(0, func(r *record.Record) error {
			if !s.Batch().Control() && r.Offset >= l.start {
				values = append(values, cmp.Or(string(r.Value), string(r.Key)+"="))
			}
			return nil
		}))
	}
	if err != nil {
		return err.Error()
	}
	return strings.Join(values, " ")
}

// consumeUntil reads committed values until it has seen last.
func consumeUntil(c fixture.User, last string, options ...kgo.Opt) []string {
	c.T().Helper()
	k, ctx := c.Client(append(options, kgo.FetchIsolationLevel(kgo.ReadCommitted()))...), c.Context()
	defer k.Close()
	var values []string
	for !slices.Contains(values, last) {
		k.PollFetches(ctx).EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
		fixture.Check(c.T(), ctx.Err())
	}
	return values
}

func offsetOf(topic string, at int64) (offsets kadm.Offsets) {
	offsets.Add(kadm.Offset{Topic: topic, At: at, Metadata: "note"})
	return offsets
}

// commit has metadata and a leader epoch, which User.Commit lacks.
func commit(c fixture.User, group, topic string, offset int64) {
	c.T().Helper()
	c.Eventually(func() error { return c.SharedAdmin().CommitAllOffsets(c.Context(), group, offsetOf(topic, offset)) })
}

func trim(c fixture.User, topic string, offset int64) error {
	responses, err := c.SharedAdmin().DeleteRecords(c.Context(), offsetOf(topic, offset))
	return errors.Join(err, responses.Error())
}
