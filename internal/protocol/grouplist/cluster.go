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

// AllTopicsRequest returns a request for the metadata that says which brokers are coordinators.
// The response omits the offsets topic if the caller may not describe it, and no denial is recorded.
func AllTopicsRequest() *kmsg.MetadataRequest { return new(kmsg.MetadataRequest) }

// OffsetsRequest is AllTopicsRequest with a smaller response, for a caller that has seen the offsets topic.
// For others, the broker logs and counts a denial, and a regular listing would raise an alert.
func OffsetsRequest() *kmsg.MetadataRequest {
	return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topicname.Offsets)}}}
}

// ShowsCoordinators reports whether metadata has the partitions of the offsets topic.
func ShowsCoordinators(metadata *kmsg.MetadataResponse) bool {
	return len(placementOf(metadata).leaders) > 0
}

// OfCluster lists the groups as a client does. describe sends one of those requests to any broker.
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
			own, err := send(ctx, broker, expected.request())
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
		if t.Topic == nil || *t.Topic != topicname.Offsets {
			continue
		}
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

// request asks a broker for as much of its own view as agrees compares.
func (p placement) request() *kmsg.MetadataRequest {
	if len(p.leaders) == 0 {
		return &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}
	}
	return OffsetsRequest()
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
