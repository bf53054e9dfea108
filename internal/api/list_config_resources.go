package api

import (
	"context"
	"slices"
	"strconv"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 74, Name: "ListConfigResources", Min: 0, Max: 1, MaxFrame: 64 << 10, Expansion: 8,
	Versions: []string{
		"client metrics subscriptions, of which there are none (KIP-1000)",
		"topics, brokers, broker loggers and groups (KIP-1142)",
	},
	Access: onCluster(acl.DescribeConfigs, func(*kmsg.ListConfigResourcesRequest) kmsg.Response {
		return &kmsg.ListConfigResourcesResponse{ErrorCode: clusterDenied}
	}),
	Handle: handleListConfigResources,
})

func handleListConfigResources(b *Broker, q *Request) {
	in := kmsg.NewPtrListConfigResourcesRequest()
	if !q.Decode(in) {
		return
	}
	types := slices.Compact(slices.Sorted(slices.Values(in.ResourceTypes)))
	if q.Version >= 1 && len(types) == 0 {
		types = []int8{int8(topicResource), int8(brokerResource), int8(loggerResource), int8(kmsg.ConfigResourceTypeGroupConfig)}
	}
	b.background(q, func(ctx context.Context) {
		r := kmsg.NewPtrListConfigResourcesResponse()
		for _, t := range types {
			names, err := b.configResources(ctx, kmsg.ConfigResourceType(t))
			if e := b.toError("listing config resources", err); e != nil {
				r.ErrorCode, r.ConfigResources = int16(e.Code), nil
				break
			}
			for _, name := range names {
				r.ConfigResources = append(r.ConfigResources, kmsg.ListConfigResourcesResponseConfigResource{Name: name, Type: t})
			}
		}
		q.Reply(r)
	})
}

// configResources returns the names of a type's resources. Groups count only if they
// have configs.
func (b *Broker) configResources(ctx context.Context, t kmsg.ConfigResourceType) (names []string, err error) {
	switch t {
	case topicResource:
		for _, topic := range b.Metadata.Topics() {
			names = append(names, topic.Name)
		}
	case brokerResource, loggerResource:
		for _, broker := range b.Metadata.Cluster().Brokers {
			names = append(names, strconv.Itoa(int(broker.ID)))
		}
	case kmsg.ConfigResourceTypeGroupConfig:
		entries, err := b.ZooKeeper.Configs(ctx, znode.GroupEntity)
		for _, e := range entries {
			if len(e.Props) > 0 {
				names = append(names, e.Entity.Name)
			}
		}
		return names, err
	case kmsg.ConfigResourceTypeClientMetrics:
	default:
		return nil, wire.UnsupportedVersion
	}
	return names, nil
}
