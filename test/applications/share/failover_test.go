//go:build interop

package share

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/internal/coordinator"
	"barnabas/internal/replica/delivery"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const stateTopic = "__share_group_state"

// ledger is what the workers have seen.
type ledger struct {
	sync.Mutex
	processed, confirmed map[int64]bool
	returned             []int64
}

func (l *ledger) progress() int {
	l.Lock()
	defer l.Unlock()
	return len(l.processed)
}

// work accepts a few records for each permit.
func (l *ledger) work(ctx context.Context, t *testing.T, addrs string, permits chan struct{}) {
	outcome := make(chan error, 100)
	client := connect(t, addrs, kgo.ShareGroup("workers"), kgo.ConsumeTopics("jobs"), kgo.ShareMaxRecords(5), kgo.ShareMaxRecordsStrict(),
		kgo.FetchMaxWait(100*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			select {
			case outcome <- results.Error():
			default:
			}
		}))
	defer client.Close()
	for ctx.Err() == nil {
		select {
		case <-permits:
		case <-ctx.Done():
		}
		records := client.PollFetches(ctx).Records()
		l.Lock()
		for _, r := range records {
			l.processed[r.Offset] = true
			// A prefetched record whose lock has expired is no new delivery.
			if l.confirmed[r.Offset] && time.Until(r.AcquisitionDeadline()) > 0 {
				l.returned = append(l.returned, r.Offset)
			}
		}
		l.Unlock()
		client.MarkAcks(kgo.AckAccept)
		ok := client.FlushAcks(ctx) == nil && len(outcome) > 0
		for len(outcome) > 0 {
			ok = <-outcome == nil && ok
		}
		l.Lock()
		for _, r := range records {
			l.confirmed[r.Offset] = l.confirmed[r.Offset] || ok
		}
		l.Unlock()
	}
}

