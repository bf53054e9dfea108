package storage

import (
	"runtime"
	"sync"
	"time"

	"barnabas/internal/storage/redo"
	"barnabas/internal/sys/vfs"
)

// The logs that wait for an fsync form a group. Its first member waits for the previous group, and then
// writes the entries of all. So no goroutine runs while nothing is appended.

// commitGroup is the logs that share a write of the redo file.
type commitGroup struct {
	logs []*Log // guarded by redoWriter.mu until the group is closed
	done chan struct{}
}

// redoWriter writes the redo file of a log directory.
type redoWriter struct {
	dir  *logDir
	ring *redo.Ring

	mu struct {
		sync.Mutex              // a leaf
		open       *commitGroup // the one that logs may still join, or nil
		newest     *commitGroup // or nil before the first
		closed     bool
	}

	// The rest belongs to the first member of the group whose turn it is.
	entries []byte
	pending []pendingEntry
	half    redoHalf // the one that is being filled
	failed  bool
}

// redoHalf is the logs that have entries in a part of the file.
type redoHalf struct {
	logs       map[*Log]struct{}
	start, end redo.Position
}

func newRedoWriter(d *logDir, ring *redo.Ring) *redoWriter {
	return &redoWriter{dir: d, ring: ring, half: redoHalf{logs: map[*Log]struct{}{}, start: ring.End()}}
}

// share tries to make a log's records durable. CommitEnd shows whether it has.
func (w *redoWriter) share(l *Log) {
	w.mu.Lock()
	if w.mu.closed {
		w.mu.Unlock()
		return
	}
	if group := w.mu.open; group != nil {
		group.logs = append(group.logs, l)
		w.mu.Unlock()
		<-group.done
		return
	}
	group, previous := &commitGroup{logs: []*Log{l}, done: make(chan struct{})}, w.mu.newest
	w.mu.open, w.mu.newest = group, group
	w.mu.Unlock()

	defer close(group.done)
	if previous != nil {
		<-previous.done
	}
	runtime.Gosched() // the other partitions of a request or response are about to join
	w.mu.Lock()
	w.mu.open = nil
	w.mu.Unlock()

	for logs := group.logs; len(logs) > 0 && w.usable(); {
		logs = w.collect(logs)
		w.write()
	}
	group.logs = nil
}

func (w *redoWriter) usable() bool { return !w.failed && w.dir.Online() }

// collect prepares the next write, and returns the logs that must wait for another. A log is left out if
// it has no entry, no room or an error, and then fsyncs itself.
func (w *redoWriter) collect(logs []*Log) (rest []*Log) {
	room := w.ring.Room()
	for i, l := range logs {
		e, ok := l.beginEntry(w.dir, w.ring.End())
		if !ok {
			continue
		}
		if len(w.entries)+e.Size(e.bytes) > room {
			if len(w.entries) > 0 {
				return logs[i:]
			}
			continue
		}

		var err error
		if w.entries, err = e.appendTo(w.entries); err == nil {
			w.pending = append(w.pending, e)
		}
	}
	return nil
}

// write makes the collected entries durable.
func (w *redoWriter) write() {
	if len(w.pending) == 0 {
		return
	}
	defer func() {
		clear(w.pending)
		w.entries, w.pending = w.entries[:0], w.pending[:0]
	}()

	began := time.Now()
	err := w.ring.Write(w.entries)
	w.dir.observeFlush(began)
	if !w.succeeded(err) {
		return
	}

	for i := range w.pending {
		w.pending[i].written()
		w.half.logs[w.pending[i].log] = struct{}{}
	}
	if w.ring.HalfFilled(w.half.start) {
		w.passOn()
	}
}

// succeeded handles the result of a write, which counts only on a disk that is still online (invariant 3).
func (w *redoWriter) succeeded(err error) bool {
	d := w.dir
	w.failed = err != nil
	if vfs.NoSpace(err) { // a copy-on-write file system needs space to overwrite
		d.log.Warn("no disk space to write the redo file; fsyncing each log until the broker restarts", "dir", d.Path(), "err", err)
		return false
	}
	return d.FailOn(err) == nil && d.Online()
}

// passOn has the writes so far released.
func (w *redoWriter) passOn() {
	w.half.end = w.ring.End()
	w.dir.redo.filled.Add(w.half)
	w.half = redoHalf{logs: map[*Log]struct{}{}, start: w.half.end}
}

// inTurn runs f between two groups.
func (w *redoWriter) inTurn(f func()) {
	turn := &commitGroup{done: make(chan struct{})}
	defer close(turn.done)
	w.mu.Lock()
	previous := w.mu.newest
	w.mu.newest = turn
	w.mu.Unlock()

	if previous != nil {
		<-previous.done
	}
	f()
}

// close waits for the writes in progress, and closes the file.
func (w *redoWriter) close() (err error) {
	w.mu.Lock()
	w.mu.closed = true
	w.mu.Unlock()
	w.inTurn(func() { err = w.ring.Close() })
	return err
}
