package gather

import (
	"sync"
	"sync/atomic"
	"time"
)

// windowLength spans several of the periods in which a throttle hands out its budget.
const windowLength = 500 * time.Millisecond

// Meter measures the commits of one directory, and has its plan. The zero value is ready for use.
type Meter struct {
	// Fixed, if set before the first use, is the plan whatever is measured. It is for tests.
	Fixed Plan

	current       atomic.Pointer[lease] // nil: nothing waits
	bytes, copied atomic.Int64          // of the open window

	mu struct {
		sync.Mutex // a leaf
		state      state
		open       window
		opened     time.Time
		active     int       // commits in progress
		changed    time.Time // when open.busy was last brought up to date
	}
}

// lease is a plan with its end. Only commits close a window, so a plan would otherwise outlast the load.
type lease struct {
	plan  Plan
	until time.Time
}

// Plan returns how logs gather now.
func (m *Meter) Plan() Plan {
	if l := m.current.Load(); l != nil && m.Fixed == (Plan{}) && time.Now().Before(l.until) {
		return l.plan
	}
	return m.Fixed
}

// Copied counts an entry of the redo file.
func (m *Meter) Copied(bytes int64) {
	m.bytes.Add(bytes)
	if bytes >= wholeBatch {
		m.copied.Add(bytes)
	}
}

// Synced counts the bytes for which a log has fsynced itself.
func (m *Meter) Synced(bytes int64) { m.bytes.Add(bytes) }

// Begin precedes a commit. Its result is for End.
func (m *Meter) Begin() (began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.advanceLocked()
	m.mu.active++
	return now
}

// End follows a commit.
func (m *Meter) End(began time.Time) {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.advanceLocked()
	m.mu.active--
	m.mu.open.commits++
	m.mu.open.took += now.Sub(began)
}

// advanceLocked accounts for the time since the last call, and applies the rule if that has ended a window.
func (m *Meter) advanceLocked() (now time.Time) {
	now = time.Now()
	if m.mu.active > 0 {
		m.mu.open.busy += now.Sub(m.mu.changed)
	}
	m.mu.changed = now
	if m.mu.opened.IsZero() {
		m.mu.opened = now
	}

	w := m.mu.open
	if w.length = now.Sub(m.mu.opened); w.length < windowLength {
		return now
	}
	w.bytes, w.copied = m.bytes.Swap(0), m.copied.Swap(0)
	m.mu.open, m.mu.opened = window{}, now

	m.mu.state = m.mu.state.next(w)
	if plan := m.mu.state.plan; plan != (Plan{}) {
		m.current.Store(&lease{plan, now.Add(2 * windowLength)})
	} else {
		m.current.Store(nil)
	}
	return now
}
