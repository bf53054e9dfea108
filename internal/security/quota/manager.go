package quota

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"math"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/zk/znode"
)

const (
	maxMeters     = 50_000
	maxNameLength = 200 // longer names are stored as a digest
	sweepInterval = 10 * time.Second
)

// Options are the arguments of [NewManager].
type Options struct {
	Window, MutationWindow Window
	// Defaults are rates per client id that apply if nothing else does:
	// quota.producer.default and quota.consumer.default.
	Defaults map[Kind]float64
}

// Manager holds the quotas of a broker. It is safe for concurrent use.
type Manager struct {
	o          Options
	enabled    atomic.Bool   // any quota is configured
	generation atomic.Uint64 // increases when a Client may be out of date
	mu         struct {
		sync.Mutex
		limits limits
		meters map[entity]*Meter
		swept  time.Time
	}
}

// NewManager returns a Manager that has only the default quotas.
func NewManager(o Options) *Manager {
	m := &Manager{o: o}
	m.mu.limits, m.mu.meters = limits{}, map[entity]*Meter{}
	m.enabled.Store(len(o.Defaults) > 0)
	return m
}

// Enabled reports whether any quota is configured. m may be nil.
func (m *Manager) Enabled() bool { return m != nil && m.enabled.Load() }

// Set replaces the quotas of a user, client id or IP address. Other properties
// are ignored. An invalid value is reported and keeps the previous one.
func (m *Manager) Set(e znode.ConfigEntity, properties map[string]string) error {
	key, kinds := entity{client: partOf(e.EntityName)}, []Kind{Produce, Fetch, Request, Mutation}
	switch e.Type {
	case znode.IPEntity:
		kinds = []Kind{Connection}
	case znode.UserEntity:
		if key = (entity{user: partOf(e.EntityName)}); e.HasClient {
			key.client = partOf(e.Client)
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var errs []error
	for _, key.kind = range kinds {
		text, set := properties[key.kind.property()]
		rate, err := strconv.ParseFloat(strings.TrimSpace(text), 64)
		switch {
		case !set:
			delete(m.mu.limits, key)
		case err == nil && (rate > 0 || rate == 0 && key.kind == Connection):
			m.mu.limits[key] = min(rate, math.MaxInt64)
		default:
			errs = append(errs, fmt.Errorf("%s=%.40q is not a positive number", key.kind.property(), text))
		}
	}
	m.enabled.Store(len(m.mu.limits)+len(m.o.Defaults) > 0)
	m.generation.Add(1)
	return errors.Join(errs...)
}

func partOf(n znode.EntityName) part {
	if n.Default {
		return part{match: byDefault}
	}
	return part{named, n.Name}
}

// Rates returns the quotas that hold for a user whose client id has none of its own, by config key. m may be nil.
func (m *Manager) Rates(user string) map[string]float64 {
	if !m.Enabled() {
		return nil
	}
	m.mu.Lock()
	defer m.mu.Unlock()

	rates := map[string]float64{}
	for kind := range Connection {
		if _, rate, ok := m.mu.limits.find(kind, user, ""); ok {
			rates[kind.property()] = rate
		} else if rate, ok := m.o.Defaults[kind]; ok {
			rates[kind.property()] = rate
		}
	}
	return rates
}

// Client holds the meters of a principal with a client id. It is immutable.
type Client struct {
	principal, id string
	generation    uint64
	meters        [Connection]*Meter
}

// Meter returns the client's meter of a kind, or nil if it has no such quota.
// c may be nil.
func (c *Client) Meter(kind Kind) *Meter {
	if c == nil {
		return nil
	}
	return c.meters[kind]
}

// Client returns the meters of a request's sender. previous is the result for
// the connection's last request, or nil; it is reused while it is current.
func (m *Manager) Client(previous *Client, principal, id string, now time.Time) *Client {
	if c := previous; c != nil && c.generation == m.generation.Load() && c.principal == principal && c.id == id {
		return c
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweepLocked(now)
	c := &Client{principal: principal, id: id, generation: m.generation.Load()}
	_, user, _ := strings.Cut(principal, ":")
	for kind := range c.meters {
		c.meters[kind] = m.meterLocked(Kind(kind), user, id, now)
	}
	return c
}

// AdmitConnection counts a new connection against the quota of its IP address.
// If it is not admitted, delay is how long to hold it before closing it.
func (m *Manager) AdmitConnection(ip string, now time.Time) (delay time.Duration, ok bool) {
	if !m.Enabled() {
		return 0, true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.sweepLocked(now)
	if meter := m.meterLocked(Connection, "", ip, now); meter != nil {
		return meter.Admit(1, now)
	}
	return 0, true
}

func (m *Manager) meterLocked(kind Kind, user, client string, now time.Time) *Meter {
	configured, rate, ok := m.mu.limits.find(kind, user, client)
	if !ok {
		if rate, ok = m.o.Defaults[kind]; !ok {
			return nil
		}
		configured = entity{kind: kind, client: part{match: byDefault}}
	}
	key := configured.instance(shorten(user), shorten(client))
	if m.mu.meters[key] == nil && len(m.mu.meters) >= maxMeters {
		key = configured // invariant 2
	}
	if meter := m.mu.meters[key]; meter != nil {
		meter.SetRate(rate, now)
		return meter
	}
	window := m.o.Window
	if kind == Mutation {
		window = m.o.MutationWindow
	}
	m.mu.meters[key] = NewMeter(kind, rate, window)
	return m.mu.meters[key]
}

func shorten(name string) string {
	if len(name) <= maxNameLength {
		return name
	}
	return fmt.Sprintf("%.32s...%x", name, sha256.Sum256([]byte(name)))
}

// sweepLocked evicts idle meters, at most once per sweepInterval.
func (m *Manager) sweepLocked(now time.Time) {
	if now.Sub(m.mu.swept) < sweepInterval {
		return
	}
	m.mu.swept = now
	m.generation.Add(1)
	maps.DeleteFunc(m.mu.meters, func(_ entity, meter *Meter) bool { return meter.idle(now) })
}

// Usage is the recent activity under one quota.
type Usage struct {
	Kind Kind
	// User and ClientID are empty if the quota is shared among all of them.
	User, ClientID string
	Rate, Limit    float64       // per second, in the unit of Kind
	Throttle       time.Duration // average per request
}

// Usage returns the activity of the clients that have used a quota recently.
func (m *Manager) Usage(now time.Time) []Usage {
	m.mu.Lock()
	meters := maps.Clone(m.mu.meters)
	m.mu.Unlock()
	label := func(p part) string {
		if p.match == byDefault {
			return "<default>"
		}
		return p.name
	}
	var all []Usage
	for key, meter := range meters {
		if key.kind == Connection || meter.idle(now) {
			continue
		}
		u := Usage{Kind: key.kind, User: label(key.user), ClientID: label(key.client)}
		meter.mu.Lock()
		u.Rate, u.Throttle = meter.mu.averages(now, meter.mu.Burst)
		u.Limit = meter.mu.Rate
		meter.mu.Unlock()
		all = append(all, u)
	}
	return all
}
