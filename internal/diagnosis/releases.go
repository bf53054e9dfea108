package diagnosis

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/problem"
)

var mixedReleases = problem.Define(problem.Definition{
	Code: "mixed-releases", Severity: problem.Warning,
	Meaning: "The brokers run different releases, or some are Apache Kafka. Features that need all brokers stay off.",
	Remedy:  "Finish the [upgrade](../operate/upgrade.md) or the migration, or roll it back.",
	Runbook: "docs/operate/upgrade.md",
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

// DescribeReleases returns the known releases with their brokers, the oldest first: "Barnabas 0.5.0 on brokers [1 2]".
func DescribeReleases(nodes []Node) []string {
	brokers := map[string][]int32{}
	for _, n := range nodes {
		if n.Release != "" {
			brokers[n.Release] = append(brokers[n.Release], n.ID)
		}
	}

	var parts []string
	for _, release := range slices.SortedFunc(maps.Keys(brokers), compareReleases) {
		parts = append(parts, fmt.Sprintf("%s on brokers %v", release, brokers[release]))
	}
	return parts
}

// compareReleases orders releases by their numbers, since 0.10.0 would precede 0.9.0 as text.
// Those without a number come first.
func compareReleases(a, b string) int {
	return cmp.Or(slices.Compare(releaseNumbers(a), releaseNumbers(b)), strings.Compare(a, b))
}

// releaseNumbers returns the three numbers of a name such as "Barnabas 0.10.0", or nil if it has another form.
func releaseNumbers(release string) []int {
	var major, minor, patch int
	if _, err := fmt.Sscanf(release, "Barnabas %d.%d.%d", &major, &minor, &patch); err != nil {
		return nil
	}
	return []int{major, minor, patch}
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

func (b *Broker) releaseSource() problem.Source {
	releases := newPeerValues(b.Metadata, b.askRelease)
	return func(ctx context.Context) ([]problem.Problem, error) {
		var nodes []Node
		for _, peer := range releases.all(ctx) {
			nodes = append(nodes, Node{ID: peer.broker, Release: peer.value})
		}
		return releaseProblems(nodes), nil
	}
}

func (b *Broker) askRelease(ctx context.Context, id int32) (string, bool) {
	if id == b.ID {
		return b.releaseName(), true
	}
	if ours, identified := b.Peers.IsBarnabas(id); !ours {
		return Kafka, identified
	}
	var name string
	err := b.callPeer(ctx, id, releaseCommand, &name)
	if errors.Is(err, command.ErrUnsupported) {
		return olderBarnabas, true
	}
	return name, err == nil
}
