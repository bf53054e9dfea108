package groups

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// IsShare reports whether a listed group is a share group.
func IsShare(g kadm.ListedGroup) bool { return strings.EqualFold(g.GroupType, "share") }

// ShareReport is the state of a share group.
type ShareReport struct {
	Group       string     `json:"group"`
	State       string     `json:"state"`
	Coordinator string     `json:"coordinator"`
	Offsets     []ShareRow `json:"offsets"`
	Members     []Member   `json:"members"`
	TotalLag    int64      `json:"totalLag"` // -1 while a partition's is unavailable
	// Records is nil until CountRecords is called.
	Records *ShareRecords `json:"records,omitempty"`
	// Unavailable is set if a start offset is -1 because of an error, and not because there is none.
	Unavailable error `json:"-"`

	Described kadm.DescribedShareGroup `json:"-"`
}

// ShareRow is one partition of a share group. Unknown numbers are -1.
type ShareRow struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	LeaderEpoch int32  `json:"leaderEpoch"`
	Start       int64  `json:"startOffset"`
	Lag         int64  `json:"lag"`

	kafkaLag int64 // also counts the unfinished records that no longer exist
}

// CheckShareName fails if no share group can have this name, because the cluster serves none or a group of
// another type has it. Clients retry that without a word. It ignores other errors, which recur in the next request.
func CheckShareName(ctx context.Context, k *kgo.Client, name string) error {
	const disabled = "The cluster does not serve share groups: group.coordinator.rebalance.protocols must list share on every broker."
	response, err := operation.AskCoordinator(k, func(*kadm.Client) (*kmsg.ShareGroupDescribeResponse, error) {
		return (&kmsg.ShareGroupDescribeRequest{GroupIDs: []string{name}}).RequestWith(ctx, k)
	})
	if err == nil && len(response.Groups) == 1 {
		err = operation.ResponseError(response.Groups[0].ErrorCode, response.Groups[0].ErrorMessage)
	}

	switch {
	case operation.LacksAPI(err), errors.Is(err, kerr.UnsupportedVersion):
		return errorf(kerr.InvalidRequest, disabled)
	case errors.Is(err, kerr.GroupIDNotFound) && strings.HasSuffix(err.Error(), "is not a share group."): // only the text tells
		return errorf(kerr.InvalidGroupID, "Group '%s' is a consumer or streams group, not a share group. Choose another name.", name)
	}
	return nil
}

// DescribeShare returns a group's report, or an error that wraps kerr.GroupIDNotFound.
func DescribeShare(ctx context.Context, k *kgo.Client, name string) (ShareReport, error) {
	described, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.DescribedShareGroups, error) {
		return admin.DescribeShareGroups(ctx, name)
	})
	g := described[name]
	if err = cmp.Or(err, g.Err); errors.Is(err, kerr.GroupIDNotFound) {
		return ShareReport{}, errorf(err, "Share group '%s' does not exist.", name)
	} else if err != nil {
		return ShareReport{}, err
	}

	r := ShareReport{Group: name, State: g.GroupState, Coordinator: fmt.Sprintf("%s:%d", g.Coordinator.Host, g.Coordinator.Port),
		Offsets: []ShareRow{}, Members: []Member{}, Described: g}
	for _, m := range g.Members {
		member := Member{ID: m.MemberID, Host: m.ClientHost, Client: m.ClientID, Assigned: map[string][]int32{}}
		for _, t := range m.Assignment.Sorted() {
			member.assign(t.Topic, t.Partitions)
		}
		r.Members = append(r.Members, member)
	}

	offsets, err := kadm.NewClient(k).DescribeShareGroupOffsets(ctx, name)
	if err = cmp.Or(err, offsets[name].Err); err != nil {
		return r, err
	}

	for _, o := range offsets[name].Offsets.Sorted() {
		r.Offsets = append(r.Offsets, ShareRow{o.Topic, o.Partition, o.LeaderEpoch, o.StartOffset, o.Lag, o.Lag})
		if o.Err != nil && o.StartOffset < 0 && !errors.Is(o.Err, kerr.UnknownTopicOrPartition) {
			r.Unavailable = unknownOffset(name, o.Topic, o.Partition, o.Err)
		}
		if o.Err != nil || o.StartOffset >= 0 && o.Lag < 0 {
			r.TotalLag = -1
		} else if r.TotalLag >= 0 {
			r.TotalLag += max(0, o.Lag)
		}
	}
	r.excludeDeleted(ctx, k)
	return r, nil
}

// StartOffsets returns the start offsets in the form of a consumer group's commits.
func (r *ShareReport) StartOffsets() kadm.OffsetResponses {
	starts := kadm.OffsetResponses{}
	for _, o := range r.Offsets {
		starts.Add(kadm.OffsetResponse{Topic: o.Topic, Partition: o.Partition, At: o.Start})
	}
	return starts
}

// Report returns the group in the form that Explain takes. A start offset stands for a commit: it
// stays at the oldest record that is not yet acknowledged.
func (r *ShareReport) Report(ctx context.Context, k *kgo.Client) (Report, error) {
	if r.Unavailable != nil {
		return Report{}, r.Unavailable
	}
	report := Report{Group: r.Group, State: r.State, Members: r.Members, Allowed: r.Described.AuthorizedOperations, isShare: true}
	report.CoordinatorID = r.Described.Coordinator.NodeID
	if len(r.Offsets) == 0 { // kadm would list all topics
		return report, nil
	}
	ends, err := kadm.NewClient(k).ListEndOffsets(ctx, r.StartOffsets().Partitions().Topics()...)
	if err != nil && !isPartial(err) {
		return Report{}, err
	}
	for _, o := range r.Offsets {
		row := Row{Topic: o.Topic, Partition: o.Partition, Consumer: r.ownersOf(o)}
		if o.Start >= 0 {
			row.Current = &o.Start
		}
		if o.Lag >= 0 {
			row.Lag = &o.Lag
		}
		if end, ok := ends.Lookup(o.Topic, o.Partition); ok && end.Err == nil {
			row.End = &end.Offset
		}
		report.Rows = append(report.Rows, row)
	}
	return report, nil
}

// ownersOf names the members that share a partition. Brokers do not say which of them holds a record.
func (r *ShareReport) ownersOf(o ShareRow) string {
	var ids []string
	for _, m := range r.Members {
		if slices.Contains(m.Assigned[o.Topic], o.Partition) {
			ids = append(ids, m.ID)
		}
	}
	slices.Sort(ids)
	return strings.Join(ids, " or ")
}
