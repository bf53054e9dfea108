package grouplist

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/protocol/topicname"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var errMoving = errors.New("the coordinators are changing")

// OffsetsRequest returns the request for the metadata that says which brokers are coordinators.
func OffsetsRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topicname.Offsets)}}}
}

// OfCluster lists the groups as a client does. describe sends an OffsetsRequest to any broker.
// The error is that of describe, or an *IncompleteError.
func OfCluster(ctx context.Context, describe func() (*kmsg.MetadataResponse, error), send Sender, states ...string) (kadm.ListedGroups, error) {
	return Settle(ctx, func() (kadm.ListedGroups, error) {
		metadata, err := describe()
		if err != nil {
			return nil, err
		}
		expected := placementOf(metadata)

		// A broker omits, without an error, the groups that it has lost or does not yet know that it has.
		// So its list only counts if it agrees afterwards that it is the coordinator that it was taken for.
		sendAndConfirm := func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
			response, err := send(ctx, broker, r)
			if err != nil {
				return nil, err
			}
			own, err := send(ctx, broker, OffsetsRequest())
			if err == nil && !expected.agrees(placementOf(own.(*kmsg.MetadataResponse)), broker) {
				err = errMoving
			}
			return response, err
		}
		return OfBrokers(ctx, sendAndConfirm, expected.coordinators(), states...)
	})
}

// placement is one broker's view of which brokers coordinate groups.
type placement struct {
	live []int32
	// leaders is empty if the offsets topic does not exist, or the caller may not describe it.
	leaders map[int32]leader // by partition
}

type leader struct{ id, epoch int32 }

func placementOf(metadata *kmsg.MetadataResponse) placement {
	p := placement{leaders: map[int32]leader{}}
	for _, b := range metadata.Brokers {
		p.live = append(p.live, b.NodeID)
	}
	slices.Sort(p.live)

	for _, t := range metadata.Topics {
		for _, partition := range t.Partitions {
			l := leader{partition.Leader, partition.LeaderEpoch}
			if !slices.Contains(p.live, l.id) {
				l.id = NoLeader
			}
			p.leaders[partition.Partition] = l
		}
	}
	return p
}

// coordinators returns the brokers that may have groups.
func (p placement) coordinators() (ids []int32) {
	switch {
	case len(p.live) == 0: // the broker is starting, and knows nothing yet
		return []int32{NoLeader}
	case len(p.leaders) == 0:
		return p.live
	}

	for _, l := range p.leaders {
		ids = append(ids, l.id)
	}
	return ids
}

// agrees reports whether a broker's own view gives it the groups that p does.
func (p placement) agrees(own placement, broker int32) bool {
	if len(p.leaders) == 0 {
		return slices.Equal(p.live, own.live)
	}
	for partition, l := range p.leaders {
		if l.id == broker && own.leaders[partition] != l {
			return false
		}
	}
	return true
}
