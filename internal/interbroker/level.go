package interbroker

import (
	"context"
	"fmt"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
	"barnabas/internal/sys/pacing"
)

// BrokersBelow returns the other live brokers whose wire.ExtensionLevel is below level, as Kafka's
// always is, and those that have yet to identify themselves.
func (c *Client) BrokersBelow(level byte) (below, unknown []int32) {
	return c.brokersWithout(func(v *peer.Versions) bool { return v.ExtensionLevel() >= level })
}

// AwaitLevel returns the other live brokers that are below a level. See awaitAll.
func (c *Client) AwaitLevel(ctx context.Context, level byte) (below []int32, err error) {
	return c.awaitAll(ctx, func(v *peer.Versions) bool { return v.ExtensionLevel() >= level })
}

// AwaitTier returns the other live brokers that lack tiered storage. See awaitAll.
func (c *Client) AwaitTier(ctx context.Context) (without []int32, err error) {
	return c.awaitAll(ctx, (*peer.Versions).Tiers)
}

// AnyBacksUp reports whether another live broker has the backup's properties. A broker that has just started waits
// for the first response of another, but only briefly, since a cluster without a backup must not depend on that.
func (c *Client) AnyBacksUp(ctx context.Context) bool {
	const patience, poll = time.Second, 10 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for {
		backsUp, known := c.identities.anyBacksUp()
		if known || len(c.o.Metadata.Cluster().Brokers) <= 1 || !pacing.Sleep(ctx, poll) {
			return backsUp
		}
	}
}

// anyBacksUp goes by the latest response of each broker. known is false until there is one.
func (k *identities) anyBacksUp() (backsUp, known bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for _, r := range k.mu.known {
		if r.latest != nil {
			known = true
			backsUp = backsUp || r.latest.BacksUp()
		}
	}
	return backsUp, known
}

// awaitAll waits until every other live broker has said that it has a feature, or one has said that it lacks it.
// A broker that has just registered needs a moment for that. One that is down does not count, so that it
// stops no change. The error wraps wire.RequestTimedOut.
func (c *Client) awaitAll(ctx context.Context, has func(*peer.Versions) bool) (without []int32, err error) {
	const patience, poll = 5 * time.Second, 10 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()

	for {
		hasMetadata := len(c.o.Metadata.Cluster().Brokers) > 0 // without it, no broker would seem to lack anything
		without, unknown := c.brokersWithout(has)
		switch {
		case len(without) > 0, hasMetadata && len(unknown) == 0:
			return without, nil
		case pacing.Sleep(ctx, poll):
		case hasMetadata:
			return nil, service.Reject(wire.RequestTimedOut, fmt.Sprintf("Brokers %v have not yet said what they support.", unknown))
		default:
			return nil, service.Reject(wire.RequestTimedOut, "This broker does not know yet which others are live.")
		}
	}
}

func (c *Client) brokersWithout(has func(*peer.Versions) bool) (without, unknown []int32) {
	k := &c.identities
	cluster := c.o.Metadata.Cluster()

	k.mu.Lock()
	defer k.mu.Unlock()
	for _, b := range cluster.Brokers {
		switch r := k.mu.known[b.ID]; {
		case b.ID == c.o.BrokerID:
		case r.versions == nil || r.since != b.Since:
			unknown = append(unknown, b.ID)
		case !has(r.versions):
			without = append(without, b.ID)
		}
	}
	return without, unknown
}
