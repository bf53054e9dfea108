package ui

import (
	"context"
	"net/http"
	"strings"
	"time"

	"barnabas/internal/clientconn"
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

const (
	queueRights  = "AlterConfigs on the group, and Create and DescribeConfigs on the topic of the jobs and on the dead-letter topic"
	replayRights = "Describe and DescribeConfigs on the group, Read on the dead-letter topic and on the group GROUP.replay, and Write on the topic of the jobs"
)

// neededRights are those of each change, by its path. A broker's denial names neither the operation nor the resource.
var neededRights = map[string]string{
	"/api/create-topic":   "Create on the topic or on the cluster",
	"/api/grow-topic":     "Alter on the topic",
	"/api/empty-topic":    "Delete on the topic",
	"/api/delete-topic":   "Delete on the topic",
	"/api/alter-config":   "AlterConfigs on the topic, on the group, or for a broker on the cluster",
	"/api/produce":        "Write on the topic",
	"/api/send-again":     "Read and Write on the topic",
	"/api/reset-offsets":  "Read on the group and on its topics",
	"/api/delete-group":   "Delete on the group",
	"/api/delete-offsets": "Delete on the group, and Read on the topic",
	"/api/queue-plan":     queueRights,
	"/api/create-queue":   queueRights,
	"/api/replay-plan":    replayRights,
	"/api/replay":         replayRights,
	"/api/create-acl":     "Alter on the cluster",
	"/api/delete-acl":     "Alter on the cluster",
	"/api/alter-user":     "Alter on the cluster",
	"/api/alter-quota":    "AlterConfigs on the cluster",
}

// withNeededRights names the rights of a change that a broker has denied.
func withNeededRights(p *problem, r *http.Request, err error) *problem {
	needed, isChange := neededRights[r.URL.Path]
	if !isChange || !isDenial(err) || strings.Contains(p.Message, "this needs") {
		return p
	}
	return &problem{p.status, p.Message, "This needs " + needed + ". " + p.Hint}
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
	timeout := rightsTimeout + clientconn.NetworkTime(r.kafka)
	if known == nil {
		known = &clusterRights{operations: acl.Cluster.Operations()}
		timeout = r.detailLimit() // there is no earlier response to go by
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
