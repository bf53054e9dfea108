// Package worklist passes work from appends to a background goroutine. Its locks are leaves.
//
// # Invariants
//
//  1. Adding never waits for the worker.
//  2. A token follows each addition. So a worker that takes all items after each token misses none.
package worklist

import (
	"slices"
	"sync"

	"barnabas/internal/sys/wakeup"
)

// Queue holds items in the order of their addition.
type Queue[T any] struct {
	ready wakeup.Signal
	mu    struct {
		sync.Mutex
		items []T
	}
}

// NewQueue returns an empty queue.
func NewQueue[T any]() *Queue[T] { return &Queue[T]{ready: wakeup.NewSignal()} }

// Ready returns the signal that follows each Add.
func (q *Queue[T]) Ready() wakeup.Signal { return q.ready }

// Add appends items.
func (q *Queue[T]) Add(items ...T) {
	q.mu.Lock()
	q.mu.items = append(q.mu.items, items...)
	q.mu.Unlock()
	q.ready.Wake()
}

// Take empties the queue and returns its items.
func (q *Queue[T]) Take() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.mu.items
	q.mu.items = nil
	return items
}

// TakeAndReserve is Take for a queue that fills again at once. Adding as many items allocates nothing.
func (q *Queue[T]) TakeAndReserve() []T {
	q.mu.Lock()
	defer q.mu.Unlock()
	items := q.mu.items
	q.mu.items = make([]T, 0, len(items))
	return items
}

// First returns the oldest item, which stays in the queue.
func (q *Queue[T]) First() (item T, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.mu.items) == 0 {
		return item, false
	}
	return q.mu.items[0], true
}

// DropFirst removes the item that First has returned.
func (q *Queue[T]) DropFirst() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.mu.items = slices.Delete(q.mu.items, 0, 1)
}

// Set holds each item once, however often it is added.
type Set[T comparable] struct {
	ready wakeup.Signal
	mu    struct {
		sync.Mutex
		items map[T]struct{}
	}
}

// NewSet returns an empty set.
func NewSet[T comparable]() *Set[T] { return &Set[T]{ready: wakeup.NewSignal()} }

// Ready returns the signal that follows each Add.
func (s *Set[T]) Ready() wakeup.Signal { return s.ready }

// Add inserts an item.
func (s *Set[T]) Add(item T) {
	s.mu.Lock()
	if s.mu.items == nil {
		s.mu.items = map[T]struct{}{}
	}
	s.mu.items[item] = struct{}{}
	s.mu.Unlock()
	s.ready.Wake()
}

// Take empties the set and returns its items.
func (s *Set[T]) Take() map[T]struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	items := s.mu.items
	s.mu.items = nil
	return items
}
