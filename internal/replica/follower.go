package replica

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage"
)

var (
	// errNotFollowing: the partition is not followed under this epoch any more.
	errNotFollowing = errors.New("not a follower in this leader epoch")
	// errMoved: the log does not end where the fetch began.
	errMoved = errors.New("log end offset does not match the fetch offset")
)

// following runs f while this broker follows in that leader epoch: a change of
// role waits for it (invariant 3).
func (p *Partition) following(epoch int32, f func(*storage.Log) error) error {
	p.role.RLock()
	defer p.role.RUnlock()
	if v := p.view.Load(); v.Role != Follower || v.LeaderEpoch != epoch {
		return errNotFollowing
	}
	return f(p.log)
}

// copied is what a leader sent for one partition.
type copied struct {
	offset             int64 // that was asked for
	set                []byte
	hw, start          int64 // the leader's
	divergingEpoch     int32 // -1: not diverging
	divergingEndOffset int64
}

// place is where a follower's log lies, as it tells the leader.
type place struct {
	start, end int64
	epoch      int32 // the latest, -1: none
}

// placeOf tells where the log ends now. Where only what is on the disk counts as
// replicated, appends wait for that; what an earlier run left in the page cache is
// synced here, before the leader hears of it.
func placeOf(log *storage.Log) place {
	if log.CommitEnd() < log.EndOffset() {
		_ = log.Flush() // a failure takes the log's directory offline: Err tells
	}
	return place{log.StartOffset(), log.EndOffset(), log.LatestEpoch()}
}

// take appends what the leader sent, and follows its high watermark and start
// (ReplicaFetcherThread.processPartitionData).
func (p *Partition) take(epoch int32, d *copied) (at place, err error) {
	set, err := wholeBatches(d.set)
	if err != nil {
		return at, err
	}
	err = p.following(epoch, func(log *storage.Log) error {
		if end := log.EndOffset(); end != d.offset {
			at = placeOf(log)
			return fmt.Errorf("%w: %d, not %d", errMoved, end, d.offset)
		}
		if len(set) > 0 {
			if err := appendSet(log, set); err != nil {
				return err
			}
		}
		p.follow(log, min(d.hw, log.EndOffset()))
		if d.start > log.StartOffset() {
			if err := log.RaiseStartOffset(d.start); err != nil {
				return err
			}
		}
		at = placeOf(log)
		return nil
	})
	return at, err
}

// appendSet appends what the leader sent. After DeleteRecords the leader's log may
// start inside a batch, which is sent whole: a log without records begins with it
// (Partition.appendRecordsToFollowerOrFutureReplica).
func appendSet(log *storage.Log, set []byte) error {
	info, err := log.AppendFollower(set)
	end := log.EndOffset()
	if !errors.Is(err, storage.ErrUnexpectedOffset) || log.StartOffset() < end || info.FirstOffset >= end || info.LastOffset < end {
		return err
	}
	if err := log.TruncateFullyAndStartAt(info.FirstOffset); err != nil {
		return err
	}
	_, err = log.AppendFollower(set)
	return err
}

// follow sets a follower's high watermark, which may go back.
func (p *Partition) follow(log *storage.Log, hw int64) {
	if hw < 0 {
		return
	}
	log.SetHighWatermark(hw) // also when an ended leadership's last word came late
	if p.hw.Swap(hw) != hw {
		p.tellCommitted()
	}
}

// wholeBatches leaves out the piece of a batch that may end an answer.
func wholeBatches(set []byte) ([]byte, error) {
	s := record.Split(set)
	for s.Next() {
	}
	if err := s.Err(); err != nil && !errors.Is(err, record.ErrTorn) {
		return nil, err
	}
	return set[:s.Whole()], nil
}

// cutTo truncates the log; storage sets the records aside.
func (p *Partition) cutTo(epoch int32, target int64, reason string) (at place, err error) {
	err = p.following(epoch, func(log *storage.Log) error {
		end := log.EndOffset()
		if err := log.TruncateTo(target); err != nil { // of epochs without records, when not of records
			return err
		}
		at = placeOf(log)
		if at.end < end {
			p.m.events.Info("truncated log", "partition", p.TopicPartition.String(), "reason", reason, "leader", p.view.Load().LeaderID,
				"leader_epoch", epoch, "old_log_end_offset", end, "log_end_offset", at.end, "high_watermark", p.hw.Load())
		}
		p.follow(log, min(p.hw.Load(), at.end))
		return nil
	})
	return at, err
}

// restart drops everything: the leader begins beyond the end of this log.
func (p *Partition) restart(epoch int32, start int64) (at place, err error) {
	err = p.following(epoch, func(log *storage.Log) error {
		p.m.events.Warn("deleting all segments", "partition", p.TopicPartition.String(), "reason", "below the leader's log start offset",
			"log_end_offset", log.EndOffset(), "leader_log_start_offset", start)
		if err := log.TruncateFullyAndStartAt(start); err != nil {
			return err
		}
		at = placeOf(log)
		p.follow(log, start)
		return nil
	})
	return at, err
}
