package mirror

import (
	"cmp"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
)

const (
	// maxUnreplicated bounds how far a leader copies ahead of its ISR: twice as many bytes, and two reads.
	maxUnreplicated = 16 << 20
	// shorterGrace is how long a source may be shorter than its copy before the partition stops.
	// A new leader may still adopt the records of a follower.
	shorterGrace = 5 * time.Second
	// stoppedInterval is how often a stopped partition is compared with its source.
	stoppedInterval = 2 * time.Second
	// freshFor is how long an observation of the source's end offset counts as current.
	freshFor = idleReadWait + 1500*time.Millisecond
)

var errOverlap = errors.New("a batch of the source overlaps the end of the log")

// partitionCopy is the copying of a partition during one leader epoch and under one control.
type partitionCopy struct {
	replica.Mirror
	r        *runner
	sourceID state.TopicID
	control  state.Control

	// These belong to the worker.
	sourceEpoch  int32
	verified     bool // invariant 3
	retryAt      time.Time
	shorterSince time.Time
	checkpoint   int64 // a recent log end offset
	appended     int   // bytes since checkpoint
	common       int64 // the result of findCommon, or -1
	resumeAt     int64 // the source's log start offset, if crossGap reads there next
	expiry       int64 // the result of expiredHere at expiryAt
	expiryAt     time.Time
	heldAt       time.Time // of the last holdsTooMuch

	deletable atomic.Int64 // how far the log start offset may rise, once the controller agrees

	mu struct {
		sync.Mutex
		progress
		plan.Requests
		problem   string
		following bool // the last observation came from a verified read

		leaderMoved bool // problem is only that the source has a new leader or leader epoch
	}
}

// progress is what is known about a copy's lag.
type progress struct {
	sourceEnd int64 // -1: unknown
	observed  time.Time
	complete  time.Time // the copy has all that the source had then
	goal      int64     // the source's end at goalAt; a busy partition never reaches the current one
	goalAt    time.Time
	newest    time.Time // the timestamp of the last batch
	began     time.Time // when the log was last empty, or earlier
	since     time.Time // when this leader took over
	initial   bool      // this leader began with an empty log, and has not caught up yet
	expired   int64
	gapEnd    int64 // the expired offsets are below it
	trend     lagTrend

	epoch       int32 // of the source's leader that is being read
	sourceStart int64
	// sourceCleaned is an offset from which no record had replaced one that the copy lacks. Only a gap
	// shows that the source has compacted, and not how far, so it is the source's end at the last gap,
	// until limitCleaned lowers it.
	sourceCleaned int64
	unseenGaps    bool // an earlier leader may have copied some
}

// newCopy returns the partitionCopy for a partition that this broker leads. It keeps the progress of
// previous, which may be nil, only if that served the preceding leader epoch with the same source topic and
// control.
func newCopy(r *runner, p replica.Mirror, t state.TopicNode, previous *partitionCopy) *partitionCopy {
	c := &partitionCopy{Mirror: p, r: r, sourceID: t.SourceID, control: t.Partitions[p.Index], common: -1}
	c.mu.StopReason = c.control.Stopped
	if previous != nil && previous.serves(replica.Mirror{Partition: p.Partition, Epoch: p.Epoch - 1}, t) {
		previous.mu.Lock()
		defer previous.mu.Unlock()
		c.mu.progress = previous.mu.progress
		return c
	}
	c.mu.progress = progress{sourceEnd: -1, since: time.Now(),
		began: time.UnixMilli(cmp.Or(c.control.Emptied, t.Created)), initial: c.empty()}
	compacted := p.Log().Config().Compact || strings.Contains(t.Configs["cleanup.policy"], "compact")
	c.mu.unseenGaps = compacted && !c.empty()
	if last := c.lastRemainingBatch(); last != nil {
		c.mu.noteTimestamp(last, time.Now())
	}
	return c
}

func (c *partitionCopy) serves(p replica.Mirror, t state.TopicNode) bool {
	return c.Mirror == p && c.sourceID == t.SourceID && c.control.Changed == t.Partitions[p.Index].Changed
}

// readFrom prepares the copy for a new worker, which reads from the source's leader of this epoch. The logs
// must then be compared again before anything is appended (invariant 3).
func (c *partitionCopy) readFrom(sourceEpoch int32) {
	c.verified = false
	c.sourceEpoch = sourceEpoch
	c.mu.Lock()
	defer c.mu.Unlock()

	// The new leader is known. Under a rate limit, the read that would end the problem may be long in coming.
	if c.mu.leaderMoved && c.mu.epoch != sourceEpoch {
		c.mu.problem = ""
	}

	c.mu.following = c.mu.following && c.mu.epoch == sourceEpoch
	c.mu.epoch = sourceEpoch
}

func (c *partitionCopy) empty() bool { return c.Records().StartOffset() >= c.Log().EndOffset() }

func (c *partitionCopy) position(offset int64) Position {
	return Position{c.TopicPartition, wire.UUID(c.sourceID), c.sourceEpoch, offset}
}

