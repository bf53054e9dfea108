//go:build interop

package kraft

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// clients run from before the import until the end of the test.
type clients struct {
	*testing.T
	scenario
	cluster                   *fixture.Cluster
	secured                   []string // the listeners with SCRAM
	ctx                       context.Context
	offline                   atomic.Bool // no new connection succeeds
	root                      *kgo.Client
	admin                     *kadm.Client
	idempotent, transactional *kgo.Client
	token                     scram.Auth
	groups                    map[string]*kgo.Client
	written                   []string // to app-events, and not yet consumed
	count                     int
}

var alice = scram.Auth{User: "alice", Pass: "secret"}

func (c *clients) connect(seeds []string, options ...kgo.Opt) *kgo.Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		if c.offline.Load() {
			return nil, &net.OpError{Op: "dial", Err: errors.New("offline")}
		}
		return new(net.Dialer).DialContext(ctx, network, address)
	}
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(seeds...), kgo.Dialer(dial), kgo.WithContext(c.ctx),
		kgo.MetadataMinAge(250 * time.Millisecond), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1), kgo.RetryTimeout(patience), kgo.RequestTimeoutOverhead(time.Minute)}, options...)...)
	fixture.Check(c, err)
	c.Cleanup(client.Close)
	return client
}

func (c *clients) login(user scram.Auth, options ...kgo.Opt) *kgo.Client {
	return c.connect(c.secured, append(options, kgo.SASL(user.AsSha256Mechanism()))...)
}

// eventually retries, since metadata reaches each broker in its own time.
func (c *clients) eventually(what string, f func() error) {
	c.Helper()
	var logged string
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	real.Until(c, patience, what, func() bool {
		err := f()
		if err == nil {
			return true
		}
		if err.Error() != logged {
			logged = err.Error()
			c.Logf("waiting for %s: %v", what, err)
		}
		<-tick.C
		return false
	})
}

func (c *clients) tool(command string) string {
	c.Helper()
	return c.cluster.At(c.cluster.Seeds()[0]).Run(command)
}

func (c *clients) createTopic(name string, partitions int32, configs map[string]*string) {
	c.eventually("topic "+name, func() error {
		_, err := c.admin.CreateTopic(c.ctx, partitions, 3, configs, name)
		if errors.Is(err, kerr.TopicAlreadyExists) {
			return nil
		}
		return err
	})
}

func startClients(t *testing.T, s scenario, cluster *fixture.Cluster, secured []string) *clients {
	ctx, cancel := context.WithTimeout(t.Context(), 4*patience)
	t.Cleanup(cancel)
	c := &clients{T: t, scenario: s, cluster: cluster, secured: secured, ctx: ctx}
	c.root = c.connect(c.cluster.Seeds())
	c.admin = kadm.NewClient(c.root)
	c.createMetadata()
	c.idempotent = c.login(alice)
	c.transactional = c.login(alice, kgo.TransactionalID("app-writer"), kgo.TransactionTimeout(time.Hour))
	c.groups = map[string]*kgo.Client{"app-classic": nil, "app-consumer": nil}
	if c.hasShareGroups() {
		c.groups["app-share"] = nil
	}
	c.joinGroups()
	for i := range 4 { // a second apart, so that each rolls a segment
		at := time.Now().Add(time.Duration(i-60) * time.Second)
		r := &kgo.Record{Topic: "app-table", Key: []byte("key"), Value: fmt.Append(nil, i), Timestamp: at}
		fixture.Check(c, c.idempotent.ProduceSync(ctx, r).FirstErr())
	}
	c.awaitCompaction()
	return c
}

func (c *clients) createMetadata() {
	c.createTopic("app-events", 3, map[string]*string{"retention.ms": new("86400000")})
	c.createTopic("app-table", 1, map[string]*string{"cleanup.policy": new("compact"), "segment.ms": new("100"),
		"min.cleanable.dirty.ratio": new("0")})
	c.createTopic("private", 1, nil)
	c.createTopic("deleted", 1, map[string]*string{"retention.ms": new("1")})
	_, err := c.admin.DeleteTopic(c.ctx, "deleted")
	fixture.Check(c, err)
	for _, command := range []string{
		"acls --add --allow-principal User:alice --operation All --resource-pattern-type prefixed " +
			"--topic app- --group app- --transactional-id app-",
		"acls --add --deny-principal User:bob --deny-host 127.0.0.9 --operation Write --topic private",
		"acls --add --allow-principal User:alice --operation Write --topic private",
		"acls --remove --force --allow-principal User:alice --operation Write --topic private",
		"configs --alter --user alice --add-config producer_byte_rate=100000000,request_percentage=900.5",
		"configs --alter --user CN=bob --client-defaults --add-config consumer_byte_rate=2048",
		"configs --alter --ip 127.0.0.9 --add-config connection_creation_rate=5",
		"configs --alter --broker-defaults --add-config message.max.bytes=2000000",
		"configs --alter --user alice --add-config SCRAM-SHA-256=[password=secret]",
	} {
		c.tool(command)
	}
	if c.hasShareGroups() {
		c.tool("configs --alter --entity-type groups --entity-name app-share " +
			"--add-config share.auto.offset.reset=earliest,share.isolation.level=read_committed")
	}
	token, err := kadm.NewClient(c.awaitLogin(alice)).CreateDelegationToken(c.ctx, kadm.CreateDelegationToken{})
	fixture.Check(c, err)
	c.token = scram.Auth{User: token.TokenID, Pass: base64.StdEncoding.EncodeToString(token.HMAC), IsToken: true}
	c.awaitLogin(c.token) // so each broker has all of the above
}

