package ui

import (
	"context"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type requestCounter struct{ atomic.Int64 }

func (c *requestCounter) OnBrokerWrite(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	c.Add(1)
}

func commit(t *testing.T, k *kgo.Client, group, topic string, partition int32, offset int64) {
	t.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(topic, partition, offset, -1)
	must(t, kadm.NewClient(k).CommitAllOffsets(t.Context(), group, offsets))
}

func TestATopicsConsumersTakeFewRequestsBesideManyGroups(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("t", 3), barnabastest.WithTopic("other", 1),
		barnabastest.WithProperty("group.initial.rebalance.delay.ms", "0"))
	s, k := serveCluster(t, c)
	var requests requestCounter
	s.own.connector.Options = append(s.own.connector.Options, kgo.WithHooks(&requests))

	for i := range int32(30) {
		must(t, k.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Partition: i % 3}).FirstErr())
	}
	for i := range 300 {
		commit(t, k, fmt.Sprint("other-", i), "other", 0, 0)
	}
	for i := range 24 {
		commit(t, k, fmt.Sprint("reader-", i), "t", int32(i%3), int64(i%11))
	}

	// This group reads the topic, but has no commit.
	member, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.ConsumerGroup("active"), kgo.ConsumeTopics("t"), kgo.DisableAutoCommit())
	must(t, err)
	defer member.Close()
	must(t, member.PollRecords(t.Context(), 1).Err())

	var got listing[groupRow]
	real.Until(t, time.Minute, "the leaders report the age of every backlog", func() bool {
		requests.Store(0)
		got = get[listing[groupRow]](t, s, "groups?topic=t")
		if n := requests.Load(); n > 100 {
			t.Fatalf("requests = %d, want at most 100", n)
		}
		for _, row := range got.Rows {
			if row.LagSeconds == nil {
				return false
			}
		}
		return true
	})
	if got.Total != 25 || got.Warning != nil {
		t.Fatalf("groups = %d with the warning %v, want 25 and none", got.Total, got.Warning)
	}

	// The page of all groups describes each on its own.
	for _, row := range got.Rows {
		want := get[listing[groupRow]](t, s, "groups?q="+row.Name).Rows[0]
		row.LagSeconds, want.LagSeconds = nil, nil
		if !reflect.DeepEqual(row, want) {
			t.Errorf("row = %+v, want %+v", row, want)
		}
	}

	// Sorting by lag describes all groups, and they share their requests too.
	requests.Store(0)
	sorted := get[listing[groupRow]](t, s, "groups?sort=-lag")
	if n := requests.Load(); n > 100 || sorted.Total != 325 {
		t.Fatalf("sorting %d groups took %d requests, want 325 groups and at most 100", sorted.Total, n)
	}
	for _, row := range sorted.Rows {
		want := get[listing[groupRow]](t, s, "groups?q="+row.Name).Rows[0]
		row.LagSeconds, want.LagSeconds = nil, nil
		if !reflect.DeepEqual(row, want) {
			t.Errorf("sorted row = %+v, want %+v", row, want)
		}
	}
}

func TestAPartialListOfConsumersCountsWhatItLacks(t *testing.T) {
	for cause, hint := range map[error]string{
		fmt.Errorf("OffsetFetch: %w", context.DeadlineExceeded): "A search by name",
		kerr.CoordinatorNotAvailable:                            "The Overview page",
	} {
		got := explain(unreadGroups([]*candidate{{}, {err: cause}, {err: cause}}))
		if !strings.Contains(got.Message, "2 of 3 groups") || !strings.Contains(got.Hint, hint) || strings.Contains(got.Hint, "listeners") {
			t.Errorf("%v: warning = %+v, want 2 of 3 groups and %q", cause, got, hint)
		}
	}

	c := barnabastest.Start(t, barnabastest.WithTopic("t", 1),
		barnabastest.WithProperty("authorizer.class.name", "kafka.security.authorizer.AclAuthorizer"),
		barnabastest.WithProperty("allow.everyone.if.no.acl.found", "true"))
	s, k := serveCluster(t, c)
	commit(t, k, "shown", "t", 0, 0)
	commit(t, k, "denied", "t", 0, 0)
	deny(t, k, kadm.NewACLs().Groups("denied").Operations(kadm.OpAll))

	real.Until(t, time.Minute, "the list says that it lacks the denied group", func() bool {
		got := get[listing[groupRow]](t, s, "groups?topic=t")
		return got.Total == 1 && got.Rows[0].Name == "shown" && got.Warning != nil && strings.Contains(got.Warning.Message, "1 of 2 groups")
	})
}

// deny takes some operations from everyone, and leaves all others on their resources allowed.
func deny(t *testing.T, k *kgo.Client, acls *kadm.ACLBuilder) {
	t.Helper()
	acls.ResourcePatternType(kadm.ACLPatternLiteral)
	denied, allowed := *acls, *acls
	for _, b := range []*kadm.ACLBuilder{allowed.Allow("User:*").Operations(kadm.OpAll), denied.Deny("User:*")} {
		results, err := kadm.NewClient(k).CreateACLs(t.Context(), b)
		must(t, err)
		must(t, results[0].Err)
	}
}
