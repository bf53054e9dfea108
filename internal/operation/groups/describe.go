package groups

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Row is one partition of a group.
type Row struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Current   *int64 `json:"currentOffset"`
	End       *int64 `json:"logEndOffset"`
	Lag       *int64 `json:"lag"`
	Consumer  string `json:"consumerId,omitempty"`
	Host      string `json:"host,omitempty"`
	Client    string `json:"clientId,omitempty"`

	deleted int64 // the records after Current that no longer exist, which Lag leaves out
}

// Report is the state of a group.
type Report struct {
	Group       string           `json:"group"`
	State       string           `json:"state"`
	Coordinator string           `json:"coordinator"`
	Strategy    string           `json:"assignmentStrategy"`
	Rows        []Row            `json:"offsets,omitempty"`
	Members     []Member         `json:"members"`
	LagByTopic  map[string]int64 `json:"lagByTopic,omitempty"`
	// TotalLag is nil for a group that does not exist. Like a topic's, it is Unknown while a partition's is.
	TotalLag      *int64 `json:"totalLag"`
	CoordinatorID int32  `json:"-"`
	// Allowed is what the client may do with the group. It is empty if the coordinator does not say.
	Allowed []kadm.ACLOperation `json:"-"`

	// AddBacklog sets the rest. In Uncommitted, all records of a partition count as its Lag.
	Uncommitted        []Row  `json:"uncommitted,omitempty"`
	UncommittedBacklog *int64 `json:"uncommittedBacklog,omitempty"`
	TotalBacklog       *int64 `json:"totalBacklog,omitempty"`

	isShare bool
	kind    Kind
}

// Kind returns the type and protocol of a classic or consumer group that exists.
func (r *Report) Kind() Kind { return r.kind }

// Dead is the state of a group that does not exist.
const Dead = "Dead"

// Exists reports whether the coordinator knows the group.
func (r *Report) Exists() bool { return r.State != Dead }

// IsActive reports whether a group in this state has members.
func IsActive(state string) bool { return state != "" && state != "Empty" && state != Dead }

// Member is one member of a group.
type Member struct {
	ID       string             `json:"consumerId"`
	Instance string             `json:"groupInstanceId,omitempty"`
	Host     string             `json:"host"`
	Client   string             `json:"clientId"`
	Count    int                `json:"partitions"`
	Assigned map[string][]int32 `json:"assignment"`
}

// Describe returns a report for each name. An unknown group is Dead.
func Describe(ctx context.Context, k *kgo.Client, names ...string) (all []Report, err error) {
	for chunk := range slices.Chunk(names, operation.ChunkSize) {
		reports, err := DescribeMembers(ctx, k, chunk...)
		if err != nil {
			return nil, err
		}
		if err := reportLags(ctx, k, existing(reports)...); err != nil {
			return nil, err
		}
		all = append(all, reports...)
	}
	return all, nil
}

// DescribeConsumers is a shortcut for a list of groups of any type, which share their requests. It
// returns the reports of those that are plain consumers and whose lag it can read. The caller describes
// each of the others alone, and thereby learns its type or its error.
func DescribeConsumers(ctx context.Context, k *kgo.Client, names ...string) (found []Report) {
	for chunk := range slices.Chunk(names, operation.ChunkSize) {
		reports, err := DescribeMembers(ctx, k, chunk...)
		if err != nil {
			continue
		}
		reports = slices.DeleteFunc(reports, func(r Report) bool { return !r.Exists() || !r.kind.Consumes() })
		if reportLags(ctx, k, existing(reports)...) != nil {
			continue
		}

		lacksEnd := func(row Row) bool { return row.End == nil }
		for _, r := range reports {
			if !slices.ContainsFunc(r.Rows, lacksEnd) {
				found = append(found, r)
			}
		}
	}
	return found
}

// existing returns the reports of the groups that exist.
func existing(reports []Report) (found []*Report) {
	for i := range reports {
		if reports[i].Exists() {
			found = append(found, &reports[i])
		}
	}
	return found
}

