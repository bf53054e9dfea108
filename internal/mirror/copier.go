package mirror

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/admission"
	"barnabas/internal/sys/pacing"
)

const (
	maxReadWait = 500 * time.Millisecond
	// idleReadWait replaces it after a read without records. A record ends either wait at once.
	idleReadWait = time.Second
	// shortWait replaces maxReadWait while a partition waits for its followers.
	shortWait = 10 * time.Millisecond
	// locateInterval is how often the source's leaders are looked up without a reason, such as a failed
	// read. With many partitions it grows to maxLocateInterval.
	locateInterval    = 10 * time.Second
	maxLocateInterval = 2 * time.Minute
)

var (
	errNoSourceLeader = errors.New("the partition has no leader at the source")
	errNoSourceTopic  = errors.New("the topic or partition no longer exists at the source; " +
		"keep the copy with `mirror failover --topics`, or delete the topic here")
)

// assignment is the partitions of a worker, with their epochs at the source.
type assignment map[*partitionCopy]int32

// worker copies from one node of the source. It is replaced when its assignment changes.
type worker struct {
	assigned assignment
	cancel   context.CancelFunc
	done     chan struct{}
}

// copyPartitions runs the workers that copy the link's partitions led by this broker, until ctx ends. It
// assigns the partitions again when the metadata here changes, when r.reassign wakes it, and at an interval.
func (r *runner) copyPartitions(ctx context.Context) {
	workers := map[int32]worker{}
	defer r.assign(ctx, workers, nil)
	for {
		changed := r.agent.o.Broker.Metadata.Changed()
		next, complete, err := r.locate(ctx)
		if err == nil { // otherwise the workers may still reach their nodes
			r.assign(ctx, workers, next)
		}
		interval := min(max(locateInterval, configInterval(len(*r.copies.Load()))), maxLocateInterval)
		if !complete {
			interval = syncInterval
		}
		if !pacing.Sleep(ctx, retryBackoff/2) {
			return
		}
		select {
		case <-r.reassign:
		case <-changed:
		case <-time.After(interval):
		case <-ctx.Done():
			return
		}
	}
}

// assign makes the running workers match next. It waits for outdated workers to end before it starts new ones,
// so no partitionCopy has two workers.
func (r *runner) assign(ctx context.Context, workers map[int32]worker, next map[int32]assignment) {
	for node, w := range workers {
		if !maps.Equal(w.assigned, next[node]) {
			w.cancel()
			<-w.done
			delete(workers, node)
		}
	}
	for node, assigned := range next {
		if _, running := workers[node]; running {
			continue
		}
		ctx, cancel := context.WithCancel(ctx)
		w := worker{assigned, cancel, make(chan struct{})}
		workers[node] = w
		source, _ := r.source() // locate has opened it
		go func() {
			defer close(w.done)
			reader := source.NewReader(node)
			defer reader.Close()
			r.work(ctx, reader, assigned)
		}()
	}
}

// updateCopies publishes a partitionCopy for each partition that this broker leads in the link's mirroring or
// paused topics, and returns their topics. Before it publishes a new one, it refreshes the state, and starts
// over if that has changed.
func (r *runner) updateCopies(ctx context.Context) (topics []string, err error) {
	current, old, added := r.agent.state(), *r.copies.Load(), false
	copies := map[wire.TopicPartition]*partitionCopy{}
	for _, name := range current.TopicsOf(r.link.ID, Mirroring, Paused) {
		t := current.Topics[name]
		for _, p := range r.agent.led(name, t) {
			c := old[p.TopicPartition]
			if c == nil || !c.serves(p, t) {
				c, added = newCopy(r, p, t, c), true
			}
			copies[p.TopicPartition], topics = c, append(topics, name)
		}
	}
	if added {
		if err := r.agent.Refresh(ctx); err != nil { // invariant 2
			return nil, err
		}
		if acls := r.agent.o.Broker.Authorizer; acls != nil && r.link.ACLs {
			if err := acls.CatchUp(ctx); err != nil { // invariant 7
				return nil, err
			}
		}
		if r.agent.state().Zxid != current.Zxid {
			return r.updateCopies(ctx)
		}
	}
	r.copies.Store(&copies)
	return slices.Compact(topics), nil
}

