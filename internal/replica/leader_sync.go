package replica

import (
	"context"
	"sync"

	"barnabas/internal/sys/semaphore"
)

// A write with acks=all is acknowledged by the high watermark, which does not pass a record before the
// fsync that it needs (invariant 20). So the append leaves that fsync to another goroutine. Meanwhile
// the followers fetch and fsync, the request's other partitions begin theirs, and later appends
// accumulate for the next one. A write with acks=1 does the same, and waits in Partition.AwaitSync.
// One with acks=0, a link and a restore wait only in Partition.KeepPaceWithDisk.

// maxLeaderSyncs is how many of these fsyncs run at once in a log directory. Each holds a thread.
const maxLeaderSyncs = 16

// leaderSyncs owns the goroutines that fsync for leaders, at most one for each partition.
type leaderSyncs struct {
	running sync.WaitGroup

	mu struct {
		sync.Mutex // a leaf
		closed     bool
		slots      map[string]semaphore.Semaphore // by log directory; a token for each fsync in progress
	}
}

// request has the partition's log fsynced, and then its high watermark advanced.
func (s *leaderSyncs) request(p *Partition) {
	if p.syncRequested.Swap(true) {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.closed {
		return // Manager.Close fails the waiting requests
	}
	if s.mu.slots == nil {
		s.mu.slots = map[string]semaphore.Semaphore{}
	}
	dir := p.log.Dir()
	if s.mu.slots[dir] == nil {
		s.mu.slots[dir] = semaphore.New(maxLeaderSyncs)
	}
	slots := s.mu.slots[dir]
	s.running.Go(func() { s.sync(p.m.ctx, p, slots) })
}

func (s *leaderSyncs) sync(ctx context.Context, p *Partition, slots semaphore.Semaphore) {
	p.log.Gather()
	written := p.log.AppendedBytes()
	err := p.log.Commit(ctx, slots)
	p.syncedBytes.Store(written)

	// Before the offsets are read, so that each append is either seen below or makes its own request.
	p.syncRequested.Store(false)
	if err != nil {
		return // the log is closed or offline, and the change of role fails the waiting requests
	}
	end := p.log.EndOffset()
	durable := p.log.CommitEnd()
	if durable < end {
		s.request(p)
	}
	p.advance(durable, Unknown)
	p.completeAcks() // those of AwaitSync
}

// maxUnawaited is how many bytes of a partition may wait for their fsync while no request does.
const maxUnawaited = 4 << 20

// KeepPaceWithDisk follows an append whose sender waits for no acknowledgement. It waits for the
// fsync if too much does, which keeps that sender from outrunning the disk.
func (p *Partition) KeepPaceWithDisk() error {
	written := p.log.AppendedBytes()
	if written-p.syncedBytes.Load() <= maxUnawaited || p.log.CommitEnd() >= p.log.EndOffset() {
		return nil
	}
	err := p.log.Flush()
	p.syncedBytes.Store(written)
	return err
}

// close waits for the fsyncs in progress. The caller has canceled Manager.ctx.
func (s *leaderSyncs) close() {
	s.mu.Lock()
	s.mu.closed = true
	s.mu.Unlock()
	s.running.Wait()
}
