package api

import (
	"context"
	"time"

	"barnabas/internal/protocol/command"
	"barnabas/internal/replica"
)

// TieredSizesCommand returns a []TieredSize. DescribeLogDirs has only the local part of a log.
const TieredSizesCommand = "tier.sizes"

// tieredSizesTimeout bounds the wait for the store.
const tieredSizesTimeout = time.Second

var _ = command.Define[[]string](command.Spec{
	Name: TieredSizesCommand, Access: command.Describe,
	Summary: "Returns the sizes, across both tiers, of the tiered partitions that a broker leads in some topics.",
})

// TieredSize is the size of a tiered partition.
type TieredSize struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"` // -1 if the store does not say
}

func (b *Broker) serveTieredSizes(ctx context.Context, topics []string) ([]TieredSize, error) {
	sizes := []TieredSize{}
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
			sizes = append(sizes, TieredSize{p.Topic, p.Index, bytes})
		}
	}
	return sizes, nil
}
