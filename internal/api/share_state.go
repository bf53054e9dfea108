package api

import (
	"context"
	"strconv"
	"strings"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"
)

// This file holds the code shared by the five APIs of the share coordinator.

// shareStateServer authorizes a request and returns the function that handles each of
// its partitions.
func (b *Broker) shareStateServer(ctx context.Context, q *Request) func(*share.Op) share.Result {
	code := wire.None
	if !b.Config.Load().Shares() {
		code = wire.UnsupportedVersion
	} else if !b.allowsCluster(q, acl.ClusterAction) {
		code = wire.ClusterAuthorizationFailed
	}
	return func(op *share.Op) share.Result {
		if code != wire.None {
			return share.Result{Code: code}
		}
		return b.Shares.ApplyHere(ctx, op)
	}
}

// isShareKey reports whether a FindCoordinator key is group:topic id:partition.
func isShareKey(key string) bool {
	parts := strings.Split(key, ":")
	n := len(parts)
	if n < 3 {
		return false
	}
	_, badID := wire.ParseUUID(parts[n-2])
	_, badIndex := strconv.ParseInt(parts[n-1], 10, 32)
	return badID == nil && badIndex == nil
}
