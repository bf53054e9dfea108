// Package sync replaces the standard one in the instrumented build of the simulation.
// Its locks wait on a Cond, which lets the virtual time of testing/synctest pass.
package sync

import "sync"

// These need no replacement.
type (
	Cond      = sync.Cond
	Locker    = sync.Locker
	Map       = sync.Map
	Pool      = sync.Pool
	WaitGroup = sync.WaitGroup
)

// NewCond is sync.NewCond.
func NewCond(l Locker) *Cond { return sync.NewCond(l) }

// RWMutex is sync.RWMutex: a waiting writer blocks new readers.
type RWMutex struct {
	mu               sync.Mutex
	changed          sync.Cond
	readers, writers int // writers includes those that wait
	held             bool
}

func (m *RWMutex) wait() {
	if m.changed.L == nil {
		m.changed.L = &m.mu
	}
	m.changed.Wait()
}

// Lock acquires the lock exclusively.
func (m *RWMutex) Lock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.writers++; m.held || m.readers > 0; {
		m.wait()
	}
	m.held = true
}

// TryLock is Lock without waiting.
func (m *RWMutex) TryLock() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.held || m.readers > 0 {
		return false
	}
	m.held, m.writers = true, m.writers+1
	return true
}

// Unlock undoes Lock.
func (m *RWMutex) Unlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held, m.writers = false, m.writers-1
	m.changed.Broadcast()
}

// RLock acquires the lock for reading.
func (m *RWMutex) RLock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.writers > 0 {
		m.wait()
	}
	m.readers++
}

// RUnlock undoes RLock.
func (m *RWMutex) RUnlock() {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.readers--; m.readers == 0 {
		m.changed.Broadcast()
	}
}

// Mutex is sync.Mutex.
type Mutex = RWMutex

// Once is sync.Once.
type Once struct {
	mu   Mutex
	done bool
}

// Do calls f unless it has been called before.
func (o *Once) Do(f func()) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.done {
		o.done = true
		f()
	}
}

// OnceFunc is sync.OnceFunc.
func OnceFunc(f func()) func() { return sync.OnceFunc(f) }

// OnceValue is sync.OnceValue.
func OnceValue[T any](f func() T) func() T { return sync.OnceValue(f) }

// OnceValues is sync.OnceValues.
func OnceValues[T, U any](f func() (T, U)) func() (T, U) { return sync.OnceValues(f) }
