package logburst

import (
	"sync"
	"time"
)

const (
	// Interval is the period over which a Limiter counts the lines of a key.
	Interval = 10 * time.Second
	// maxKeys bounds a Limiter's memory. When it is reached the Limiter forgets
	// all keys, and so errs on the side of logging.
	maxKeys = 4096
)

// Limiter limits the lines of each key to Burst per Interval. The zero value
// allows one. It is safe for concurrent use, and its lock is a leaf.
type Limiter[K comparable] struct {
	Burst int // must not change after the first call of Allow

	mu struct {
		sync.Mutex
		keys map[K]usage
	}
}

type usage struct {
	since               time.Time // start of the key's interval
	allowed, suppressed int
}

// Allow reports whether a line for key may be logged at now. If so, it also
// returns the number of the key's lines suppressed since the last allowed one.
func (l *Limiter[K]) Allow(key K, now time.Time) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	u, known := l.mu.keys[key]
	if l.mu.keys == nil || !known && len(l.mu.keys) >= maxKeys {
		l.mu.keys = map[K]usage{}
	}
	if !known || now.Sub(u.since) >= Interval {
		u.since, u.allowed = now, 0
	}
	if ok = u.allowed < max(l.Burst, 1); ok {
		u.allowed++
		suppressed, u.suppressed = u.suppressed, 0
	} else {
		u.suppressed++
	}
	l.mu.keys[key] = u
	return suppressed, ok
}

// Exhausted reports whether Allow would suppress a line for key. It counts nothing.
func (l *Limiter[K]) Exhausted(key K, now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	u := l.mu.keys[key]
	return u.allowed >= max(l.Burst, 1) && now.Sub(u.since) < Interval
}
