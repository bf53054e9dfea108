package ui

import (
	"crypto/rand"
	"crypto/sha256"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/weblogin"
)

const (
	sessionIdleTimeout = time.Hour
	sessionLifetime    = 12 * time.Hour
	maxSessions        = 256
	maxSessionsPerUser = 8
)

// session is one person's login in one browser.
type session struct {
	*identity
	login   *weblogin.Login
	user    string
	key     [sha256.Size]byte // the hash of the Authorization header
	started time.Time

	// altersCluster is whether the user had Alter on the cluster when that was last checked.
	altersCluster atomic.Bool
	authorized    time.Time // when altersCluster was set; only reauthorize uses it

	expiry *time.Timer // guarded by the lock of sessions
}

// sessions holds the logins in memory. It closes the client of each session that ends.
type sessions struct {
	mu struct {
		sync.Mutex
		all    []*session // the least recently used first
		closed bool
	}
}

// add registers a session and returns the bearer token that stands for it. At a limit it ends the
// least recently used session, of the same user if possible, so that one user cannot log out all others.
func (t *sessions) add(s *session) (token string) {
	token = rand.Text()
	s.key = sha256.Sum256([]byte("Bearer " + token))
	s.started = time.Now()

	t.mu.Lock()
	own := slices.DeleteFunc(slices.Clone(t.mu.all), func(other *session) bool { return other.user != s.user })
	full := len(t.mu.all) >= maxSessions
	var displaced *session
	switch {
	case t.mu.closed:
		displaced = s
	case len(own) >= maxSessionsPerUser, full && len(own) > 0:
		displaced = own[0]
	case full:
		displaced = t.mu.all[0]
	}
	s.expiry = time.AfterFunc(sessionIdleTimeout, func() { t.end(s) })
	t.mu.all = append(t.mu.all, s)
	t.removeLocked(displaced)
	t.mu.Unlock()

	if displaced != nil {
		displaced.kafka.Close()
	}
	return token
}

// find returns the session of an Authorization header, or nil, and postpones its expiry.
// It compares hashes, so its timing says nothing about a token.
func (t *sessions) find(authorization string) *session {
	key := sha256.Sum256([]byte(authorization))
	t.mu.Lock()
	defer t.mu.Unlock()
	i := slices.IndexFunc(t.mu.all, func(s *session) bool { return s.key == key })
	if i < 0 {
		return nil
	}
	s := t.mu.all[i]
	t.mu.all = append(slices.Delete(t.mu.all, i, i+1), s)
	s.expiry.Reset(min(sessionIdleTimeout, sessionLifetime-time.Since(s.started)))
	return s
}

// end may be called more than once.
func (t *sessions) end(s *session) {
	t.mu.Lock()
	t.removeLocked(s)
	t.mu.Unlock()
	s.kafka.Close()
}

func (t *sessions) removeLocked(s *session) {
	if i := slices.Index(t.mu.all, s); i >= 0 {
		s.expiry.Stop()
		t.mu.all = slices.Delete(t.mu.all, i, i+1)
	}
}

func (t *sessions) close() {
	t.mu.Lock()
	t.mu.closed = true
	all := slices.Clone(t.mu.all)
	t.mu.Unlock()
	for _, s := range all {
		t.end(s)
	}
}
