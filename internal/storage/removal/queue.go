// Package removal owns the files and directories of a log directory that wait for their deletion.
// It does no I/O, and its lock is a leaf. The queue is not stored: after a restart, the names of
// the files show what is left to delete.
//
// # Invariants
//
//  1. Each scheduled path is taken at most once, in the order of scheduling.
//  2. TakeDue returns no path before its delay has passed.
package removal

import (
	"path/filepath"
	"sync"
	"time"
)

// maxDelayMs, about 35 years, keeps a delay from overflowing.
const maxDelayMs = 1 << 40

// Queue is the scheduled removals. The zero value is empty.
type Queue struct {
	mu struct {
		sync.Mutex
		entries []entry
	}
}

type entry struct {
	path string
	due  time.Time
}

// Add schedules paths.
func (q *Queue) Add(paths []string, now time.Time, delayMs int64) {
	due := now.Add(time.Duration(min(delayMs, maxDelayMs)) * time.Millisecond)
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, path := range paths {
		q.mu.entries = append(q.mu.entries, entry{path, due})
	}
}

// TakeDue returns and forgets the paths whose delay has passed.
func (q *Queue) TakeDue(now time.Time) []string {
	return q.take(func(e entry) bool { return !e.due.After(now) })
}

// TakeMatching returns and forgets the paths that match, due or not.
func (q *Queue) TakeMatching(match func(path string) bool) []string {
	return q.take(func(e entry) bool { return match(e.path) })
}

func (q *Queue) take(match func(entry) bool) (paths []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	kept := q.mu.entries[:0]
	for _, e := range q.mu.entries {
		if match(e) {
			paths = append(paths, e.path)
		} else {
			kept = append(kept, e)
		}
	}
	q.mu.entries = kept
	return paths
}

// Redirect follows the files of a directory that was renamed.
func (q *Queue) Redirect(from, to string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for i, e := range q.mu.entries {
		if filepath.Dir(e.path) == from {
			q.mu.entries[i].path = filepath.Join(to, filepath.Base(e.path))
		}
	}
}

// Paths returns the scheduled paths.
func (q *Queue) Paths() []string {
	q.mu.Lock()
	defer q.mu.Unlock()

	paths := make([]string, len(q.mu.entries))
	for i, e := range q.mu.entries {
		paths[i] = e.path
	}
	return paths
}
