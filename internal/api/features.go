package api

import (
	"context"

	"barnabas/internal/cluster/dynconfig"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Features is the handlers' view of the stored feature levels (*dynconfig.Features).
type Features interface {
	Load() dynconfig.Levels
	SetTransactions(ctx context.Context, level int16) error
}

// feature is a feature of KIP-584 at its finalized level. The minimum level of each is 0.
type feature struct {
	name       string
	max, level int16
	// protocol is the entry of group.coordinator.rebalance.protocols that enables the
	// feature. It is empty for a feature that UpdateFeatures sets.
	protocol string
}

// features returns the features in order of name.
func (b *Broker) features(stored dynconfig.Levels) []feature {
	c := b.Config.Load()
	byProtocol := func(name string, level int16, protocol string, on bool) feature {
		if !on {
			return feature{name, level, 0, protocol}
		}
		return feature{name, level, level, protocol}
	}
	return []feature{
		byProtocol("group.version", 1, "consumer", c.Consumers()),
		byProtocol("share.version", 2, "share", c.Shares()),
		byProtocol("streams.version", 1, "streams", c.Streams()),
		{name: dynconfig.TransactionVersion, max: 2, level: stored.Transactions},
	}
}

// describeFeatures fills in an ApiVersions response. Transactions v2 are withheld while a
// leader might not add partitions to them. The epoch rises when that ends, since clients
// keep the levels of the highest epoch.
func (b *Broker) describeFeatures(r *kmsg.ApiVersionsResponse) {
	if b.Features == nil {
		return
	}
	stored := b.Features.Load()
	r.FinalizedFeaturesEpoch = 2 * stored.Changes
	if stored.Transactions >= 2 {
		if b.Peers.AllServeTransactionsV2() {
			r.FinalizedFeaturesEpoch++
		} else {
			stored.Transactions = 0
		}
	}
	for _, f := range b.features(stored) {
		r.SupportedFeatures = append(r.SupportedFeatures, kmsg.ApiVersionsResponseSupportedFeature{Name: f.name, MaxVersion: f.max})
		if f.level > 0 {
			r.FinalizedFeatures = append(r.FinalizedFeatures,
				kmsg.ApiVersionsResponseFinalizedFeature{Name: f.name, MinVersionLevel: f.level, MaxVersionLevel: f.level})
		}
	}
}
