package simulation

import (
	"time"

	"barnabas/internal/protocol/wire"
)

// backfill writes records whose timestamps have long expired. The ledger counts their retention from now, as it does
// for all messages.
func backfill(c *client) {
	if c.w.injects("full-disk") { // a disk that is low on space goes by the timestamps
		return
	}
	s := c.initProducer(nil)
	if s == nil {
		return
	}

	s.backdated = pick(c.rng, time.Minute, 2*time.Hour, 10*365*24*time.Hour)
	c.w.history.add(c.name, "backfill %s with records from %v ago", expiringTopic, s.backdated)

	// A new leader forgets a producer with such timestamps, as Kafka's does, so a retry could be a duplicate.
	tp := wire.TopicPartition{Topic: expiringTopic}
	c.send(c.leader(tp), c.newProduce(s, tp, nil))
}
