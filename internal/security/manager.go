package security

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/peer"
	"barnabas/internal/security/kerberos"
	"barnabas/internal/security/oauth"
	"barnabas/internal/sys/wakeup"
)

// Options are the arguments of [NewManager]. All are optional.
type Options struct {
	Logger *slog.Logger
	// Dial connects to identity providers.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// Tickets are those of another Manager of this node; see [Manager.Tickets].
	Tickets *kerberos.Tickets
}

// Manager holds the security of all listeners of a broker. Its methods are safe
// for concurrent use.
type Manager struct {
	// Users are the SCRAM credentials. The broker keeps them current.
	Users *Credentials
	// Tokens are the delegation tokens. The broker keeps them current too.
	Tokens *Tokens

	o         Options
	replays   kerberos.ReplayCache
	logins    oauth.Logins
	listeners atomic.Pointer[map[string]*Listener] // by name; replaced by Update
	updated   wakeup.Signal                        // tells RefreshKeys that the listeners have changed

	mu struct {
		sync.Mutex                 // serializes Update, which reads files
		warned     map[string]bool // the warnings of the last Update
	}
}

// NewManager returns a manager without listeners; [Manager.Update] adds them.
func NewManager(o Options) *Manager {
	if o.Logger == nil {
		o.Logger = slog.Default()
	}
	if o.Tickets == nil {
		o.Tickets = kerberos.NewTickets(o.Logger)
	}

	m := &Manager{Users: NewCredentials(), Tokens: new(Tokens), o: o, updated: wakeup.NewSignal()}
	m.listeners.Store(&map[string]*Listener{})
	return m
}

// Tickets returns the Kerberos tickets of the node's own logins, which outlive each Update.
func (m *Manager) Tickets() *kerberos.Tickets { return m.o.Tickets }

// Check reports every problem with the security settings of c. It reads the
// files they name, and has no side effects and no network access.
func Check(c *config.Broker) ([]config.Warning, error) {
	var r report
	NewManager(Options{}).load(c, &r)
	_, err := ZooKeeperTLS(c)
	return r.warnings, errors.Join(r.err(), err)
}

// CheckChange reports why the running listeners cannot change to next. Like
// [Check], it has no side effects.
func (m *Manager) CheckChange(next *config.Broker) error {
	var r report
	trial := NewManager(Options{})
	trial.load(next, &r)
	for _, endpoint := range next.Listeners() {
		old, now := m.Listener(endpoint.Name), trial.Listener(endpoint.Name)
		if old.TLS() != nil && now.TLS() != nil {
			trial.builder(next, endpoint, &r).checkRenewal(old.tls.Load(), now.tls.Load())
		}
	}
	return r.err()
}

func (m *Manager) builder(c *config.Broker, endpoint config.Listener, r *report) *builder {
	return &builder{m: m, all: c, own: c.ForListener(endpoint.Name), listener: endpoint, report: r}
}

// Update loads the listeners of c and rereads their files, even if no property
// changed. New connections use the result at once. If the TLS or the SASL
// settings of an existing listener fail to load, it keeps the previous ones; a
// new listener is left out.
func (m *Manager) Update(c *config.Broker) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	var r report
	m.load(c, &r)
	m.updated.Wake()
	warned := map[string]bool{}
	for _, w := range r.warnings {
		if warned[w.Text] = true; !m.mu.warned[w.Text] {
			m.o.Logger.Warn("security configuration warning", "detail", w.Text)
		}
	}
	m.mu.warned = warned
	return r.err()
}

func (m *Manager) load(c *config.Broker, r *report) {
	next := map[string]*Listener{}
	for _, endpoint := range c.Listeners() {
		l := m.Listener(endpoint.Name)
		isNew := l == nil || l.protocol != endpoint.Protocol
		if isNew {
			l = newListener(endpoint)
		}
		if l.load(m.builder(c, endpoint, r)) || !isNew {
			next[endpoint.Name] = l
		}
	}
	m.listeners.Store(&next)
	warnOfUnusedGroups(c, next, r)
}

// Listener returns the security of a listener, or nil if it is not loaded. The
// result follows later updates.
func (m *Manager) Listener(name string) *Listener { return (*m.listeners.Load())[name] }

// CertificateExpiry returns when the first certificate in the chain of each TLS listener expires.
func (m *Manager) CertificateExpiry() map[string]time.Time {
	expiry := map[string]time.Time{}
	for name, l := range *m.listeners.Load() {
		if t := l.tls.Load(); t != nil {
			expiry[name] = t.expiry
		}
	}
	return expiry
}

// Dialer connects to the named listener of other brokers, with the settings that
// this broker's listener of that name has at the time of each connection.
func (m *Manager) Dialer(listener string, base peer.Dialer, clientID string) peer.Dialer {
	return dialer{m, listener, base, clientID}
}

type dialer struct {
	m        *Manager
	listener string
	base     peer.Dialer
	clientID string
}

func (d dialer) Dial(ctx context.Context, address string) (net.Conn, error) {
	l := d.m.Listener(d.listener)
	if l == nil {
		return nil, fmt.Errorf("%w: listener %s is not configured", peer.ErrUnsafe, d.listener)
	}
	secured := d.base
	if t := l.tls.Load(); t != nil {
		secured = peer.TLS{Dialer: secured, Config: t.client}
	}
	if s := l.sasl.Load(); s != nil {
		if s.login == nil {
			return nil, fmt.Errorf("%w: %s is not an inter-broker listener", peer.ErrUnsafe, d.listener)
		}
		secured = peer.SASL{Dialer: secured, Mechanism: s.login, ClientID: d.clientID}
	}
	return secured.Dial(ctx, address)
}
