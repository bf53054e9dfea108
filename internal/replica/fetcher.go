package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"
)

const (
	// initialBackoff is a partition's delay after its first error; it doubles up to
	// replica.fetch.backoff.ms. Most errors occur because one broker learns of a new
	// leader just before the other.
	initialBackoff = 5 * time.Millisecond
	// localErrorAttempts is the number of failed attempts that an error of the local log
	// counts as.
	localErrorAttempts = 8
	// quietAttempts is how many consecutive failures may be such a race, and are not
	// logged.
	quietAttempts = 6
	// retryLogInterval is how often a lasting failure is logged again.
	retryLogInterval = time.Minute
	// maxRepeatedTruncations is how many truncations to one offset in one leader epoch happen at
	// once. The next waits for repeatedTruncationWait, and each later one twice as long, up to
	// maxRepeatedTruncationWait. Each sets the records aside again, so that is long.
	maxRepeatedTruncations    = 2
	repeatedTruncationWait    = 2 * time.Second
	maxRepeatedTruncationWait = 10 * time.Minute

	olderZooKeeper = "ZooKeeper was restored or the topic re-created; see docs/recover/older-metadata.md"
)

// fetcher replicates partitions from one leader (Kafka's ReplicaFetcherThread). Its
// run goroutine owns all fields except those guarded by fetchers.mu.
type fetcher struct {
	all     *fetchers
	m       *Manager
	key     fetcherKey
	conn    *peer.Conn
	wake    wakeup.Signal // signals that pending is not empty, or an append has ended
	onFetch bool          // Fetch responses report diverging epochs (IBP 2.7-IV1)

	maxInFlight int // replica.fetch.max.in.flight

	topics       map[string]*followedTopic
	ids          map[[16]byte]*followedTopic
	count        int         // partitions
	noID         int         // topics without an id
	toTruncate   []*followed // need truncation before they are fetched
	full         []*followed // failed for lack of disk space
	outOfRange   []*followed // got OFFSET_OUT_OF_RANGE
	aboveLeader  []*followed // wait for checkReach
	delayedParts []*followed // in backoff or throttled
	unchecked    []*followed // wait for checkCompaction, which follows each fetch
	s            fetchSession
	pipe         pipeline
	starts       startRaises
	in           partitionData
	waiting      waitingAppends
	response     responseSummary
	joined       time.Time // when partitions were last added

	failures int       // consecutive, for logging
	logged   time.Time // when one was last logged

	fetches atomic.Int64 // completed; read by Manager.FetchCounts
	waited  atomic.Int64 // 0 unless a response is awaited; advanced by Manager.OverdueLeaders

	// Guarded by fetchers.mu.
	assigned    partitionCounts
	pending     map[*Partition]*View // latest view of each changed partition; nil removes it
	interrupt   context.CancelFunc   // cancels the fetch in flight; nil if there is none
	flight      inFlight             // the fetch that interrupt cancels
	interrupted bool                 // the cancellation has been scheduled
}

type followedTopic struct {
	name  string
	id    wire.UUID
	parts map[int32]*followed

	sending []*followed // listed in the request being encoded
}

// followed is the fetch state of one partition.
type followed struct {
	p         *Partition
	topic     *followedTopic
	epoch     int32    // the leader epoch
	at        position // of the local log
	state     followedState
	attempts  int       // consecutive failures
	until     time.Time // end of the delay
	logged    time.Time // when a failure was last logged
	member    bool      // is being fetched
	inSession bool      // is in the leader's session
	dirty     bool      // is in fetchSession.dirty
	moved     bool      // the leader must learn its position from a plain request
	appending bool      // is in fetcher.waiting
	slow      bool      // its last append took slowAppend
	epochless bool      // the leader keeps no epochs, so none is sent
	inSync    bool      // had reached the high watermark in the last response; initially, is in the ISR

	awaitsLeader, leaderResponded bool // see prepareToFetch

	postponed *postponedTruncation
	reach     leaderReach

	move followerMove

	fetchOnce bool      // although the disk is full; see followStartOffsets
	owesStart bool      // it has raised its start offset without a fetch, and has yet to report that
	fullSince time.Time // when it began to wait for disk space, after its last fetch

	raising    bool  // see startRaises
	savedStart int64 // the log start offset to report meanwhile

	checked, needs compactionCheck
	compaction     wire.Compaction // the leader's, at the last check
	held           *partitionData  // fetched, and waiting for checkCompaction

	truncatedTo int64 // after the last divergence
	truncatedAt time.Time
	overlapped  time.Time // see truncatesOverlap
	truncations int       // to that offset, in a row
}

