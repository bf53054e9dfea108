package mirror

import (
	"context"
	"time"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/protocol/wire"
)

// An application deletes its input once it has committed it, as Kafka Streams does. After a failover
// it resumes at an older offset, and needs those records. So a leader only reports how far the source
// has deleted, and the controller releases that with the group offsets that it read afterwards.

const (
	// maxHeldBytes bounds what a partition keeps for that reason.
	maxHeldBytes = 1 << 30
	// heldInterval is how often those bytes are counted.
	heldInterval = time.Second
)

// followStart records how far the source has deleted, so that the controller can release that deletion later.
// It deletes at once if the source begins after the end of this log, if the link is a restore, or if holding
// the records takes too much disk space. A topic that keeps its history follows only as far as its own
// retention allows.
func (c *partitionCopy) followStart(start int64, now time.Time) error {
	current := c.Records().StartOffset()
	if start > current && c.keepsHistory() {
		expired, err := c.expiredHere(now)
		if err != nil {
			return err
		}
		start = min(start, expired)
	}
	c.deletable.Store(start)
	if start <= current {
		return nil
	}
	afterGap := start > c.Log().EndOffset()
	if afterGap || c.r.link.Once || c.holdsTooMuch(start, now) {
		return c.RaiseStart(start)
	}
	return nil
}

// holdsTooMuch reports whether the records below start must be deleted without waiting for the controller,
// because the disk is low on space or their segments exceed maxHeldBytes. It checks at most once in
// heldInterval, and returns false in between.
func (c *partitionCopy) holdsTooMuch(start int64, now time.Time) bool {
	if now.Sub(c.heldAt) < heldInterval {
		return false
	}
	c.heldAt = now
	return c.Log().LowOnSpace() || bytesBelow(c.Log().SegmentSizes, start) > maxHeldBytes
}

// bytesBelow returns the size of the segments that end at or before an offset. The last segment never counts,
// because only the next one's base offset shows where a segment ends.
func bytesBelow(segments func(yield func(base, size int64) bool), offset int64) (total int64) {
	previous := int64(0)
	for base, size := range segments {
		if base > offset {
			break
		}
		total += previous
		previous = size
	}
	return total
}

// releaseStarts lets leaders delete up to these offsets, in the partitions that latest shows as being copied. It
// ignores failures. While the topic is still mirrored, a later sync sends the offsets again.
func (m *Manager) releaseStarts(ctx context.Context, starts map[wire.TopicPartition]int64, latest plan.Reports) {
	var limits []Offset
	for tp, start := range starts {
		if r := latest[tp]; r.Copying && start > r.Start { // otherwise its offsets were not sent
			limits = append(limits, Offset{TopicPartition: tp, Offset: start})
		}
	}
	if len(limits) > 0 {
		_, _ = askAll[struct{}](ctx, m, releaseCommand, split(limits)...)
	}
}

// serveRelease raises the log start offsets of the partitions that this broker copies towards the controller's
// limits. It passes neither what followStart has allowed nor the high watermark.
func (a *Agent) serveRelease(_ context.Context, limits []Offset) ([]struct{}, error) {
	current := a.state()
	for _, limit := range limits {
		t := current.Topics[limit.Topic]
		r := a.runners.get(t.LinkID)
		if r == nil {
			continue
		}
		if c := (*r.copies.Load())[limit.TopicPartition]; c != nil && c.serves(c.Mirror, t) {
			// This fails if the broker no longer leads, and storage logs its own errors.
			_ = c.RaiseStart(min(limit.Offset, c.deletable.Load(), c.HighWatermark()))
		}
	}
	return nil, nil
}

// purged returns PartitionStatus.Purged: all of the report's expired offsets if Kafka Streams deleted them
// after processing them, and otherwise 0. That depends on the source's group offsets, which only the
// controller has.
func (m *Manager) purged(r plan.Report) int64 {
	if r.GapEnd == 0 {
		return 0
	}
	runner := m.runners.get(m.state().Topics[r.Topic].LinkID)
	if runner == nil {
		return 0
	}
	offsets := runner.findings.Load().offsets.queue.Latest
	committed := func(group string) (int64, bool) {
		o, ok := offsets[plan.GroupPartition{Group: group, Topic: r.Topic, Partition: r.Partition}]
		return o.Offset, ok
	}
	if !cut.IsPurge(r.Topic, r.GapEnd, committed) {
		return 0
	}
	return r.Expired
}
