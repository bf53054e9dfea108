package broker

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/coordinator/group"
	"barnabas/internal/interbroker"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"
)

// keptOffsetsTimeout bounds one round of limitKeptOffsets.
const keptOffsetsTimeout = 30 * time.Second

// limitKeptOffsets tells the group coordinator which of the offsets that it keeps past their retention
// expire after all. It is the only writer of b.keepLimits, and returns when the broker stops.
func (b *Broker) limitKeptOffsets() {
	c := b.config.Load()
	reader := b.peers.NewOffsetReader()
	defer reader.Close()

	for pacing.Sleep(b.ctx, c.Duration("offsets.retention.check.interval.ms")) {
		ctx, cancel := context.WithTimeout(b.ctx, keptOffsetsTimeout)
		kept := slices.Concat(coordinator.Inspect(ctx, b.groups, (*group.Machine).Kept)...)
		limits := group.LimitKept(kept, b.logStarts(ctx, reader, kept), c.Int("offsets.retention.keep.max"))
		cancel()
		b.keepLimits.Store(&limits)
	}
}

// logStarts returns the log start offsets that leaders report for the groups' partitions.
// A partition that no longer exists starts after every offset.
func (b *Broker) logStarts(ctx context.Context, reader *interbroker.OffsetReader, groups []group.KeptGroup) map[wire.TopicPartition]int64 {
	if b.api.Partitions.AwaitsTopics() {
		return nil
	}

	wanted := map[wire.TopicPartition]bool{}
	for _, g := range groups {
		for _, o := range g.Offsets {
			wanted[o.TopicPartition] = true
		}
	}

	starts := map[wire.TopicPartition]int64{}
	remote := map[int32][]wire.TopicPartition{}
	for tp := range wanted {
		switch p := b.metadata.Partition(tp.Topic, tp.Partition); {
		case p == nil:
			starts[tp] = math.MaxInt64
		case p.Leader == b.info.ID:
			if start, known := b.ledLogStart(ctx, tp); known {
				starts[tp] = start
			}
		case p.Leader >= 0:
			remote[p.Leader] = append(remote[p.Leader], tp)
		}
	}
	maps.Copy(starts, reader.StartOffsets(ctx, remote))
	return starts
}

// ledLogStart needs no connection, which a single broker may have no credentials for.
func (b *Broker) ledLogStart(ctx context.Context, tp wire.TopicPartition) (start int64, known bool) {
	p := b.replicas.Partition(tp)
	if p == nil {
		return 0, false
	}
	if _, code := p.Leading(-1); code != wire.None {
		return 0, false
	}
	start, err := p.Earliest(ctx)
	return start, err == nil
}
