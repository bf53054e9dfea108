package broker

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/operation/groups"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

func numbered(prefix string, count int) (names []string) {
	for i := range count {
		names = append(names, fmt.Sprint(prefix, i))
	}
	return names
}

func TestARequestWithManyItemsReadsEachZnodeOnce(t *testing.T) {
	const items, allowance = 100, 50
	c := startCluster(t, 1, nil)
	admin, ctx := kadm.NewClient(c.client()), t.Context()
	existing := numbered("old-", items)
	if created, err := admin.CreateTopics(ctx, 1, 1, map[string]*string{"retention.ms": new("7000")}, existing...); err != nil || created.Error() != nil {
		t.Fatalf("creating the topics: request error = %v, topic error = %v; want neither", err, created.Error())
	}

	// The broker's own work shares the session, and has its peak after a creation. So the best attempt counts.
	check := func(api string, readsPerItem int64, send func() error) {
		t.Helper()
		var sent int64
		for range 10 {
			before := c.brokers[0].zk.Counters().Latency.Snapshot().Count
			if err := send(); err != nil {
				t.Fatalf("the %s request failed: %v", api, err)
			}
			sent = c.brokers[0].zk.Counters().Latency.Snapshot().Count - before
			if sent <= readsPerItem*items+allowance {
				return
			}
		}
		t.Errorf("%s with %d items sent %d requests to ZooKeeper, want about %d", api, items, sent, readsPerItem*items)
	}

	check("DescribeConfigs", 1, func() error {
		described, err := admin.DescribeTopicConfigs(ctx, append(existing, "missing")...)
		if err != nil {
			return err
		}
		for _, r := range described {
			hasOverride := slices.ContainsFunc(r.Configs, func(c kadm.Config) bool { return c.MaybeValue() == "7000" })
			if hasOverride == (r.Name == "missing") || hasOverride == errors.Is(r.Err, kerr.UnknownTopicOrPartition) {
				return fmt.Errorf("%s: has the override: %t, error %v", r.Name, hasOverride, r.Err)
			}
		}
		return nil
	})
	check("CreateTopics", 1, func() error {
		results, err := admin.ValidateCreateTopics(ctx, 1, 1, nil, append(numbered("new-", items), "old-0", "not valid")...)
		for name, r := range results {
			want := map[string]error{"old-0": kerr.TopicAlreadyExists, "not valid": kerr.InvalidTopicException}[name]
			if !errors.Is(r.Err, want) {
				return fmt.Errorf("%s: error = %v, want %v", name, r.Err, want)
			}
		}
		return err
	})
	check("CreatePartitions", 2, func() error {
		results, err := admin.ValidateUpdatePartitions(ctx, 2, existing...)
		return errors.Join(err, results.Error())
	})
	check("DeleteTopics", 1, func() error {
		_, err := admin.DeleteTopics(ctx, numbered("missing-", items)...)
		return err
	})
	check("DescribeUserScramCredentials", 1, func() error {
		_, err := admin.DescribeUserSCRAMs(ctx, numbered("user-", items)...)
		return err
	})
}

// requestCounter is a kgo hook.
type requestCounter struct{ atomic.Int64 }

func (c *requestCounter) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	c.Add(1)
}

func TestManyGroupsShareTheRequestsThatDescribeThem(t *testing.T) {
	c := startCluster(t, 1, map[string]string{
		"min.insync.replicas": "1", "offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
	})
	var requests requestCounter
	k, ctx := c.client(kgo.WithHooks(&requests)), t.Context()
	admin := kadm.NewClient(k)
	topics, names := numbered("topic-", 2), numbered("group-", 40)
	if created, err := admin.CreateTopics(ctx, 2, 1, nil, topics...); err != nil || created.Error() != nil {
		t.Fatalf("creating the topics: request error = %v, topic error = %v; want neither", err, created.Error())
	}

	// The first topic has one record in each partition, and the second has two.
	for _, topic := range append(topics, topics[1]) {
		if err := k.ProduceSync(ctx, &kgo.Record{Topic: topic}, &kgo.Record{Topic: topic, Partition: 1}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	for i, name := range names {
		var offsets kadm.Offsets
		offsets.AddOffset(topics[i%2], 0, 1, -1)
		if err := admin.CommitAllOffsets(ctx, name, offsets); err != nil {
			t.Fatal(err)
		}
	}

	before := requests.Load()
	reports, err := groups.Describe(ctx, k, append(names, "missing")...)
	if err != nil {
		t.Fatal(err)
	}
	groups.AddBacklogs(ctx, k, reports)
	if sent := requests.Load() - before; sent >= int64(len(names)) {
		t.Errorf("%d groups took %d requests, want fewer than one each", len(names), sent)
	}

	for i, r := range reports[:len(names)] {
		got, want := []int64{*r.TotalLag, *r.UncommittedBacklog}, []int64{int64(i % 2), int64(1 + i%2)}
		if r.Group != names[i] || !slices.Equal(got, want) {
			t.Errorf("%s: lag and uncommitted backlog = %v, want %v for %s", r.Group, got, want, names[i])
		}
	}
	if found := groups.DescribeConsumers(ctx, k, append(names, "missing")...); len(found) != len(names) || found[0].Kind().Type != groups.ClassicType {
		t.Errorf("DescribeConsumers found %d groups, want %d classic ones", len(found), len(names))
	}
	if missing := reports[len(names)]; missing.Exists() || missing.TotalLag != nil {
		t.Errorf("an unknown group has the state %s and the lag %v", missing.State, missing.TotalLag)
	}
}
