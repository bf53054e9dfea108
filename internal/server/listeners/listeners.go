// Package listeners keeps a broker's listening sockets and advertised endpoints
// in line with its configuration, which may change at runtime.
//
// The sockets belong to the goroutine that starts the broker, and then to the one
// in [Set.Run]. Others read an immutable snapshot; there is no lock.
//
// Invariants:
//  1. A listener that is no longer configured is closed, even if its replacement
//     cannot be opened.
//  2. A listener accepts connections only with its security settings loaded.
//  3. A listener is advertised only after it is bound.
package listeners

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/security"
	"barnabas/internal/server"
	"barnabas/internal/sys/wakeup"
)

// retryInterval is the delay after a failure to bind or to advertise.
const retryInterval = 5 * time.Second

// Options are the arguments of [Bind]. All are required.
type Options struct {
	Config   *config.Dynamic
	Security *security.Manager // kept current by an earlier subscriber of Config
	Listen   func(network, addr string) (net.Listener, error)
	Logger   *slog.Logger
}

// Set is the listeners of one broker.
type Set struct {
	o        Options
	sockets  []socket
	hostname string // resolved on first use
	current  atomic.Pointer[endpoints]
}

type socket struct {
	server.Listener
	configured config.Listener // its port may be 0
}

type endpoints struct{ bound, advertised []config.Listener }

