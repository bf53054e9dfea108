package operation

import (
	"cmp"
	"context"
	"slices"

	"barnabas/internal/clientconn"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// LiveBrokers is kadm's ListBrokers without the metadata of all topics, which that asks for too.
func LiveBrokers(ctx context.Context, admin *kadm.Client) (kadm.BrokerDetails, error) {
	metadata, err := admin.BrokerMetadata(ctx)
	return metadata.Brokers, err
}

// AllBrokers returns the brokers by id. Those that are down and have replicas are fenced, and have
// their last address if the responding broker remembers it.
func AllBrokers(ctx context.Context, k kmsg.Requestor) ([]kmsg.DescribeClusterResponseBroker, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil, err
	}

	slices.SortFunc(response.Brokers, func(a, b kmsg.DescribeClusterResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	return response.Brokers, kerr.ErrorForCode(response.ErrorCode)
}

// DescribeBrokers returns metadata without topics, and does not wait for a hung broker.
func DescribeBrokers(ctx context.Context, k *kgo.Client) (*kmsg.MetadataResponse, error) {
	return clientconn.NewBrokersRequest().RequestWith(ctx, clientconn.AnyBroker{Client: k})
}
