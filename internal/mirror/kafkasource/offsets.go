package kafkasource

import (
	"context"
	"maps"
	"slices"

	"barnabas/internal/mirror"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// The versions of OffsetFetch. The next one names topics by id, which costs a Metadata request each time.
	offsetsOfManyGroups = 8
	offsetsByName       = 9

	groupsPerRequest = 500
)

// fetchInBatches asks each coordinator for many consumer groups at once. The result lacks the groups
// for which that fails in any way. After a failed request, it skips that coordinator's remaining groups too.
// Asking for them one by one then finds their coordinator, or the error.
func (s *source) fetchInBatches(ctx context.Context, listed []kadm.ListedGroup) map[string][]mirror.Offset {
	byCoordinator := map[int32][]kmsg.OffsetFetchRequestGroup{}
	for _, g := range listed {
		if g.ProtocolType != "share" {
			entry := kmsg.NewOffsetFetchRequestGroup()
			entry.Group = g.Group
			byCoordinator[g.Coordinator] = append(byCoordinator[g.Coordinator], entry)
		}
	}
	found := map[string][]mirror.Offset{}
	for _, coordinator := range slices.Sorted(maps.Keys(byCoordinator)) {
		for groups := range slices.Chunk(byCoordinator[coordinator], groupsPerRequest) {
			// Kafka 2.8 gets a version without the list, and sees only the first group.
			request := kmsg.OffsetFetchRequest{Group: groups[0].Group, Groups: groups}
			response, err := request.RequestWith(ctx, s.Broker(int(coordinator)))
			if err != nil || response.Version < offsetsOfManyGroups {
				break
			}
			for _, g := range response.Groups {
				if offsets, complete := offsetsOf(g); complete {
					found[g.Group] = offsets
				}
			}
		}
	}
	return found
}

// offsetsOf returns a group's committed offsets from an OffsetFetch response. complete is false if the group
// or one of its partitions has an error.
func offsetsOf(g kmsg.OffsetFetchResponseGroup) (offsets []mirror.Offset, complete bool) {
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				return nil, false
			}
			o := mirror.Offset{Topic: t.Topic, Partition: p.Partition, Offset: p.Offset}
			if p.Metadata != nil {
				o.Metadata = *p.Metadata
			}
			if o.Offset >= 0 {
				offsets = append(offsets, o)
			}
		}
	}
	return offsets, g.ErrorCode == 0
}
