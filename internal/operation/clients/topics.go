package clients

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	table "barnabas/internal/service/clients"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// topicsPerRequest keeps a request within command.MaxRequest, even with the longest names.
const topicsPerRequest = 2000

var (
	errNoReplica = errors.New("it has not opened its replica of the topic")
	errLeaving   = errors.New("its replica of the topic is being added or removed")
)

// TopicUse is the sum of what the brokers with its replicas know of a topic.
type TopicUse struct {
	table.TopicReport
	Missing []Missing `json:"missing_brokers"`

	id      wire.UUID
	brokers []int32 // those with a replica, which are asked
	leaving []int32 // see table.HostedTopic
}

// OfTopic returns a topic's clients: first the writers, and among each the busiest. It gives each broker the
// timeout, and fails if none of them responds.
func OfTopic(ctx context.Context, k *kgo.Client, name string, timeout time.Duration) (*TopicUse, error) {
	metadata, err := readMetadata(ctx, k, name)
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(metadata.Topics[0].ErrorCode); err != nil {
		return nil, explainTopicError(name, err)
	}

	t := newTopicUse(metadata.Topics[0])
	s := survey{client: k, live: metadata.Brokers, timeout: timeout, withClients: true}
	if err := s.ask(ctx, []*TopicUse{t}); err != nil {
		return nil, err
	}
	if s.watchedMs == table.Never && s.failure != nil {
		return nil, fmt.Errorf("no broker listed the clients of topic %s; %w", name, s.failure)
	}

	t.Uses = mergeUses(t.Uses)
	return t, nil
}

func explainTopicError(name string, err error) error {
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return operation.WithMessage(err, fmt.Sprintf("Topic '%s' does not exist.", name))
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return operation.WithMessage(err, fmt.Sprintf("Listing the clients of topic '%s' needs Describe on it.", name))
	}
	return fmt.Errorf("topic %s: %w", Printable(name), err)
}

// readMetadata describes the named topics, or all. It bypasses the client's cache, which may predate a move.
func readMetadata(ctx context.Context, k *kgo.Client, names ...string) (*kmsg.MetadataResponse, error) {
	responder, _, err := clientconn.FindResponder(ctx, k, clientconn.NewBrokersRequest())
	if err != nil {
		return nil, err
	}

	var request kmsg.MetadataRequest
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}

	response, err := request.RequestWith(ctx, responder)
	switch {
	case err != nil:
		return nil, err
	case len(response.Brokers) == 0 || len(response.Topics) < len(names):
		return nil, errors.New("the broker is starting, and does not know the cluster's topics yet")
	}
	return response, nil
}

func newTopicUse(topic kmsg.MetadataResponseTopic) *TopicUse {
	t := &TopicUse{Missing: []Missing{}, id: topic.TopicID}
	t.TopicReport = table.TopicReport{
		Topic: *topic.Topic, WatchedMs: table.Never, WrittenMs: table.Never, ReadMs: table.Never, UnlistedMs: table.Never,
	}

	for _, p := range topic.Partitions {
		t.brokers = append(t.brokers, p.Replicas...)
	}
	slices.Sort(t.brokers)
	t.brokers = slices.Compact(t.brokers)
	return t
}

// survey asks each broker about the topics of which it has replicas.
type survey struct {
	client      *kgo.Client
	live        []kmsg.MetadataResponseBroker
	timeout     time.Duration // of each request
	withClients bool

	// The results of ask.
	watchedMs int64 // the time since the last start of a broker that responded, or Never
	failure   error // of the first broker that did not
}

// ask fills in the topics. It fails only for a lack of rights, or if ctx ends.
func (s *survey) ask(ctx context.Context, topics []*TopicUse) error {
	hosted := map[int32][]*TopicUse{}
	for _, t := range topics {
		for _, broker := range t.brokers {
			hosted[broker] = append(hosted[broker], t)
		}
	}
	brokers := slices.Sorted(maps.Keys(hosted))
	responses, errs := operation.AskAll(brokers, func(broker int32) (table.TopicsResponse, error) {
		return s.askBroker(ctx, broker, hosted[broker])
	})

	s.watchedMs = table.Never
	for i, broker := range brokers {
		switch {
		case errors.Is(errs[i], wire.ClusterAuthorizationFailed):
			return ErrDenied
		case errs[i] == nil:
			s.watchedMs = lesserAge(s.watchedMs, responses[i].WatchedMs)
		case s.failure == nil:
			s.failure = fmt.Errorf("broker %d: %w", broker, errs[i])
		}

		reports := map[string]table.HostedTopic{}
		for _, r := range responses[i].Topics {
			reports[r.Topic] = r
		}
		for _, t := range hosted[broker] {
			if r, found := reports[t.Topic]; found && t.hasID(r.ID) {
				t.add(r)
			} else {
				t.addMissing(broker, cmp.Or(errs[i], errNoReplica))
			}
		}
	}
	return ctx.Err()
}

