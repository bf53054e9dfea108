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
)

const (
	// firstPause is how long a partition rests after its first error; the pause
	// doubles up to replica.fetch.backoff.ms. Most errors come of one broker
	// hearing of a new leader a moment before the other.
	firstPause = 5 * time.Millisecond
	// longPause is for how many errors one of this broker's own log counts.
	longPause = 8
	// quietPauses is how many failures in a row may be such a race, and are not logged.
	quietPauses = 6
	// retryLogInterval is how often a lasting failure is logged again.
	retryLogInterval = time.Minute
	// maxRepeatedTruncations bounds the truncations to one offset in one leader epoch.
	maxRepeatedTruncations = 2

	olderZooKeeper = "ZooKeeper was restored or the topic re-created; see docs/operations/restore-zookeeper.md"
)

// fetcher copies partitions from one leader (Kafka's ReplicaFetcherThread). One
// goroutine, run, owns it but for what fetchers.mu guards.
type fetcher struct {
	all     *fetchers
	m       *Manager
	key     fetcherKey
	conn    *peer.Conn
	wake    chan struct{} // of capacity one: pending is not empty
	onFetch bool          // truncation by diverging epochs in Fetch (IBP 2.7-IV1)

	topics    map[string]*followedTopic
	ids       map[[16]byte]*followedTopic
	count     int         // partitions
	noID      int         // topics without an id
	todo      []*followed // to truncate before they are fetched
	full      []*followed // failed for lack of disk space
	beyond    []*followed // whose offset the leader does not have
	paused    []*followed // rest until their time has come
	unchecked []*followed // wait for checkCompaction, which follows each fetch
	s         fetchSession
	in        copied
	joined    time.Time // when partitions were last added

	failures int       // in a row, for the log
	logged   time.Time // when one was last logged

	fetches atomic.Int64 // completed; read by Manager.FetchCounts

	// Guarded by fetchers.mu.
	pending     map[*Partition]*View // the newest view of what changed; nil: not here any more
	interrupt   context.CancelFunc   // ends the fetch under way; nil: none is
	flight      inFlight             // the fetch that interrupt ends
	interrupted bool                 // it has been told to
}

type followedTopic struct {
	name  string
	id    wire.UUID
	parts map[int32]*followed

	sending []*followed // named in the request being written
}

// followed is one partition that a fetcher copies.
type followed struct {
	p         *Partition
	topic     *followedTopic
	epoch     int32 // the leader epoch
	at        place // where its log ends
	state     followedState
	pauses    int       // in a row
	until     time.Time // while resting
	logged    time.Time // when a failure was last logged
	member    bool      // is fetched
	named     bool      // the leader's session has it
	dirty     bool      // is in fetchSession.dirty, to be named in the next fetch
	epochless bool      // the leader keeps no epochs, so none is sent
	level     bool      // had all that was committed at the last answer

	postponed *postponedTruncation

	startRaised bool // on a full disk; only a fetch reports that to the leader

	checked, needs compactionCheck

	truncatedTo int64 // after the last divergence
	truncations int   // to that offset, in a row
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
	truncating               // the leader is to be asked where the latest epoch ended
	resting                  // after an error
	parked                   // until the controller says something new
	removed
)

// changeLocked enters a change; the caller holds fetchers.mu.
func (f *fetcher) changeLocked(p *Partition, v *View) {
	f.pending[p] = v
	select {
	case f.wake <- struct{}{}:
	default:
	}
	if f.interrupt != nil && !f.interrupted && v != nil {
		f.interrupted = true
		time.AfterFunc(f.flight.cancelAfter(time.Now()), f.interrupt) // of that fetch: harmless once it has ended
	}
}

