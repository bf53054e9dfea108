package replica

import (
	"context"

	"barnabas/internal/protocol/wire"
)

// An empty follower can start above its leader's shared start. Mostly the leader only lags in deleting. But a
// leader may also have written other records at the offsets that this log has deleted, and if this replica led,
// the others would delete those. The epoch of the log's last record tells the two cases apart, provided that
// the log has that epoch and the leader has that offset. Otherwise the follower keeps the leader's shared
// start as its own (invariant 22).

// leaderReach says whether the leader's log begins below an empty follower's.
type leaderReach int8

const (
	reachUnknown leaderReach = iota
	reachesBelow
	startsThere // or later: it lacks those records itself, and so cannot compare epochs
)

// startsAbove reports whether the log is empty, and starts above the leader's shared start. Tiered topics are
// exempt, because their replicas delete nothing that is not in the remote store.
func (c *followed) startsAbove(leaderStart int64) bool {
	if leaderStart < 0 || leaderStart >= c.at.start {
		return false
	}
	log := c.p.log
	return log.StartOffset() == c.at.end && !log.Config().RemoteStorage
}

// mayHaveMissed reports whether nothing shows that the log has had the leader's records below its start.
func (c *followed) mayHaveMissed(leaderStart int64) bool {
	return (c.at.epoch < 0 || c.reach == startsThere) && c.startsAbove(leaderStart)
}

// holdForReach reports whether a partition must wait for checkReach, and queues it if so. Its records are
// fetched again afterwards.
func (f *fetcher) holdForReach(c *followed, d *partitionData) bool {
	if c.at.epoch < 0 || c.reach != reachUnknown || !c.startsAbove(d.start) {
		return false
	}
	f.s.forget(c)
	f.aboveLeader = append(f.aboveLeader, c)
	return true
}

// checkReach asks the leader where its logs begin. A Fetch response has only the shared start.
func (f *fetcher) checkReach(ctx context.Context) {
	list := f.aboveLeader
	if f.aboveLeader = nil; len(list) == 0 {
		return
	}

	starts, err := f.listOffsets(ctx, list, earliestOffset)
	for _, c := range list {
		leader, found := starts[c.p.TopicPartition]
		switch code := wire.Code(leader.ErrorCode); {
		case err != nil:
			f.handleOffsetError(c, err)
		case !found:
			f.handleOffsetError(c, errPartitionOmitted)
		case code != wire.None:
			f.handleOffsetError(c, code)
		case leader.Offset < c.at.end:
			c.reach = reachesBelow
			f.ready(c)
		default:
			c.reach = startsThere
			f.ready(c)
		}
	}
}
