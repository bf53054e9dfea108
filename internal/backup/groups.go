package backup

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/coordinator/share"
	"barnabas/internal/cut"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareGroupTimeout ends the wait for a group whose state has no leader. Its coordinator may serve others.
const shareGroupTimeout = 3 * time.Second

func listedGroup(g kadm.ListedGroup) group {
	if g.ProtocolType == "share" {
		return group{g.Group, shareGroup}
	}
	return group{g.Group, consumerGroup}
}

// readGroups returns the group offsets by topic name: those of the pending cut if there is one, and otherwise the
// current ones. It also sets the snapshot's MetadataAt, which keeps its previous value if reading the current offsets
// fails for some group (invariant 4).
func (r *round) readGroups(ctx context.Context) map[string][]groupOffset {
	r.next.MetadataAt = r.next.Time
	if r.pending != nil {
		return r.pending.offsets
	}
	read := r.collectGroups(ctx, func(groupKind) bool { return true })
	if err := cmp.Or(read.listErr, read.groupErr); err != nil {
		r.problemf("cannot read all group offsets: %v", err)
		r.next.MetadataAt = r.last.MetadataAt
	}
	return read.offsets
}

// joinOffsets returns a topic's consumer group offsets, followed by others. The list can be very long, so if nothing
// has changed, it returns previous instead of allocating a copy.
func joinOffsets(ofConsumers cut.TopicOffsets, others, previous []groupOffset) []groupOffset {
	each := func(visit func(groupOffset)) {
		for _, list := range ofConsumers {
			for _, o := range list {
				visit(groupOffset{group: group{o.Group, consumerGroup}, Partition: o.Partition, Offset: o.Offset, Metadata: o.Metadata})
			}
		}
		for _, o := range others {
			visit(o)
		}
	}
	count := 0
	unchanged := true
	each(func(o groupOffset) {
		unchanged = unchanged && count < len(previous) && previous[count] == o
		count++
	})
	if unchanged && count == len(previous) {
		return previous
	}
	all := make([]groupOffset, 0, count)
	each(func(o groupOffset) { all = append(all, o) })
	return all
}

// groupReading is the result of collectGroups.
type groupReading struct {
	offsets map[string][]groupOffset // by topic name
	// stale has the groups that could not be read, and groupErr the error of one of them.
	stale    map[group]bool
	groupErr error
	listErr  error // some coordinator did not list its groups
}

// anyZooKeeperGroup stands for all ZooKeeper groups in groupReading.stale. No znode has this name.
var anyZooKeeperGroup = group{"/consumers", zooKeeperGroup}

func (g *groupReading) fail(which group, err error) {
	g.stale[which] = true
	g.groupErr = fmt.Errorf("group %s: %w", which.Name, err)
}

func (g *groupReading) staleNames() (names []string) {
	for stale := range g.stale {
		names = append(names, stale.Name)
	}
	slices.Sort(names)
	return names
}

// collectGroups returns the current offsets of ZooKeeper's groups and of those of the wanted kinds.
// A group that cannot be read keeps those of the last snapshot (invariant 4).
func (r *round) collectGroups(ctx context.Context, wanted func(groupKind) bool) *groupReading {
	read := &groupReading{offsets: map[string][]groupOffset{}, stale: map[group]bool{}}
	r.readZooKeeperGroups(ctx, read)

	listed, err := r.o.listGroups(ctx)
	read.listErr = err
	groups, failedBrokers := map[group]bool{}, grouplist.Failures(err)
	for _, g := range listed {
		groups[listedGroup(g)] = true
	}

	// No broker lists a group while its coordinator moves.
	for _, t := range r.last.Topics {
		for _, o := range t.Offsets {
			if !t.deleted() && o.Kind != zooKeeperGroup && wanted(o.Kind) {
				groups[o.group] = true
			}
		}
	}

	// Those that have been failing come last, so that they do not use up the time of the others.
	failingLast := func(a, b group) int { return r.groupsFailing[a.Name].Compare(r.groupsFailing[b.Name]) }
	for _, g := range slices.SortedFunc(maps.Keys(groups), failingLast) {
		if !wanted(g.Kind) {
			continue
		}
		found, err := r.readGroup(ctx, g, failedBrokers)
		if err != nil && err != wire.GroupIDNotFound {
			read.fail(g, err)
			continue
		}
		for name, list := range found {
			read.offsets[name] = append(read.offsets[name], list...)
		}
	}

	if len(read.stale) == 0 {
		return read
	}
	for id, t := range r.last.Topics {
		if current := r.o.Metadata.Topic(t.Name); t.deleted() || (current != nil && current.ID.String() != id) {
			continue
		}
		for _, o := range t.Offsets {
			if read.stale[o.group] || (o.Kind == zooKeeperGroup && read.stale[anyZooKeeperGroup]) {
				read.offsets[t.Name] = append(read.offsets[t.Name], o)
			}
		}
	}
	return read
}