// nextOffset returns the offset of the next read from the source. That is normally the log end offset, or
// resumeAt beyond a gap. A log that must be verified asks for its last offset, so that the response begins with
// the batch to compare. It does not while it is empty or the source seems shorter.
func (c *partitionCopy) nextOffset() int64 {
	if c.verified {
		return max(c.Log().EndOffset(), c.resumeAt)
	}
	if c.empty() || !c.shorterSince.IsZero() { // the latter shows whether the source's log reaches as far
		return c.Log().EndOffset()
	}
	return c.Log().EndOffset() - 1
}

// awaitsFollowers reports whether the leader must pause because it is too far ahead of its ISR. It allows
// another maxUnreplicated bytes once the high watermark has reached the last checkpoint.
func (c *partitionCopy) awaitsFollowers() bool {
	if c.appended >= maxUnreplicated && c.HighWatermark() >= c.checkpoint {
		c.checkpoint, c.appended = c.Log().EndOffset(), 0
	}
	return c.appended >= maxUnreplicated
}

// awaitsStore reports whether a tiered copy must pause so as not to outrun its uploads. While those fail, a
// standby goes on, because it must stay current. A restore waits, because the disk may hold only a part of
// it.
func (c *partitionCopy) awaitsStore() bool {
	waits, cause := c.AwaitsStore()
	if !waits || cause == nil {
		return waits
	}
	if c.r.link.Once {
		c.setProblem(fmt.Errorf("waiting for tiered storage: %w", cause))
	}
	return c.r.link.Once
}

// receive handles the source's response to a read at an offset. It compares the logs if that is due, appends
// the batches, and notes the source's start and end offsets. After an error, the worker backs off.
func (c *partitionCopy) receive(offset int64, chunk Chunk) error {
	if chunk.Err != nil {
		return chunk.Err
	}
	set, err := wholeBatches(chunk.Batches)
	if err != nil || offset != c.nextOffset() { // the leader may have adopted records
		return err
	}

	end, now := c.Log().EndOffset(), time.Now()
	if chunk.End < end {
		return c.sourceIsShorter(chunk, now)
	}
	if !c.shorterSince.IsZero() { // the next read is for verify
		c.shorterSince, c.verified = time.Time{}, false
		return nil
	}

	// The source's log may have changed, so nothing is appended or deleted before the comparison (invariant 3).
	if !c.verified {
		if err := c.verify(offset, chunk.Start, set); err != nil || !c.verified {
			return err
		}
		for len(set) > 0 && record.Batch(set).LastOffset() < end {
			set = set[record.Batch(set).Size():]
		}
	}

	c.resumeAt = 0
	c.mu.Lock()
	c.mu.sourceStart = chunk.Start
	c.mu.limitCleaned(chunk)
	c.mu.Unlock()

	if chunk.Start > end && c.keepsHistory() {
		return c.crossGap(chunk, set, now)
	}
	if offset > end { // it was read for crossGap, but the source now begins earlier
		return nil
	}

	if len(set) > 0 {
		if err := c.append(set, end, chunk.End, now); err != nil {
			return err
		}
	}
	if err := c.followStart(chunk.Start, now); err != nil {
		return err
	}
	if chunk.Start > end && end > 0 && len(set) == 0 {
		c.noteGap(end, chunk.Start)
	}

	c.observe(chunk.End, now, true)
	return nil
}

// limitCleaned lowers sourceCleaned to the source's last stable offset, which no cleaner passes. A
// transaction that is still open has therefore replaced no record, and need not void the cuts while it lasts.
// later must be a later response than the one with the last gap.
func (p *progress) limitCleaned(later Chunk) {
	if later.End >= p.sourceCleaned { // otherwise a new leader may not know that the transaction has ended
		p.sourceCleaned = min(p.sourceCleaned, later.End-later.Unstable)
	}
}

// noteGap reports offsets that the source deleted before they were copied.
func (c *partitionCopy) noteGap(first, end int64) {
	c.r.events.Warn("the source deleted records before they were copied", "partition", c.String(),
		"first_offset", first, "end_offset", end)
	c.r.expired.Add(end - first)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.expired += end - first
	c.mu.gapEnd = end
}

// append writes a set of at least one whole batch to the log, which ends at end. Fewer records than offsets
// are taken for compaction at the source, so it then checks for missed tombstones and sets sourceCleaned
// first.
func (c *partitionCopy) append(set []byte, end, sourceEnd int64, now time.Time) error {
	if record.Batch(set).BaseOffset() < end && !c.empty() {
		return errOverlap
	}
	var last record.Batch
	records := int64(0)
	for s := record.Split(set); s.Next(); {
		last = s.Batch()
		records += int64(last.Count())
	}
	compacted := records < last.NextOffset()-end
	if compacted {
		if err := c.checkTombstones(now); err != nil {
			return err
		}

		// This precedes the append, so that no report has the records without it.
		c.mu.Lock()
		c.mu.sourceCleaned = sourceEnd
		c.mu.Unlock()
	}

	for part := range splitForSegments(set) {
		if err := c.AppendBatches(part); err != nil {
			return err
		}
		c.appended += len(part)
	}

	c.mu.Lock()
	defer c.mu.Unlock()
	c.mu.noteTimestamp(last, now)
	return nil
}

