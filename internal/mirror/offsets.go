package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type groupPartition struct {
	group string
	wire.TopicPartition
}

// groupCopy is a group's offsets as they should be here.
type groupCopy struct {
	Group
	Previous []int64 // for each offset, what this controller last copied, or -1
	First    int     // the index of Offsets[0] among all of the group's
}

// parts divides a group whose offsets may not fit into a request.
func (g groupCopy) parts() (parts []groupCopy) {
	first := 0
	for _, offsets := range split(g.Offsets) {
		end := first + len(offsets)
		parts = append(parts, groupCopy{Group{g.Name, g.Share, offsets}, g.Previous[first:end], first})
		first = end
	}
	return parts
}

type commitRequest struct {
	Zxid   int64
	Groups []groupCopy
}

type commitResult struct {
	Group      string
	First, End int                // the range of the group's offsets
	Active     bool               `json:",omitempty"`
	Error      string             `json:",omitempty"`
	Differing  []OffsetDifference `json:",omitempty"`
}

// syncOffsets sends the source's offsets to their coordinators here (invariant 5).
func (r *runner) syncOffsets(ctx context.Context, source Source, f *findings) (err error) {
	if len(f.topics) > 0 {
		f.groups, err = source.Groups(ctx)
		f.note("reading group offsets", err)
	}
	f.reports = r.s.reports(ctx, reportRequest{LinkID: r.link.ID})
	copies, copied := map[string]groupCopy{}, map[groupPartition]int64{}
	find := &kmsg.FindCoordinatorRequest{Version: 4}
	for _, g := range f.groups {
		c := groupCopy{Group: Group{Name: g.Name, Share: g.Share}}
		for _, o := range g.Offsets {
			key := groupPartition{g.Name, o.TopicPartition}
			previous, known := r.copied[key]
			if known {
				copied[key] = previous
			} else {
				previous = -1
			}
			_, mirrored := f.topics[o.Topic]
			if report := f.reports[o.TopicPartition]; mirrored && report.Copying && o.Offset >= 0 {
				o.Offset = min(o.Offset, report.End)
				c.Offsets, c.Previous = append(c.Offsets, o), append(c.Previous, previous)
			}
		}
		if len(c.Offsets) > 0 {
			copies[g.Name], find.CoordinatorKeys = c, append(find.CoordinatorKeys, g.Name)
		}
	}
	if len(copies) == 0 {
		return nil
	}
	found, err := local[*kmsg.FindCoordinatorResponse](ctx, r.s, find) // creates __consumer_offsets
	if err != nil {
		return err
	}
	byBroker, expected := map[int32][]groupCopy{}, 0
	for _, c := range found.Coordinators {
		parts := copies[c.Key].parts()
		byBroker[c.NodeID], expected = append(byBroker[c.NodeID], parts...), expected+len(parts)
	}
	results, err := askEach[commitResult](ctx, r.s, commitCommand, func(broker int32) (requests []commitRequest) {
		for _, groups := range split(byBroker[broker]) {
			requests = append(requests, commitRequest{r.s.state().zxid, groups})
		}
		return requests
	})
	for _, result := range results {
		f.differing = append(f.differing, result.Differing...)
		switch offsets := copies[result.Group].Offsets; {
		case result.First < 0 || result.First > result.End || result.End > len(offsets):
			return fmt.Errorf("a malformed response for group %s", result.Group)
		case result.Active:
			f.activeGroups = append(f.activeGroups, result.Group)
		case result.Error != "":
			f.note("copying the offsets of group "+result.Group, errors.New(result.Error))
		default:
			for _, o := range offsets[result.First:result.End] {
				copied[groupPartition{result.Group, o.TopicPartition}] = o.Offset
			}
		}
	}
	f.activeGroups = slices.Compact(slices.Sorted(slices.Values(f.activeGroups)))
	slices.SortFunc(f.differing, func(a, b OffsetDifference) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	if r.copied = copied; len(results) < expected {
		return cmp.Or(err, errors.New("a group coordinator is not available here yet"))
	}
	return nil
}

// Committed is an offset as a coordinator has it.
type Committed struct {
	Offset
	LeaderEpoch int32
}

// replaces reports whether a copied offset replaces the local one. A lower one is a reset at the
// source, unless consumers have moved here. Copies are recognized by the previous value or, after
// a change of controller, by having no leader epoch.
func replaces(copied Offset, previous int64, here Committed) bool {
	switch {
	case copied.Offset > here.Offset.Offset:
		return true
	case copied == here.Offset:
		return false
	case previous >= 0:
		return here.Offset.Offset == previous
	}
	return here.LeaderEpoch < 0
}

func (s *Service) serveCommit(ctx context.Context, request commitRequest) (results []commitResult, err error) {
	if err := s.catchUp(ctx, request.Zxid); err != nil {
		return nil, err
	}
	for _, g := range request.Groups {
		if len(g.Previous) != len(g.Offsets) {
			return nil, wire.InvalidRequest
		}
		var kept, replaced []OffsetDifference
		err := s.changeOffsets(ctx, g.Group, func(committed map[wire.TopicPartition]Committed) (changes []Offset) {
			for i, o := range g.Offsets {
				here, exists := committed[o.TopicPartition]
				if !exists {
					here.Offset.Offset = -1
				}
				replace := replaces(o, g.Previous[i], here)
				if replace {
					changes = append(changes, o)
				}
				switch d := (OffsetDifference{g.Name, o.Topic, o.Partition, here.Offset.Offset, o.Offset}); {
				case d.Here == d.Source:
				case replace:
					replaced = append(replaced, d)
				default:
					kept = append(kept, d)
				}
			}
			return changes
		})
		result := commitResult{Group: g.Name, First: g.First, End: g.First + len(g.Offsets),
			Active: hasMembers(err), Differing: kept}
		if err != nil {
			result.Error, result.Differing = err.Error(), append(kept, replaced...)
		}
		results = append(results, result)
	}
	return results, nil
}

func hasMembers(err error) bool {
	return errors.Is(err, wire.UnknownMemberID) || errors.Is(err, wire.NonEmptyGroup)
}

// serveClamp lowers the offsets that point into records which were set aside. Their groups would
// skip the records that replace them.
func (s *Service) serveClamp(ctx context.Context, limits []Offset) ([]struct{}, error) {
	listed, err := local[*kmsg.ListGroupsResponse](ctx, s, &kmsg.ListGroupsRequest{Version: 4})
	if err != nil {
		return nil, err
	}
	for _, g := range listed.Groups {
		group := Group{Name: g.Group, Share: g.ProtocolType == "share"}
		err := s.changeOffsets(ctx, group, func(committed map[wire.TopicPartition]Committed) (changes []Offset) {
			for _, limit := range limits {
				if committed[limit.TopicPartition].Offset.Offset > limit.Offset {
					changes = append(changes, limit)
				}
			}
			return changes
		})
		if err != nil && !hasMembers(err) { // members detect the truncation themselves
			return nil, fmt.Errorf("group %s: %w", g.Group, err)
		}
	}
	return nil, ResponseError(listed.ErrorCode, nil)
}

// changeOffsets commits the result of decide for a group that this broker coordinates.
func (s *Service) changeOffsets(ctx context.Context, g Group,
	decide func(map[wire.TopicPartition]Committed) []Offset) error {
	committed, err := FetchOffsets(ctx, s.o.Broker.Local, g.Name, g.Share)
	if err != nil {
		return err
	}
	current := s.state()
	changes := slices.DeleteFunc(decide(committed), func(o Offset) bool {
		state := current.stateOf(current.topics[o.Topic])
		return state != Mirroring && state != Paused
	})
	switch {
	case len(changes) == 0:
		return nil
	case g.Share:
		return s.commitShare(ctx, g.Name, changes)
	}
	request := &kmsg.OffsetCommitRequest{Version: 8, Group: g.Name, Generation: -1}
	for _, o := range changes {
		// With the source's leader epoch, consumers would ignore this cluster's metadata.
		partitions := []kmsg.OffsetCommitRequestTopicPartition{
			{Partition: o.Partition, Offset: o.Offset, LeaderEpoch: -1, Metadata: &o.Metadata}}
		request.Topics = append(request.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.Topic, Partitions: partitions})
	}
	response, err := local[*kmsg.OffsetCommitResponse](ctx, s, request)
	if err != nil {
		return err
	}
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, ResponseError(p.ErrorCode, nil))
		}
	}
	return err
}

func (s *Service) commitShare(ctx context.Context, group string, changes []Offset) error {
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: group}
	for _, o := range changes {
		request.Topics = append(request.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.Topic,
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: o.Partition, StartOffset: o.Offset}}})
	}
	response, err := local[*kmsg.AlterShareGroupOffsetsResponse](ctx, s, request)
	if err != nil {
		return err
	}
	err = ResponseError(response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, ResponseError(p.ErrorCode, nil))
		}
	}
	return err
}
