package lag

import (
	"context"
	"maps"
	"sync"
	"time"

	"barnabas/internal/protocol/recordage"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
)

const (
	// sampleInterval is by how much an estimate of a recent record's age can be too low.
	sampleInterval = 5 * time.Second
	// maxSearches bounds the results that are kept for one replica.
	maxSearches = 16
	// maxReaders bounds the searches in progress, and so the goroutines that a hung disk can hold.
	maxReaders = 4
)

// Tracker has the histories of one broker's replicas. It is safe for concurrent use.
type Tracker struct {
	replicas *replica.Manager
	shares   Shares
	started  time.Time
	readers  semaphore.Semaphore

	mu struct { // guards the map and its values
		sync.Mutex
		tracked map[*replica.Partition]*tracked
	}
}

type tracked struct {
	history history
	// heldAt is the last stable offset at which an open transaction has stood since heldSince, if isHeld.
	isHeld    bool
	heldAt    int64
	heldSince time.Duration
	// searches are kept by their first offset, so that a group that stands still costs no reads.
	searches map[int64]search
}

// Shares is what a Tracker knows of share groups.
type Shares struct {
	// FirstWaiting returns the first offset from a group's position on that none of its members holds or has finished.
	FirstWaiting func(recordage.Position) int64
	// Delay returns how long a group holds its records back, by the clock Now.
	Delay func(group string) time.Duration
	Now   func() time.Time
}

// NewTracker returns a Tracker, whose Run the caller starts.
func NewTracker(replicas *replica.Manager, shares Shares) *Tracker {
	t := &Tracker{replicas: replicas, shares: shares, started: time.Now(), readers: semaphore.New(maxReaders)}
	t.mu.tracked = map[*replica.Partition]*tracked{}
	return t
}

// Run samples the replicas until ctx ends. It reads no file, and loads no idle log.
func (t *Tracker) Run(ctx context.Context) {
	for pacing.Sleep(ctx, sampleInterval) {
		for _, p := range t.replicas.Partitions() {
			if isActive(p) {
				t.sample(p)
			}
		}

		t.mu.Lock()
		maps.DeleteFunc(t.mu.tracked, func(p *replica.Partition, _ *tracked) bool { return !isActive(p) })
		t.mu.Unlock()
	}
}

func isActive(p *replica.Partition) bool {
	role := p.View().Role
	return p.Log() != nil && (role == replica.Leader || role == replica.Follower)
}

// sample adds a replica's last stable offset to its history, and returns both.
func (t *Tracker) sample(p *replica.Partition) (state *tracked, end int64) {
	end = p.HighWatermark()
	isHeld := p.Log().UnstableRecords() > 0
	if isHeld { // LastStableOffset would load an idle log
		end = p.LastStableOffset()
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	state = t.mu.tracked[p]
	if state == nil {
		state = &tracked{}
		t.mu.tracked[p] = state
	}

	now := time.Since(t.started)
	if truncated := state.history.observe(end, now); truncated {
		state.searches = nil
	}
	if !state.isHeld || state.heldAt != end {
		state.heldSince = now
	}
	state.isHeld = isHeld
	state.heldAt = end
	return state, end
}

// HeldFor returns how long one open transaction has kept a replica's last stable offset from rising,
// as of the last sample, or 0 if none is open.
func (t *Tracker) HeldFor(p *replica.Partition) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if state := t.mu.tracked[p]; state != nil && state.isHeld {
		return time.Since(t.started) - state.heldSince
	}
	return 0
}

// Waiting is the first record from a position on that a read_committed consumer gets.
type Waiting struct {
	// Offset is that of the record. If there is none, it is where the search has ended.
	Offset int64
	// Age is how long the record has waited beyond Delay, or 0 if there is none.
	Age time.Duration
	// Delay is how long the position's share group holds each record back.
	Delay time.Duration
}

