package ui

import (
	"errors"
	"slices"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// quorumState is the quorum of voters, or why it cannot be described.
type quorumState struct {
	Members []voters.Member `json:"members"`
	Problem string          `json:"problem"`
}

// embedsZooKeeper reports whether the cluster has a quorum of voters in place of an ensemble.
func (r *request) embedsZooKeeper() bool {
	r, cancel := r.detail()
	defer cancel()
	meta, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}}).RequestWith(r.ctx, r.kafka)
	return err == nil && slices.ContainsFunc(meta.Brokers, func(b kmsg.MetadataResponseBroker) bool { return r.quorum(b.NodeID) != nil })
}

// quorum returns nil if the broker has no voters, does not respond, or denies the request.
func (r *request) quorum(broker int32) *quorumState {
	if !r.may(acl.Describe) {
		return nil
	}
	resp, err := voters.DescribeRequest().RequestWith(r.ctx, r.kafka.Broker(int(broker)))
	if err != nil {
		return nil
	}
	summary, err := voters.Summarize(resp)
	switch {
	case errors.Is(err, wire.LeaderNotAvailable):
		return &quorumState{Members: []voters.Member{}, Problem: err.Error()}
	case err != nil:
		return nil
	}
	return &quorumState{Members: summary.Members}
}
