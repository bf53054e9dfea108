package api

import (
	"runtime/debug"
	"sync"
)

// maxOverlap bounds the changes of one request that wait for ZooKeeper together.
const maxOverlap = 64

// overlapChanges calls change for each item of a request, and returns the errors in the items' order.
// Items with the same key run one after the other, in order. The others overlap, so that they share
// their round trips to ZooKeeper and its fsyncs. change must not use the Request.
func overlapChanges[K comparable](b *Broker, keys []K, change func(i int) error) []error {
	itemsOf := map[K][]int{}
	for i, key := range keys {
		itemsOf[key] = append(itemsOf[key], i)
	}

	errs := make([]error, len(keys))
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
