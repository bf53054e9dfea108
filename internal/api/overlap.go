package api

import (
	"runtime/debug"
	"sync"
)

const (
	// maxOverlap bounds the changes of one request that wait for ZooKeeper together.
	maxOverlap = 64
	// maxInOrder is the size of a request that would gain little. Its notifications keep Kafka's order.
	maxInOrder = 32
)

// overlapChanges calls change for each item of a request, and returns the errors in the items' order.
// Items with the same key run one after the other, in order. In a large request the others overlap, so
// that they share their round trips to ZooKeeper and its fsyncs. change must not use the Request.
func overlapChanges[K comparable](b *Broker, keys []K, change func(i int) error) []error {
	errs := make([]error, len(keys))
	if len(keys) <= maxInOrder {
		for i := range keys {
			errs[i] = change(i)
		}
		return errs
	}

	itemsOf := map[K][]int{}
	for i, key := range keys {
		itemsOf[key] = append(itemsOf[key], i)
	}

	slots := make(chan struct{}, maxOverlap)
	var running sync.WaitGroup
	for first, key := range keys {
		items := itemsOf[key]
		if items[0] != first {
			continue
		}

		slots <- struct{}{}
		running.Go(func() {
			defer func() { <-slots }()
			for _, i := range items {
				errs[i] = b.runRecovering(func() error { return change(i) })
			}
		})
	}
	running.Wait()
	return errs
}

// runRecovering keeps a panic from crashing the broker, on a goroutine that recoverPanic does not cover.
func (b *Broker) runRecovering(change func() error) (err error) {
	defer func() {
		if p := recover(); p != nil {
			b.Log.Error("request handler panicked", "panic", p, "stack", string(debug.Stack()))
			err = errPanic
		}
	}()
	return change()
}
