package coordinator

import (
	"log/slog"
	"slices"
	"sync"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/logburst"
	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/stats"
)

// Options configure a Runtime. Fields are required unless marked optional.
type Options[M Machine] struct {
	// Topic is the internal topic, for log lines.
	Topic string
	// New returns the machine of a partition, without any state. epoch is the
	// coordinator's.
	New func(partition, epoch int32) M
	// FencedByEpoch means that partitions reject the machine's commands once they have seen
	// a later coordinator's epoch. See invariant 8. Optional.
	FencedByEpoch bool
	// Resumes, optional, reports whether a loaded machine will perform commands without appending first (invariant 9).
	Resumes func(M) bool
	// Perform executes the machines' commands, in order. It must not block. Optional if
	// they issue none.
	Perform func(partition int32, command any)
	// Unloaded is called, in order with Perform, when a machine is dropped. Optional.
	Unloaded func(partition int32)
	// CommitTimeout bounds how long a reply waits for the records to be
	// replicated. Optional: 5 s.
	CommitTimeout func() time.Duration
	// LoadBuffer is how many bytes are read at a time when a partition is loaded.
	// Optional: 5 MiB.
	LoadBuffer int
	// Codec compresses the batches.
	Codec record.Codec
	// Now is the clock of timers. Optional.
	Now func() time.Time
	// Stamp turns a reading of Now into the time that machines see and store. AwaitStamp returns
	// once Stamp is ready. Both are optional.
	Stamp      func(time.Time) time.Time
	AwaitStamp func()
	Logger     *slog.Logger // optional
}

// Runtime runs the shards of one internal topic.
type Runtime[M Machine] struct {
	o      Options[M]
	events *logburst.Logger    // for the lines of machines
	loads  semaphore.Semaphore // for concurrent loads
	stop   chan struct{}       // closed by Close
	// running counts the goroutines of shards.
	running sync.WaitGroup

	loadTime stats.Histogram

	mu struct {
		sync.Mutex // guards what follows
		shards     map[int32]*shard[M]
		closed     bool
	}
}

const (
	maxLoads          = 4  // partitions that are loaded at the same time
	eventsPerSecond   = 50 // similar lines that are logged before the rest is summarized
	defaultLoadBuffer = 5 << 20
)

// New returns a Runtime that leads no partition yet.
func New[M Machine](o Options[M]) *Runtime[M] {
	if o.CommitTimeout == nil {
		o.CommitTimeout = func() time.Duration { return 5 * time.Second }
	}
	if o.LoadBuffer <= 0 {
		o.LoadBuffer = defaultLoadBuffer
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	if o.Stamp == nil {
		o.Stamp = func(now time.Time) time.Time { return now }
	}
	if o.AwaitStamp == nil {
		o.AwaitStamp = func() {}
	}
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	r := &Runtime[M]{o: o, events: logburst.New(o.Logger, eventsPerSecond), loads: semaphore.New(maxLoads), stop: make(chan struct{})}
	r.mu.shards = make(map[int32]*shard[M])
	return r
}

// Elected reports each epoch in which this broker leads a partition. A new epoch of continued
// leadership does not reload it, except as invariant 8 requires. Elected does not block.
func (r *Runtime[M]) Elected(partition int32, log Log) {
	r.mu.Lock()
	if r.mu.closed {
		r.mu.Unlock()
		return
	}
	s := r.mu.shards[partition]
	if s == nil {
		s = newShard(r, partition)
		r.mu.shards[partition] = s
	}
	r.mu.Unlock()
	s.elected(log)
}

// Resigned reports that this broker no longer leads a partition. It does not block;
// waiting callers get NOT_COORDINATOR.
func (r *Runtime[M]) Resigned(partition int32) {
	if s := r.shard(partition); s != nil {
		s.resigned()
	}
}

func (r *Runtime[M]) shard(partition int32) *shard[M] {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.shards[partition]
}

// Do runs f on a partition's machine, after the earlier events. f may reply to c or
// leave that to a later event. c fails if this broker does not lead the partition, or
// stops leading it.
func (r *Runtime[M]) Do(partition int32, c Caller, f func(m M, now time.Time, out *Effects)) {
	r.do(partition, event[M]{kind: request, caller: c, decide: f})
}

// Heartbeat is Do for a request that generates no record and responds with ReplyNow.
// It overtakes earlier events while they wait for the disk.
func (r *Runtime[M]) Heartbeat(partition int32, c Caller, f func(m M, now time.Time, out *Effects)) {
	r.do(partition, event[M]{kind: heartbeat, caller: c, decide: f})
}

// DoOrKeepAlive is Do for a heartbeat that may generate records. While earlier events
// wait for the disk, it is offered to keepAlive, perhaps repeatedly. That either handles
// it under the rules of Heartbeat, in place of f, or returns false and has no effect.
func (r *Runtime[M]) DoOrKeepAlive(partition int32, c Caller, f func(M, time.Time, *Effects), keepAlive func(M, time.Time, *Effects) bool) {
	r.do(partition, event[M]{kind: request, caller: c, decide: f, keepAlive: keepAlive})
}

func (r *Runtime[M]) do(partition int32, e event[M]) {
	if s := r.shard(partition); s != nil {
		s.do(e)
	} else {
		e.caller.Fail(wire.NotCoordinator)
	}
}

// Forget abandons a request whose client is gone. The machine may still hold c.
func (r *Runtime[M]) Forget(partition int32, c Caller) {
	if s := r.shard(partition); s != nil {
		s.enqueue(event[M]{kind: forgotten, caller: c})
	}
}

// Led returns the partitions that are led here and loaded, in order, and
// whether some are being loaded.
func (r *Runtime[M]) Led() (active []int32, busy bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for partition, s := range r.mu.shards {
		switch s.phase() {
		case serving:
			active = append(active, partition)
		case loading, failed:
			busy = true
		}
	}
	slices.Sort(active)
	return active, busy
}

// Leads reports whether this broker leads a partition, and whether it is loaded.
func (r *Runtime[M]) Leads(partition int32) (leads, loaded bool) {
	s := r.shard(partition)
	if s == nil {
		return false, false
	}
	p := s.phase()
	return p != idle, p == serving
}

// Close stops every shard and waits for its goroutine. Waiting callers get
// NOT_COORDINATOR.
func (r *Runtime[M]) Close() {
	r.mu.Lock()
	if r.mu.closed {
		r.mu.Unlock()
		return
	}
	r.mu.closed = true
	shards := make([]*shard[M], 0, len(r.mu.shards))
	for _, s := range r.mu.shards {
		shards = append(shards, s)
	}
	r.mu.Unlock()
	close(r.stop)
	for _, s := range shards {
		s.close()
	}
	r.running.Wait()
	r.events.Flush()
}
