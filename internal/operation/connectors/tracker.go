package connectors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/records"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	pollInterval = 250 * time.Millisecond
	// denialPause is how long a denied request is not repeated (invariant 5).
	denialPause = time.Minute
	// maxIdle is how long an unused Tracker keeps its records. Compaction removes the tombstone of a
	// deleted connector after a day by default, and a Tracker that missed it would show the connector as lost.
	maxIdle = time.Hour
)

// Tracker remembers what it has read, so that a later call fetches only new records. It belongs to one principal.
type Tracker struct {
	named    []string      // the status topics; if there are none, it tries each whose name contains "status"
	patience time.Duration // the wait for a rebalance

	used    time.Time
	known   map[string]*statusTopic
	matched map[string]*workerGroup // by status topic, as of the last listing

	groupsDenied  map[string]time.Time
	clusterDenied time.Time
}

// NewTracker returns a Tracker for a client's properties. It waits up to patience for workers that are
// rebalancing when it first sees them. That usually lasts one of their heartbeats, of 3 seconds.
func NewTracker(props map[string]string, patience time.Duration) *Tracker {
	return &Tracker{named: splitList(props[TopicsProperty]), patience: patience, groupsDenied: map[string]time.Time{}}
}

func (t *Tracker) begin(ctx context.Context, k *kgo.Client) (*survey, error) {
	if time.Since(t.used) > maxIdle {
		t.known = nil
	}
	t.used = time.Now()
	return takeSurvey(ctx, k)
}

// List returns the connectors. It fails only if no broker responds. fetch must read past open transactions.
func (t *Tracker) List(ctx context.Context, k *kgo.Client, fetch records.Fetcher) (Listing, error) {
	s, err := t.begin(ctx, k)
	if err != nil {
		return Listing{}, err
	}

	// A task that starts after its group was described has a record and no owner. The second look has both.
	l := t.look(ctx, s, fetch)
	if slices.ContainsFunc(l.Connectors, hasLostPart) {
		l = t.look(ctx, s, fetch)
	}

	for i, c := range l.Connectors {
		if s.consumerGroups[SinkGroupPrefix+c.Name] {
			l.Connectors[i].Group = SinkGroupPrefix + c.Name
		}
	}
	slices.SortFunc(l.Connectors, func(a, b Connector) int {
		return cmp.Or(a.State.rank()-b.State.rank(), strings.Compare(a.Name, b.Name), strings.Compare(a.Cluster, b.Cluster))
	})
	return l, ctx.Err()
}

func hasLostPart(c Connector) bool {
	return slices.ContainsFunc(c.Parts, func(p Part) bool { return p.State == Lost })
}

// look compares the workers' groups with the status topics once.
func (t *Tracker) look(ctx context.Context, s *survey, fetch records.Fetcher) Listing {
	workers := t.awaitWorkers(ctx, s)
	t.readTopics(ctx, s, fetch)
	topics := t.statusTopics()
	t.matched = matchTopics(workers, topics, t.matched)
	unmatched := slices.DeleteFunc(slices.Clone(workers), t.isMatched)

	l := Listing{Connectors: []Connector{}, Warnings: append([]string{}, s.warnings()...), HasWorkers: len(workers) > 0}
	l.Warnings = append(l.Warnings, t.topicWarnings(unmatched)...)
	for _, topic := range topics {
		var doubt string
		g := t.matched[topic.name]
		if g != nil {
			doubt = g.doubt
		} else if len(topic.units) > 0 {
			doubt = t.whyHidden(ctx, s, unmatched)
		}

		found := assemble(topic, g, doubt)
		if doubt != "" && len(found) > 0 {
			l.Warnings = append(l.Warnings, fmt.Sprintf("The states in %s are unconfirmed. %s", topic.name, doubt))
		}
		l.Connectors = append(l.Connectors, found...)
	}
	return l
}

// statusTopics returns the topics that have had a record of Connect's, by name.
func (t *Tracker) statusTopics() (topics []*statusTopic) {
	for _, name := range slices.Sorted(maps.Keys(t.known)) {
		if t.known[name].isConnects {
			topics = append(topics, t.known[name])
		}
	}
	return topics
}

func (t *Tracker) isMatched(g *workerGroup) bool {
	return slices.ContainsFunc(slices.Collect(maps.Values(t.matched)), func(m *workerGroup) bool { return m.name == g.name })
}

