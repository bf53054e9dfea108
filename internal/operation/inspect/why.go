package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// brokerTimeout keeps the responses close in time, so that they describe one state of the cluster.
	brokerTimeout = 5 * time.Second
	// listTimeout is how long a Kafka controller may take to list the reassignments.
	listTimeout = 15 * time.Second
)

// Why collects the reasons of all brokers: the controller's first.
func Why(ctx context.Context, admin *kadm.Client, k *kgo.Client, topic string) ([]string, error) {
	meta, err := TopicMetadata(ctx, admin, k, topic)
	if err != nil {
		return nil, err
	}
	if err := meta.Topics[topic].Err; errors.Is(err, kerr.InvalidTopicException) {
		return nil, operation.Wrapf(err, "%q is not a valid topic name", topic)
	}

	brokers := meta.Brokers.NodeIDs()
	slices.SortStableFunc(brokers, func(a, b int32) int {
		switch meta.Controller {
		case a:
			return -1
		case b:
			return 1
		}
		return 0
	})

	reasons, strangers := []string{}, map[int32]bool{}
	var silent []int32
	for i, response := range askBrokers(ctx, k, brokers, topic) {
		id, said, ours, err := brokers[i], response.reasons, response.ours, response.err
		switch {
		case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.TopicAuthorizationFailed):
			return nil, err
		case err != nil:
			reasons = append(reasons, fmt.Sprintf("Broker %d did not respond: %v.", id, operation.ErrorText(err)))
			silent = append(silent, id)
		case !ours:
			strangers[id] = true
		}
		reasons = append(reasons, said...)
	}
	blameSilent(reasons, silent)
	slices.SortStableFunc(reasons, func(a, b string) int { return cmp.Compare(laggingPartition(a), laggingPartition(b)) })

	if meta.Controller < 0 {
		reasons = append(reasons, "The responding broker knows of no controller. Check its connection to ZooKeeper, and the controller's log for connection or authorization errors.")
	} else if strangers[meta.Controller] {
		seen, err := whySeen(ctx, k, topic, meta)
		if err != nil {
			return nil, err
		}
		reasons = append(reasons, seen...)
	} else if controller := k.Broker(int(meta.Controller)); !slices.Contains(silent, meta.Controller) && !IsConfined(ctx, controller, acl.Describe) {
		reasons = append(reasons, whyMirrored(ctx, controller, topic)...)
	}

	for _, p := range meta.Topics[topic].Partitions.Sorted() {
		if out := outOf(p.Replicas, p.ISR); strangers[p.Leader] && len(out) > 0 {
			reasons = append(reasons, fmt.Sprintf("Partition %d: replicas %v are not in sync; the leader, broker %d, is Apache Kafka and reports no reason.", p.Partition, out, p.Leader))
		}
	}
	return reasons, nil
}

// TopicMetadata does not wait for a broker that hangs, which is often why somebody asks.
func TopicMetadata(ctx context.Context, admin *kadm.Client, k *kgo.Client, topic string) (kadm.Metadata, error) {
	return clientconn.Ask(ctx, k, func(ctx context.Context) (kadm.Metadata, error) { return admin.Metadata(ctx, topic) })
}

// laggingPartition returns the partition of a leader's reason about a follower, or -1 for any other reason.
func laggingPartition(reason string) int {
	var partition int
	if _, err := fmt.Sscanf(reason, "Partition %d: replica", &partition); err != nil {
		return -1
	}
	return partition
}

type whyResponse struct {
	reasons []string
	ours    bool
	err     error
}

// askBrokers asks all brokers at once, so that a frozen one delays no other.
func askBrokers(ctx context.Context, k *kgo.Client, brokers []int32, topic string) []whyResponse {
	ctx, cancel := context.WithTimeout(ctx, brokerTimeout+clientconn.NetworkTime(k))
	defer cancel()
	responses := make([]whyResponse, len(brokers))
	var wg sync.WaitGroup
	for i, id := range brokers {
		wg.Go(func() {
			r := &responses[i]
			if r.reasons, r.ours, r.err = whyOf(ctx, k.Broker(int(id)), topic); errors.Is(r.err, context.DeadlineExceeded) {
				r.err = fmt.Errorf("timeout after %v", brokerTimeout)
			}
		})
	}
	wg.Wait()
	return responses
}

// blameSilent corrects the advice to read the log of a replica that has not fetched, if its
// broker does not respond to this command either.
func blameSilent(reasons []string, silent []int32) {
	for i, reason := range reasons {
		rest, _, advises := strings.Cut(reason, " If the leader is reachable from there")
		if advises && slices.ContainsFunc(silent, func(id int32) bool { return strings.Contains(rest, fmt.Sprintf(": replica %d is not in sync", id)) }) {
			reasons[i] = rest + " It is unreachable, paused, or down with a ZooKeeper session that has not expired yet."
		}
	}
}

// whyOf asks one broker. ours is false if that is Kafka.
func whyOf(ctx context.Context, broker *kgo.Broker, topic string) (reasons []string, ours bool, err error) {
	err = command.Call(ctx, broker.RetriableRequest, adminreq.WhyCommand, topic, &reasons)
	if errors.Is(err, command.ErrUnsupported) {
		return nil, false, nil
	}
	if code, rejected := errors.AsType[wire.Code](err); rejected {
		err = kerr.ErrorForCode(int16(code))
	}
	return reasons, err == nil, err
}

// whySeen derives reasons from the metadata alone, for a Kafka controller.
func whySeen(ctx context.Context, k *kgo.Client, topic string, meta kadm.Metadata) ([]string, error) {
	t := meta.Topics[topic]
	if t.Err != nil {
		return []string{fmt.Sprintf("Topic %s is not known to clients (%s). The controller, broker %d, is Apache Kafka and does not say whether it is being deleted: look at /admin/delete_topics.",
			topic, strings.TrimSuffix(t.Err.Error(), "."), meta.Controller)}, nil
	}
	var reasons []string
	query := topics.ReassignmentQuery{Partitions: meta.Topics.TopicsSet(), Timeout: listTimeout}
	moving, err := topics.ListReassignments(ctx, k, query)
	if err != nil {
		return nil, operation.WithoutMessage(err)
	}

	for _, p := range t.Partitions.Sorted() {
		if m, ok := moving[wire.TopicPartition{Topic: topic, Partition: p.Partition}]; ok {
			reasons = append(reasons, fmt.Sprintf("Partition %d is being reassigned: adding replicas %v, removing %v; the ISR is %v.", p.Partition, m.AddingReplicas, m.RemovingReplicas, p.ISR))
		}
		if p.Leader < 0 {
			reasons = append(reasons, fmt.Sprintf("Partition %d has no leader: one of brokers %v has to come back; of its replicas %v, %v are offline.", p.Partition, p.ISR, p.Replicas, p.OfflineReplicas))
		}
	}
	return reasons, nil
}

// outOf returns the elements of all that are not in some.
func outOf(all, some []int32) (out []int32) {
	for _, id := range all {
		if !slices.Contains(some, id) {
			out = append(out, id)
		}
	}
	return out
}
