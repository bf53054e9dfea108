package diagnosis

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var mixedReleases = problem.Define(problem.Definition{
	Code: "mixed-releases", Severity: problem.Warning,
	Meaning: "The brokers run different releases, or some are Apache Kafka. Features that need all brokers stay off.",
	Remedy:  "Finish the [upgrade](../operate/upgrade.md) or the migration, or roll it back.",
})

const releaseCommand = "release"

var _ = command.Define[struct{}](command.Spec{
	Name: releaseCommand, Access: command.ClusterAction,
	Summary: "Returns the broker's release, so that the controller can tell whether they differ.",
})

// The releases of brokers that do not name theirs.
const (
	Kafka         = "Apache Kafka"
	olderBarnabas = "Barnabas before 0.5.0"
)

func (b *Broker) releaseName() string { return strings.TrimSpace("Barnabas " + b.Release) }

// DescribeReleases returns the known releases with their brokers: "Barnabas 0.5.0 on brokers [1 2]".
func DescribeReleases(nodes []Node) []string {
	brokers := map[string][]int32{}
	for _, n := range nodes {
		if n.Release != "" {
			brokers[n.Release] = append(brokers[n.Release], n.ID)
		}
	}
	var parts []string
	for _, release := range slices.Sorted(maps.Keys(brokers)) {
		parts = append(parts, fmt.Sprintf("%s on brokers %v", release, brokers[release]))
	}
	return parts
}

func releaseProblems(nodes []Node) []problem.Problem {
	parts := DescribeReleases(nodes)
	if len(parts) < 2 {
		return nil
	}
	cause := "the brokers run different releases: " + strings.Join(parts, ", ")
	remedy := problem.Remedy{Text: "Finish the upgrade or the migration, or roll it back."}
	return []problem.Problem{mixedReleases.New(problem.Cluster(), cause, remedy)}
}

// releaseTimeout keeps a frozen broker from delaying the controller's list for long.
const releaseTimeout = time.Second

// releases is the controller's memory of what the other brokers run.
type releases struct {
	b  *Broker
	mu struct {
		sync.Mutex
		known map[int32]knownRelease
	}
}

// knownRelease holds until the broker registers again, which a new controller may have missed.
type knownRelease struct {
	name            string
	since           uint64
	controllerEpoch int32
}

func (r *releases) check(ctx context.Context) ([]problem.Problem, error) {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	cluster := r.b.Metadata.Cluster()
	nodes := make([]Node, len(cluster.Brokers))
	var asked sync.WaitGroup
	for i, broker := range cluster.Brokers {
		asked.Go(func() { nodes[i] = Node{ID: broker.ID, Release: r.of(ctx, broker, cluster.ControllerEpoch)} })
	}
	asked.Wait()
	return releaseProblems(nodes), nil
}

// of returns "" for a broker that does not respond, which is a problem of its own.
func (r *releases) of(ctx context.Context, broker *metadata.Broker, controllerEpoch int32) string {
	r.mu.Lock()
	known := r.mu.known[broker.ID]
	r.mu.Unlock()
	if known.name != "" && known.since == broker.Since && known.controllerEpoch == controllerEpoch {
		return known.name
	}
	name := r.ask(ctx, broker.ID)

	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.known == nil {
		r.mu.known = map[int32]knownRelease{}
	}
	r.mu.known[broker.ID] = knownRelease{name, broker.Since, controllerEpoch}
	return name
}

func (r *releases) ask(ctx context.Context, id int32) string {
	switch ours, identified := r.b.Peers.IsBarnabas(id); {
	case id == r.b.ID:
		return r.b.releaseName()
	case !identified:
		return ""
	case !ours:
		return Kafka
	}
	send := func(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
		return r.b.Pool.Request(ctx, id, request)
	}
	var name string
	if err := command.Call(ctx, send, releaseCommand, struct{}{}, &name); errors.Is(err, command.ErrUnsupported) {
		return olderBarnabas
	}
	return name
}
