package ui

import (
	"errors"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/protocol/wire"
)

// quorumState is the quorum of voters, or why it cannot be described.
type quorumState struct {
	Members []voters.Member `json:"members"`
	Problem string          `json:"problem"`
}

// quorum returns nil if the broker has no voters, does not respond, or denies the request.
func (r *request) quorum(broker int32) *quorumState {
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
