package kafkasource

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync"

	"barnabas/internal/mirror"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// concurrentGroups is how many groups are read at once.
const concurrentGroups = 64

// listGroups returns the source's groups with their coordinators. With an error it may return some.
func (s *source) listGroups(ctx context.Context) ([]kadm.ListedGroup, error) {
	served, err := s.serves(ctx, kmsg.ListGroups)
	if !served { // the link then says that it sees no groups
		return nil, err
	}

	describe := func() (*kmsg.MetadataResponse, error) {
		request := grouplist.AllTopicsRequest()
		if s.seesCoordinators.Load() {
			request = grouplist.OffsetsRequest()
		}
		metadata, err := request.RequestWith(ctx, s)
		s.seesCoordinators.Store(err == nil && grouplist.ShowsCoordinators(metadata))
		return metadata, err
	}
	listed, err := grouplist.OfCluster(ctx, describe, func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		return s.Broker(int(broker)).RetriableRequest(ctx, r)
	})
	return listed.Sorted(), err
}

// Groups returns the source's groups with their offsets. It reads consumer groups in batches, and then asks
// separately for each share group and each group that the batches lack. With an error, some groups or offsets
// may be missing.
func (s *source) Groups(ctx context.Context) ([]mirror.Group, error) {
	listed, err := s.listGroups(ctx)
	groups, errs := make([]mirror.Group, len(listed)), make([]error, len(listed))
	slots := semaphore.New(concurrentGroups)
	var reads sync.WaitGroup
	batched := s.fetchInBatches(ctx, listed)

	for i, entry := range listed {
		if offsets, found := batched[entry.Group]; found {
			groups[i] = mirror.Group{Name: entry.Group, Offsets: offsets}
			continue
		}

		// Each goroutine writes only its own elements of groups and errs, which are read after Wait.
		slots.Take()
		reads.Go(func() {
			defer slots.Release()
			g := &groups[i]
			g.Name, g.Share = entry.Group, entry.ProtocolType == "share"
			send := s.Request
			if g.Share { // kgo would keep to a crashed coordinator for as long as the source lists it
				send = s.Broker(int(entry.Coordinator)).Request
			}

			offsets, err := mirror.FetchOffsets(ctx, send, g.Name, g.Share)
			if err != nil {
				errs[i] = fmt.Errorf("group %s: %w", g.Name, err)
			}
			for _, o := range offsets {
				g.Offsets = append(g.Offsets, o.Offset)
				g.AddBehindFailed(o.Topic, o.BehindFailed)
			}
		})
	}

	reads.Wait()
	return groups, cmp.Or(err, cmp.Or(errs...))
}

// Consumers returns, for each topic that an active group consumes (see consumedBy), one such group. A group is
// active unless its state is Empty or Dead.
func (s *source) Consumers(ctx context.Context) (map[string]string, error) {
	listed, err := s.listGroups(ctx)
	if err != nil {
		return nil, err
	}
	consumers := map[string]string{}
	for _, g := range listed {
		if g.State == "" { // before version 4 of ListGroups
			if g.State, err = s.stateOf(ctx, g.Group); err != nil {
				return nil, fmt.Errorf("describing group %s at the source: %w", g.Group, err)
			}
		}
		if g.State == "Empty" || g.State == "Dead" {
			continue
		}
		topics, err := s.consumedBy(ctx, g)
		if err != nil {
			return nil, fmt.Errorf("describing group %s at the source: %w", g.Group, err)
		}
		for _, topic := range topics {
			consumers[topic] = g.Group
		}
	}
	return consumers, nil
}

// stateOf returns a group's state, or Empty if the source does not serve DescribeGroups. Only its commits
// then show that a group consumes.
func (s *source) stateOf(ctx context.Context, group string) (string, error) {
	served, err := s.serves(ctx, kmsg.DescribeGroups)
	if !served {
		return "Empty", err
	}
	response, err := (&kmsg.DescribeGroupsRequest{Groups: []string{group}}).RequestWith(ctx, s)
	if err != nil || len(response.Groups) == 0 {
		return "", err
	}
	return response.Groups[0].State, sourceError(response.Groups[0].ErrorCode)
}

// consumedBy returns the topics of a stable consumer group: its members' subscriptions in the classic
// protocol, and their assignments in the consumer protocol. For any other group, including a share group, it
// returns the topics in which the group has offsets. A topic may appear more than once.
func (s *source) consumedBy(ctx context.Context, g kadm.ListedGroup) (topics []string, err error) {
	kind, stable := strings.ToLower(cmp.Or(g.GroupType, "classic")), g.State == "Stable"
	switch {
	case stable && kind == "classic" && g.ProtocolType == "consumer":
		response, err := (&kmsg.DescribeGroupsRequest{Groups: []string{g.Group}}).RequestWith(ctx, s)
		if err != nil || len(response.Groups) == 0 {
			return nil, err
		}
		for _, m := range response.Groups[0].Members {
			var subscription kmsg.ConsumerMemberMetadata
			_ = subscription.ReadFrom(m.ProtocolMetadata) // the topics come first
			topics = append(topics, subscription.Topics...)
		}
		return topics, sourceError(response.Groups[0].ErrorCode)
	case stable && kind == "consumer":
		response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: []string{g.Group}}).RequestWith(ctx, s)
		if err != nil || len(response.Groups) == 0 {
			return nil, err
		}
		for _, m := range response.Groups[0].Members {
			for _, t := range m.Assignment.TopicPartitions {
				topics = append(topics, t.Topic)
			}
		}
		return topics, sourceError(response.Groups[0].ErrorCode)
	}

	offsets, err := mirror.FetchOffsets(ctx, s.Request, g.Group, kind == "share")
	for tp := range offsets {
		topics = append(topics, tp.Topic)
	}
	return topics, err
}
