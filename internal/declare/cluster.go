package declare

import (
	"context"
	"errors"

	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
)

// Cluster is the way to a cluster. Under [Policy.CreateOnly], Kafka and Registry are enough.
type Cluster struct {
	// Kafka sends each request to a broker that serves it.
	Kafka kmsg.Requestor
	// Registry returns the schema registry, or [ErrNoRegistry].
	Registry func(context.Context) (*sr.Client, error)
	// TryLogin logs in as a user, because a stored password cannot be read.
	TryLogin func(ctx context.Context, user, mechanism, password string) (Login, error)
	// RestorePaused reports whether a restore has paused the retention of any topic.
	RestorePaused func(context.Context) (bool, error)
	// HidesTopics reports whether there are topics that the principal may not describe.
	HidesTopics func(context.Context) (bool, error)
	// SetFactors moves replicas until the topics have these replication factors.
	SetFactors func(context.Context, map[string]int) error
	// PlanRevocation returns the function that ends a user's connections and tokens. For a user that
	// brokers log in with, it rejects a removal of the password, and lets a replacement revoke nothing.
	PlanRevocation func(ctx context.Context, user string, replaces bool) (revoke func(context.Context) error, err error)
	// Rights, if set, returns those of this client on the cluster, and whether the brokers have reported all.
	Rights func(context.Context) (rights acl.Operations, complete bool, err error)
	// BrokersWithoutTeams returns the live brokers that know no teams.
	BrokersWithoutTeams func(context.Context) ([]int32, error)
}

// ErrNoRegistry means that the cluster has no schema registry.
var ErrNoRegistry = errors.New("no broker serves a schema registry; restart one with schema.registry.listen=127.0.0.1:8081, or another address")

// requestTimeoutMs is how long a broker may wait for new partitions.
const requestTimeoutMs = 30_000

// batchSize bounds the topics, ACLs or other things in one request.
const batchSize = 250