// topicWarnings names the status topics that are missing or were not read to their ends.
func (t *Tracker) topicWarnings(unmatched []*workerGroup) (warnings []string) {
	for _, name := range t.named {
		if t.known[name] == nil {
			warnings = append(warnings, fmt.Sprintf("Topic %s of %s does not exist, or you lack Read on it.", name, TopicsProperty))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(t.known)) {
		if topic := t.known[name]; len(topic.unread) > 0 && !topic.isForeign() {
			first := slices.Min(slices.Collect(maps.Keys(topic.unread)))
			warnings = append(warnings, fmt.Sprintf("States may be missing or old, because a part of topic %s could not be read: %v.",
				name, strings.TrimSuffix(topic.unread[first].Error(), ".")))
		}
	}

	for _, g := range unmatched {
		if len(g.owners) > 0 {
			warnings = append(warnings, fmt.Sprintf("The connectors of %s are missing. They need Read on its status.storage.topic, "+
				"and that topic in %s if its name lacks \"status\".", g.name, TopicsProperty))
		}
	}
	return warnings
}

// awaitWorkers returns the groups that have workers. It waits for the rebalance of one whose topic is unknown.
func (t *Tracker) awaitWorkers(ctx context.Context, s *survey) []*workerGroup {
	for start := time.Now(); ; {
		workers := t.describeWorkers(ctx, s)
		waits := slices.ContainsFunc(workers, func(g *workerGroup) bool { return g.rebalancing && !t.isMatched(g) })
		if !waits || time.Since(start) >= t.patience || !pacing.Sleep(ctx, pollInterval) {
			return workers
		}
	}
}

func (t *Tracker) describeWorkers(ctx context.Context, s *survey) (workers []*workerGroup) {
	maps.DeleteFunc(t.groupsDenied, func(_ string, at time.Time) bool { return time.Since(at) > denialPause })
	requests := map[int32]kmsg.Request{}
	for coordinator, names := range s.workerGroups {
		request := kmsg.NewPtrDescribeGroupsRequest()
		request.IncludeAuthorizedOperations = true
		request.Groups = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !t.groupsDenied[name].IsZero() })
		if len(request.Groups) > 0 {
			requests[coordinator] = request
		}
	}

	for _, response := range s.ask(ctx, requests) {
		for _, g := range response.(*kmsg.DescribeGroupsResponse).Groups {
			switch err := kerr.ErrorForCode(g.ErrorCode); {
			case errors.Is(err, kerr.GroupAuthorizationFailed): // Describe on the cluster lists a group, and shows no more
				t.groupsDenied[g.Group] = time.Now()
			case err != nil && !errors.Is(err, kerr.GroupIDNotFound):
				s.gaps = append(s.gaps, fmt.Sprintf("Group %s cannot be described (%s).", g.Group, kerr.TypedErrorForCode(g.ErrorCode).Message))
			case len(g.Members) > 0:
				workers = append(workers, newWorkerGroup(g))
			}
		}
	}
	slices.SortFunc(workers, func(a, b *workerGroup) int { return strings.Compare(a.name, b.name) })
	return workers
}

// whyHidden says why a topic that matches no group may still have workers, or returns "" if it has none (invariant 3).
func (t *Tracker) whyHidden(ctx context.Context, s *survey, unmatched []*workerGroup) string {
	for _, g := range unmatched {
		if g.doubt != "" {
			return g.doubt
		}
	}
	if len(t.groupsDenied) > 0 {
		return fmt.Sprintf("You lack Describe on group %s.", strings.Join(slices.Sorted(maps.Keys(t.groupsDenied)), " and "))
	}
	if len(s.silent) > 0 || len(s.gaps) > 0 {
		return "The coordinator of the workers' group may be unavailable."
	}

	// Without Describe on the cluster, brokers list only the groups that the caller may describe.
	if time.Since(t.clusterDenied) > denialPause {
		ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
		defer cancel()
		rights, err := acls.ClusterRights(ctx, s.client)
		if err != nil {
			return fmt.Sprintf("The workers are down, or you lack Describe on their group, and no broker has said which: %v.", err)
		}
		if rights.Has(acl.Describe) {
			return ""
		}
		t.clusterDenied = time.Now()
	}
	return "The workers are down, or you lack Describe on their group."
}

// AddLags sets the lag of the sinks. It leaves out those that the brokers do not report in time.
func AddLags(ctx context.Context, k *kgo.Client, all []Connector) {
	var names []string
	for _, c := range all {
		if c.Group != "" {
			names = append(names, c.Group)
		}
	}
	if len(names) == 0 {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	lags := groups.TotalLags(ctx, k, slices.Compact(slices.Sorted(slices.Values(names)))...)
	for i, c := range all {
		if lag, ok := lags[c.Group]; ok {
			all[i].Lag = &lag
		}
	}
}
