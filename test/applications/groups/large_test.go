//go:build interop

package groups

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ownerLedger is what the members themselves believe to own.
type ownerLedger struct {
	t  *testing.T
	mu struct {
		sync.Mutex
		owners map[string]int // by partition
	}
}

// callbacks report a partition that a member is assigned before its last owner has given it up.
func (l *ownerLedger) callbacks(member int) []kgo.Opt {
	each := func(change func(partition string)) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			l.mu.Lock()
			defer l.mu.Unlock()
			for topic, partitions := range topics {
				for _, p := range partitions {
					change(fmt.Sprint(topic, "-", p))
				}
			}
		}
	}
	take := each(func(partition string) {
		if owner, owned := l.mu.owners[partition]; owned && owner != member {
			l.t.Errorf("member %d was assigned %s, which member %d still owns", member, partition, owner)
		}
		l.mu.owners[partition] = member
	})
	release := each(func(partition string) {
		if l.mu.owners[partition] == member {
			delete(l.mu.owners, partition)
		}
	})
	return []kgo.Opt{kgo.OnPartitionsAssigned(take), kgo.OnPartitionsRevoked(release), kgo.OnPartitionsLost(release)}
}

// count returns how many partitions have an owner, and how many members own some.
func (l *ownerLedger) count() (partitions, members int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	owning := map[int]bool{}
	for _, member := range l.mu.owners {
		owning[member] = true
	}
	return len(l.mu.owners), len(owning)
}

//tier:release runs 500 clients through several rebalances
func TestAGroupOf500MembersSettles(t *testing.T) {
	const members, leaving, partitionsPerTopic = 500, 100, 300
	topics := []string{"orders", "orders-retry"}
	c := fixture.Single(t, "group.consumer.heartbeat.interval.ms=1000", "group.consumer.min.heartbeat.interval.ms=1000")
	for _, topic := range topics {
		c.CreateTopic(topic, partitionsPerTopic)
	}

	for protocol, options := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(protocol, func(t *testing.T) {
			ledger := &ownerLedger{t: t}
			ledger.mu.owners = map[string]int{}
			awaitSettled := func(want int) {
				t.Helper()
				real.Until(t, patience, fmt.Sprintf("%d members to own all partitions", want), func() bool {
					partitions, owning := ledger.count()
					return partitions == len(topics)*partitionsPerTopic && owning == want
				})
				for _, topic := range topics {
					settled(t, c.Bootstrap, protocol, topic, want, partitionsPerTopic)
				}
			}

			var clients []*kgo.Client
			leave := func(n int) {
				var closing sync.WaitGroup
				for _, client := range clients[:n] {
					closing.Go(client.Close)
				}
				closing.Wait()
				clients = clients[n:]
			}
			defer func() { leave(len(clients)) }()

			for member := range members {
				settings := append(ledger.callbacks(member), kgo.SeedBrokers(c.Seeds()...), kgo.ConsumerGroup(protocol),
					kgo.ConsumeTopics(topics...), kgo.HeartbeatInterval(time.Second), kgo.DisableAutoCommit())
				client, err := kgo.NewClient(append(settings, options...)...)
				if err != nil {
					t.Fatal(err)
				}
				clients = append(clients, client)

				// The first owns everything, so that the others get their partitions by revocation.
				if member == 0 {
					awaitSettled(1)
				}
			}
			awaitSettled(members)

			leave(leaving)
			awaitSettled(members - leaving)
		})
	}
}
