package ui

import (
	"sync"

	"barnabas/internal/sys/semaphore"
)

// forEachBroker calls f for the items of all brokers at once, and waits. With the bound of inParallel,
// the silent brokers of a lost rack would use up the page's time before the others were asked.
func forEachBroker[T any](items []T, f func(i int, item T)) {
	var wg sync.WaitGroup
	for i, item := range items {
		wg.Go(func() { f(i, item) })
	}
	wg.Wait()
}

// inParallel calls f for every item, a bounded number at a time, and waits.
func inParallel[T any](items []T, f func(i int, item T)) {
	var wg sync.WaitGroup
	running := semaphore.New(16)
	for i, item := range items {
		running.Take()
		wg.Go(func() {
			defer running.Release()
			f(i, item)
		})
	}
	wg.Wait()
}
