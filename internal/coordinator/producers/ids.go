package producers

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/znode"
)

// ZooKeeper is the part of the ZooKeeper client that claims blocks.
type ZooKeeper interface {
	Get(ctx context.Context, path string) ([]byte, jute.Stat, error)
	Set(ctx context.Context, path string, data []byte, version int32) (jute.Stat, error)
	CreateRecursive(ctx context.Context, path string, data []byte) error
}

// IDOptions are the arguments of [NewIDs].
type IDOptions struct {
	BrokerID int32
	// Allocate requests a block from the controller. If it is nil, blocks are
	// claimed directly in ZooKeeper.
	Allocate  func(ctx context.Context) (start int64, count int32, err error)
	ZooKeeper ZooKeeper
	// Allocated, if set, receives the last id of each block before any is used.
	Allocated func(last int64)
	// Go starts a goroutine, or returns false during shutdown.
	Go     func(func(context.Context)) bool
	Logger *slog.Logger
}

// IDs hands out producer ids from blocks that this broker gets from the controller or,
// below inter-broker protocol 3.0, from /latest_producer_id_block. It prefetches the
// next block when the current one is 90% used
// (kafka.coordinator.transaction.ProducerIdManager, KIP-730).
type IDs struct {
	o  IDOptions
	mu struct {
		sync.Mutex
		next, end  int64 // what is left of the block in use: [next, end)
		spare      znode.ProducerIDs
		hasSpare   bool
		fetching   bool
		fetched    chan struct{} // closed when the fetch in flight has ended
		fetchError error         // how the last fetch ended
	}
}

// NewIDs returns an allocator that has no block yet.
func NewIDs(o IDOptions) *IDs { return &IDs{o: o} }

// Prefetch takes a block of producer ids, so that the first
// InitProducerId need not wait. It returns at once.
func (p *IDs) Prefetch() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.fetchLocked()
}

// Next returns an unused producer id. If none is available, ok is false and the
// channel is closed when the caller should retry.
func (p *IDs) Next() (id int64, ok bool, wait <-chan struct{}) {
	m := &p.mu
	m.Lock()
	defer m.Unlock()
	if m.next == m.end && m.hasSpare {
		m.next, m.end, m.hasSpare = m.spare.Start, m.spare.End+1, false
	}
	if m.next == m.end {
		p.fetchLocked()
		return 0, false, m.fetched
	}
	id = m.next
	m.next++
	if m.end-m.next <= znode.ProducerIDBlockSize/10 && !m.hasSpare {
		p.fetchLocked()
	}
	return id, true, nil
}

// Wait is Next that waits for a block.
func (p *IDs) Wait(ctx context.Context) (int64, error) {
	for {
		id, ok, wait := p.Next()
		if ok {
			return id, nil
		}
		select {
		case <-wait:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		p.mu.Lock()
		err := p.mu.fetchError
		p.mu.Unlock()
		if err != nil {
			return 0, err
		}
	}
}

func (p *IDs) fetchLocked() {
	m := &p.mu
	if m.fetching {
		return
	}
	m.fetching, m.fetched = true, make(chan struct{})
	ok := p.o.Go(func(ctx context.Context) {
		block, err := p.newBlock(ctx)
		if err == nil && p.o.Allocated != nil {
			p.o.Allocated(block.End)
		}
		m.Lock()
		defer m.Unlock()
		if err == nil {
			m.spare, m.hasSpare = block, true
		} else if ctx.Err() == nil {
			p.o.Logger.Warn("failed to allocate producer id block", "err", err)
		}
		m.fetchError = err
		m.fetching = false
		close(m.fetched)
	})
	if !ok {
		m.fetchError = context.Canceled
		m.fetching = false
		close(m.fetched)
	}
}

var errProducerIDsUsedUp = errors.New("producer ids are exhausted")

// allocationTimeout bounds the request for a block. After it, the client gets a
// retriable error.
const allocationTimeout = 5 * time.Second

func (p *IDs) newBlock(ctx context.Context) (znode.ProducerIDs, error) {
	ctx, cancel := context.WithTimeout(ctx, allocationTimeout)
	defer cancel()
	if p.o.Allocate == nil {
		return p.claimBlock(ctx)
	}
	start, count, err := p.o.Allocate(ctx)
	if err == nil && (start < 0 || count <= 0 || start > math.MaxInt64-int64(count)) {
		err = fmt.Errorf("controller returned an invalid producer id block: %d ids from %d", count, start)
	}
	return znode.ProducerIDs{Broker: p.o.BrokerID, Start: start, End: start + int64(count) - 1}, err
}

// claimBlock takes the next block for this broker.
func (p *IDs) claimBlock(ctx context.Context) (znode.ProducerIDs, error) {
	for {
		data, stat, err := p.o.ZooKeeper.Get(ctx, znode.ProducerIDBlock)
		if errors.Is(err, jute.ErrNoNode) {
			err = p.o.ZooKeeper.CreateRecursive(ctx, znode.ProducerIDBlock, nil)
			if err == nil || errors.Is(err, jute.ErrNodeExists) {
				continue
			}
		}
		if err != nil {
			return znode.ProducerIDs{}, err
		}

		next := znode.FirstProducerIDs(p.o.BrokerID)
		if len(data) > 0 {
			last, err := znode.DecodeProducerIDs(data)
			if err != nil {
				return znode.ProducerIDs{}, fmt.Errorf("%s: %w", znode.ProducerIDBlock, err)
			}
			var ok bool
			if next, ok = last.Next(p.o.BrokerID); !ok {
				return znode.ProducerIDs{}, errProducerIDsUsedUp
			}
		}

		_, err = p.o.ZooKeeper.Set(ctx, znode.ProducerIDBlock, next.Encode(), stat.Version)
		if !errors.Is(err, jute.ErrBadVersion) {
			return next, err
		}
		// Another broker was first, or it was our own write whose response was
		// lost: then that block stays unused.
	}
}
