package api

import (
	"context"
	"time"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/replica"
)

// tieredSizesTimeout bounds the wait for the store.
const tieredSizesTimeout = time.Second

func (b *Broker) serveTieredSizes(ctx context.Context, topics []string) ([]adminreq.TieredSize, error) {
	sizes := []adminreq.TieredSize{}
	if !b.Tier.Enabled() {
		return sizes, nil
	}
	ctx, cancel := context.WithTimeout(ctx, tieredSizesTimeout)
	defer cancel()

	wanted := map[string]bool{}
	for _, topic := range topics {
		wanted[topic] = true
	}
	for _, p := range b.Replicas.Partitions() {
		if !wanted[p.Topic] || p.View().Role != replica.Leader {
			continue
		}
		if log := b.Tier.Log(p); log != nil {
			bytes, err := log.Size(ctx)
			if err != nil {
				bytes = -1
			}
			sizes = append(sizes, adminreq.TieredSize{Topic: p.Topic, Partition: p.Index, Bytes: bytes})
		}
	}
	return sizes, nil
}
