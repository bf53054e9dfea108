//go:build interop

package safeguards

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/load"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestMain(m *testing.M) { real.Main(m) }

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

var quick = []string{
	"controlled.shutdown.retry.backoff.ms=100",
	"log.cleaner.backoff.ms=50", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "replica.fetch.wait.max.ms=50",
	"offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1", "group.min.session.timeout.ms=100", "auto.leader.rebalance.enable=false",
	"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
}

// cluster is brokers 1 to n. Broker 1 is the controller, coordinates all transactions
// and stays up.
type cluster struct {
	t         *testing.T
	zookeeper string
	addr      string // of broker 1
	brokers   map[int]*real.BarnabasBroker
	admin     *load.Admin
}

func startCluster(t *testing.T, n int, properties ...string) *cluster {
	t.Helper()
	first := real.Barnabas(t, 1, slices.Concat(quick, properties)...)
	c := &cluster{t: t, zookeeper: first.Keeper, addr: first.Addr, brokers: map[int]*real.BarnabasBroker{1: first}, admin: load.NewAdmin(t, []string{first.Addr})}
	_, _, err := c.client(kgo.TransactionalID("first")).ProducerID(deadline(t))
	must(t, err)
	for id := 2; id <= n; id++ {
		c.brokers[id] = real.Barnabas(t, id, slices.Concat(quick, properties, []string{"zookeeper.connect=" + c.zookeeper})...)
	}
	return c
}

func (c *cluster) client(opts ...kgo.Opt) *kgo.Client {
	c.t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.addr), kgo.MetadataMinAge(20*time.Millisecond), kgo.AlwaysRetryEOF(), kgo.UnknownTopicRetries(-1),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }), kgo.RequestRetries(1000),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	must(c.t, err)
	c.t.Cleanup(client.Close)
	return client
}

// createTopic creates one partition; configs are name=value.
func (c *cluster) createTopic(topic string, replicas []int32, configs ...string) {
	c.t.Helper()
	values := map[string]*string{}
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		values[name] = &value
	}
	load.CreateTopic(c.t, c.admin, topic, 1, replicas, values)
	c.untilISR(topic, replicas[0], len(replicas))
}

func (c *cluster) untilISR(topic string, leader int32, size int) {
	c.t.Helper()
	load.UntilEach(c.t, c.admin, 0, topic, 1, "the expected leader and ISR", func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader == leader && len(p.ISR) == size })
}

// wantCommitted checks a group's offset of partition 0. The client does not retry a FindCoordinator
// that fails because a broker that has just started has no metadata yet.
func (c *cluster) wantCommitted(group, topic string, want int64) {
	c.t.Helper()
	admin := kadm.NewClient(c.client())
	var fetched kadm.OffsetResponses
	var err error
	real.Until(c.t, time.Minute, "the coordinator of "+group+" is available", func() bool {
		fetched, err = admin.FetchOffsets(deadline(c.t), group)
		return !errors.Is(err, kerr.CoordinatorNotAvailable)
	})
	if o, _ := fetched.Lookup(topic, 0); err != nil || o.At != want {
		c.t.Errorf("%s: fetched %+v, %v; want offset %d", group, o, err, want)
	}
}

func (c *cluster) produce(client *kgo.Client, records ...*kgo.Record) {
	c.t.Helper()
	must(c.t, client.ProduceSync(deadline(c.t), records...).FirstErr())
}

// readCommitted returns all records that a read_committed consumer sees.
func (c *cluster) readCommitted(topic string) (records []*kgo.Record) {
	c.t.Helper()
	client := c.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	last := &kgo.Record{Topic: topic, Key: []byte("last"), Value: []byte("last")}
	c.produce(client, last)
	for ctx := deadline(c.t); ; must(c.t, ctx.Err()) {
		for _, r := range client.PollFetches(ctx).Records() {
			if r.Offset == last.Offset {
				return records
			}
			records = append(records, r)
		}
	}
}

func barnabas(t *testing.T, args ...string) string {
	t.Helper()
	return real.Run(t, 2*time.Minute, exec.Command(real.Binary(t), args...))
}

// rejected runs a command that must fail with a message.
func rejected(t *testing.T, message string, args ...string) {
	t.Helper()
	out, errOut, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), args...))
	if err == nil || !strings.Contains(out+errOut, message) {
		t.Fatalf("%v: %v, want a failure with %q:\n%s%s", args, err, message, out, errOut)
	}
}

func (c *cluster) untilWhy(topic, want string) {
	c.t.Helper()
	real.Until(c.t, time.Minute, "why says "+want, func() bool {
		return strings.Contains(barnabas(c.t, "why", topic, "--bootstrap-server", c.addr), want)
	})
}

// untilLogged waits for one line that contains all parts.
func untilLogged(t *testing.T, b *real.BarnabasBroker, parts ...string) {
	t.Helper()
	real.Until(t, time.Minute, "a log line with "+strings.Join(parts, " and "), func() bool {
		for line := range strings.Lines(b.Output()) {
			if !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(line, part) }) {
				return true
			}
		}
		return false
	})
}
