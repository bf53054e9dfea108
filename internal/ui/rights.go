package ui

import (
	"context"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"
)

const (
	// rightsLifetime is how long a page may take to notice a change of the ACLs.
	rightsLifetime = 5 * time.Second
	// rightsTimeout is short, because any broker may get the request, and a hung one holds up the page.
	rightsTimeout = time.Second
)

// clusterRights are an identity's operations on the cluster. They are immutable.
type clusterRights struct {
	operations acl.Operations
	checked    time.Time
}

// may reports whether a request that needs an operation on the cluster is worth sending. Pages
// poll, so their denials would flood the brokers' logs and raise alerts. It protects nothing: where
// the cluster has never said, it returns true.
func (r *request) may(op acl.Operation) bool {
	known := r.identity.rights.Load()
	timeout := rightsTimeout
	if known == nil {
		known = &clusterRights{operations: acl.Cluster.Operations()}
		timeout = detailTimeout // there is no earlier response to go by
	}
	if time.Since(known.checked) < rightsLifetime {
		return known.operations.Has(op)
	}

	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	operations, err := acls.ClusterRights(ctx, r.kafka)
	if err != nil {
		operations = known.operations
	}
	r.identity.rights.Store(&clusterRights{operations, time.Now()})
	return operations.Has(op)
}