func (s *survey) askBroker(ctx context.Context, broker int32, topics []*TopicUse) (all table.TopicsResponse, _ error) {
	if !isLive(s.live, broker) {
		return all, errDown
	}

	for chunk := range slices.Chunk(topics, topicsPerRequest) {
		selection := table.TopicSelection{Clients: s.withClients}
		for _, t := range chunk {
			selection.Topics = append(selection.Topics, t.Topic)
		}

		var response table.TopicsResponse
		asking, cancel := context.WithTimeout(ctx, s.timeout+clientconn.NetworkTime(s.client))
		err := command.Call(asking, s.client.Broker(int(broker)).RetriableRequest, table.TopicsCommand, selection, &response)
		cancel()
		if err != nil {
			return all, s.explain(err)
		}
		all.WatchedMs, all.Topics = response.WatchedMs, append(all.Topics, response.Topics...)
	}
	return all, nil
}

func (s *survey) explain(err error) error {
	switch {
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("it was silent for %s", prose.Duration(s.timeout))
	case operation.LacksAPI(err):
		return command.ErrUnsupported
	}
	return err
}

func isLive(live []kmsg.MetadataResponseBroker, broker int32) bool {
	return slices.ContainsFunc(live, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == broker })
}

// hasID is false for the report of a broker that still has a deleted topic of the same name.
func (t *TopicUse) hasID(id wire.UUID) bool { return t.id == id || t.id.IsZero() || id.IsZero() }

func (t *TopicUse) add(r table.HostedTopic) {
	t.WatchedMs = lesserAge(t.WatchedMs, r.WatchedMs)
	t.WrittenMs = lesserAge(t.WrittenMs, r.WrittenMs)
	t.ReadMs = lesserAge(t.ReadMs, r.ReadMs)
	t.UnlistedMs = lesserAge(t.UnlistedMs, r.UnlistedMs)
	t.Filling = t.Filling || r.Filling
	t.Compacted = t.Compacted || r.Compacted
	t.DeadLetters = t.DeadLetters || r.DeadLetters
	t.Uses = append(t.Uses, r.Uses...)
	t.leaving = append(t.leaving, r.Leaving...)

	// The metadata may show a removal before this broker has learned of it and restarted its watch.
	// What the removed broker saw would then be in no report.
	for _, broker := range r.Replicas {
		if !slices.Contains(t.brokers, broker) {
			t.addMissing(broker, errLeaving)
		}
	}
}

func (t *TopicUse) addMissing(broker int32, reason error) {
	if m := (Missing{broker, reason.Error()}); !slices.Contains(t.Missing, m) {
		t.Missing = append(t.Missing, m)
	}
}

// lesserAge returns the lesser of two ages, either of which may be Never.
func lesserAge(a, b int64) int64 {
	if a == table.Never || b == table.Never {
		return max(a, b)
	}
	return min(a, b)
}

// mergeUses sums the brokers' entries of each client, and sorts them.
func mergeUses(all []table.Use) []table.Use {
	merged := []table.Use{}
	indexes := map[table.Use]int{}
	for _, u := range all {
		key := table.Use{Identity: u.Identity, Software: u.Software, Role: u.Role, Inspects: u.Inspects}
		if i, seen := indexes[key]; seen {
			merged[i].Rate += u.Rate
			merged[i].IdleMs = min(merged[i].IdleMs, u.IdleMs)
		} else {
			indexes[key] = len(merged)
			merged = append(merged, u)
		}
	}

	slices.SortFunc(merged, func(a, b table.Use) int {
		writersFirst := cmp.Compare(b.Role, a.Role)
		return cmp.Or(writersFirst, cmp.Compare(b.Rate, a.Rate), cmp.Compare(a.IdleMs, b.IdleMs), cmp.Compare(a.ClientID, b.ClientID))
	})
	return merged
}