// locate groups the partitions led here by their leader at the source. A partition that cannot be read gets a
// problem or is stopped, and complete is then false. For a paused link, locate only updates the lag, and
// returns no partitions.
func (r *runner) locate(ctx context.Context) (next map[int32]assignment, complete bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, sourceTimeout)
	defer cancel()

	names, err := r.updateCopies(ctx)
	if len(names) == 0 {
		return nil, err == nil, err
	}

	copies := *r.copies.Load()
	source, topics, err := r.describe(ctx, names)
	if _, paused := r.current(r.agent.state()); paused != nil {
		if err == nil {
			observeEnds(ctx, source, copies)
		}
		return nil, false, nil
	}

	next, complete = map[int32]assignment{}, true
	for tp, c := range copies {
		switch t, exists := topics[tp.Topic]; {
		case err != nil:
			c.setProblem(err)
		case t.Err != nil:
			c.setProblem(t.Err)
		case exists && c.sourceID.ReplacedBy(t.ID):
			c.stop("the topic was deleted and created again at the source")
		case int(tp.Partition) >= len(t.Partitions):
			c.setProblem(errNoSourceTopic)
		case t.Partitions[tp.Partition].Node < 0:
			c.setProblem(errNoSourceLeader)
		default:
			at := t.Partitions[tp.Partition]
			if next[at.Node] == nil {
				next[at.Node] = assignment{}
			}
			next[at.Node][c] = at.Epoch
			continue
		}
		complete = false
	}
	return next, complete, err
}

// observeEnds keeps the lag of a paused link current.
func observeEnds(ctx context.Context, source Source, copies map[wire.TopicPartition]*partitionCopy) {
	ends, _ := source.Ends(ctx, slices.Collect(maps.Keys(copies))) // after a failure the lag in seconds grows
	for tp, c := range copies {
		if end, known := ends[tp]; known {
			c.observe(end, time.Now(), false)
		}
	}
}

// work is the loop of one worker, and runs until ctx ends. Each round reads all assigned partitions in one
// request, except those that are backing off, truncating, or waiting for their followers or for tiered
// storage.
func (r *runner) work(ctx context.Context, reader Reader, assigned assignment) {
	all := slices.Collect(maps.Keys(assigned))
	for _, c := range all {
		c.readFrom(assigned[c])
	}

	size := newReadSize(&r.agent.largeReaders, admission.MemoryLimit())
	defer size.reset()

	var reading []*partitionCopy
	var from []Position
	idle := false
	for round := 0; ctx.Err() == nil; round++ {
		maxBytes := min(r.awaitRate(ctx), size.next())
		wait, began := maxReadWait, time.Now()
		if idle {
			wait = idleReadWait
		}

		reading, from = reading[:0], from[:0]
		_, paused := r.current(r.agent.state())
		for i := range all {
			switch c := all[(i+round)%len(all)]; { // the first may use all of maxBytes
			case paused != nil || began.Before(c.retryAt):
				wait = min(wait, retryBackoff)
			case c.control.Truncate != "":
				c.backOff(c.truncate(ctx, reader))
				wait = min(wait, retryBackoff)
			case c.awaitsFollowers(), c.awaitsStore():
				wait = shortWait
			default:
				reading, from = append(reading, c), append(from, c.position(c.nextOffset()))
			}
		}
		if len(reading) == 0 {
			pacing.Sleep(ctx, wait)
			continue
		}

		bytes := 0
		err := reader.Read(ctx, from, maxBytes, wait, func(i int, chunk Chunk) {
			bytes += len(chunk.Batches)
			if err := reading[i].receive(from[i].Offset, chunk); err != nil {
				reading[i].backOff(err)
			}
		})
		size.adapt(bytes, time.Since(began))
		if err != nil && ctx.Err() == nil {
			size.reset() // it may have timed out
			for _, c := range all {
				c.backOff(err)
			}
		}

		idle = err == nil && bytes == 0
		if r.charge(bytes); bytes == 0 { // a source that does not wait must not cause a busy loop
			pacing.Sleep(ctx, shortWait-time.Since(began))
		}
	}
}

// awaitRate waits until the link's rate limit allows this broker a read, or ctx ends. It returns the bytes to
// ask for: a quarter of a second's worth, and at most maxReadBytes.
func (r *runner) awaitRate(ctx context.Context) int {
	const readsPerSecond = 4
	for {
		limit := r.agent.state().Links[r.link.Name].RateLimit
		r.mu.Lock()
		if r.mu.rate.Rate = float64(max(limit, 0)); limit <= 0 {
			r.mu.rate.Used, limit = 0, readsPerSecond*maxReadBytes
		}
		r.mu.rate.Burst = time.Second / readsPerSecond
		r.mu.rate.Refill(time.Now())
		delay := r.mu.rate.Delay(maxReadWait)
		r.mu.Unlock()
		if delay == 0 || !pacing.Sleep(ctx, delay) {
			return int(min(limit/readsPerSecond+1, maxReadBytes))
		}
	}
}

func (r *runner) charge(bytes int) {
	r.bytes.Add(int64(bytes))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.rate.Used += float64(bytes)
}
