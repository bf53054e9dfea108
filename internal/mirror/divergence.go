package mirror

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/replica"
)

func (c *partitionCopy) localBatch(offset int64) (record.Batch, error) {
	return batchHeader(c.Log(), offset)
}

// lastRemainingBatch returns the header of the log's last batch, or nil. Compaction may have removed
// the batches at the last offsets. A read error, which verify reports, results in an earlier batch.
func (c *partitionCopy) lastRemainingBatch() record.Batch {
	var last record.Batch
	low, high := c.Log().StartOffset(), c.Log().EndOffset()
	for offset := high - 1; low < high; offset = low + (high-low)/2 {
		if batch, _ := c.localBatch(offset); batch != nil {
			last, low = batch, max(batch.NextOffset(), offset+1)
		} else {
			high = offset
		}
	}
	return last
}

// verify compares the local batch at an offset with the first of set, which the source has sent for that
// offset (invariants 3 and 4). A difference stops the partition, and an identical batch ends any stop except
// that for missed tombstones. After the comparison, c.verified is true unless the partition is stopped. If the
// source has sent no batch although it should have one, nothing changes, and the next read tries again.
func (c *partitionCopy) verify(offset, sourceStart int64, set []byte) error {
	last, err := c.localBatch(offset)
	if err != nil {
		return err
	}
	if last != nil && len(set) == 0 && offset >= sourceStart {
		return nil // other partitions have filled the response
	}
	result := plan.CompareBatches(last, set)
	if result == plan.Different {
		c.stop(fmt.Sprintf("the source was truncated, and has other records at offset %d", offset))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if result == plan.Identical && c.mu.StopReason != plan.MissedTombstones {
		c.mu.StopReason = ""
	}
	if c.verified = c.mu.StopReason == ""; !c.verified {
		c.retryAt = time.Now().Add(stoppedInterval)
	}
	return nil
}

// truncate works on the truncation that control.Truncate requests: it finds the offset up to which the log
// can stay, and sets the rest aside. It stops the partition instead if that needs an operator's consent, or
// if the records are only in tiered storage. The worker repeats the call until the controller has seen
// Truncated in a report, and has ended the request.
func (c *partitionCopy) truncate(ctx context.Context, reader Reader) (err error) {
	if c.control.Truncate == state.TruncateCopied && c.common < c.Log().EndOffset() {
		end := c.Log().EndOffset()
		if copied, err := c.checkCopied(ctx, reader, end); !copied {
			if err == nil {
				c.retryAt = time.Now().Add(stoppedInterval)
			}
			return err
		}
		if !c.empty() { // nobody has agreed to set a record aside
			c.common = end
		}
	}

	if c.control.Truncate == state.TruncateAll {
		c.common = 0
	} else if c.common < 0 {
		if c.common, err = c.findCommon(ctx, reader); err != nil {
			return err
		}
	}

	atRisk, err := c.historyAtRisk(ctx, reader)
	if err != nil {
		return err
	}
	if atRisk {
		c.stopTruncating(plan.HistoryAtRisk)
		return nil
	}

	end := c.Log().EndOffset()
	err = c.Truncate(c.common)
	if errors.Is(err, replica.ErrOnlyRemote) {
		c.stopTruncating(plan.TailIsRemote)
		return nil
	}
	if now := c.Log().EndOffset(); now < end {
		c.r.events.Warn("set records aside to follow the source", "partition", c.String(),
			"old_log_end_offset", end, "log_end_offset", now)
	}

	done := err == nil && c.Replicated()
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.mu.NewEpoch = errors.Is(err, replica.ErrEpochInUse); done {
		c.mu.Truncated = new(c.common)
	}
	return err
}

// historyAtRisk reports whether the next truncation would set aside old records that the topic must keep, and
// that the source can no longer supply (plan.Log.LosesHistory).
func (c *partitionCopy) historyAtRisk(ctx context.Context, reader Reader) (bool, error) {
	if !c.keepsHistory() {
		return false, nil
	}
	expired, err := c.expiredHere(c.r.agent.stamp(time.Now()))
	if err != nil {
		return false, err
	}
	log := plan.Log{Start: max(c.Records().StartOffset(), expired), End: c.Log().EndOffset(), Cleaned: c.Log().Compaction().Cleaned}
	common := c.common
	whole := c.control.Truncate == state.TruncateAll
	if whole { // all of its records came from the source
		common = log.End
	}
	if !log.LosesHistory(common, log.End, whole) { // not even if the source has nothing, so it need not be asked
		return false, nil
	}
	source, err := c.sourceBounds(ctx, reader)
	return log.LosesHistory(common, source.Start, whole), err
}

// stopTruncating stops the partition. The leader tries again, and the end of the truncation ends the stop.
func (c *partitionCopy) stopTruncating(reason string) {
	c.stop(reason)
	c.retryAt = time.Now().Add(stoppedInterval)
}

// checkCopied reports whether a takeover may go on without consent to set records aside. It stops the
// partition if the source ends before this log or has a different last batch, or if the comparison is
// undecided and the log goes beyond control.Agreed. An identical batch ends a stop. A log without a batch at
// end-1 passes unchecked.
func (c *partitionCopy) checkCopied(ctx context.Context, reader Reader, end int64) (bool, error) {
	offset := end - 1
	last, err := c.localBatch(offset)
	if err != nil || last == nil {
		return err == nil, err
	}
	chunk, err := c.readOne(ctx, reader, offset)
	if err == nil && chunk.End < end {
		_, err = c.sourceBounds(ctx, reader)
	}
	if err != nil {
		return false, err
	}
	result := plan.CompareBatches(last, chunk.Batches)
	unproven := result == plan.Undecided && end > c.control.Agreed
	if result == plan.Different || unproven || chunk.End <= offset {
		c.stop(fmt.Sprintf("this cluster has records up to offset %d that the source did not copy", offset))
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if result == plan.Identical { // a new leader has adopted the records of a follower
		c.mu.StopReason = ""
	}
	return c.mu.StopReason == "", nil
}

// sourceBounds returns the source's bounds, or an error while only its high watermark is before the
// end of this log: both may have the records in between, which cannot be read yet.
func (c *partitionCopy) sourceBounds(ctx context.Context, reader Reader) (Chunk, error) {
	chunk, err := c.readOne(ctx, reader, c.Log().EndOffset())
	if err == nil && chunk.Uncommitted {
		err = highWatermarkBehind(chunk.End)
	}
	return chunk, err
}

func highWatermarkBehind(offset int64) error {
	return fmt.Errorf("the source's high watermark is %d, before the end of the copy", offset)
}

// readOne returns the source's bounds, and its batch at an offset within them.
func (c *partitionCopy) readOne(ctx context.Context, reader Reader, offset int64) (found Chunk, err error) {
	found.Err = errors.New("the source did not respond for the partition")
	err = reader.Read(ctx, []Position{c.position(offset)}, 1, 0, func(_ int, chunk Chunk) {
		found = chunk
		found.Batches = bytes.Clone(chunk.Batches)
	})
	if err != nil {
		return found, err
	}
	found.Batches, err = wholeBatches(found.Batches)
	if len(found.Batches) == 0 && offset >= found.Start && offset < found.End {
		err = fmt.Errorf("the source sent no batch at offset %d", offset)
	}
	return found, errors.Join(err, found.Err)
}

// findCommon returns an offset below which the logs are taken to agree, or 0. It starts from control.Agreed,
// unless the logs contradict that, and searches above it for the last identical batch.
func (c *partitionCopy) findCommon(ctx context.Context, reader Reader) (int64, error) {
	bounds, err := c.sourceBounds(ctx, reader)
	if err != nil {
		return -1, err
	}
	high := min(c.Log().EndOffset(), bounds.End)
	agreed, err := c.confirmAgreed(ctx, reader, min(c.control.Agreed, high))
	if err != nil {
		return -1, err
	}
	low := max(c.Log().StartOffset(), bounds.Start, agreed)
	common, err := plan.LastCommon(low, high, func(offset int64) (int64, error) {
		local, err := c.localBatch(offset)
		if err != nil {
			return 0, err
		}
		chunk, err := c.readOne(ctx, reader, offset)
		if err != nil || plan.CompareBatches(local, chunk.Batches) != plan.Identical {
			return 0, err
		}
		return local.NextOffset(), nil
	})
	if err != nil {
		return -1, err
	}
	return max(common, agreed), nil
}

// confirmAgreed checks an offset up to which the logs were once equal. It returns 0 if their batches just
// below it now differ, and otherwise agreed, even if cleanup has left nothing to compare.
func (c *partitionCopy) confirmAgreed(ctx context.Context, reader Reader, agreed int64) (int64, error) {
	local, err := c.localBatch(agreed - 1)
	if err != nil || local == nil || local.BaseOffset() >= agreed { // cleanup has removed the batch
		return agreed, err
	}
	chunk, err := c.readOne(ctx, reader, agreed-1)
	if err != nil || plan.CompareBatches(local, chunk.Batches) == plan.Different {
		return 0, err
	}
	return agreed, nil
}
