package replica

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
	"barnabas/internal/sys/semaphore"
)

var (
	// errNotFollowing means that the role or leader epoch has changed.
	errNotFollowing = errors.New("not a follower in this leader epoch")
	// errEndMoved means that the log end offset changed during a fetch.
	errEndMoved = errors.New("log end offset does not match the fetch offset")
)

// following runs f if this broker is a follower in the given leader epoch. Role
// changes wait for it (invariant 6).
func (p *Partition) following(epoch int32, f func(*storage.Log) error) error {
	p.role.RLock()
	defer p.role.RUnlock()
	if v := p.view.Load(); v.Role != Follower || v.LeaderEpoch != epoch {
		return errNotFollowing
	}
	return f(p.log)
}

// prepareToFetch returns the log's error. A replica that cannot be elected first drops an unvalidated
// last batch. One that can must keep it, since it may lead before it has fetched the batch again.
// A crash alone can leave the first batch of an epoch unvalidated, and the leader may have died
// since and lost it. So that batch stays until the leader has responded.
func (c *followed) prepareToFetch(log *storage.Log) error {
	p := c.p
	log.StartOffset() // loads it
	electable := p.view.Load().electable(p.m.o.BrokerID)
	c.awaitsLeader = !electable && !c.leaderResponded && log.DoubtsLastEpoch()
	if electable || c.awaitsLeader {
		return log.Err()
	}
	dropped, err := log.DropUnvalidated()
	if dropped {
		p.setFollowerHW(log, min(p.hw.Load(), log.EndOffset()))
	}
	return err
}

// partitionData is one partition of a Fetch response.
type partitionData struct {
	offset             int64 // the fetch offset
	set                []byte
	hw, start          int64 // the leader's
	divergingEpoch     int32 // -1: not diverging
	divergingEndOffset int64
	mayHaveMissed      bool // set by the fetcher; see fetch_missed.go
}

// position describes a follower's log, as reported to the leader.
type position struct {
	start, end int64
	epoch      int32 // the latest, or -1
}

// positionOf returns the log's current position. If only fsynced records count as
// replicated, appends fsync already. Records that an earlier process left in the page
// cache are fsynced here, before they are reported to the leader.
func positionOf(log *storage.Log) position {
	if log.CommitEnd() < log.EndOffset() {
		_ = log.Flush() // a failure takes the directory offline, which Err reports
	}
	return position{savedSharedStart(log), log.EndOffset(), log.LatestEpoch()}
}

// savedSharedStart is the log start offset that a follower reports. Its leader confirms a deletion by that.
func savedSharedStart(log *storage.Log) int64 { return min(log.SharedStart(), log.SavedStart()) }

// appendFetched appends the leader's records, waits for any fsync that they need, and adopts the leader's
// high watermark (ReplicaFetcherThread.processPartitionData). slots bounds the writes and fsyncs.
func (p *Partition) appendFetched(epoch int32, d *partitionData, slots semaphore.Semaphore) (at position, err error) {
	set, err := wholeBatches(d.set)
	if err != nil {
		return at, err
	}

	slots.Take()
	at, err = p.writeFetched(epoch, d, set)
	slots.Release()
	if err != nil {
		return at, err
	}

	// No role change waits for this. Whoever follows or leads next repeats it.
	if err := p.log.Commit(context.Background(), slots); err != nil {
		return at, err
	}

	err = p.following(epoch, func(log *storage.Log) error {
		p.setFollowerHW(log, min(d.hw, log.EndOffset()))
		at = positionOf(log)
		if p.mayBeStale.Load() && at.end >= d.hw && (len(set) == 0 || at.epoch == epoch) {
			p.mayBeStale.Store(false) // it has all that the leader took over
		}
		return nil
	})
	return at, err
}

