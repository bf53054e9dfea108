package kerberos

import (
	"crypto/sha256"
	"sync"
	"time"
)

// generationSize bounds a ReplayCache to about 20 MB.
const generationSize = 1 << 18

// ReplayCache remembers accepted authenticators. All acceptors of a server share
// one. The zero value is ready, and it is safe for concurrent use.
type ReplayCache struct {
	mu                sync.Mutex
	current, previous generation
	forgotten         time.Time // authenticators up to this time may have been dropped
}

type generation struct {
	seen   map[[16]byte]bool
	newest time.Time
}

// add reports whether an authenticator is new. The caller rejects those created
// before oldest. A full cache narrows that window instead of admitting a replay.
func (c *ReplayCache) add(authenticator []byte, created, oldest time.Time) bool {
	sum := sha256.Sum256(authenticator)
	key := [16]byte(sum[:])
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.current.seen[key] || c.previous.seen[key] || !created.After(c.forgotten) {
		return false
	}
	if c.previous.newest.Before(oldest) || len(c.current.seen) >= generationSize {
		if c.previous.newest.After(c.forgotten) {
			c.forgotten = c.previous.newest
		}
		c.previous, c.current = c.current, generation{seen: map[[16]byte]bool{}}
	}
	c.current.seen[key] = true
	if created.After(c.current.newest) {
		c.current.newest = created
	}
	return true
}
