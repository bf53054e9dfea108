package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/prose"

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
	metadata, err := readMetadata(ctx, k, topicname.Offsets)
	if err != nil {
		all.doubts = []string{fmt.Sprintf("the groups' coordinators are unknown: %v", err)}
		return all
	}
	if err := checkCoordinators(ctx, k, metadata); err != nil {
		all.doubts = append(all.doubts, fmt.Sprintf("a group may subscribe to it: %v", err))
	}

	expected := placementOf(metadata)
	found, errs := operation.AskAll(expected.brokers, func(broker int32) (map[string]bool, error) {
		c := coordinator{broker: k.Broker(int(broker)), timeout: timeout, topics: map[string]bool{}}
		if err := c.readGroups(ctx); err != nil {
			return c.topics, err
		}
		return c.topics, c.checkPlacement(ctx, expected)
	})

	for i, broker := range expected.brokers {
		maps.Copy(all.topics, found[i])
		if errs[i] != nil {
			all.doubts = append(all.doubts, fmt.Sprintf("a group of coordinator %d may subscribe to it: %v", broker, errs[i]))
		}
	}
	return all
}

// placement is what decides which broker coordinates a group.
type placement struct {
	brokers []int32         // the live ones
	epochs  map[int32]int32 // the leader epoch of each partition of the offsets topic, if the caller may describe that
}

func placementOf(offsets *kmsg.MetadataResponse) placement {
	p := placement{epochs: map[int32]int32{}}
	for _, b := range offsets.Brokers {
		p.brokers = append(p.brokers, b.NodeID)
	}
	slices.Sort(p.brokers)

	for _, partition := range offsets.Topics[0].Partitions {
		p.epochs[partition.Partition] = partition.LeaderEpoch
	}
	return p
}

// checkCoordinators returns an error unless each group has a live coordinator.
func checkCoordinators(ctx context.Context, k *kgo.Client, offsets *kmsg.MetadataResponse) error {
	switch err := kerr.ErrorForCode(offsets.Topics[0].ErrorCode); {
	case errors.Is(err, kerr.UnknownTopicOrPartition): // the cluster has never had a group
		return nil
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return checkAllBrokersAreUp(ctx, k)
	case err != nil:
		return err
	}

	for _, p := range offsets.Topics[0].Partitions {
		if !isLive(offsets.Brokers, p.Leader) {
			return errors.New("some groups have no coordinator")
		}
	}
	return nil
}

// checkAllBrokersAreUp is for a caller that cannot see which brokers are coordinators.
func checkAllBrokersAreUp(ctx context.Context, k *kgo.Client) error {
	brokers, err := operation.AllBrokers(ctx, k)
	for _, b := range brokers {
		if b.IsFenced {
			return fmt.Errorf("broker %d is down, and it takes Describe on %s to tell whether its groups have a coordinator", b.NodeID, topicname.Offsets)
		}
	}
	return err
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
func (c *coordinator) readGroups(ctx context.Context) error {
	// With Describe on the cluster, the list also has the groups that the caller may not describe.
	listed, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(listed.ErrorCode); err != nil {
		return err
	}

	byType := map[string][]string{}
	for _, g := range listed.Groups {
		if g.GroupState != "Empty" && g.GroupState != "Dead" {
			kind := strings.ToLower(g.GroupType)
			byType[kind] = append(byType[kind], g.Group)
		}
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

// checkPlacement returns an error if the broker has another view of the coordinators. A group may then have moved
// while they were asked, or to a broker that was not, and so be in nobody's list.
func (c *coordinator) checkPlacement(ctx context.Context, expected placement) error {
	offsets, err := readMetadataAt(ctx, c, topicname.Offsets)
	if err != nil {
		return err
	}
	if seen := placementOf(offsets); !slices.Equal(seen.brokers, expected.brokers) || !maps.Equal(seen.epochs, expected.epochs) {
		return errors.New("the coordinators are changing")
	}
	return nil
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
