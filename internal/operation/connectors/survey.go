package connectors

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/groups"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// brokerTimeout bounds the wait for one broker's response. A broker that exceeds it is left out.
const brokerTimeout = 4 * time.Second

// survey is the cluster as one listing finds it. Its requests go to brokers by id, because
// franz-go would otherwise choose a frozen one in turn, and wait 20 seconds for it.
type survey struct {
	client *kgo.Client
	topics []kmsg.MetadataResponseTopic
	// silent has the brokers that did not respond, which get no further request.
	silent map[int32]error
	// workerGroups has the groups of Connect by their coordinator.
	workerGroups map[int32][]string
	// consumerGroups has the groups that may be a sink's.
	consumerGroups map[string]bool
	// gaps say why groups may be missing, whatever the caller's rights.
	gaps []string
}

func takeSurvey(ctx context.Context, k *kgo.Client) (*survey, error) {
	responder, _, err := clientconn.FindResponder(ctx, k, clientconn.NewBrokersRequest())
	if err != nil {
		return nil, err
	}
	request := kmsg.NewPtrMetadataRequest()
	request.IncludeTopicAuthorizedOperations = true
	metadata, err := request.RequestWith(ctx, responder)
	if err != nil {
		return nil, err
	}

	s := &survey{client: k, silent: map[int32]error{}, workerGroups: map[int32][]string{}, consumerGroups: map[string]bool{}}
	for _, t := range metadata.Topics {
		if t.Topic == nil {
			continue
		}
		s.topics = append(s.topics, t)
		isOffline := func(p kmsg.MetadataResponseTopicPartition) bool { return p.Leader < 0 }
		if *t.Topic == topicname.Offsets && slices.ContainsFunc(t.Partitions, isOffline) {
			s.gaps = append(s.gaps, "Some groups have no coordinator.")
		}
	}

	s.listGroups(ctx, metadata.Brokers)
	return s, ctx.Err()
}

// SeesConnect reports whether the caller sees a group of workers, or may read a topic that is named like their
// status topic. It reads no records. The group alone would not do: it expires within minutes of the last worker.
func SeesConnect(ctx context.Context, k *kgo.Client) (bool, error) {
	s, err := takeSurvey(ctx, k)
	if err != nil {
		return false, err
	}

	isStatusTopic := func(m kmsg.MetadataResponseTopic) bool {
		name := strings.ToLower(*m.Topic)
		words := strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsLetter(r) })
		return slices.Contains(words, "connect") && strings.Contains(name, "status") && !isUnreadable(m)
	}
	return len(s.workerGroups) > 0 || slices.ContainsFunc(s.topics, isStatusTopic), nil
}

// listGroups asks every broker, also those that coordinate nothing, so that no later request waits for a silent one.
func (s *survey) listGroups(ctx context.Context, brokers []kmsg.MetadataResponseBroker) {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()

	var ids []int32
	for _, b := range brokers {
		ids = append(ids, b.NodeID)
	}
	listed, incomplete := grouplist.OfBrokers(ctx, s.send, ids)
	for broker, err := range grouplist.Failures(incomplete) {
		if code, hasResponded := errors.AsType[wire.Code](err); hasResponded {
			s.gaps = append(s.gaps, fmt.Sprintf("Broker %d cannot list its groups (%s).", broker, code.String()))
		} else {
			s.noteSilence(broker, err)
		}
	}

	for _, g := range listed.Sorted() {
		if g.ProtocolType == "connect" {
			s.workerGroups[g.Coordinator] = append(s.workerGroups[g.Coordinator], g.Group)
		} else if (groups.Kind{Protocol: g.ProtocolType}).Consumes() {
			s.consumerGroups[g.Group] = true
		}
	}
}

func (s *survey) send(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
	return s.client.Broker(int(broker)).RetriableRequest(ctx, r)
}

func (s *survey) noteSilence(broker int32, err error) {
	s.silent[broker] = fmt.Errorf("broker %d did not respond: %v", broker, err)
	if errors.Is(err, context.DeadlineExceeded) {
		s.silent[broker] = fmt.Errorf("broker %d did not respond within %v", broker, brokerTimeout)
	}
}

// ask sends each broker its request, all at once, and returns the responses of those that are not silent.
func (s *survey) ask(ctx context.Context, requests map[int32]kmsg.Request) map[int32]kmsg.Response {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout)
	defer cancel()
	brokers := slices.DeleteFunc(slices.Collect(maps.Keys(requests)), func(id int32) bool { return s.silent[id] != nil })
	results, errs := operation.AskAll(brokers, func(id int32) (kmsg.Response, error) { return s.send(ctx, id, requests[id]) })

	responses := map[int32]kmsg.Response{}
	for i, id := range brokers {
		if errs[i] != nil {
			s.noteSilence(id, errs[i])
		} else {
			responses[id] = results[i]
		}
	}
	return responses
}

// warnings returns why the survey is incomplete.
func (s *survey) warnings() []string {
	all := slices.Compact(slices.Sorted(slices.Values(s.gaps)))
	for _, id := range slices.Sorted(maps.Keys(s.silent)) {
		all = append(all, fmt.Sprintf("Connectors may be missing, because %v.", s.silent[id]))
	}
	return all
}
