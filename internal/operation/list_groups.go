package operation

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/clientconn"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// ErrUnverified comes with a list of groups that every live broker has contributed to, while
// another is down. Whether that one had groups which nobody has taken over is unknown.
var ErrUnverified = errors.New("it takes Describe on " + topicname.Offsets + " to tell whether its groups have a coordinator")

// ListGroups returns the groups in some states, or else all. A list that may lack some comes with
// a *grouplist.IncompleteError, which has the brokers that did not respond, or with ErrUnverified.
func ListGroups(ctx context.Context, k *kgo.Client, states ...string) (kadm.ListedGroups, error) {
	return ListGroupsThrough(ctx, k, func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		return k.Broker(int(broker)).RetriableRequest(ctx, r)
	}, states...)
}

// ListGroupsThrough is ListGroups for a caller that has its own way to ask a broker.
func ListGroupsThrough(ctx context.Context, k *kgo.Client, send grouplist.Sender, states ...string) (kadm.ListedGroups, error) {
	newRequest, err := coordinatorsRequest(ctx, k)
	if err != nil {
		return nil, err
	}

	var seesCoordinators bool
	describe := func() (*kmsg.MetadataResponse, error) {
		metadata, err := newRequest().RequestWith(ctx, clientconn.AnyBroker{Client: k})
		seesCoordinators = err == nil && grouplist.ShowsCoordinators(metadata)
		return metadata, err
	}

	listed, err := grouplist.OfCluster(ctx, describe, send, states...)
	if err != nil || seesCoordinators {
		return listed, err
	}
	return listed, checkUnseenCoordinators(ctx, k)
}

// coordinatorsRequest chooses the smallest request that shows the coordinators, if the client may see
// them, and causes no denial. Only a cluster that cannot say which that is gets asked for all its topics.
func coordinatorsRequest(ctx context.Context, k *kgo.Client) (func() *kmsg.MetadataRequest, error) {
	var seesOffsets bool
	err := command.Call(ctx, clientconn.AnyBroker{Client: k}.Request, adminreq.SeesOffsetsCommand, struct{}{}, &seesOffsets)

	switch {
	case errors.Is(err, command.ErrUnsupported):
		return grouplist.AllTopicsRequest, nil
	case err != nil:
		return nil, err
	case seesOffsets:
		return grouplist.OffsetsRequest, nil
	}
	return clientconn.NewBrokersRequest, nil
}

// checkUnseenCoordinators returns ErrUnverified if a broker is down, unless the cluster has no offsets topic.
func checkUnseenCoordinators(ctx context.Context, k *kgo.Client) error {
	brokers, err := AllBrokers(ctx, k)
	if LacksAPI(err) {
		return nil
	}
	down := slices.IndexFunc(brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return b.IsFenced })
	if down < 0 {
		return err
	}

	// Only a request by name tells a hidden topic from an absent one.
	metadata, err := grouplist.OffsetsRequest().RequestWith(ctx, k)
	if err == nil && len(metadata.Topics) > 0 && metadata.Topics[0].ErrorCode == kerr.UnknownTopicOrPartition.Code {
		return nil
	}
	return fmt.Errorf("broker %d is down, and %w", brokers[down].NodeID, ErrUnverified)
}
