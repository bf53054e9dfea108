package config

import (
	"slices"
	"sync"
	"sync/atomic"
)

// Dynamic holds the current snapshot and notifies subscribers of each new one. It is
// safe for concurrent use.
type Dynamic struct {
	current atomic.Pointer[Broker]

	// mu serializes changes. It is held while subscribers are called, so that each sees
	// every change in the same order.
	mu struct {
		sync.Mutex
		subscribers []*subscriber
	}
}

type subscriber struct{ changed func(old, now *Broker) }

// NewDynamic returns a Dynamic whose current snapshot is b.
func NewDynamic(b *Broker) *Dynamic {
	d := &Dynamic{}
	d.current.Store(b)
	return d
}

// Load returns the current snapshot without locking.
func (d *Dynamic) Load() *Broker { return d.current.Load() }

// Update installs the result of [Broker.With] and calls every subscriber before it
// returns. On error nothing changes.
func (d *Dynamic) Update(perBroker, clusterWide map[string]string) error {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, err := d.Load().With(perBroker, clusterWide)
	if err != nil {
		return err
	}
	d.replaceLocked(next)
	return nil
}

// UpdateStored is Update with [Broker.WithStored]: invalid properties are omitted and
// returned as warnings.
func (d *Dynamic) UpdateStored(perBroker, clusterWide map[string]string) []Warning {
	d.mu.Lock()
	defer d.mu.Unlock()
	next, warnings := d.Load().WithStored(perBroker, clusterWide)
	d.replaceLocked(next)
	return warnings
}

func (d *Dynamic) replaceLocked(next *Broker) {
	old := d.current.Swap(next)
	for _, s := range d.mu.subscribers {
		s.changed(old, next)
	}
}

// Subscribe calls changed for each later snapshot, serially and in order. changed must
// not call Update or Subscribe. It is not called again once cancel has returned.
func (d *Dynamic) Subscribe(changed func(old, now *Broker)) (cancel func()) {
	s := &subscriber{changed}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.subscribers = append(slices.Clone(d.mu.subscribers), s)
	return func() {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.mu.subscribers = slices.DeleteFunc(slices.Clone(d.mu.subscribers), func(o *subscriber) bool { return o == s })
	}
}
