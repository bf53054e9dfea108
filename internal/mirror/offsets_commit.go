package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"barnabas/internal/coordinator/group"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file is a group coordinator's side of the copying of offsets.

// splitGroup divides a group whose offsets may not fit into a request.
func splitGroup(g plan.GroupCopy) (parts []plan.GroupCopy) {
	first := 0
	for _, offsets := range split(g.Offsets) {
		end := first + len(offsets)
		part := plan.GroupCopy{Name: g.Name, Share: g.Share, Offsets: offsets, Previous: g.Previous[first:end], First: first}
		if len(g.Starts) > 0 {
			part.Starts = g.Starts[first:end]
		}
		parts = append(parts, part)
		first = end
	}
	return parts
}

type commitRequest struct {
	Zxid     int64
	Groups   []plan.GroupCopy
	Recorded bool `json:",omitzero" since:"2"` // state.LinkNode.RecordsOrigins
	Failover bool `json:",omitzero" since:"3"` // see replaceShares
}

type commitResult struct {
	Group      string
	First, End int                // the range of the group's offsets
	Active     bool               `json:",omitempty"`
	AtStart    bool               `json:",omitempty"`      // only for a share group
	Blocked    bool               `json:"Stale,omitempty"` // members have kept replaceShares from a share group
	Error      string             `json:",omitempty"`
	Differing  []OffsetDifference `json:",omitempty"`
}

// serveCommit commits copied offsets at their coordinator, once its state is as new as the controller's. A
// group's failure goes into its result, and does not stop the other groups.
func (a *Agent) serveCommit(ctx context.Context, request commitRequest) (results []commitResult, err error) {
	if err := a.catchUp(ctx, request.Zxid); err != nil {
		return nil, err
	}
	for _, g := range request.Groups {
		wrongStarts := len(g.Starts) > 0 && len(g.Starts) != len(g.Offsets)
		if wrongStarts || len(g.Previous) != len(g.Offsets) {
			return nil, wire.InvalidRequest
		}
		results = append(results, a.commitCopy(ctx, g, request.Recorded && !g.Share, request.Failover))
	}
	return results, nil
}

// commitCopy applies plan.DecideCopies to one group, after replaceShares, and returns the remaining differences
// from the source's safe offsets. A group that still has members by then keeps its offsets (invariant 5), and
// counts as Active only if the copy would have replaced some.
func (a *Agent) commitCopy(ctx context.Context, g plan.GroupCopy, recorded, failover bool) commitResult {
	result := commitResult{Group: g.Name, First: g.First, End: g.First + len(g.Offsets)}
	if err := a.replaceShares(ctx, g, failover); errors.Is(err, wire.NonEmptyGroup) {
		result.Blocked = true
	} else if err != nil {
		result.Error = err.Error()
		return result
	}

	var decided plan.CopyPlan
	active := false
	err := a.editOffsets(ctx, g.Group, func(committed plan.LocalOffsets, hasMembers bool) []group.StoredOffset {
		decided = plan.DecideCopies(g, committed, recorded)
		active = hasMembers
		if active {
			return nil
		}
		return slices.Concat(decided.Changes, a.missingShareOffsets(g.Group, committed))
	})

	switch {
	case err != nil && !errors.Is(err, wire.NonEmptyGroup):
		result.Error = err.Error()
	case err != nil || active:
		result.Active = len(decided.Replaced) > 0
		result.Differing = slices.Concat(decided.Kept, decided.Replaced)
	default:
		result.Differing = decided.Kept
		result.AtStart = decided.AtStart && g.Share
	}
	return result
}

// serveClamp lowers offsets to the limits, and makes consumers' own commits replaceable, in the groups that this
// broker coordinates (plan.DecideTakeover). It includes consumer groups with members, because the consumers of a
// drill remain members for a while after they were killed. It skips topics that are not mirroring, paused or going
// back to a recovery point. It also skips share groups with members, which must not delay a truncation.
func (a *Agent) serveClamp(ctx context.Context, limits []Offset) ([]struct{}, error) {
	groups, err := a.localGroups(ctx)
	for _, g := range groups {
		edit := func(committed plan.LocalOffsets, _ bool) []group.StoredOffset {
			return plan.DecideTakeover(committed, limits)
		}
		err := a.editOffsetsIn(ctx, g, edit, func(now State, t state.TopicNode) bool { return isCopied(now, t) || t.Rewind })
		if err != nil && !errors.Is(err, wire.NonEmptyGroup) { // see offsets_shares.go and rewind_shares.go
			return nil, fmt.Errorf("group %s: %w", g.Name, err)
		}
	}
	return nil, err
}

// localGroups returns the groups that this broker coordinates, without offsets.
func (a *Agent) localGroups(ctx context.Context) (groups []Group, err error) {
	listed, err := grouplist.OfBroker(ctx, a.o.Broker.Local)
	for _, g := range listed {
		groups = append(groups, Group{Name: g.Group, Share: g.ProtocolType == "share"})
	}
	return groups, err
}

// editOffsets calls edit with a group's offsets, and stores the changes that concern mirroring or paused
// topics. A share group has no origins, and edit is never told of its members: a change then fails with
// wire.NonEmptyGroup. After any other error, edit may still be running.
func (a *Agent) editOffsets(ctx context.Context, g Group, edit group.OffsetEditor) error {
	return a.editOffsetsIn(ctx, g, edit, isCopied)
}

func isCopied(now State, _ state.TopicNode) bool { return now == Mirroring || now == Paused }

// editOffsetsIn is like editOffsets, but keeps only the changes in topics that allowed accepts. It checks
// each topic's state at the moment when edit is called.
func (a *Agent) editOffsetsIn(ctx context.Context, g Group, edit group.OffsetEditor, allowed func(State, state.TopicNode) bool) error {
	editMirrored := func(committed plan.LocalOffsets, hasMembers bool) []group.StoredOffset {
		current := a.state()
		return slices.DeleteFunc(edit(committed, hasMembers), func(c group.StoredOffset) bool {
			t := current.Topics[c.Topic]
			return !allowed(current.StateOf(t), t)
		})
	}
	if !g.Share {
		return a.o.Broker.EditOffsets(ctx, g.Name, editMirrored)
	}
	fetched, err := FetchOffsets(ctx, a.o.Broker.Local, g.Name, true)
	if err != nil {
		return err
	}
	committed := plan.LocalOffsets{}
	for tp, o := range fetched {
		committed[tp] = group.StoredOffset{TopicPartition: tp, Offset: o.Offset.Offset, LeaderEpoch: -1}
	}
	changes := slices.DeleteFunc(editMirrored(committed, false), func(c group.StoredOffset) bool {
		here, exists := committed[c.TopicPartition]
		return exists && here.Offset == c.Offset
	})
	if len(changes) == 0 {
		return nil
	}
	return a.commitShare(ctx, g.Name, changes)
}

// commitShare sets start offsets of a share group that this broker coordinates, and returns the first error of
// the group or of a partition.
func (a *Agent) commitShare(ctx context.Context, name string, changes []group.StoredOffset) error {
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: name}
	for _, o := range changes {
		request.Topics = append(request.Topics, kmsg.AlterShareGroupOffsetsRequestTopic{Topic: o.Topic,
			Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: o.Partition, StartOffset: o.Offset}}})
	}
	response, err := local[*kmsg.AlterShareGroupOffsetsResponse](ctx, a.o.Broker, request)
	if err != nil {
		return err
	}
	err = wire.ResponseError(response.ErrorCode, response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, wire.Code(p.ErrorCode).Err())
		}
	}
	return err
}
