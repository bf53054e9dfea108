//go:build interop

package migration

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type partition struct {
	topic string
	index int32
}

// history changes a cluster at random, and keeps a ledger of the records that must be readable.
type history struct {
	*site
	random *rand.Rand
	ledger map[partition][]string // OFFSET:KEY=VALUE
	rounds int
}

func newHistory(s *site) *history {
	h := &history{site: s, random: rand.New(rand.NewPCG(testseed.New(s.t), 0)), ledger: map[partition][]string{}}
	s.CreateTopic("orders", 2)
	s.CreateTopic("payments", 1)
	s.CreateTopic("recreated", 1)
	h.round()
	return h
}

// send returns the ledger's entries for a few new records.
func (h *history) send(client *kgo.Client, p partition) (entries []string) {
	var records []*kgo.Record
	for range 3 + h.random.IntN(20) {
		records = append(records, &kgo.Record{Topic: p.topic, Partition: p.index, Key: []byte("k"), Value: fmt.Append(nil, h.random.Int())})
	}
	h.SendRecords(client, records...)
	for _, r := range records {
		entries = append(entries, fmt.Sprintf("%d:%s=%s", r.Offset, r.Key, r.Value))
	}
	return entries
}

// round writes and deletes records, recreates a topic, and changes each kind of metadata.
func (h *history) round() {
	h.rounds++
	h.Run("topics --delete --topic recreated")
	delete(h.ledger, partition{"recreated", 0})
	h.CreateTopic("recreated", 1)

	producer := h.Client()
	defer producer.Close()
	for _, p := range []partition{{"orders", 0}, {"orders", 1}, {"payments", 0}, {"recreated", 0}} {
		h.ledger[p] = append(h.ledger[p], h.send(producer, p)...)
	}
	p := partition{"orders", h.random.Int32N(2)}
	h.ledger[p] = h.ledger[p][1+h.random.IntN(len(h.ledger[p])-1):]
	var start int64
	_, err := fmt.Sscanf(h.ledger[p][0], "%d:", &start)
	fixture.Check(h.t, err)
	h.Eventually(func() error { // on a busy machine, Kafka's followers can miss the request's timeout
		deleted, err := h.SharedAdmin().DeleteRecords(h.Context(), kadm.Offsets{p.topic: {p.index: {At: start}}})
		return errors.Join(err, deleted.Error())
	})
	for index := range int32(2) {
		h.Eventually(func() (err error) {
			start, _, err = h.Bounds("orders", index)
			return err
		})
		h.Commit("billing", "orders", index, start+1)
	}

	user := fmt.Sprint("user", h.rounds)
	retention := fmt.Sprint("retention.ms=", 1_000_000_000+h.random.IntN(1000))
	h.Run("configs --alter --topic orders --add-config " + retention)
	h.Run("configs --alter --entity-type users --entity-name " + user + " --add-config producer_byte_rate=123456")
	h.Run("configs --alter --entity-type users --entity-name " + user + " --add-config SCRAM-SHA-256=[password=secret]")
	h.Run("acls --add --operation Read --topic orders --allow-principal User:" + user)
	for _, m := range h.machines {
		h.At(m.client).Await("acls --list", user)
	}
}

// leg runs a part of a migration, which must change nothing that a client sees.
func (h *history) leg(name string, migrate func()) {
	h.t.Helper()
	h.compareAround(name, migrate)
	h.checkRecords()
	h.round()
}

// legInTransactions is leg with two open transactions. One commits afterwards, and one aborts.
func (h *history) legInTransactions(name string, migrate func()) {
	h.t.Helper()
	p := partition{"payments", 0}
	begin := func(id string) *kgo.Client {
		client := h.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Hour))
		h.Eventually(client.BeginTransaction) // its coordinator may be loading
		return client
	}
	committing := begin("committing")
	aborting := begin("aborting")
	h.ledger[p] = append(h.ledger[p], h.send(committing, p)...)
	h.send(aborting, p)
	h.compareAround(name, migrate)
	fixture.Check(h.t, committing.EndTransaction(h.Context(), kgo.TryCommit))
	fixture.Check(h.t, aborting.EndTransaction(h.Context(), kgo.TryAbort))
	committing.Close()
	aborting.Close()
	h.checkRecords()
	h.round()
}

