package admission

import (
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/logburst"
)

// Controller holds the limits of one broker. It is safe for concurrent use.
type Controller struct {
	log   *slog.Logger
	lines logburst.Limiter[*Meter]
	mu    struct {
		sync.Mutex
		meters []*Meter
	}
}

// New returns a Controller without limits.
func New(log *slog.Logger) *Controller { return &Controller{log: log} }

// Usage is the state of one limit.
type Usage struct {
	Resource string
	Scope    string // a log directory or a port; empty for the whole broker
	Limit    int64
	Used     int64
	Waiting  int64
	Limited  int64 // waits, evictions and rejections since startup
}

// Usage returns the state of every limit, in order of creation.
func (c *Controller) Usage() []Usage {
	c.mu.Lock()
	meters := slices.Clone(c.mu.meters)
	c.mu.Unlock()
	all := make([]Usage, len(meters))
	for i, m := range meters {
		all[i] = Usage{Resource: m.resource, Scope: m.scope, Limit: m.limit, Limited: m.limited.Load()}
		all[i].Used, all[i].Waiting = m.read()
	}
	return all
}

// Meter counts and logs the events of one limit.
type Meter struct {
	controller      *Controller
	resource, scope string
	limit           int64
	read            func() (used, waiting int64)
	limited         atomic.Int64
}

// Meter registers a limit that the caller enforces. Any goroutine may call read. It
// replaces an earlier meter of the resource and scope, as when a voter leads again.
func (c *Controller) Meter(resource, scope string, limit int64, read func() (used, waiting int64)) *Meter {
	m := &Meter{controller: c, resource: resource, scope: scope, limit: limit, read: read}
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.mu.meters, func(old *Meter) bool { return old.resource == resource && old.scope == scope }); i >= 0 {
		m.limited.Store(c.mu.meters[i].limited.Load())
		c.mu.meters[i] = m
		return m
	}
	c.mu.meters = append(c.mu.meters, m)
	return m
}

// Reached records that the limit was enforced, and logs the effect.
func (m *Meter) Reached(effect string) {
	m.limited.Add(1)
	suppressed, ok := m.controller.lines.Allow(m, time.Now())
	if !ok {
		return
	}
	args := []any{"resource", m.resource}
	if m.scope != "" {
		args = append(args, "scope", m.scope)
	}
	m.controller.log.Warn("resource limit reached", append(args, "limit", m.limit, "effect", effect, "suppressed", suppressed)...)
}
