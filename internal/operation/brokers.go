package operation

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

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
