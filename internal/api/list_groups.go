package api

import (
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var _ = register(API{
	Key: 16, Name: "ListGroups", Min: 0, Max: 5, MaxFrame: 1 << 20, Expansion: 8,
	Versions: []string{
		"the groups that this broker coordinates",
		"throttle time",
		"throttling starts after the response (KIP-219)",
		"flexible encoding",
		"states, and a filter by them (KIP-518)",
		"types, and a filter by them (KIP-848)",
	},
	Access: needs(acl.Describe, acl.Group).note("filters the list").and(acl.Describe, acl.Cluster).note("lists all groups"),
	Handle: handleListGroups,
})

// handleListGroups lists this broker's groups. While a partition is loading the list
// would be incomplete, so it returns COORDINATOR_LOAD_IN_PROGRESS.
func handleListGroups(b *Broker, q *Request) {
	in := new(kmsg.ListGroupsRequest)
	in.Default()
	if !q.Decode(in) {
		return
	}

	r := kmsg.NewPtrListGroupsResponse()
	partitions, loading := b.Groups.Led()
	if loading {
		r.ErrorCode = int16(wire.CoordinatorLoadInProgress)
		q.Reply(r)
		return
	}

	// The shards may respond concurrently. Each fills its own element of found, which is read after the last one.
	found := make([][]kmsg.ListGroupsResponseGroup, len(partitions))
	var failed atomic.Int32 // an error code, if the list is incomplete
	all := gatherOf(q, len(partitions), func() {
		r.ErrorCode = int16(failed.Load())
		for _, groups := range found {
			r.Groups = append(r.Groups, groups...)
		}
		if !b.allowsClusterQuietly(q, acl.Describe) {
			r.Groups = slices.DeleteFunc(r.Groups, func(g kmsg.ListGroupsResponseGroup) bool {
				return !b.allowsQuietly(q, acl.Describe, acl.Group, g.Group)
			})
		}
		q.Reply(r)
	})

	for i, partition := range partitions {
		c := all.call(
			func(result any) { found[i] = result.([]kmsg.ListGroupsResponseGroup) },
			func(code wire.Code) {
				if code != wire.NotCoordinator { // then its groups are another broker's now
					failed.Store(int32(code))
				}
			})
		b.Groups.Do(partition, c, func(m *groups.Machine, _ time.Time, out *coordinator.Effects) {
			m.List(in.StatesFilter, in.TypesFilter, c, out)
		})
	}
}
