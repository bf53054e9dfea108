package weblogin

import (
	"net"
	"sync"
	"time"
)

// IdleTimeout is several of a browser's polling intervals.
const IdleTimeout = 10 * time.Second

// OnDemand holds a client from its first use until it has been idle for IdleTimeout.
type OnDemand[T interface{ Close() }] struct {
	Open func() (T, error) // does no I/O

	mu struct {
		sync.Mutex
		client *T
		users  int
		idle   *time.Timer
		closed bool
	}
}

// Use calls f with the client, which stays open until f returns. After Close it returns net.ErrClosed.
func (d *OnDemand[T]) Use(f func(T) error) error {
	client, err := d.acquire()
	if err != nil {
		return err
	}
	defer d.release()
	return f(client)
}

func (d *OnDemand[T]) acquire() (client T, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.closed {
		return client, net.ErrClosed
	}
	if d.mu.client == nil {
		if client, err = d.Open(); err != nil {
			return client, err
		}
		d.mu.client, d.mu.idle = &client, time.AfterFunc(IdleTimeout, d.Drop)
	}
	d.mu.users++
	return *d.mu.client, nil
}

func (d *OnDemand[T]) release() {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.users--; !d.mu.closed {
		d.mu.idle.Reset(IdleTimeout)
	}
}

// Drop closes the client, unless it is still needed.
func (d *OnDemand[T]) Drop() {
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

// Close closes the client, even if it is in use. It may be called again.
func (d *OnDemand[T]) Close() {
	d.mu.Lock()
	d.mu.closed = true
	d.mu.Unlock()
	d.Drop()
}