// postponedTruncation failed, for example for lack of disk space, and must precede
// the next fetch: without epochs the leader cannot detect the divergence.
type postponedTruncation struct {
	target int64
	reason string
}

type followedState int8

const (
	fetching   followedState = iota
	truncating               // waiting for OffsetForLeaderEpoch
	delayed                  // in backoff or throttled
	parked                   // waiting for the next LeaderAndIsr request
	removed
)

// changeLocked queues a change. The caller holds fetchers.mu.
func (f *fetcher) changeLocked(p *Partition, v *View) {
	f.pending[p] = v
	f.wakeUp()
	if f.interrupt != nil && !f.interrupted && v != nil {
		f.interrupted = true
		time.AfterFunc(f.flight.cancelAfter(time.Now()), f.interrupt) // bound to that fetch, so harmless after it completes
	}
}

// wakeUp ends a sleep. Any goroutine may call it.
func (f *fetcher) wakeUp() {
	f.wake.Wake()
}

func (f *fetcher) run(ctx context.Context) {
	defer f.conn.Close()
	defer f.closePipeline()

	for ctx.Err() == nil {
		f.applyChanges()
		if f.count == 0 {
			if f.all.removeIdle(f) {
				return
			}
			continue
		}

		f.resumeAppended()
		f.resumeDelayed(time.Now())
		f.raiseStarts()
		if f.pipe.conn == nil { // these need the connection
			f.truncate(ctx)
			f.followStartOffsets(ctx)
		}
		f.applyThrottle(f.m.o.Now())

		var err error
		switch {
		case f.openPipeline():
			err = f.fetchAhead(ctx)
		case f.s.members == 0:
			f.waited.Store(0)
			f.sleep(ctx, f.untilNext(time.Hour))
		default:
			err = f.fetch(ctx)
		}
		if err != nil && ctx.Err() == nil {
			f.failed(err) // the connection applies the backoff
		}

		if f.pipe.conn == nil {
			f.resetOffsets(ctx)
			f.checkReach(ctx)
			f.checkCompaction(ctx)
		}
	}
}

func (f *fetcher) failed(err error) {
	if errors.Is(err, context.Canceled) {
		return
	}
	if f.failures++; f.failures == 1 || time.Since(f.logged) >= retryLogInterval {
		f.logged = time.Now()
		f.m.o.Logger.Warn("fetch from leader failed; retrying with backoff", "leader", f.key.leader, "err", err)
	}
}

