package kerberos

import (
	"errors"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeKDC issues tickets that last an hour, and numbers them in TktVNO.
type fakeKDC struct {
	mu       sync.Mutex
	requests int
	down     bool // it then fails after kdcTimeout
	log      strings.Builder
}

const kdcTimeout = 5 * time.Second

var peerKey = ticketKey{"kafka/a@R", "kafka", "b"}

func (k *fakeKDC) fetch() (t ticket, err error) {
	k.mu.Lock()
	k.requests++
	t.TktVNO, t.expires = k.requests, time.Now().Add(time.Hour)
	down := k.down
	k.mu.Unlock()

	if down {
		<-time.After(kdcTimeout)
		return ticket{}, errors.New("no KDC responds")
	}
	return t, nil
}

func (k *fakeKDC) setDown(down bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.down = down
}

func (k *fakeKDC) tickets() *Tickets { return NewTickets(slog.New(slog.NewTextHandler(&k.log, nil))) }

// expect gets a ticket, and checks its number and how long that took.
func (k *fakeKDC) expect(t *testing.T, s *Tickets, key ticketKey, number int, wait time.Duration) {
	t.Helper()
	began := time.Now()
	got, err := s.get(t.Context(), key, k.fetch)
	if took := time.Since(began); err != nil || got.TktVNO != number || took != wait {
		t.Errorf("ticket %d after %v (%v), want %d after %v", got.TktVNO, took, err, number, wait)
	}
}

func TestATicketOutlastsAnOutageOfTheKDCUntilItExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kdc := &fakeKDC{}
		s := kdc.tickets()
		s.prefetch(peerKey, kdc.fetch)
		synctest.Wait()
		kdc.setDown(true)
		kdc.expect(t, s, peerKey, 1, 0)

		// Only the first moments of a refresh delay connections.
		<-time.After(ticketRefresh)
		kdc.expect(t, s, peerKey, 1, refreshPatience)
		kdc.expect(t, s, peerKey, 1, 0)

		<-time.After(time.Hour)
		_, err := s.get(t.Context(), peerKey, kdc.fetch)
		wantError(t, err, "no KDC responds")

		kdc.setDown(false)
		kdc.expect(t, s, peerKey, 4, 0)
		for _, line := range []string{"using the previous ticket", "no valid ticket", "works again"} {
			if n := strings.Count(kdc.log.String(), line); n != 1 {
				t.Errorf("%q is logged %d times, want once:\n%s", line, n, kdc.log.String())
			}
		}
	})
}

func TestARejectedTicketIsReplacedAtOnceButNotInALoop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kdc := &fakeKDC{}
		s := kdc.tickets()
		kdc.expect(t, s, peerKey, 1, 0)

		<-time.After(time.Minute)
		for range 100 {
			s.rejected(peerKey, kdc.fetch, errors.New("wrong key"))
			kdc.expect(t, s, peerKey, 2, 0)
		}
		if n := strings.Count(kdc.log.String(), "wrong key"); n != 1 {
			t.Errorf("the rejection is logged %d times, want once", n)
		}

		<-time.After(rejectionInterval)
		kdc.expect(t, s, peerKey, 3, 0)
	})
}

func TestAnotherPrincipalGetsItsOwnTicket(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kdc := &fakeKDC{}
		s := kdc.tickets()
		kdc.expect(t, s, peerKey, 1, 0)
		kdc.expect(t, s, ticketKey{"other@R", peerKey.service, peerKey.host}, 2, 0)
		kdc.expect(t, s, peerKey, 1, 0)
	})
}
