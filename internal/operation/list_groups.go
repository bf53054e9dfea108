package operation

import (
	"context"
	"errors"
	"fmt"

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
	var isHidden bool
	describe := func() (*kmsg.MetadataResponse, error) {
		metadata, err := Hedge(ctx, func(ctx context.Context) (*kmsg.MetadataResponse, error) {
			return grouplist.OffsetsRequest().RequestWith(ctx, k)
		})
		isHidden = err == nil && len(metadata.Topics) > 0 && metadata.Topics[0].ErrorCode == kerr.TopicAuthorizationFailed.Code
		return metadata, err
	}

	listed, err := grouplist.OfCluster(ctx, describe, send, states...)
	if err != nil || !isHidden {
		return listed, err
	}

	brokers, err := AllBrokers(ctx, k)
	for _, b := range brokers {
		if b.IsFenced {
			return listed, fmt.Errorf("broker %d is down, and %w", b.NodeID, ErrUnverified)
		}
	}
	if LacksAPI(err) {
		err = nil
	}
	return listed, err
}
