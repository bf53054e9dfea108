// Package pacing spaces out retries and polls: sleeps that a context ends, and doubling
// backoffs. Each caller chooses its own durations. It has no state.
package pacing

import (
	"context"
	"time"
)

// Sleep waits until d has passed or ctx has ended, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil // saves a timer for callers that pace each record
	}
	return SleepOrWake(ctx, d, nil)
}

// SleepOrWake is Sleep that also ends when it receives from wake.
func SleepOrWake(ctx context.Context, d time.Duration, wake <-chan struct{}) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-wake:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
