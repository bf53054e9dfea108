package broker

import (
	"context"
	"time"
)

// controlledShutdown asks the active controller to move leadership away from this
// broker, until it leads nothing or controlled.shutdown.max.retries is reached
// (KafkaServer.controlledShutdown). It is best effort: shutdown continues whatever the
// outcome. Leadership cannot move without ZooKeeper, so a disconnected broker makes
// one short attempt, in case only its own connection is lost.
func (b *Broker) controlledShutdown() {
	c := b.config.Load()
	if b.server == nil || !c.Bool("controlled.shutdown.enable") || len(b.metadata.Cluster().Brokers) < 2 {
		return
	}
	began := time.Now()
	for tries := c.Int("controlled.shutdown.max.retries"); tries > 0; tries-- {
		limit := c.Duration("controller.socket.timeout.ms")
		if !b.zk.Connected() {
			tries, limit = 1, min(limit, withoutZooKeeper)
		}
		ctx, cancel := context.WithTimeout(context.Background(), limit)
		rest, err := b.peers.ControlledShutdown(ctx)
		cancel()
		switch {
		case err == nil && rest == 0:
			b.log.Info("controlled shutdown succeeded", "duration", time.Since(began).Round(time.Millisecond))
			return
		case err != nil:
			b.log.Warn("controlled shutdown failed", "err", err, "retries_left", tries-1)
		default:
			b.log.Warn("controlled shutdown incomplete; this broker still leads partitions", "partitions", rest, "retries_left", tries-1)
		}
		if tries > 1 {
			b.waitForOtherController(c.Duration("controlled.shutdown.retry.backoff.ms"))
		}
	}
}

// withoutZooKeeper is how long shutdown waits for the controller while this broker has
// no connection to ZooKeeper.
const withoutZooKeeper = 2 * time.Second

// waitForOtherController waits before a retry, or until the controller changes.
func (b *Broker) waitForOtherController(most time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), most)
	defer cancel()
	before := b.metadata.Cluster().ControllerID
	b.metadata.WaitFor(func() bool { return b.metadata.Cluster().ControllerID != before }, ctx.Done())
}
