package barnabastest_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"barnabas/barnabastest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// KAFKA-3810: operators raise the limit of __consumer_offsets alone for large groups.
func TestGroupRecordsObeyTheLimitOfTheOffsetsTopic(t *testing.T) {
	c := barnabastest.Start(t, barnabastest.WithProperty("group.initial.rebalance.delay.ms", "0"))
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.Addrs()...), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }), kgo.RequestRetries(1000))
	if err != nil {
		t.Fatal(err)
	}
	defer cl.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	join := kmsg.NewPtrJoinGroupRequest()
	join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "large", "test", 30000, 30000
	join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "p"}}
	assign := func() error {
		for {
			joined, err := join.RequestWith(ctx, cl)
			if err != nil {
				t.Fatal(err)
			}
			if join.MemberID = joined.MemberID; joined.ErrorCode != 0 {
				continue
			}
			sync := kmsg.NewPtrSyncGroupRequest()
			sync.Group, sync.Generation, sync.MemberID = join.Group, joined.Generation, joined.MemberID
			sync.ProtocolType, sync.Protocol = joined.ProtocolType, joined.Protocol
			sync.GroupAssignment = []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: make([]byte, 1200_000)}}
			synced, err := sync.RequestWith(ctx, cl)
			if err != nil {
				t.Fatal(err)
			}
			return kerr.ErrorForCode(synced.ErrorCode)
		}
	}
	if err := assign(); !errors.Is(err, kerr.UnknownServerError) {
		t.Fatalf("assignment above the default limit: error = %v, want UnknownServerError", err)
	}
	limit := []kadm.AlterConfig{{Name: "max.message.bytes", Value: new("10000000")}}
	if r, err := kadm.NewClient(cl).AlterTopicConfigs(ctx, limit, "__consumer_offsets"); err != nil || r[0].Err != nil {
		t.Fatalf("raising max.message.bytes of the offsets topic = %+v, %v; want no error", r, err)
	}
	for assign() != nil { // until the change is applied; the context bounds it
	}
}
