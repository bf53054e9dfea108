// Package semaphore bounds how many goroutines do something at once.
//
// A [Semaphore] of one slot also serves as a lock that is held across I/O. Unlike the wait for a
// sync.Mutex, the wait for it can be canceled, and does not stop the virtual time of testing/synctest.
package semaphore

import "context"

// Semaphore is a channel that has an element for each slot in use. Waiters get slots in turn.
// A caller that waits for more than a context sends to it in a select of its own.
type Semaphore chan struct{}

// New returns a semaphore whose slots are all free.
func New(slots int) Semaphore { return make(Semaphore, slots) }

// Acquire takes a slot, or returns the error of ctx. It takes none if ctx has already ended.
func (s Semaphore) Acquire(ctx context.Context) error {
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

// Take takes a slot, however long that lasts.
func (s Semaphore) Take() { s <- struct{}{} }

// TryTake takes a slot if one is free, and reports whether it did.
func (s Semaphore) TryTake() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// Release frees a slot. Any goroutine may call it for the one that took the slot.
func (s Semaphore) Release() { <-s }

// Do calls f while it holds a slot, unless ctx ends first.
func (s Semaphore) Do(ctx context.Context, f func() error) error {
	if err := s.Acquire(ctx); err != nil {
		return err
	}
	defer s.Release()

	return f()
}