func TestTenWorkersFinishOnePartitionThroughFailures(t *testing.T) {
	t.Parallel()
	const total = 1500
	c := barnabastest.Start(t, barnabastest.WithBrokers(3), barnabastest.WithTopic("jobs", 1),
		barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,share"), barnabastest.WithProperty("share.coordinator.state.topic.min.isr", "2"))
	addrs := strings.Join(c.Addrs(), ",")
	configure(t, addrs, "workers", longLock, noBackoff, "share.delivery.count.limit=10")
	producer := connect(t, addrs, kgo.ManualFlushing())
	for from := 0; from < total; from += 30 {
		write(t, producer, "jobs", 0, from, from+30)
	}
	key := delivery.Key{Group: "workers", Topic: newMember(t, c.Addrs()[0], "", "", "jobs").topicID}

	l, permits := &ledger{processed: map[int64]bool{}, confirmed: map[int64]bool{}}, make(chan struct{})
	ctx, stop := context.WithCancel(t.Context())
	var workers sync.WaitGroup
	defer workers.Wait()
	defer stop()
	for range 10 {
		workers.Go(func() { l.work(ctx, t, addrs, permits) })
	}
	advance := func(to int) {
		t.Helper()
		for deadline := time.After(patience); l.progress() < to; {
			select {
			case permits <- struct{}{}:
			case <-time.After(10 * time.Millisecond):
			case <-deadline:
				t.Fatalf("only %d of %d records were processed", l.progress(), to)
			}
		}
	}
	for i, victim := range []func() int{
		func() int { return c.Leader("jobs", 0) },
		func() int { return c.Leader(stateTopic, int(coordinator.PartitionOf(key.String(), 3))) },
		func() int { return c.Leader("__consumer_offsets", int(coordinator.PartitionOf("workers", 3))) },
	} {
		advance(150 + i*400)
		crashed := newMember(t, c.Addrs()[c.Leader("jobs", 0)], "workers", "crashed"+strconv.Itoa(i), "jobs")
		crashed.fetch(7)
		crashed.conn.Close() // as when a worker is killed
		id := victim()
		c.Kill(id)
		advance(350 + i*400)
		c.Restart(id)
	}
	close(permits)
	real.Until(t, patience, "the group has no lag", func() bool { return lag(t, producer, "workers") == 0 })
	stop()
	workers.Wait()
	if slices.Sort(l.returned); len(l.processed) != total || len(l.returned) > 0 || !slices.Contains(slices.Collect(maps.Values(l.confirmed)), true) {
		t.Errorf("%d of %d records were processed; these returned after their acceptance was confirmed: %v", len(l.processed), total, l.returned)
	}
}

// KAFKA-18494, KAFKA-19632, KAFKA-19954: the stored ranges split batches, and have gaps.
func TestStateSurvivesPruningAndACrash(t *testing.T) {
	t.Parallel()
	b := real.Barnabas(t, 1, append(quickLocks, "share.coordinator.state.topic.num.partitions=1", "share.coordinator.state.topic.prune.interval.ms=50")...)
	raw.CreateTopic(t, b.Addr, "jobs", 1)
	raw.Coordinated(t, b.Addr, "workers")
	configure(t, b.Addr, "workers", longLock, noBackoff)
	produce(t, b.Addr, "jobs", 0, 0, 10)
	produce(t, b.Addr, "jobs", 0, 10, 20)
	m := newMember(t, b.Addr, "workers", "a", "jobs").join()
	expect(t, m.fetch(15), "0-14×1")
	expect(t, m.acknowledge(acks(0, 1, accept), acks(4, 5, release), acks(8, 11, accept), acks(13, 13, reject)), "ok")
	admin := kadm.NewClient(connect(t, b.Addr))
	real.Until(t, patience, "only a snapshot is left", func() bool {
		start, end := must(admin.ListStartOffsets(bounded(t), stateTopic))(t), must(admin.ListEndOffsets(bounded(t), stateTopic))(t)
		return end[stateTopic][0].Offset-start[stateTopic][0].Offset == 1
	})
	b.Kill()
	b.Restart(t)
	again := newMember(t, b.Addr, "workers", "a", "jobs")
	real.Until(t, patience, "the member is still known", func() bool { return again.heartbeat(m.epoch).ErrorCode == 0 })
	expect(t, again.fetch(100), "2-3×1 4-5×2 6-7×1 12-12×1 14-19×1")
}

func TestShareGroupsAreOffUnlessListed(t *testing.T) {
	t.Parallel()
	addr := barnabastest.Start(t, barnabastest.WithTopic("jobs", 1), barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic")).Addrs()[0]
	m := newMember(t, addr, "workers", "a", "jobs")
	expect(t, fmt.Sprint(m.heartbeat(0, "jobs").ErrorCode, " ", m.poll()), "35 error 35")
	expect(t, fmt.Sprint(alterConfig(t, addr, kmsg.ConfigResourceTypeGroupConfig, "workers", earliest)), "42")
	expect(t, fmt.Sprint(alterConfig(t, addr, kmsg.ConfigResourceTypeTopic, "jobs", "errors.deadletterqueue.group.enable=true")), "40")
	for _, k := range raw.Ask[*kmsg.ApiVersionsResponse](t, addr, &kmsg.ApiVersionsRequest{}).ApiKeys {
		if strings.Contains(kmsg.NameForKey(k.ApiKey), "Share") {
			t.Errorf("%s is advertised, want no API of share groups", kmsg.NameForKey(k.ApiKey))
		}
	}
}

//tier:release runs a cluster for a rarer case
func TestGroupConfigAppliesToAConsumerGroup(t *testing.T) {
	t.Parallel()
	addr := barnabastest.Start(t, barnabastest.WithProperty("group.coordinator.rebalance.protocols", "classic,consumer")).Addrs()[0]
	raw.Coordinated(t, addr, "a/b c")
	alterConfig(t, addr, kmsg.ConfigResourceTypeGroupConfig, "a/b c", "consumer.heartbeat.interval.ms=7000")
	real.Until(t, patience, "the member gets the group's interval", func() bool {
		return raw.Ask[*kmsg.ConsumerGroupHeartbeatResponse](t, addr, &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "a/b c", MemberID: "m", RebalanceTimeoutMillis: 1000,
			SubscribedTopicNames: []string{"t"}, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{}}).HeartbeatIntervalMillis == 7000
	})
}
