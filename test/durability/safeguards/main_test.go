//go:build interop

package safeguards

import (
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestMain(m *testing.M) { real.Main(m) }

var quick = []string{
	"controlled.shutdown.retry.backoff.ms=100",
	"log.cleaner.backoff.ms=50", "log.retention.check.interval.ms=100", "log.initial.task.delay.ms=0", "replica.fetch.wait.max.ms=50",
	"offsets.topic.num.partitions=3", "offsets.topic.replication.factor=1", "group.min.session.timeout.ms=100", "auto.leader.rebalance.enable=false",
	"transaction.state.log.num.partitions=1", "transaction.state.log.replication.factor=1", "transaction.state.log.min.isr=1",
}

// quickRetries let clients follow a change of leader at once.
var quickRetries = []kgo.Opt{
	kgo.MetadataMinAge(20 * time.Millisecond), kgo.AlwaysRetryEOF(), kgo.RequestRetries(1000), kgo.ProducerLinger(0),
	kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
}

// startCluster starts brokers 1 to n. Broker 1 is the controller, coordinates all transactions
// and stays up.
func startCluster(t *testing.T, n int, properties ...string) *fixture.Cluster {
	t.Helper()
	return startClusterOn(t, fixture.Embedded, n, properties...)
}

func startClusterOn(t *testing.T, server fixture.ZooKeeper, n int, properties ...string) *fixture.Cluster {
	t.Helper()
	c := fixture.StartOn(t, server, 1, fixture.With(quick...), fixture.With(properties...))
	c.BootstrapFrom(c.Node(1))
	c.User = c.Using(quickRetries...)
	// This creates __transaction_state while no other broker can get it.
	_, _, err := c.Client(kgo.TransactionalID("first")).ProducerID(c.Context())
	fixture.Check(t, err)
	for id := 2; id <= n; id++ {
		c.Add(id)
	}
	return c
}

// wantCommitted checks a group's offset of partition 0. The client does not retry a FindCoordinator
// that fails because a broker that has just started has no metadata yet.
func wantCommitted(c *fixture.Cluster, group, topic string, want int64) {
	c.T().Helper()
	admin := c.Admin()
	var fetched kadm.OffsetResponses
	var err error
	real.Until(c.T(), time.Minute, "the coordinator of "+group+" is available", func() bool {
		fetched, err = admin.FetchOffsets(c.Context(), group)
		return !errors.Is(err, kerr.CoordinatorNotAvailable)
	})
	if o, _ := fetched.Lookup(topic, 0); err != nil || o.At != want {
		c.T().Errorf("%s: fetched %+v, %v; want offset %d", group, o, err, want)
	}
}

// readCommitted returns all records that a read_committed consumer sees.
func readCommitted(c *fixture.Cluster, topic string) (records []*kgo.Record) {
	c.T().Helper()
	client := c.Client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	last := &kgo.Record{Topic: topic, Key: []byte("last"), Value: []byte("last")}
	c.SendRecords(client, last)
	for ctx := c.Context(); ; fixture.Check(c.T(), ctx.Err()) {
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

func untilWhy(c *fixture.Cluster, topic, want string) {
	c.T().Helper()
	real.Until(c.T(), time.Minute, "why says "+want, func() bool {
		return strings.Contains(c.Run("why "+topic), want)
	})
}

// untilLogged waits for one line that contains all parts.
func untilLogged(t testing.TB, b *fixture.Node, parts ...string) {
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