// Bind binds all configured listeners, or none. Early clients wait in the
// kernel's backlog until a server accepts them.
func Bind(ctx context.Context, o Options) (*Set, error) {
	s, c := &Set{o: o}, o.Config.Load()
	_, err := s.bindMissing(c)
	if err == nil {
		err = s.publish(ctx, c)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Bound returns the open listeners with their actual ports.
func (s *Set) Bound() []config.Listener { return s.current.Load().bound }

// Advertised returns the endpoints to register.
func (s *Set) Advertised() []config.Listener { return s.current.Load().advertised }

// Initial returns the sockets that the server starts with. It first applies the
// changes since Bind, so that a removed listener never serves its backlog.
func (s *Set) Initial() []server.Listener {
	c := s.o.Config.Load()
	s.closeRemoved(c, func(open socket) { _ = open.Close() })
	_, _ = s.bindMissing(c) // Run retries and reports a failure
	var all []server.Listener
	for _, open := range s.sockets {
		all = append(all, open.Listener)
	}
	return all
}

// Close closes the sockets. Run must have returned.
func (s *Set) Close() {
	for _, open := range s.sockets {
		_ = open.Close() // the server may have closed it
	}
}

// CheckChange reports a new or changed listener in next whose address cannot be bound. Storing it would
// close the listener now and fail the next startup.
func (s *Set) CheckChange(next *config.Broker) error {
	for _, l := range next.Listeners() {
		if slices.Contains(s.o.Config.Load().Listeners(), l) {
			continue
		}
		probe := l
		if slices.ContainsFunc(s.Bound(), func(open config.Listener) bool { return open.Port == l.Port }) {
			probe.Port = 0 // the change frees the port, so test only the host
		}
		bound, err := s.o.Listen("tcp", probe.Address())
		if err != nil {
			return fmt.Errorf("listeners: %s: %w", l, err)
		}
		_ = bound.Close()
	}
	return nil
}

// Run applies configuration changes until ctx ends. It calls readvertise when
// the result of [Set.Advertised] has changed.
func (s *Set) Run(ctx context.Context, srv *server.Server, readvertise func(context.Context) error) {
	changed := wakeup.NewSignal()
	defer s.o.Config.Subscribe(func(_, _ *config.Broker) {
		changed.Wake()
	})()

	registered := s.Advertised()
	for {
		err := s.update(ctx, s.o.Config.Load(), srv)
		if now := s.Advertised(); !slices.Equal(now, registered) {
			registered = nil // unknown if the write fails
			if failure := readvertise(ctx); failure != nil {
				err = errors.Join(err, fmt.Errorf("updating the registration: %w", failure))
			} else {
				registered = now
				s.o.Logger.Info("updated advertised listeners", "advertised_listeners", fmt.Sprint(now))
			}
		}

		var retry <-chan time.Time
		if err != nil && ctx.Err() == nil {
			s.o.Logger.Error("listener reconfiguration failed; retrying", "err", err, "backoff", retryInterval)
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-retry:
		}
	}
}

// closeRemoved drops the sockets whose listener is no longer in c or has new security settings, and
// passes them to closeSocket (invariant 1).
func (s *Set) closeRemoved(c *config.Broker, closeSocket func(socket)) {
	var kept []socket
	for _, open := range s.sockets {
		// A listener that was removed and added again has new security settings.
		if slices.Contains(c.Listeners(), open.configured) && open.Security == s.o.Security.Listener(open.Name) {
			kept = append(kept, open)
			continue
		}
		closeSocket(open)
		s.o.Logger.Info("closed listener", "listener", open.Name, "address", open.Addr().String())
	}
	s.sockets = kept
}

func (s *Set) update(ctx context.Context, c *config.Broker, srv *server.Server) error {
	s.closeRemoved(c, func(open socket) { srv.RemoveListener(open.Name) })
	added, err := s.bindMissing(c)
	for _, open := range added {
		srv.AddListener(open.Listener)
		s.o.Logger.Info("opened listener", "listener", open.Name, "address", open.Addr().String())
	}
	return errors.Join(err, s.publish(ctx, c))
}

// bindMissing binds the listeners of c that have no socket yet, and returns the new sockets. One
// failure does not stop the others, so it may return both sockets and an error.
func (s *Set) bindMissing(c *config.Broker) (added []socket, err error) {
	for _, l := range c.Listeners() {
		if slices.ContainsFunc(s.sockets, func(open socket) bool { return open.configured == l }) {
			continue
		}
		secure := s.o.Security.Listener(l.Name)
		if secure == nil || secure.Protocol() != l.Protocol {
			err = errors.Join(err, fmt.Errorf("listeners: %s: its security settings are not loaded", l))
			continue
		}
		bound, failure := s.o.Listen("tcp", l.Address())
		if failure != nil {
			err = errors.Join(err, fmt.Errorf("listeners: %s: %w", l, failure))
			continue
		}
		added = append(added, socket{configured: l, Listener: server.Listener{
			Listener: bound, Name: l.Name, Protocol: l.Protocol.String(), Security: secure,
			InterBroker: len(c.Listeners()) > 1 && l.Name == c.InterBrokerListener(), // a sole listener also serves clients
		}})
	}
	s.sockets = append(s.sockets, added...)
	return added, err
}

// publish replaces the snapshot of bound and advertised endpoints. It leaves out the advertised
// listeners that are not bound (invariant 3). While the inter-broker listener is not bound, it keeps the
// previous advertised endpoints instead.
func (s *Set) publish(ctx context.Context, c *config.Broker) (err error) {
	var next endpoints
	ports := map[string]int{}
	for _, open := range s.sockets {
		l := open.configured
		l.Port = open.Addr().(*net.TCPAddr).Port
		next.bound, ports[l.Name] = append(next.bound, l), l.Port
	}
	if s.hostname == "" && slices.ContainsFunc(c.AdvertisedListeners(), func(l config.Listener) bool { return l.Host == "" }) {
		if s.hostname, err = CanonicalHostname(ctx); err != nil {
			return err
		}
	}
	next.advertised = slices.DeleteFunc(c.Advertise(ports, s.hostname), func(l config.Listener) bool { return ports[l.Name] == 0 })
	if last := s.current.Load(); last != nil && ports[c.InterBrokerListener()] == 0 {
		next.advertised = last.advertised // a controller cannot handle a registration without it
	}
	s.current.Store(&next)
	return nil
}
