package tier

import (
	"context"
	"sync"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/tokenbucket"
)

// window returns how many segments of one partition may be uploaded at once, and how many verified.
func (m *Manager) window() int { return (cap(m.copiers) + 1) / 2 }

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