func latest(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func (p *progress) noteTimestamp(last record.Batch, now time.Time) {
	if at := time.UnixMilli(last.MaxTimestamp()); last.MaxTimestamp() > 0 && !at.After(now) {
		p.newest = at
	}
}

// observe records the source's end offset, and clears the partition's problem. Unless the partition is
// stopped, it also updates the trend and the time at which the copy was last complete. following says that the
// offset comes from a verified read.
func (c *partitionCopy) observe(sourceEnd int64, now time.Time, following bool) {
	committed, end := c.HighWatermark(), c.Log().EndOffset()
	c.mu.Lock()
	defer c.mu.Unlock()
	p := &c.mu.progress
	p.sourceEnd, c.mu.problem, c.mu.following = sourceEnd, "", following
	if following && p.unseenGaps {
		p.sourceCleaned = sourceEnd
		p.unseenGaps = false
	}
	p.initial = p.initial && following && end < sourceEnd
	if c.mu.StopReason != "" {
		return
	}
	if committed >= sourceEnd {
		p.goal, p.goalAt = sourceEnd, now
	}
	if committed >= p.goal {
		p.complete, p.goal, p.goalAt = p.goalAt, sourceEnd, now
	}
	p.observed = now
	p.noteTrend(committed, now, following)
}

// lag returns how far a log with this high watermark is behind. records is a difference of offsets, or -1 if
// the source's end is unknown. age counts from when the copy was last complete or from its newest timestamp,
// whichever is later, and without either from when this leader took over. It is 0 if a fresh observation shows
// no lag.
func (p *progress) lag(committed int64, now time.Time) (records int64, age time.Duration) {
	complete := latest(p.complete, p.newest)
	if complete.IsZero() {
		complete = p.since
	}
	switch {
	case p.sourceEnd < 0:
		return -1, now.Sub(complete)
	case committed == p.sourceEnd && now.Sub(p.observed) < freshFor:
		return 0, 0
	}
	return max(p.sourceEnd-committed, 0), now.Sub(complete)
}

// sourceIsShorter handles a source that ends before this log. It returns an error during shorterGrace, and
// then stops the partition. It does not stop while only the source's high watermark is behind, as that of a
// new leader is for as long as its ISR is below min.insync.replicas.
func (c *partitionCopy) sourceIsShorter(chunk Chunk, now time.Time) error {
	if c.shorterSince.IsZero() || chunk.Uncommitted {
		c.shorterSince = now
	}
	if now.Sub(c.shorterSince) < shorterGrace {
		return highWatermarkBehind(chunk.End)
	}
	c.stop(fmt.Sprintf("the source was truncated to offset %d", chunk.End))
	c.verified, c.retryAt = false, now.Add(stoppedInterval)
	return nil
}

// backOff delays the next attempt, and has the logs compared again. An error other than ErrReconnected
// becomes the partition's problem, and makes the runner look up the source's leaders. err may be nil.
func (c *partitionCopy) backOff(err error) {
	c.verified, c.retryAt = false, latest(c.retryAt, time.Now().Add(retryBackoff))
	if errors.Is(err, ErrReconnected) {
		c.mu.Lock()
		c.mu.following = false // no offset or cut may rest on this log until it is verified again
		c.mu.Unlock()
		return
	}
	if err != nil {
		c.setProblem(err)
		c.r.reassign.Wake()
	}
}

// setProblem records an error for the partition's reports, and logs it unless there was a problem already. An
// interruption of more than sourceTimeout ends the first pass's exemption from checkTombstones.
func (c *partitionCopy) setProblem(err error) {
	c.mu.Lock()
	first := c.mu.problem == ""
	c.mu.problem = err.Error()
	c.mu.leaderMoved = errors.Is(err, wire.FencedLeaderEpoch) || errors.Is(err, wire.NotLeaderOrFollower)
	if !c.mu.observed.IsZero() && time.Since(c.mu.observed) > sourceTimeout {
		c.mu.initial = false
	}
	c.mu.Unlock()
	if first {
		c.r.events.Info("mirroring interrupted; retrying", "partition", c.String(), "err", err)
	}
}

// stop records why the partition cannot follow its source (invariant 4), and logs that unless it was stopped
// already. The controller learns the reason from the next report.
func (c *partitionCopy) stop(reason string) {
	c.mu.Lock()
	first := c.mu.StopReason == ""
	c.mu.StopReason, c.mu.sourceEnd = reason, -1
	c.mu.Unlock()
	if first {
		c.r.events.Warn("mirroring stopped; see barnabas mirror status", "partition", c.String(), "reason", reason)
	}
}