// writeFetched writes the whole batches of a response. It returns a position only with errEndMoved.
func (p *Partition) writeFetched(epoch int32, d *partitionData, set []byte) (at position, err error) {
	err = p.following(epoch, func(log *storage.Log) error {
		if end := log.EndOffset(); end != d.offset {
			at = positionOf(log)
			return fmt.Errorf("%w: %d, not %d", errEndMoved, end, d.offset)
		}
		p.matchedEpoch.Store(epoch)
		if d.mayHaveMissed {
			log.KeepLeadersStart(d.start)
		}
		if len(set) == 0 {
			return nil
		}

		err := appendSet(log, set)
		if errors.Is(err, storage.ErrDiskFull) { // retention frees nothing above the high watermark
			p.setFollowerHW(log, min(d.hw, log.EndOffset()))
		}
		return err
	})
	return at, err
}

// appendSet writes the leader's records, without their fsync. After DeleteRecords the leader's log may
// start inside a batch, which is sent whole; an empty log then restarts at that batch
// (Partition.appendRecordsToFollowerOrFutureReplica).
func appendSet(log *storage.Log, set []byte) error {
	info, err := log.WriteFollower(set)
	end := log.EndOffset()
	if !errors.Is(err, storage.ErrUnexpectedOffset) || log.StartOffset() < end || info.FirstOffset >= end || info.LastOffset < end {
		return err
	}
	if err := log.TruncateFullyAndStartAt(info.FirstOffset); err != nil {
		return err
	}
	_, err = log.WriteFollower(set)
	return err
}

// setFollowerHW sets a follower's high watermark, which may decrease.
func (p *Partition) setFollowerHW(log *storage.Log, hw int64) {
	if hw < 0 {
		return
	}
	log.SetHighWatermark(hw) // even if p.hw is unchanged: a late update from an ended leadership may have raised the log's
	if p.hw.Swap(hw) != hw {
		p.notifyCommitted()
	}
}

// wholeBatches drops the partial batch that may end a response.
func wholeBatches(set []byte) ([]byte, error) {
	s := record.Split(set)
	for s.Next() {
	}
	if err := s.Err(); err != nil && !errors.Is(err, record.ErrTorn) {
		return nil, err
	}
	return set[:s.Whole()], nil
}

// reasonDiverged is the only reason for a truncation that a clean change of leader gives.
const reasonDiverged = "log diverged from the leader"

// truncateTo truncates the log; storage sets the records aside.
func (p *Partition) truncateTo(epoch int32, target int64, reason string) (at position, err error) {
	err = p.following(epoch, func(log *storage.Log) error {
		log.ForgetDeletedAfter(epoch)

		end := log.EndOffset()
		truncate := log.TruncateTo
		// No election explains that a leader lacks records of its own epoch.
		elected := log.LatestEpoch() < epoch
		clean := elected && !p.view.Load().unclean
		switch {
		case clean && target < p.hw.Load() && p.WriteMode() != Writable:
			// A link truncates committed records on purpose, as in a drill. As on the leader (Mirror.truncateLocal),
			// storage reports the files, but no loss of committed records.
			log.SetHighWatermark(target)
		case clean && reason == reasonDiverged:
			truncate = log.TruncateAfterCleanElection
		}

		if err := truncate(target); err != nil { // may remove only epochs without records
			return err
		}
		at = positionOf(log)
		if at.end < end {
			p.m.events.Info("truncated log", "partition", p.TopicPartition.String(), "reason", reason, "leader", p.view.Load().LeaderID,
				"leader_epoch", epoch, "old_log_end_offset", end, "log_end_offset", at.end, "high_watermark", p.hw.Load())
		}
		p.setFollowerHW(log, min(p.hw.Load(), at.end))
		return nil
	})
	return at, err
}

// restartAt empties the log, because the leader's log starts beyond its end. The records from
// shared on were not deleted on purpose. producers is the leader's snapshot at start, or nil.
func (p *Partition) restartAt(epoch int32, start, shared int64, producers []byte) (at position, err error) {
	err = p.following(epoch, func(log *storage.Log) error {
		p.m.events.Warn("deleting all segments", "partition", p.TopicPartition.String(), "reason", "below the leader's log start offset",
			"log_end_offset", log.EndOffset(), "leader_log_start_offset", start)
		if err := log.SkipTo(start, shared, producers); err != nil {
			return err
		}
		at = positionOf(log)
		p.setFollowerHW(log, start)
		return nil
	})
	return at, err
}