func (f *fetcher) run(ctx context.Context) {
	defer f.conn.Close()
	for ctx.Err() == nil {
		f.applyChanges()
		if f.count == 0 {
			if f.all.leave(f) {
				return
			}
			continue
		}
		f.endRests(time.Now())
		f.truncate(ctx)
		f.followStartOffsets(ctx)
		f.holdBack(f.m.o.Now())
		if f.s.members == 0 {
			f.sleep(ctx, f.untilNext(time.Hour))
			continue
		}
		if err := f.fetch(ctx); err != nil && ctx.Err() == nil {
			f.failed(err) // the connection makes the pause
		}
		f.findRanges(ctx)
		f.checkCompaction(ctx)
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

// sleep waits for a change, for a time at most.
func (f *fetcher) sleep(ctx context.Context, most time.Duration) {
	if most <= 0 {
		return
	}
	timer := time.NewTimer(most)
	defer timer.Stop()
	select {
	case <-f.wake:
	case <-timer.C:
	case <-ctx.Done():
	}
}

// untilNext is how long until the first rest ends, at most most.
func (f *fetcher) untilNext(most time.Duration) time.Duration {
	for _, p := range f.paused {
		most = min(most, time.Until(p.until))
	}
	return max(most, 0)
}

// applyChanges takes in what LeaderAndIsr and StopReplica requests said.
func (f *fetcher) applyChanges() {
	changes := f.all.takeChanges(f)
	if len(changes) == 0 {
		return
	}
	f.conn.Eager() // the controller knows more of the leader than our last failure
	for p, v := range changes {
		t := f.topics[p.Topic]
		var old *followed
		if t != nil {
			old = t.parts[p.Index]
		}
		if old != nil && (old.p == p || v != nil) { // the removal of p must spare its successor of the same name
			if v != nil && old.p == p && old.epoch == v.LeaderEpoch && old.state != parked && t.id == p.log.TopicID() {
				continue // nothing new for a fetcher
			}
			f.remove(old)
		}
		if v != nil {
			f.add(p, v)
			f.joined = time.Now()
		}
	}
	isRemoved := func(c *followed) bool { return c.state == removed }
	f.todo = slices.DeleteFunc(f.todo, isRemoved)
	f.beyond = slices.DeleteFunc(f.beyond, isRemoved)
	f.paused = slices.DeleteFunc(f.paused, isRemoved)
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

func (f *fetcher) add(p *Partition, v *View) {
	id := p.log.TopicID()
	t := f.topics[p.Topic]
	if t != nil && t.id != id {
		f.rename(t, id)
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
	c := &followed{p: p, topic: t, epoch: v.LeaderEpoch}
	t.parts[p.Index] = c
	f.count++
	var hw int64
	err := p.following(c.epoch, func(log *storage.Log) error {
		c.at, hw = placeOf(log), p.hw.Load()
		return log.Err()
	})
	switch {
	case err != nil:
		f.refused(c, err)
	case c.at.epoch < 0:
		// Without epochs nothing tells what the leader has but the high watermark.
		f.cut(c, hw, "log has no leader epochs; truncated to the high watermark")
	case f.onFetch:
		f.ready(c)
	default:
		c.state = truncating
		f.todo = append(f.todo, c)
	}
}

// rename follows a change of a topic's id: the session has to begin anew.
func (f *fetcher) rename(t *followedTopic, id wire.UUID) {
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

// cut truncates a partition to a target and fetches on from there.
func (f *fetcher) cut(c *followed, target int64, reason string) {
	at, err := c.p.cutTo(c.epoch, target, reason)
	if err != nil {
		c.postponed = &postponedTruncation{target, reason}
		f.refused(c, err)
		return
	}
	c.postponed = nil
	c.at = at
	f.ready(c)
}

// ready has the partition fetched from where its log ends.
func (f *fetcher) ready(c *followed) {
	if c.p.awaitsDiskSpace() && !c.startRaised {
		f.refused(c, storage.ErrDiskFull)
		return
	}
	c.state, c.startRaised = fetching, false
	f.s.name(c)
}

// refused handles an error of this broker's own log.
func (f *fetcher) refused(c *followed, err error) {
	log := f.m.o.Logger.With("partition", c.p.TopicPartition.String(), "leader", f.key.leader)
	switch {
	case errors.Is(err, errNotFollowing):
		f.park(c) // the change that says why is on its way
	case errors.Is(err, storage.ErrOffline), errors.Is(err, storage.ErrClosed):
		f.m.events.Warn("stopped replicating partition", "partition", c.p.TopicPartition.String(), "err", err)
		f.park(c)
	case errors.Is(err, errMoved):
		log.Info("log end offset changed during fetch; retrying", "err", err)
		f.rest(c)
	default:
		if (c.pauses < longPause || time.Since(c.logged) >= retryLogInterval) && !errors.Is(err, storage.ErrDiskFull) { // which storage logs once for all partitions
			c.logged = time.Now()
			log.Error("follower failed to append or truncate; retrying with backoff", "err", err)
		}
		if errors.Is(err, storage.ErrDiskFull) {
			f.full = append(f.full, c)
		}
		c.pauses = max(c.pauses, longPause)
		f.rest(c)
	}
}

// park leaves a partition alone until the controller says something new.
func (f *fetcher) park(c *followed) {
	f.s.forget(c)
	c.state = parked
}

// retry backs off after a response that made no progress, and logs a lasting failure.
func (f *fetcher) retry(c *followed, cause error) {
	if c.pauses == quietPauses || c.pauses > quietPauses && time.Since(c.logged) >= retryLogInterval {
		c.logged = time.Now()
		f.m.events.Warn("replica fetch failed; retrying with backoff", "partition", c.p.TopicPartition.String(), "leader", f.key.leader,
			"fetch_offset", c.at.end, "attempts", c.pauses+1, "err", cause)
	}
	f.rest(c)
}

// lastFetchedEpoch is the epoch by which the leader checks for divergence, or -1.
func (c *followed) lastFetchedEpoch() int32 {
	if c.epochless {
		return -1
	}
	return c.at.epoch
}

// rest has a partition fetched again after a pause.
func (f *fetcher) rest(c *followed) {
	f.s.forget(c)
	most := f.m.cluster.Config.Load().Duration("replica.fetch.backoff.ms")
	pause := most
	if c.pauses < 16 {
		pause = min(most, firstPause<<c.pauses)
	}
	c.pauses++
	c.until = time.Now().Add(pause)
	if c.state != resting {
		c.state = resting
		f.paused = append(f.paused, c)
	}
}

// endRests takes up the partitions whose pause is over.
func (f *fetcher) endRests(now time.Time) {
	list := f.paused
	f.paused = nil
	for _, c := range list {
		if now.Before(c.until) {
			f.paused = append(f.paused, c)
			continue
		}
		c.state = fetching // no longer resting
		err := c.p.following(c.epoch, func(log *storage.Log) error {
			c.at = placeOf(log)
			return log.Err()
		})
		switch {
		case err != nil:
			f.refused(c, err)
		case c.postponed != nil:
			f.cut(c, c.postponed.target, c.postponed.reason)
		case f.onFetch || c.at.epoch < 0:
			f.ready(c)
		default:
			c.state = truncating
			f.todo = append(f.todo, c)
		}
	}
}

// answered handles what the leader said of one partition.
func (f *fetcher) answered(c *followed, code wire.Code, d *copied) {
	switch code {
	case wire.None:
		f.took(c, d)
		return
	case wire.FencedLeaderEpoch:
		f.m.o.Logger.Debug("fetch fenced by a newer leader epoch; waiting for the controller", "partition", c.p.TopicPartition.String(),
			"leader", f.key.leader, "epoch", c.epoch)
		f.park(c)
		return
	case wire.OffsetOutOfRange:
		f.s.forget(c)
		f.beyond = append(f.beyond, c)
		return
	}
	f.retry(c, code)
}

func (f *fetcher) took(c *followed, d *copied) {
	if d.divergingEpoch >= 0 || d.divergingEndOffset >= 0 {
		f.diverged(c, storage.EpochEnd{Epoch: d.divergingEpoch, EndOffset: d.divergingEndOffset})
		return
	}
	if c.needs = c.neededCheck(d); c.needs > c.checked {
		f.s.forget(c) // the records are fetched again afterwards
		f.unchecked = append(f.unchecked, c)
		return
	}
	at, err := c.p.take(c.epoch, d)
	c.p.fetchLag.Store(max(0, d.hw-max(at.end, c.at.end)))
	if err != nil {
		f.refused(c, err)
		return
	}
	f.m.counters.ReplicationBytesIn.Add(int64(len(d.set)))
	if len(d.set) > 0 && c.p.takesThrottled() {
		f.m.following.record(len(d.set), f.m.o.Now())
	}
	if len(d.set) > 0 && at.end == c.at.end {
		f.retry(c, errors.New("response contains no complete batch"))
		return
	}
	if at.end > c.at.end && at.epoch > c.at.epoch {
		c.epochless = false // the leader has begun to write epochs
	}
	c.pauses, c.level = 0, d.hw <= at.end
	if at != c.at {
		c.at = at
		f.s.name(c)
	}
}

// diverged truncates as the leader's answer says: to the end of the epoch that
// both have.
func (f *fetcher) diverged(c *followed, leader storage.EpochEnd) (done bool) {
	var target int64
	err := c.p.following(c.epoch, func(log *storage.Log) error {
		target, done = truncation(leader, log.EndOffsetForEpoch, log.EndOffset(), c.p.hw.Load())
		return log.Err()
	})
	if err != nil {
		f.refused(c, err)
		return true
	}
	if target < c.at.end && c.truncations >= maxRepeatedTruncations && target == c.truncatedTo { // the same records would be fetched and set aside again and again
		f.retry(c, fmt.Errorf("leader reports divergence from its own records at offset %d: %s", target, olderZooKeeper))
		return true
	}
	at, err := c.p.cutTo(c.epoch, target, "log diverged from the leader")
	if err != nil {
		f.refused(c, err)
		return true
	}
	if at.end < c.at.end {
		if target != c.truncatedTo {
			c.truncatedTo, c.truncations = target, 0
		}
		c.truncations++
	}
	if at == c.at && (f.onFetch || !done) { // the same request would get the same response
		f.retry(c, fmt.Errorf("leader reports divergence at epoch %d, offset %d, but there is nothing to truncate", leader.Epoch, leader.EndOffset))
		return true
	}
	c.at = at
	if !done && f.onFetch || done || at.epoch < 0 {
		f.ready(c) // the next answer tells whether more has to go
		return true
	}
	return false
}

// version is the version of Fetch that the inter-broker protocol has: 13 and
// later name topics by id, which all must have.
func (f *fetcher) version() int16 {
	v := f.m.cluster.IBP.Fetch()
	if v >= 13 && f.noID > 0 {
		return 12
	}
	return v
}
