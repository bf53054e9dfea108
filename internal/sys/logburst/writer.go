package logburst

import (
	"io"
	"sync"
	"time"
)

const (
	// stallAfter is when a Writer stops waiting for its output.
	stallAfter = 500 * time.Millisecond
	// maxPending bounds the bytes that are kept for a stalled output.
	maxPending = 1 << 20
)

// Writer keeps a stalled output, such as a file on a hung disk or a pipe that nobody
// reads, from blocking the code that logs. Write normally returns once the line is
// written. During a stall, lines are kept up to a bound and then dropped.
type Writer struct {
	out     io.Writer
	dropped func(lines int)

	mu struct { // a leaf, never held over I/O
		sync.Mutex
		pending []byte
		dropped int
		drained chan struct{} // nil unless drain is running, which closes it
		stalled bool
	}
}

// NewWriter returns a Writer that calls dropped, which may log, after a stall that lost lines.
func NewWriter(out io.Writer, dropped func(lines int)) *Writer {
	return &Writer{out: out, dropped: dropped}
}

// Write takes whole lines. It never fails.
func (w *Writer) Write(line []byte) (int, error) {
	w.mu.Lock()
	if len(w.mu.pending) < maxPending {
		w.mu.pending = append(w.mu.pending, line...)
	} else {
		w.mu.dropped++
	}
	if w.mu.drained == nil {
		w.mu.drained = make(chan struct{})
		go w.drain()
	}
	drained, stalled := w.mu.drained, w.mu.stalled
	w.mu.Unlock()
	if !stalled && !closedWithin(drained, stallAfter) {
		w.mu.Lock()
		w.mu.stalled = w.mu.stalled || w.mu.drained == drained
		w.mu.Unlock()
	}
	return len(line), nil
}

// Flush waits until the pending lines are written, at most for the timeout.
func (w *Writer) Flush(timeout time.Duration) {
	w.mu.Lock()
	drained := w.mu.drained
	w.mu.Unlock()
	if drained != nil {
		closedWithin(drained, timeout)
	}
}

func (w *Writer) drain() {
	w.mu.Lock()
	for len(w.mu.pending) > 0 {
		lines := w.mu.pending
		w.mu.pending = nil
		w.mu.Unlock()
		_, _ = w.out.Write(lines) // there is nowhere to report an error
		w.mu.Lock()
	}
	dropped := w.mu.dropped
	close(w.mu.drained)
	w.mu.drained, w.mu.stalled, w.mu.dropped = nil, false, 0
	w.mu.Unlock()
	if dropped > 0 {
		w.dropped(dropped)
	}
}

func closedWithin(ch <-chan struct{}, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-ch:
		return true
	case <-t.C:
		return false
	}
}