func (c *clients) awaitLogin(user scram.Auth) *kgo.Client {
	client := c.login(user)
	for _, broker := range client.SeedBrokers() {
		c.eventually("a login", func() error {
			_, err := broker.Request(c.ctx, kmsg.NewPtrMetadataRequest())
			return err
		})
	}
	return client
}

// joinGroups replaces the member of each group.
func (c *clients) joinGroups() {
	for name, old := range c.groups {
		if old != nil {
			old.Close()
		}
		options := []kgo.Opt{kgo.ConsumerGroup(name), kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted())}
		switch name {
		case "app-consumer":
			options = append(options, kgo.ServerSideBalancer())
		case "app-share":
			options = []kgo.Opt{kgo.ShareGroup(name)}
		}
		c.groups[name] = c.login(alice, append(options, kgo.ConsumeTopics("app-events"), kgo.FetchMaxWait(time.Second))...)
	}
}

func (c *clients) awaitCompaction() {
	c.eventually("compaction", func() error {
		reader := c.connect(c.cluster.Seeds(), kgo.ConsumeTopics("app-table"))
		defer reader.Close()
		first := reader.PollRecords(c.ctx, 1).Records()
		if len(first) == 0 || first[0].Offset < 2 || string(first[0].Value) != fmt.Sprint(first[0].Offset) {
			return errors.New("the first record is not one of the last two")
		}
		return nil
	})
}

// send sends a record to each partition of app-events. wait returns once they are acknowledged.
func (c *clients) send(producer *kgo.Client) (wait func()) {
	var sent sync.WaitGroup
	errs := make([]error, 3)
	for p := range errs {
		c.count++
		c.written = append(c.written, fmt.Sprint(c.count))
		sent.Add(1)
		r := &kgo.Record{Topic: "app-events", Partition: int32(p), Value: fmt.Append(nil, c.count)}
		producer.Produce(c.ctx, r, func(_ *kgo.Record, err error) { errs[p] = err; sent.Done() })
	}
	return func() { sent.Wait(); fixture.Check(c, errors.Join(errs...)) }
}

func (c *clients) write(producer *kgo.Client) { c.send(producer)() }

// round aborts and commits a transaction, and has each group consume exactly what is new.
func (c *clients) round() {
	for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
		before := len(c.written)
		fixture.Check(c, c.transactional.BeginTransaction())
		c.write(c.transactional)
		if fixture.Check(c, c.transactional.EndTransaction(c.ctx, commit)); !commit {
			c.written = c.written[:before]
		}
	}
	c.write(c.idempotent)
	slices.Sort(c.written)
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(c.groups))) { // a share group's locks expire
		member := c.groups[name]
		var records []*kgo.Record
		var got []string
		for len(got) < len(c.written) && c.ctx.Err() == nil {
			for _, r := range member.PollFetches(c.ctx).Records() {
				records, got = append(records, r), append(got, string(r.Value))
			}
		}
		if slices.Sort(got); !slices.Equal(got, c.written) {
			c.Fatalf("group %s consumed %v, expected %v", name, got, c.written)
		}
		if name == "app-share" {
			member.MarkAcks(kgo.AckAccept)
			fixture.Check(c, member.FlushAcks(c.ctx))
		} else {
			c.eventually("a commit of "+name, func() error { return member.CommitRecords(c.ctx, records...) })
		}
		c.Logf("group %s consumed %d records", name, len(got))
	}
	c.written = nil
}

// describe returns the metadata that must survive, as sorted lines.
func (c *clients) describe() (lines []string) {
	add := func(values ...any) { lines = append(lines, fmt.Sprintln(values...)) }
	fresh := c.connect(c.cluster.Seeds()[:1])
	admin := kadm.NewClient(fresh)
	metadata, err := admin.Metadata(c.ctx)
	fixture.Check(c, err)
	add("cluster", metadata.Cluster)
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		add(p.Topic, metadata.Topics[p.Topic].ID, p.Partition, p.Replicas)
	})
	configs, err := admin.DescribeTopicConfigs(c.ctx, metadata.Topics.Names()...)
	fixture.Check(c, err)
	for _, topic := range configs {
		for _, e := range topic.Configs {
			if e.Source == kmsg.ConfigSourceDynamicTopicConfig || e.Key == "max.message.bytes" {
				add(topic.Name, e.Key, e.MaybeValue())
			}
		}
	}
	quotas, err := admin.DescribeClientQuotas(c.ctx, false, nil)
	fixture.Check(c, err)
	for _, q := range quotas {
		for _, entity := range q.Entity {
			for _, value := range q.Values {
				add("quota", entity, value)
			}
		}
	}
	for line := range strings.Lines(c.tool("acls --list") + c.tool("groups --list")) {
		add(strings.Fields(line))
	}
	slices.Sort(lines)
	return lines
}
