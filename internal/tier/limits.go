package tier

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/tokenbucket"
)

// semaphore admits as many holders as its capacity.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

func (s semaphore) do(ctx context.Context, f func() error) error {
	if err := s.acquire(ctx); err != nil {
		return err
	}
	defer s.release()
	return f()
}

// window returns how many segments of one partition may be uploaded at once, and how many verified.
func (m *Manager) window() int { return (cap(m.copiers) + 1) / 2 }

// signal has a capacity of one.
type signal chan struct{}

func (s signal) wake() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// quota limits a broker's transfers in one direction to the rate in a dynamic property.
type quota struct {
	config   *config.Dynamic
	property string
	mu       struct {
		sync.Mutex
		bucket tokenbucket.Bucket
	}
}

// take waits until earlier transfers are paid for, and charges this one.
func (q *quota) take(ctx context.Context, bytes int64) error {
	for {
		q.mu.Lock()
		b := &q.mu.bucket
		b.Rate, b.Burst = float64(q.config.Load().Int64(q.property)), time.Second
		b.Refill(time.Now())
		delay := b.Delay(time.Second)
		if delay == 0 {
			b.Used += float64(bytes)
		}
		q.mu.Unlock()
		if delay == 0 || !pacing.Sleep(ctx, delay) {
			return ctx.Err()
		}
	}
}