// DescribeMembers is Describe without the offsets.
func DescribeMembers(ctx context.Context, k *kgo.Client, names ...string) ([]Report, error) {
	described, err := describeClassic(ctx, k, names)
	if err != nil {
		return nil, err
	}
	consumers, err := consumerProtocolGroups(ctx, k, described)
	if err != nil {
		return nil, err
	}
	var reports []Report
	for _, name := range names {
		g := described[name]
		r, members := newReport(g.State, g.Protocol, g.Coordinator), classicMembers(g)
		r.kind = Kind{ClassicType, g.ProtocolType}
		r.Allowed = g.AuthorizedOperations
		if of, ok := consumers[name]; ok {
			r, members = newReport(of.State, of.AssignorName, of.Coordinator), consumerMembers(of)
			r.kind = Kind{ConsumerType, "consumer"}
			r.Allowed = of.AuthorizedOperations
		}
		r.Group = name
		r.Members = append(r.Members, members...)
		reports = append(reports, r)
	}
	return reports, nil
}

// DescribeAny is Describe for one consumer or streams group.
func DescribeAny(ctx context.Context, k *kgo.Client, name string) (Report, error) {
	reports, err := Describe(ctx, k, name)
	if err != nil {
		return Report{}, err
	}
	if reports[0].Exists() {
		return reports[0], nil
	}
	streams, err := FindStreams(ctx, k, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return reports[0], nil
	}
	if err != nil {
		return Report{}, err
	}
	return streams.Report(ctx, k)
}

// DescribeProgress is DescribeAny for Explain, which takes a share group too.
func DescribeProgress(ctx context.Context, k *kgo.Client, name string) (Report, error) {
	report, err := DescribeAny(ctx, k, name)
	if err != nil || report.Exists() {
		return report, err
	}
	share, err := DescribeShare(ctx, k, name)
	if errors.Is(err, kerr.GroupIDNotFound) || operation.LacksAPI(err) {
		return report, nil
	}
	if err != nil {
		return Report{}, err
	}
	return share.Report(ctx, k)
}

// ClassicState returns the state of a classic group. Any other group is Dead.
func ClassicState(ctx context.Context, k *kgo.Client, name string) (string, error) {
	described, err := describeClassic(ctx, k, []string{name})
	return described[name].State, err
}

// State returns the state of a consumer or streams group.
func State(ctx context.Context, k *kgo.Client, name string) (string, error) {
	state, err := ClassicState(ctx, k, name)
	if err != nil || state != Dead {
		return state, err
	}
	r, err := DescribeAny(ctx, k, name)
	return r.State, err
}

// describeClassic sends DescribeGroups, and fails unless it learns the state of every group. Any
// other kind of group is Dead, although newer brokers report it with an error.
func describeClassic(ctx context.Context, k *kgo.Client, names []string) (kadm.DescribedGroups, error) {
	if len(names) == 0 { // kadm would describe all groups
		return nil, nil
	}
	described, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.DescribedGroups, error) {
		return admin.DescribeGroups(ctx, names...)
	})
	if err != nil {
		return nil, err
	}
	for name, g := range described {
		switch {
		case errors.Is(g.Err, kerr.GroupIDNotFound):
			g.Err = nil
			g.State = Dead
			described[name] = g
		case g.Err != nil:
			return nil, operation.WithMessage(g.Err, "")
		}
	}
	return described, nil
}

// consumerProtocolGroups describes the groups of the KIP-848 protocol, which
// DescribeGroups reports as Dead.
func consumerProtocolGroups(ctx context.Context, k *kgo.Client, described kadm.DescribedGroups) (kadm.DescribedConsumerGroups, error) {
	var dead []string
	for name, g := range described {
		if g.Err == nil && g.State == Dead {
			dead = append(dead, name)
		}
	}
	if len(dead) == 0 {
		return nil, nil
	}

	found, err := kadm.NewClient(k).DescribeConsumerGroups(ctx, dead...)
	failures := []error{err}
	if shards, ok := errors.AsType[*kadm.ShardErrors](err); ok {
		failures = nil
		for _, shard := range shards.Errs {
			failures = append(failures, shard.Err)
		}
	}
	for _, g := range found {
		failures = append(failures, g.Err)
	}

	for _, err := range failures {
		// A broker without that request has no such groups.
		if err != nil && !operation.LacksAPI(err) && !errors.Is(err, kerr.GroupIDNotFound) {
			return nil, err
		}
	}

	maps.DeleteFunc(found, func(_ string, g kadm.DescribedConsumerGroup) bool { return g.Err != nil })
	return found, nil
}

