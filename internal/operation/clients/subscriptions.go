package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A member that has paused its partitions, or is assigned none, sends no fetch. Only its coordinator knows of it.

// rebalancePause is the time between two looks at a classic group that is rebalancing.
const rebalancePause = 250 * time.Millisecond

var errRebalancing = errors.New("it is rebalancing")

// subscriptions are the topics to which groups with members subscribe.
type subscriptions struct {
	topics map[string]bool
	doubts []string // why topics may be incomplete
}

func findSubscriptions(ctx context.Context, k *kgo.Client, timeout time.Duration) subscriptions {
	all := subscriptions{topics: map[string]bool{}}
	at := func(broker int32) *coordinator {
		return &coordinator{broker: k.Broker(int(broker)), timeout: timeout + clientconn.NetworkTime(k), topics: map[string]bool{}}
	}

	// With Describe on the cluster, the list also has the groups that the caller may not describe.
	listed, err := operation.ListGroupsThrough(ctx, k, func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		return at(broker).Request(ctx, r)
	})
	if err != nil {
		all.doubts = append(all.doubts, fmt.Sprintf("a group may subscribe to it: %v", err))
	}

	active := map[int32][]kadm.ListedGroup{}
	for _, g := range listed.Sorted() {
		if g.State != "Empty" && g.State != "Dead" {
			active[g.Coordinator] = append(active[g.Coordinator], g)
		}
	}
	brokers := slices.Sorted(maps.Keys(active))
	found, errs := operation.AskAll(brokers, func(broker int32) (map[string]bool, error) {
		c := at(broker)
		err := c.readGroups(ctx, active[broker])
		return c.topics, err
	})

	for i, broker := range brokers {
		maps.Copy(all.topics, found[i])
		if errs[i] != nil {
			all.doubts = append(all.doubts, fmt.Sprintf("a group of coordinator %d may subscribe to it: %v", broker, errs[i]))
		}
	}
	return all
}

// coordinator collects the subscriptions of one broker's groups.
type coordinator struct {
	broker  *kgo.Broker
	timeout time.Duration // of each request, and of the wait for rebalances

	topics      map[string]bool
	rebalancing []string
	doubt       error // about the first group whose subscription is unknown
}

func (c *coordinator) Request(ctx context.Context, r kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	response, err := c.broker.RetriableRequest(ctx, r)
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("it was silent for %s", prose.Duration(c.timeout))
	}
	return response, err
}

// readGroups fills in topics. The error says why some may be missing.
func (c *coordinator) readGroups(ctx context.Context, groups []kadm.ListedGroup) error {
	byType := map[string][]string{}
	for _, g := range groups {
		kind := strings.ToLower(g.GroupType)
		byType[kind] = append(byType[kind], g.Group)
	}
	for kind, names := range byType {
		if err := c.readAll(ctx, kind, names); err != nil {
			return err
		}
	}

	for began := time.Now(); len(c.rebalancing) > 0; {
		names := c.rebalancing
		if time.Since(began) > c.timeout || !pacing.Sleep(ctx, rebalancePause) {
			c.noteDoubt(names[0], errRebalancing)
			break
		}
		c.rebalancing = nil
		if err := c.readAll(ctx, "classic", names); err != nil {
			return err
		}
	}
	return c.doubt
}

func (c *coordinator) readAll(ctx context.Context, kind string, names []string) error {
	read := map[string]func(context.Context, []string) error{
		"":         c.readClassic, // from a broker that knows no other type
		"classic":  c.readClassic,
		"consumer": c.readConsumers,
		"share":    c.readShares,
		"streams":  c.readStreams,
	}[kind]
	if read == nil {
		c.noteDoubt(names[0], fmt.Errorf("it has the unknown type %s", Printable(kind)))
		return nil
	}

	for chunk := range slices.Chunk(names, operation.ChunkSize) {
		if err := read(ctx, chunk); err != nil {
			return err
		}
	}
	return nil
}

// noteDoubt ignores a nil error.
func (c *coordinator) noteDoubt(group string, err error) {
	if errors.Is(err, kerr.GroupAuthorizationFailed) || errors.Is(err, kerr.TopicAuthorizationFailed) {
		err = errors.New("this user may not describe it, or one of its topics")
	}
	if err != nil && c.doubt == nil {
		c.doubt = fmt.Errorf("group %s: %w", Printable(group), err)
	}
}

func (c *coordinator) add(topics ...string) {
	for _, topic := range topics {
		c.topics[topic] = true
	}
}

func (c *coordinator) readClassic(ctx context.Context, names []string) error {
	response, err := (&kmsg.DescribeGroupsRequest{Groups: names}).RequestWith(ctx, c)
	if err != nil {
		return err
	}

	for _, g := range response.Groups {
		c.noteDoubt(g.Group, kerr.ErrorForCode(g.ErrorCode))
		switch {
		case len(g.Members) == 0, g.ProtocolType != "consumer": // Connect's workers, for one, subscribe to nothing
			continue
		case g.State != "Stable": // only then does a coordinator show the subscriptions
			c.rebalancing = append(c.rebalancing, g.Group)
			continue
		}

		for _, m := range g.Members {
			var subscription kmsg.ConsumerMemberMetadata
			if subscription.ReadFrom(m.ProtocolMetadata) != nil {
				c.noteDoubt(g.Group, errors.New("a member's subscription is malformed"))
			}
			c.add(subscription.Topics...)
		}
	}
	return nil
}

func (c *coordinator) readConsumers(ctx context.Context, names []string) error {
	response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: names}).RequestWith(ctx, c)
	if err != nil {
		return err
	}

	for _, g := range response.Groups {
		c.noteDoubt(g.Group, kerr.ErrorForCode(g.ErrorCode))
		for _, m := range g.Members {
			c.add(m.SubscribedTopics...)

			// What a regular expression matches shows only in the assignments.
			for _, t := range slices.Concat(m.Assignment.TopicPartitions, m.TargetAssignment.TopicPartitions) {
				c.add(t.Topic)
			}
		}
	}
	return nil
}

func (c *coordinator) readShares(ctx context.Context, names []string) error {
	response, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, c)
	if err != nil {
		return err
	}

	for _, g := range response.Groups {
		c.noteDoubt(g.GroupID, kerr.ErrorForCode(g.ErrorCode))
		for _, m := range g.Members {
			c.add(m.SubscribedTopicNames...)
		}
	}
	return nil
}

// readStreams takes every topic of a topology, since a running application needs its changelogs too.
func (c *coordinator) readStreams(ctx context.Context, names []string) error {
	response, err := (&kmsg.StreamsGroupDescribeRequest{Groups: names}).RequestWith(ctx, c)
	if err != nil {
		return err
	}

	for _, g := range response.Groups {
		c.noteDoubt(g.Group, kerr.ErrorForCode(g.ErrorCode))
		if len(g.Members) == 0 {
			continue
		}
		if g.Topology == nil || len(g.Topology.Subtopologies) == 0 {
			c.noteDoubt(g.Group, errors.New("its topology is not ready"))
			continue
		}

		for _, sub := range g.Topology.Subtopologies {
			c.add(sub.SourceTopics...)
			c.add(sub.RepartitionSinkTopics...)
			for _, t := range slices.Concat(sub.RepartitionSourceTopics, sub.StateChangelogTopics) {
				c.add(t.Topic)
			}
		}
	}
	return nil
}
