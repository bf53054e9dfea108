package broker

import (
	"context"
	"slices"

	"barnabas/internal/cluster/membership"
	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// local applies the active controller's requests to this broker. They arrive through
// package api, or directly from this broker's own controller.
type local struct{ b *Broker }

func (l local) LeaderAndISR(ctx context.Context, r *kmsg.LeaderAndISRRequest) (*kmsg.LeaderAndISRResponse, error) {
	if err := l.b.member.CheckAddressee(ctx, r.BrokerEpoch); err != nil {
		return nil, err
	}
	if err := l.b.member.PrepareReplicas(ctx, r, l.b.replicas, topicSettings{l.b.configs, l.b.mirrors}); err != nil {
		return nil, err
	}
	return l.b.replicas.ApplyLeaderAndISR(r), nil
}

func (l local) UpdateMetadata(ctx context.Context, r *kmsg.UpdateMetadataRequest) (*kmsg.UpdateMetadataResponse, error) {
	if err := l.b.member.CheckAddressee(ctx, r.BrokerEpoch); err != nil {
		return nil, err
	}
	resp := r.ResponseKind().(*kmsg.UpdateMetadataResponse)
	resp.SetVersion(r.Version)
	code := l.b.replicas.CheckController(r.ControllerEpoch, r.BrokerEpoch)
	resp.ErrorCode = int16(code)
	if code == wire.None {
		before := l.b.metadata.Cluster()
		removed, ok := l.b.metadata.Update(r)
		if !ok {
			resp.ErrorCode = int16(wire.StaleControllerEpoch)
			return resp, nil
		}
		l.b.partitionsDeleted(removed)
		if !sameBrokers(before, l.b.metadata.Cluster()) {
			l.b.replicas.BrokersChanged()
		}
	}
	return resp, nil
}

func sameBrokers(a, b *metadata.Cluster) bool {
	return slices.EqualFunc(a.Brokers, b.Brokers, func(x, y *metadata.Broker) bool { return x.ID == y.ID })
}

func (l local) StopReplica(ctx context.Context, r *kmsg.StopReplicaRequest) (*kmsg.StopReplicaResponse, error) {
	if err := l.b.member.CheckAddressee(ctx, r.BrokerEpoch); err != nil {
		return nil, err
	}
	if err := l.b.member.PrepareStop(ctx, r, l.b.replicas); err != nil {
		return nil, err
	}
	defer membership.ReleaseReplicas(r, l.b.replicas, l.b.configs)
	return l.b.replicas.StopReplica(r), nil
}