func newReport(state, strategy string, coordinator kadm.BrokerDetail) Report {
	if state == "" {
		state = Dead
	}
	return Report{State: state, Coordinator: fmt.Sprintf("%s:%d", coordinator.Host, coordinator.Port), Strategy: strategy,
		LagByTopic: map[string]int64{}, Members: []Member{}, CoordinatorID: coordinator.NodeID}
}

func classicMembers(g kadm.DescribedGroup) (all []Member) {
	for _, m := range g.Members {
		one := Member{ID: m.MemberID, Host: m.ClientHost, Client: m.ClientID, Assigned: map[string][]int32{}}
		if m.InstanceID != nil {
			one.Instance = *m.InstanceID
		}
		if assigned, ok := m.Assigned.AsConsumer(); ok {
			for _, t := range assigned.Topics {
				one.assign(t.Topic, t.Partitions)
			}
		}
		all = append(all, one)
	}
	return all
}

func consumerMembers(g kadm.DescribedConsumerGroup) (all []Member) {
	for _, m := range g.Members {
		one := Member{ID: m.MemberID, Host: m.ClientHost, Client: m.ClientID, Assigned: map[string][]int32{}}
		if m.InstanceID != nil {
			one.Instance = *m.InstanceID
		}
		for _, t := range m.Assignment.Sorted() {
			one.assign(t.Topic, t.Partitions)
		}
		all = append(all, one)
	}
	return all
}

func (m *Member) assign(topic string, partitions []int32) {
	slices.Sort(partitions)
	m.Assigned[topic] = partitions
	m.Count += len(partitions)
}

// reportLags adds the offsets and the lag to reports that have their members. The groups share their requests.
func reportLags(ctx context.Context, k *kgo.Client, reports ...*Report) error {
	names := make([]string, len(reports))
	for i, r := range reports {
		names[i] = r.Group
	}
	committed, err := fetchAllCommitted(ctx, k, names)
	if err != nil {
		return err
	}

	sets := make([]kadm.TopicsSet, len(reports))
	var read []string
	for i, r := range reports {
		sets[i] = CommittedPartitions(committed[r.Group])
		for tp := range r.owners() {
			sets[i].Add(tp.Topic, tp.Partition)
		}
		read = append(read, sets[i].Topics()...)
	}

	// The ends are read after the commits, or a lag could be negative.
	var ends kadm.ListedOffsets
	if len(read) > 0 { // kadm would list all topics
		slices.Sort(read)
		ends, err = kadm.NewClient(k).ListEndOffsets(ctx, slices.Compact(read)...)
		if err != nil && !isPartial(err) {
			return err
		}
	}

	for i, r := range reports {
		r.addRows(sets[i], committed[r.Group], ends)
	}
	ExcludeDeleted(ctx, k, reports...)
	return nil
}

// owners returns the member of each assigned partition.
func (r *Report) owners() map[wire.TopicPartition]Member {
	owners := map[wire.TopicPartition]Member{}
	for _, member := range r.Members {
		for topic, partitions := range member.Assigned {
			for _, p := range partitions {
				owners[wire.TopicPartition{Topic: topic, Partition: p}] = member
			}
		}
	}
	return owners
}

// addRows adds a row for each partition of a set.
func (r *Report) addRows(set kadm.TopicsSet, committed kadm.OffsetResponses, ends kadm.ListedOffsets) {
	owners := r.owners()
	for _, t := range set.Sorted() {
		slices.Sort(t.Partitions)
		for _, p := range t.Partitions {
			row := Row{Topic: t.Topic, Partition: p}
			if o, ok := committed.Lookup(t.Topic, p); ok && o.At >= 0 {
				row.Current = &o.At
			}
			if e, ok := ends.Lookup(t.Topic, p); ok && e.Err == nil {
				row.End = &e.Offset
			}
			if row.Current != nil && row.End != nil {
				lag := *row.End - *row.Current
				row.Lag = &lag
			}
			if m, ok := owners[row.id()]; ok {
				row.Consumer, row.Host, row.Client = m.ID, m.Host, m.Client
			}
			r.Rows = append(r.Rows, row)
		}
	}
}
