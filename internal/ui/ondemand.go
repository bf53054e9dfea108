package ui

import (
	"net"
	"sync"
	"time"

	"barnabas/internal/sys/semaphore"
)

// idleTimeout is several of the browser's polling intervals.
const idleTimeout = 10 * time.Second

// onDemand holds a client from its first use until it has been idle for idleTimeout.
type onDemand[T interface{ Close() }] struct {
	open func() (T, error) // does no I/O

	mu struct {
		sync.Mutex
		client *T
		users  int
		idle   *time.Timer
		closed bool
	}
}

func (d *onDemand[T]) use(f func(T) error) error {
	client, err := d.acquire()
	if err != nil {
		return err
	}
	defer d.release()
	return f(client)
}

func (d *onDemand[T]) acquire() (client T, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.closed {
		return client, net.ErrClosed
	}
	if d.mu.client == nil {
		if client, err = d.open(); err != nil {
			return client, err
		}
		d.mu.client, d.mu.idle = &client, time.AfterFunc(idleTimeout, d.drop)
	}
	d.mu.users++
	return *d.mu.client, nil
}

func (d *onDemand[T]) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.users--; !d.mu.closed {
		d.mu.idle.Reset(idleTimeout)
	}
}

// drop closes the client, unless it is still needed.
func (d *onDemand[T]) drop() {
	d.mu.Lock()
	client := d.mu.client
	if client == nil || d.mu.users > 0 && !d.mu.closed {
		d.mu.Unlock()
		return
	}
	d.mu.client = nil
	d.mu.idle.Stop()
	d.mu.Unlock()
	(*client).Close()
}

func (d *onDemand[T]) close() {
	d.mu.Lock()
	d.mu.closed = true
	d.mu.Unlock()
	d.drop()
}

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
