package client

import (
	"errors"
	"fmt"
	"sync"
)

// Bounds on the failed records that a producer keeps for the next Flush or Close.
const maxUnreported, maxUnreportedBytes = 1000, 1 << 20

// unreportedFailures counts the failed records that have no callback, and keeps the first of them.
type unreportedFailures struct {
	mu struct {
		sync.Mutex
		first []Result
		bytes int // of first
		total int
	}
}

func (u *unreportedFailures) add(r Result, size int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.mu.total++
	if len(u.mu.first) < maxUnreported && u.mu.bytes < maxUnreportedBytes {
		u.mu.first = append(u.mu.first, r)
		u.mu.bytes += size
	}
}

// take returns the failures and forgets them.
func (u *unreportedFailures) take() (first []Result, total int) {
	u.mu.Lock()
	defer u.mu.Unlock()
	first, total = u.mu.first, u.mu.total
	u.mu.first, u.mu.bytes, u.mu.total = nil, 0, 0
	return first, total
}

// addTo takes the failures and joins them to err, which may be nil.
func (u *unreportedFailures) addTo(err error) error {
	first, total := u.take()
	if total == 0 {
		return err
	}
	var failure error = &SendError{first}
	if total > len(first) {
		failure = fmt.Errorf("%w (%d records failed in all)", failure, total)
	}
	if err == nil {
		return failure
	}
	return errors.Join(err, failure)
}
