package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/schema"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// FailOnRegistryOutage makes a decoder's search for a registry fail, in place of finding none, while
// registryOutage holds. It is for a caller that must not take an undecoded record for a plain one.
func FailOnRegistryOutage(ctx context.Context, k *kgo.Client, d *Decoder) {
	find := d.FindRegistry
	d.FindRegistry = func() (*schema.Registry, error) {
		// A broker may stop or return during the search.
		before := registryOutage(ctx, k)
		registry, err := find()
		if registry != nil || err != nil {
			return registry, err
		}
		return nil, cmp.Or(before, registryOutage(ctx, k))
	}
}

// registryOutage returns an error if the cluster may have a registry on a broker that is down.
// Such a cluster looks like one without a registry.
func registryOutage(ctx context.Context, k *kgo.Client) error {
	// A principal that may not see the topic cannot rule it out.
	meta, err := kadm.NewClient(k).Metadata(ctx, wire.SchemasTopic)
	if errors.Is(meta.Topics[wire.SchemasTopic].Err, kerr.UnknownTopicOrPartition) {
		return nil
	}
	if err != nil && !errors.Is(err, kerr.TopicAuthorizationFailed) {
		return err
	}

	down, err := downBrokers(ctx, k)
	if err != nil || len(down) == 0 {
		return err
	}
	return fmt.Errorf("no schema registry responds, and it may be on a broker that is down: %s", prose.Some(down))
}

// downBrokers returns the brokers that have replicas and are not running.
func downBrokers(ctx context.Context, k *kgo.Client) (down []int32, err error) {
	// kadm would read the client's cache, and fail on a topic that an earlier request was denied.
	meta, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, k)
	if err != nil {
		return nil, err
	}

	for _, topic := range meta.Topics {
		for _, p := range topic.Partitions {
			for _, id := range p.Replicas {
				isLive := slices.ContainsFunc(meta.Brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == id })
				if !isLive && !slices.Contains(down, id) {
					down = append(down, id)
				}
			}
		}
	}

	// Newer brokers also name those whose topics this principal may not see. Older ones add nothing.
	all, _ := operation.AllBrokers(ctx, k)
	for _, broker := range all {
		if broker.IsFenced && !slices.Contains(down, broker.NodeID) {
			down = append(down, broker.NodeID)
		}
	}

	slices.Sort(down)
	return down, nil
}
