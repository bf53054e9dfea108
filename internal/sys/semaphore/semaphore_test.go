package semaphore

import (
	"context"
	"errors"
	"io"
	"testing"
	"testing/synctest"
)

func TestWaiterGetsTheReleasedSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(2)
		s.Take()
		s.Take()

		acquired := make(chan error, 1)
		go func() { acquired <- s.Acquire(t.Context()) }()
		synctest.Wait()
		if len(acquired) > 0 {
			t.Fatal("Acquire returned with all slots in use, want it to wait")
		}

		s.Release()
		if err := <-acquired; err != nil {
			t.Errorf("Acquire = %v, want nil", err)
		}
		if s.TryTake() {
			t.Error("TryTake with all slots in use = true, want false")
		}
	})
}

func TestEndedContextTakesNoSlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(1)
		s.Take()
		ctx, cancel := context.WithCancel(t.Context())
		acquired := make(chan error)
		go func() { acquired <- s.Acquire(ctx) }()
		synctest.Wait()

		cancel()
		if err := <-acquired; !errors.Is(err, context.Canceled) {
			t.Errorf("Acquire that waited = %v, want %v", err, context.Canceled)
		}

		// A select between a free slot and an ended context would choose at random.
		s.Release()
		for range 50 {
			if err := s.Do(ctx, func() error { return nil }); !errors.Is(err, context.Canceled) {
				t.Fatalf("Do with a free slot = %v, want %v", err, context.Canceled)
			}
		}
	})
}

func TestDoReleasesAfterAFailure(t *testing.T) {
	s := New(1)
	if err := s.Do(t.Context(), func() error { return io.EOF }); err != io.EOF {
		t.Errorf("Do = %v, want %v", err, io.EOF)
	}
	if !s.TryTake() {
		t.Error("TryTake after Do = false, want true")
	}
}