// FirstWaiting returns what waits at a position. Only the leader knows.
func (t *Tracker) FirstWaiting(ctx context.Context, at recordage.Position) (w Waiting, known bool) {
	var delay time.Duration
	if at.ShareGroup != "" {
		delay = t.shares.Delay(at.ShareGroup)
		if !at.InFlight {
			at.Offset = t.shares.FirstWaiting(at)
		}
	}

	p := t.replicas.Partition(wire.TopicPartition{Topic: at.Topic, Partition: at.Partition})
	if p == nil {
		return Waiting{}, false
	}
	if _, code := p.Leading(-1); code != wire.None {
		return Waiting{}, false
	}

	state, end := t.sample(p)
	if max(at.Offset, 0) >= end {
		return Waiting{Offset: at.Offset, Delay: delay}, true
	}
	first, err := t.firstRecord(ctx, p, state, at, end, delay > 0)
	if err != nil {
		return Waiting{}, false
	}
	w = Waiting{Offset: first.offset, Delay: delay}

	t.mu.Lock()
	defer t.mu.Unlock()
	now := time.Since(t.started)
	isIdle := at.UnlessIdleFor > 0 && !state.history.grewSince(now-at.UnlessIdleFor)
	if isIdle || !first.found {
		return w, true
	}

	w.Age = state.history.age(first.offset, now)
	if delay > 0 {
		w.Age = overdue(w.Age, delay, first.timestamp, t.shares.Now())
	}
	return w, true
}

// overdue returns how long a record has been due, given the history's estimate of its age.
//
// Subtracting the delay from that estimate would not do. Its error grows with the age, so a queue with a
// long delay would seem late. And it starts again with the broker, which would hide a stuck queue for a whole delay.
func overdue(age, delay time.Duration, timestamp int64, now time.Time) time.Duration {
	// A leader may first look at a record without a usable timestamp after one delay, and then holds it for another.
	atLeast := max(0, age-2*delay)
	if timestamp <= 0 {
		return atLeast
	}

	// A producer's old timestamp makes a record due at once, but not before it has arrived.
	sinceDue := now.Sub(time.UnixMilli(timestamp).Add(delay))
	return max(atLeast, min(sinceDue, age+sampleInterval))
}

// firstRecord looks for the first record between a position and end that a read_committed consumer gets.
func (t *Tracker) firstRecord(
	ctx context.Context, p *replica.Partition, state *tracked, at recordage.Position, end int64, needsTimestamp bool,
) (search, error) {
	if err := t.readers.Acquire(ctx); err != nil {
		return search{}, err
	}
	defer t.readers.Release()

	local, usable := p.Log().Stats()
	if !usable {
		return search{}, wire.KafkaStorageError
	}
	start := local.StartOffset
	records := p.Records()
	if tiered, ok := records.(replica.TieredLog); ok {
		start = tiered.StartOffset()
	}
	from := max(at.Offset, start)

	hasTraffic := t.hasTraffic(p.Topic)
	t.mu.Lock()
	s, resumed := state.searches[from]
	isIdle := !state.history.grewSince(0) && !hasTraffic
	t.mu.Unlock()
	if !resumed {
		s.offset = from
	}

	// A backlog without any record ends with a marker.
	isIdle = isIdle && !p.Log().MayEndWithMarker()

	// A long backlog is not worth loading an idle log or downloading a segment.
	isCostly := isIdle || s.offset < local.StartOffset
	if isCostly && end-s.offset > fewOffsets && !needsTimestamp {
		return search{offset: s.offset, found: true}, nil
	}
	if isIdle && at.Rough && !resumed {
		return search{offset: from, found: from < end}, nil
	}
	err := s.advance(ctx, records, end)

	t.mu.Lock()
	defer t.mu.Unlock()
	isFull := !resumed && len(state.searches) >= maxSearches
	if state.searches == nil || isFull {
		state.searches = map[int64]search{}
	}
	state.searches[from] = s
	return s, err
}

// FirstKnown returns the first offset from one on that earlier searches have not found to lack a record, and whether
// they have found one there. It reads no file, so it also knows of offsets that have been deleted since.
func (t *Tracker) FirstKnown(tp wire.TopicPartition, offset int64) (first int64, isRecord bool) {
	p := t.replicas.Partition(tp)
	t.mu.Lock()
	defer t.mu.Unlock()
	state := t.mu.tracked[p]
	for state != nil {
		s, known := state.searches[offset]
		if !known || s.offset == offset && !s.found {
			break
		}
		if s.found {
			return s.offset, true
		}
		offset = s.offset
	}
	return offset, false
}

// hasTraffic reports whether clients have written or read a topic here since the broker started.
func (t *Tracker) hasTraffic(name string) bool {
	topic := t.replicas.Topic([]byte(name))
	if topic == nil {
		return false
	}
	traffic := topic.Traffic()
	return traffic[replica.BytesIn].Load() > 0 || traffic[replica.BytesOut].Load() > 0
}