// listGroups asks the leaders of the offsets topic for their groups.
func (o *Options) listGroups(ctx context.Context) (kadm.ListedGroups, error) {
	var coordinators []int32
	if t := o.Metadata.Topic(topicname.Offsets); t != nil {
		for _, p := range t.Partitions {
			coordinators = append(coordinators, max(p.Leader, grouplist.NoLeader))
		}
	}
	return grouplist.OfBrokers(ctx, o.Send, coordinators)
}

// readGroup fetches a group's offsets from its coordinator, by topic name. It does not fetch from a coordinator that is
// in failed. If the coordinator cannot be reached and the request's context has not ended, it adds the coordinator to
// failed, so that later groups skip that broker.
func (r *round) readGroup(ctx context.Context, g group, failed map[int32]error) (map[string][]groupOffset, error) {
	response, err := r.o.Send(ctx, r.o.BrokerID, &kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: g.Name})
	if err != nil {
		return nil, err
	}
	coordinator := response.(*kmsg.FindCoordinatorResponse)
	if err := cmp.Or(wire.Code(coordinator.ErrorCode).Err(), failed[coordinator.NodeID]); err != nil {
		return nil, err
	}

	var request kmsg.Request = &kmsg.OffsetFetchRequest{Version: 7, Group: g.Name}
	if g.Kind == shareGroup {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, shareGroupTimeout)
		defer cancel()
		request = &kmsg.DescribeShareGroupOffsetsRequest{
			Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.Name}},
		}
	}

	if response, err = r.o.Send(ctx, coordinator.NodeID, request); err != nil {
		if ctx.Err() == nil {
			failed[coordinator.NodeID] = err
		}
		return nil, err
	}

	offsets := map[string][]groupOffset{}
	add := func(topic string, code int16, o groupOffset) {
		if err = cmp.Or(err, wire.Code(code).Err()); o.Offset >= 0 {
			offsets[topic] = append(offsets[topic], o)
		}
	}
	switch response := response.(type) {
	case *kmsg.OffsetFetchResponse:
		err = wire.Code(response.ErrorCode).Err()
		for _, t := range response.Topics {
			for _, p := range t.Partitions {
				add(t.Topic, p.ErrorCode, groupOffset{group: g, Partition: p.Partition, Offset: p.Offset, Metadata: *cmp.Or(p.Metadata, new(""))})
			}
		}
	case *kmsg.DescribeShareGroupOffsetsResponse:
		for _, described := range response.Groups {
			err = wire.Code(described.ErrorCode).Err()
			for _, t := range described.Topics {
				for _, p := range t.Partitions {
					o := groupOffset{group: g, Partition: p.Partition, Offset: p.StartOffset}
					if behind := share.BehindFailedIn(&p.UnknownTags); behind.NoTopic {
						o.BehindFailed = behind.Finished
					}
					add(t.Topic, p.ErrorCode, o)
				}
			}
		}
	}
	return offsets, err
}

// readZooKeeperGroups adds the offsets of Kafka 0.8's consumers. It skips what is not an
// offset, since any client can write there.
func (r *round) readZooKeeperGroups(ctx context.Context, read *groupReading) {
	znodes, unreadable, err := globReadable(ctx, r.o.ZooKeeper, znode.ConsumerOffsetsPath("*", "*")+"/*")
	if err = cmp.Or(err, unreadable[anyZooKeeperGroup.Name]); err != nil {
		read.fail(anyZooKeeperGroup, err)
		return
	}
	for at, err := range unreadable {
		read.fail(group{strings.Split(at, "/")[2], zooKeeperGroup}, err)
	}
	for at, data := range znodes {
		parts := strings.Split(at, "/") // "", consumers, GROUP, offsets, TOPIC, PARTITION
		g, topic := group{parts[2], zooKeeperGroup}, parts[4]
		index, indexErr := znode.ParsePartition(parts[5])
		offset, err := znode.DecodeConsumerOffset(data)
		if err == nil && indexErr == nil && !read.stale[g] {
			read.offsets[topic] = append(read.offsets[topic], groupOffset{group: g, Partition: index, Offset: offset})
		}
	}
}
