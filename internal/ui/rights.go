package ui

import (
	"context"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
)

const (
	// rightsLifetime is how long a page may take to notice a change of the ACLs.
	rightsLifetime = 5 * time.Second
	// rightsTimeout is short, because any broker may get the request, and a hung one holds up the page.
	rightsTimeout = time.Second
)

// rights are the names of the operations that are allowed on a resource, such as "DescribeConfigs".
// They are nil where the cluster cannot say. They only decide what a page offers.
type rights []string

func newRights(allowed acl.Operations) rights {
	names := rights{}
	for op := acl.Read; op <= acl.TwoPhaseCommit; op++ {
		if allowed.Has(op) {
			names = append(names, op.String())
		}
	}
	return names
}

func topicRights(t topicMetadata) rights {
	if t.AuthorizedOperations <= 0 { // whoever is told has at least Describe
		return nil
	}
	return newRights(acl.Operations(t.AuthorizedOperations))
}

func groupRights(allowed []kadm.ACLOperation) (names rights) {
	for _, op := range allowed {
		names = append(names, acl.Operation(op).String())
	}
	return names
}

// rightsOfTopics takes names that the brokers have listed, since they log a denial for any other.
// It omits the topics for which it gets no response.
func (r *request) rightsOfTopics(names []string) map[string]rights {
	found := map[string]rights{}
	if len(names) == 0 { // that would ask for all
		return found
	}

	r, cancel := r.detail()
	defer cancel()
	meta, err := r.metadata(names...)
	if err != nil {
		return found
	}
	for _, t := range meta.Topics {
		found[*t.Topic] = topicRights(t)
	}
	return found
}

// clusterRights are an identity's operations on the cluster. They are immutable.
type clusterRights struct {
	operations acl.Operations
	complete   bool // the cluster has said that there are no others
	checked    time.Time
}

// getRights serves the menu, and the controls that need a right on the cluster.
func getRights(r *request) (any, error) {
	// Apache Kafka logs a denial whenever it reports no rights, so the menu does not ask it again.
	known := r.identity.rights.Load()
	if known == nil || known.complete || known.operations != 0 {
		known = r.clusterRights()
	}

	var allowed rights
	if known.complete {
		allowed = newRights(known.operations)
	}
	return map[string]rights{"rights": allowed}, nil
}

// may reports whether a request that needs an operation on the cluster is worth sending. Pages
// poll, so their denials would flood the brokers' logs and raise alerts. It protects nothing: where
// the cluster has never said, it returns true.
func (r *request) may(op acl.Operation) bool { return r.clusterRights().operations.Has(op) }

// clusterRights asks the cluster unless it has just done so. Without a response, the last one stands.
func (r *request) clusterRights() *clusterRights {
	known := r.identity.rights.Load()
	timeout := rightsTimeout
	if known == nil {
		known = &clusterRights{operations: acl.Cluster.Operations()}
		timeout = detailTimeout // there is no earlier response to go by
	}
	if time.Since(known.checked) < rightsLifetime {
		return known
	}

	ctx, cancel := context.WithTimeout(r.ctx, timeout)
	defer cancel()
	operations, complete, err := acls.ReportedClusterRights(ctx, r.kafka)
	if err != nil {
		operations, complete = known.operations, known.complete
	}

	current := &clusterRights{operations, complete, time.Now()}
	r.identity.rights.Store(current)
	return current
}