func (h *history) compareAround(name string, migrate func()) {
	h.t.Helper()
	var before string
	h.Eventually(func() (err error) {
		before, err = h.describe()
		return err
	})
	h.t.Log(name)
	migrate()
	h.User = h.In(h.t) // its shared client knows the request versions of the previous program
	h.Eventually(func() error {
		after, err := h.describe()
		if err == nil && after != before {
			return fmt.Errorf("%s changed the cluster from\n%s\nto\n%s", name, before, after)
		}
		return err
	})
}

func (h *history) checkRecords() {
	h.t.Helper()
	for p, want := range h.ledger {
		fixture.Equal(h.t, h.Read(p.topic, p.index), want...)
	}
}

// description is what the admin API shows, apart from what a restart changes.
type description struct {
	lines []string
	err   error
}

func (d *description) add(values ...any)   { d.lines = append(d.lines, fmt.Sprintln(values...)) }
func (d *description) check(errs ...error) { d.err = errors.Join(d.err, errors.Join(errs...)) }

// describe fails while a partition is under-replicated.
func (h *history) describe() (string, error) {
	admin := h.Admin()
	defer admin.Close()
	var d description
	h.describeTopics(admin, &d)
	if d.err == nil {
		h.describeGroups(admin, &d)
		h.describeUsers(admin, &d)
	}
	slices.Sort(d.lines)
	return strings.Join(d.lines, ""), d.err
}

func (h *history) describeTopics(admin *kadm.Client, d *description) {
	ctx := h.Context()
	metadata, err := admin.Metadata(ctx)
	d.check(err, metadata.Topics.Error())
	d.add("cluster", metadata.Cluster, metadata.Brokers.NodeIDs())
	metadata.Topics.EachPartition(func(p kadm.PartitionDetail) {
		d.add("partition", p.Topic, p.Partition, metadata.Topics[p.Topic].ID, p.Replicas)
		if len(p.ISR) < len(p.Replicas) {
			d.check(fmt.Errorf("%s-%d has the ISR %v", p.Topic, p.Partition, p.ISR))
		}
	})
	configs, err := admin.DescribeTopicConfigs(ctx, metadata.Topics.Names()...)
	d.check(err)
	for _, topic := range configs {
		d.check(topic.Err)
		for _, c := range topic.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				d.add("config", topic.Name, c.Key, c.MaybeValue())
			}
		}
	}
	starts, startErr := admin.ListStartOffsets(ctx)
	stable, stableErr := admin.ListCommittedOffsets(ctx)
	ends, endErr := admin.ListEndOffsets(ctx)
	d.check(startErr, stableErr, endErr)
	for kind, offsets := range map[string]kadm.ListedOffsets{"start": starts, "stable": stable, "end": ends} {
		d.check(offsets.Error())
		offsets.Each(func(o kadm.ListedOffset) { d.add(kind, o.Topic, o.Partition, o.Offset) })
	}
}

func (h *history) describeGroups(admin *kadm.Client, d *description) {
	groups, err := admin.ListGroups(h.Context())
	d.check(err)
	for group := range groups {
		offsets, err := admin.FetchOffsets(h.Context(), group)
		d.check(err, offsets.Error())
		offsets.Each(func(o kadm.OffsetResponse) { d.add("group", group, o.Topic, o.Partition, o.At) })
	}
}

func (h *history) describeUsers(admin *kadm.Client, d *description) {
	ctx := h.Context()
	every := kadm.NewACLs().AnyResource().ResourcePatternType(kadm.ACLPatternAny).Operations().Allow().AllowHosts().Deny().DenyHosts()
	results, err := admin.DescribeACLs(ctx, every)
	d.check(err)
	for _, result := range results {
		d.check(result.Err)
		for _, acl := range result.Described {
			d.add("acl", acl)
		}
	}
	quotas, err := admin.DescribeClientQuotas(ctx, false, nil)
	d.check(err)
	for _, quota := range quotas {
		d.add("quota", quota.Entity, quota.Values)
	}
	users, err := admin.DescribeUserSCRAMs(ctx)
	d.check(err, users.Error())
	for name, user := range users {
		d.add("user", name, user.CredInfos)
	}
}
