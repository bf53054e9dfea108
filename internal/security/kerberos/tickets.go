package kerberos

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	// ticketRefresh is how long a ticket is reused before the KDC is asked again. If the KDC is
	// unreachable, a ticket is used until it expires.
	ticketRefresh = 5 * time.Minute
	// retryInterval follows a failed request, unless a connection has no valid ticket.
	retryInterval = 30 * time.Second
	// rejectionInterval keeps a peer that rejects every ticket from flooding the KDC.
	rejectionInterval = time.Second
	// refreshPatience is how long connections that have a valid ticket wait for its successor.
	refreshPatience = time.Second
	// reminderInterval is how often a failure that goes on is logged again.
	reminderInterval = 10 * time.Minute
)

// Tickets keeps service tickets for the [Client]s that share it, so that they outlive a reload of
// the settings. It is safe for concurrent use.
type Tickets struct {
	log *slog.Logger

	mu struct {
		sync.Mutex // guards the entries too, and is never held during a request
		entries    map[ticketKey]*entry
	}
}

// ticketKey includes the client, so that a changed principal never logs in under its old name.
type ticketKey struct{ client, service, host string }

// entry is a ticket and the state of its renewal.
type entry struct {
	ticket  ticket    // zero until a request has succeeded
	due     time.Time // when the KDC is asked again
	request *request  // the latest, or nil

	// These are when a failure and a rejection were last logged. failureLogged is zero after a success.
	failureLogged, rejectionLogged time.Time
}

// request is one attempt to get a ticket, which all connections share.
type request struct {
	began time.Time
	done  chan struct{}
	ended bool
	err   error
}

// fetchFunc asks the KDC for a ticket.
type fetchFunc func() (ticket, error)

// NewTickets returns an empty set that logs why it cannot get a ticket.
func NewTickets(log *slog.Logger) *Tickets {
	s := &Tickets{log: log}
	s.mu.entries = map[ticketKey]*entry{}
	return s
}

// get returns a valid ticket. It waits for the KDC only briefly if it has one already.
func (s *Tickets) get(ctx context.Context, key ticketKey, fetch fetchFunc) (ticket, error) {
	s.mu.Lock()
	e := s.entryLocked(key)
	valid := time.Now().Before(e.ticket.expires)
	if !valid {
		e.due = time.Time{}
	}
	s.refreshLocked(key, e, fetch)
	r := e.request
	s.mu.Unlock()

	// A new ticket is worth a short wait, since the service may have changed its key.
	var impatient <-chan time.Time
	if valid {
		impatient = time.After(time.Until(r.began.Add(refreshPatience)))
	}
	select {
	case <-r.done:
	case <-impatient:
	case <-ctx.Done():
		return ticket{}, ctx.Err()
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	if r.err != nil && !time.Now().Before(e.ticket.expires) {
		return ticket{}, r.err
	}
	return e.ticket, nil
}

// prefetch asks for a ticket if that is due, and does not wait.
func (s *Tickets) prefetch(key ticketKey, fetch fetchFunc) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.refreshLocked(key, s.entryLocked(key), fetch)
}

// rejected asks for a new ticket, since the service may have a new key. The old ticket stays until
// then: the peer may have had another reason, and the KDC may be down.
func (s *Tickets) rejected(key ticketKey, fetch fetchFunc, cause error) {
	s.mu.Lock()
	e := s.entryLocked(key)
	if e.request != nil {
		e.due = e.request.began.Add(rejectionInterval)
	}
	s.refreshLocked(key, e, fetch)
	logs := remind(&e.rejectionLogged)
	s.mu.Unlock()

	if logs {
		s.log.Warn("a peer rejected the Kerberos login; requesting a new ticket", append(key.attributes(), "err", cause)...)
	}
}

func (s *Tickets) entryLocked(key ticketKey) *entry {
	if s.mu.entries[key] == nil {
		s.mu.entries[key] = &entry{}
	}
	return s.mu.entries[key]
}

// refreshLocked starts a request if one is due and none is running.
func (s *Tickets) refreshLocked(key ticketKey, e *entry, fetch fetchFunc) {
	running := e.request != nil && !e.request.ended
	if running || time.Now().Before(e.due) {
		return
	}

	// gokrb5 takes no context, so this goroutine ends with the library's timeouts.
	r := &request{began: time.Now(), done: make(chan struct{})}
	e.request = r
	go func() {
		defer close(r.done)
		fresh, err := fetch()
		s.finish(key, e, fresh, err)
	}()
}

// finish stores the result of an entry's request.
func (s *Tickets) finish(key ticketKey, e *entry, fresh ticket, err error) {
	s.mu.Lock()
	e.request.ended, e.request.err = true, err
	var logs bool
	if err == nil {
		e.ticket = fresh
		e.due = time.Now().Add(min(ticketRefresh, time.Until(fresh.expires)/2))
		logs, e.failureLogged = !e.failureLogged.IsZero(), time.Time{}
	} else {
		e.due = time.Now().Add(retryInterval)
		logs = remind(&e.failureLogged)
	}
	expires := e.ticket.expires
	s.mu.Unlock()

	switch {
	case !logs:
	case err == nil:
		s.log.Info("Kerberos login works again", key.attributes()...)
	case time.Now().Before(expires):
		s.log.Warn("Kerberos login failed; using the previous ticket until it expires", append(key.attributes(), "expires", expires, "err", err)...)
	default:
		s.log.Warn("Kerberos login failed; there is no valid ticket", append(key.attributes(), "err", err)...)
	}
}

// remind reports whether a line that was last logged at a time is due again, and then updates that time.
func remind(logged *time.Time) bool {
	if !logged.IsZero() && time.Since(*logged) < reminderInterval {
		return false
	}
	*logged = time.Now()
	return true
}

func (k ticketKey) attributes() []any {
	return []any{"principal", k.client, "service", k.service + "/" + k.host}
}