// sleep waits for a change, at most for limit.
func (f *fetcher) sleep(ctx context.Context, limit time.Duration) {
	if limit <= 0 {
		return
	}
	timer := time.NewTimer(limit)
	defer timer.Stop()
	select {
	case <-f.wake:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// untilNext returns the time until the first delay ends or raiseStarts or resumeAppended is
// due, at most limit.
func (f *fetcher) untilNext(limit time.Duration) time.Duration {
	limit = f.waiting.limitWait(limit)
	if f.starts.running != nil {
		limit = min(limit, cancelDelay)
	}
	for _, p := range f.delayedParts {
		limit = min(limit, time.Until(p.until))
	}
	return max(limit, 0)
}

// applyChanges applies the changes queued by LeaderAndIsr and StopReplica requests.
func (f *fetcher) applyChanges() {
	changes := f.all.takeChanges(f)
	if len(changes) == 0 {
		return
	}
	f.conn.Eager() // the controller's information is newer than the last connection failure
	for p, v := range changes {
		t := f.topics[p.Topic]
		var old *followed
		if t != nil {
			old = t.parts[p.Index]
		}
		if old != nil && (old.p == p || v != nil) { // the removal of p must spare its successor of the same name
			if v != nil && old.p == p && old.epoch == v.LeaderEpoch && old.state != parked && t.id == p.fetchID() {
				continue // no change that affects fetching
			}
			f.remove(old)
		}
		if v != nil {
			f.add(p, v)
			f.joined = time.Now()
		}
	}
	isRemoved := func(c *followed) bool { return c.state == removed }
	f.toTruncate = slices.DeleteFunc(f.toTruncate, isRemoved)
	f.outOfRange = slices.DeleteFunc(f.outOfRange, isRemoved)
	f.aboveLeader = slices.DeleteFunc(f.aboveLeader, isRemoved)
	f.unchecked = slices.DeleteFunc(f.unchecked, isRemoved)
	f.delayedParts = slices.DeleteFunc(f.delayedParts, isRemoved)
}

func (f *fetcher) remove(c *followed) {
	f.s.forget(c)
	t := c.topic
	delete(t.parts, c.p.Index)
	f.count--
	if len(t.parts) == 0 {
		delete(f.topics, t.name)
		if t.id.IsZero() {
			f.noID--
		} else {
			delete(f.ids, t.id)
		}
	}
	c.state = removed // applyChanges drops it from the lists
}

// fetchID returns the topic id by which other brokers know the partition, or zero. A controller
// below inter-broker protocol 2.8 sends no ids, and Kafka then rejects even the id that its own
// log has (KAFKA-13394).
func (p *Partition) fetchID() wire.UUID {
	if p.unnamedID.Load() {
		return wire.UUID{}
	}
	return p.log.TopicID()
}

func (f *fetcher) add(p *Partition, v *View) {
	id := p.fetchID()
	t := f.topics[p.Topic]
	if t != nil && t.id != id {
		f.changeTopicID(t, id)
	}
	if t == nil {
		t = &followedTopic{name: p.Topic, id: id, parts: map[int32]*followed{}}
		f.topics[p.Topic] = t
		if id.IsZero() {
			f.noID++
		} else {
			f.ids[id] = t
		}
	}

	c := &followed{p: p, topic: t, epoch: v.LeaderEpoch, inSync: slices.Contains(v.ISR, f.m.o.BrokerID)}
	t.parts[p.Index] = c
	f.count++

	var hw int64
	err := p.following(c.epoch, func(log *storage.Log) error {
		err := c.prepareToFetch(log)
		c.at, hw = positionOf(log), p.hw.Load()
		return err
	})

	switch {
	case err != nil:
		f.handleLogError(c, err)
	case c.at.epoch < 0:
		// Without epochs, only records below the high watermark are known to match the
		// leader's.
		f.truncateTo(c, hw, "log has no leader epochs; truncated to the high watermark")
	case f.onFetch && !c.awaitsLeader:
		f.ready(c)
	default:
		c.state = truncating
		f.toTruncate = append(f.toTruncate, c)
	}
}

// changeTopicID handles a new topic id, which requires a new session.
func (f *fetcher) changeTopicID(t *followedTopic, id wire.UUID) {
	if t.id.IsZero() {
		f.noID--
	} else {
		delete(f.ids, t.id)
	}
	if t.id = id; id.IsZero() {
		f.noID++
	} else {
		f.ids[id] = t
	}
	f.s.restart()
}

// truncateTo truncates a partition to target and resumes fetching from there.
func (f *fetcher) truncateTo(c *followed, target int64, reason string) {
	at, err := c.p.truncateTo(c.epoch, target, reason)
	if err != nil {
		c.postponed = &postponedTruncation{target, reason}
		f.handleLogError(c, err)
		return
	}
	c.postponed = nil
	c.at = at
	f.ready(c)
}

// ready resumes fetching from the log end offset.
func (f *fetcher) ready(c *followed) {
	if c.p.awaitsRepair() {
		f.backOff(c)
		return
	}
	if c.p.awaitsDiskSpace() && !c.fetchOnce {
		f.handleLogError(c, storage.ErrDiskFull)
		return
	}
	c.state = fetching
	c.fetchOnce = false
	c.fullSince = time.Time{}
	f.s.include(c)
}

// handleLogError handles an error of the local log.
func (f *fetcher) handleLogError(c *followed, err error) {
	log := f.m.o.Logger.With("partition", c.p.TopicPartition.String(), "leader", f.key.leader)
	switch {
	case errors.Is(err, errNotFollowing):
		f.park(c) // the role change is about to be queued
	case errors.Is(err, storage.ErrOffline), errors.Is(err, storage.ErrClosed):
		f.m.events.Warn("stopped replicating partition", "partition", c.p.TopicPartition.String(), "err", err)
		f.park(c)
	case errors.Is(err, errEndMoved):
		log.Info("log end offset changed during fetch; retrying", "err", err)
		f.backOff(c)
	default:
		if (c.attempts < localErrorAttempts || time.Since(c.logged) >= retryLogInterval) && !errors.Is(err, storage.ErrDiskFull) { // which storage logs once for all partitions
			c.logged = time.Now()
			log.Error("follower failed to append or truncate; retrying with backoff", "err", err)
		}
		if errors.Is(err, storage.ErrDiskFull) || c.p.log.DiskFull() {
			f.full = append(f.full, c)
		}
		c.attempts = max(c.attempts, localErrorAttempts)
		f.backOff(c)
	}
}

// park stops fetching a partition until the next LeaderAndIsr request.
func (f *fetcher) park(c *followed) {
	f.s.forget(c)
	c.state = parked
}

// retry backs off after a response that made no progress, and logs a lasting failure.
func (f *fetcher) retry(c *followed, cause error) {
	if c.attempts == quietAttempts || c.attempts > quietAttempts && time.Since(c.logged) >= retryLogInterval {
		c.logged = time.Now()
		f.m.events.Warn("replica fetch failed; retrying with backoff", "partition", c.p.TopicPartition.String(), "leader", f.key.leader,
			"fetch_offset", c.at.end, "attempts", c.attempts+1, "err", cause)
	}
	f.backOff(c)
}

// lastFetchedEpoch is the epoch by which the leader checks for divergence, or -1.
func (c *followed) lastFetchedEpoch() int32 {
	if c.epochless {
		return -1
	}
	return c.at.epoch
}

// backOff suspends fetching of c, with exponential backoff.
func (f *fetcher) backOff(c *followed) {
	f.s.forget(c)
	limit := f.m.cluster.Config.Load().Duration("replica.fetch.backoff.ms")
	backoff := pacing.Backoff(initialBackoff, limit, c.attempts)
	c.attempts++
	c.until = time.Now().Add(backoff)
	if c.state != delayed {
		c.state = delayed
		f.delayedParts = append(f.delayedParts, c)
	}
}

// resumeDelayed resumes the partitions whose delay has ended.
func (f *fetcher) resumeDelayed(now time.Time) {
	list := f.delayedParts
	f.delayedParts = nil
	for _, c := range list {
		if now.Before(c.until) {
			f.delayedParts = append(f.delayedParts, c)
			continue
		}
		c.state = fetching // so that backOff queues it again
		err := c.p.following(c.epoch, func(log *storage.Log) error {
			err := c.prepareToFetch(log)
			c.at = positionOf(log)
			return err
		})
		switch {
		case err != nil:
			f.handleLogError(c, err)
		case c.postponed != nil:
			f.truncateTo(c, c.postponed.target, c.postponed.reason)
		case f.onFetch && !c.awaitsLeader, c.at.epoch < 0:
			f.ready(c)
		default:
			c.state = truncating
			f.toTruncate = append(f.toTruncate, c)
		}
	}
}

// handlePartition handles one partition of a Fetch response.
func (f *fetcher) handlePartition(c *followed, code wire.Code, d *partitionData) {
	switch code {
	case wire.None:
		f.handleData(c, d)
		return
	case wire.FencedLeaderEpoch:
		f.m.o.Logger.Debug("fetch fenced by a newer leader epoch; waiting for the controller", "partition", c.p.TopicPartition.String(),
			"leader", f.key.leader, "epoch", c.epoch)
		f.park(c)
		return
	case wire.OffsetOutOfRange:
		f.s.forget(c)
		f.outOfRange = append(f.outOfRange, c)
		return
	case wire.KafkaStorageError:
		c.checked = compactionUnchecked // the leader's repair may bring superseded records back
	}
	f.retry(c, code)
}

// handleData handles a partition without an error. awaitAppends must follow.
func (f *fetcher) handleData(c *followed, d *partitionData) {
	if d.divergingEpoch >= 0 || d.divergingEndOffset >= 0 {
		f.diverged(c, storage.EpochEnd{Epoch: d.divergingEpoch, EndOffset: d.divergingEndOffset})
		return
	}
	if f.holdForReach(c, d) || f.holdForCheck(c, d) {
		return
	}
	f.appendData(c, d)
}

// appended handles the result of appendFetched.
func (f *fetcher) appended(c *followed, d *partitionData, at position, err error) {
	c.p.fetchLag.Store(max(0, d.hw-max(at.end, c.at.end)))
	if f.truncatesOverlap(c, d, err) {
		return
	}
	if err != nil {
		f.handleLogError(c, err)
		return
	}
	f.m.counters.ReplicationBytesIn.Add(int64(len(d.set)))
	f.countThrottled(c, d, at)
	if at.start < d.start && d.start <= at.end {
		f.raiseStart(c, d.start)
	}
	if len(d.set) > 0 && at.end == c.at.end {
		f.retry(c, errors.New("response contains no complete batch"))
		return
	}
	if at.end > c.at.end && at.epoch > c.at.epoch {
		c.epochless = false // the leader has begun to write epochs
	}
	c.attempts, c.inSync = 0, d.hw <= at.end
	if at != c.at {
		c.at = at
		f.s.report(c)
	}
}

// repeatsTruncation reports whether a truncation must wait, because the same records would be
// fetched and set aside again and again.
func (c *followed) repeatsTruncation(target int64) bool {
	repeats := c.truncations - maxRepeatedTruncations
	return repeats >= 0 && target == c.truncatedTo &&
		time.Since(c.truncatedAt) < pacing.Backoff(repeatedTruncationWait, maxRepeatedTruncationWait, repeats)
}

// diverged truncates to the end of the last epoch that both logs share. leader is the end, in the leader's log,
// of the follower's latest epoch or the last one before it. diverged returns false if the caller must
// ask the leader about an earlier epoch. Otherwise the partition fetches again, backs off or is parked.
func (f *fetcher) diverged(c *followed, leader storage.EpochEnd) (done bool) {
	var target int64
	var compacted bool
	err := c.p.following(c.epoch, func(log *storage.Log) error {
		target, done = truncation(leader, log.OwnEndOfEpoch, log.EndOffset(), c.p.hw.Load())
		// Without an end offset, nothing shows that the leader lacks the truncated records.
		compacted = leader.EndOffset >= 0 && target < min(log.EndOffset(), log.Compaction().Cleaned)
		return log.Err()
	})
	if err != nil {
		f.handleLogError(c, err)
		return true
	}

	// A leader that keeps reporting the same divergence would make the follower fetch the same records and
	// set them aside without end, so the repetitions are spaced out.
	if target < c.at.end && c.repeatsTruncation(target) {
		f.retry(c, fmt.Errorf("leader reports divergence from its own records at offset %d: %s", target, olderZooKeeper))
		return true
	}

	// The cleaner may have removed earlier records in favor of the truncated ones. The leader still has
	// those, so a log that diverges within its compacted range is copied again (invariant 16).
	at, err := c.p.truncateTo(c.epoch, target, reasonDiverged)
	if err == nil && compacted {
		at, err = c.p.dropCompacted(c.epoch)
	}
	if err != nil {
		f.handleLogError(c, err)
		return true
	}

	// Only truncations that removed records count for repeatsTruncation.
	if at.end < c.at.end {
		if target != c.truncatedTo {
			c.truncatedTo, c.truncations = target, 0
		}
		c.truncations, c.truncatedAt = c.truncations+1, time.Now()
	}

	if at == c.at && (f.onFetch || !done) { // the same request would get the same response
		f.retry(c, fmt.Errorf("leader reports divergence at epoch %d, offset %d, but there is nothing to truncate", leader.Epoch, leader.EndOffset))
		return true
	}

	// The caller need not ask again if Fetch responses report divergence, or if the log has no epoch left.
	c.at = at
	if !done && f.onFetch || done || at.epoch < 0 {
		f.ready(c) // the next response shows whether the logs still diverge
		return true
	}
	return false
}

// version returns the Fetch version for the inter-broker protocol. Versions 13 and
// later identify topics by id, so every topic must have one.
func (f *fetcher) version() int16 {
	v := f.m.cluster.IBP.Fetch()
	if v >= 13 && f.noID > 0 {
		return 12
	}
	return v
}
