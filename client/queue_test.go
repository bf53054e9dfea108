package client

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestAFullQueueAdmitsInTheOrderOfArrival(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueLimiter(1, 100, nil)
		ctx := t.Context()
		if _, waited, err := q.acquire(ctx, 10, -1); waited || err != nil {
			t.Fatalf("acquire on an empty queue: waited = %t, error = %v; want neither", waited, err)
		}
		entered := make(chan int, 3)
		for i := range 3 {
			go func() {
				if _, _, err := q.acquire(ctx, 10, -1); err == nil {
					entered <- i
				}
			}()
			synctest.Wait()
		}
		for want := range 3 {
			select {
			case <-entered:
				t.Fatal("entered a full queue")
			default:
			}
			q.release(10)
			synctest.Wait()
			if got := <-entered; got != want {
				t.Fatalf("%d entered before %d", got, want)
			}
		}
	})
}

func TestAFullQueueTimesOutOrFailsImmediately(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueLimiter(10, 100, nil)
		if _, _, err := q.acquire(t.Context(), 1000, 0); err != nil {
			t.Fatal("a record larger than the queue must pass alone:", err)
		}
		start := time.Now()
		if _, waited, err := q.acquire(t.Context(), 1, 0); waited || !errors.Is(err, ErrQueueFull) || time.Since(start) != 0 {
			t.Fatalf("acquire with a timeout of 0: waited = %t, error = %v after %v; want ErrQueueFull at once", waited, err, time.Since(start))
		}
		if _, waited, err := q.acquire(t.Context(), 1, 50*time.Millisecond); !waited || !errors.Is(err, ErrQueueFull) || time.Since(start) != 50*time.Millisecond {
			t.Fatalf("acquire with a timeout: waited = %t, error = %v after %v; want ErrQueueFull after a wait of 50ms", waited, err, time.Since(start))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, _, err := q.acquire(ctx, 1, -1); !errors.Is(err, context.DeadlineExceeded) {
			t.Fatalf("acquire until the context expires: error = %v, want DeadlineExceeded", err)
		}
		q.release(1000)
		if _, waited, err := q.acquire(t.Context(), 1, 0); waited || err != nil {
			t.Fatalf("acquire after a release: waited = %t, error = %v; want neither", waited, err)
		}
	})
}

// One that gives up must let a smaller one behind it in.
func TestTheNextInLineEntersWhenTheFirstGivesUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueueLimiter(10, 100, nil)
		_, _, _ = q.acquire(t.Context(), 60, 0)
		go func() { _, _, _ = q.acquire(t.Context(), 90, time.Second) }()
		synctest.Wait()
		done := make(chan error, 1)
		go func() {
			_, _, err := q.acquire(t.Context(), 10, -1)
			done <- err
		}()
		start := time.Now()
		if err := <-done; err != nil || time.Since(start) != time.Second {
			t.Fatalf("acquire of the next in line = %v after %v, want success after 1s", err, time.Since(start))
		}
	})
}
