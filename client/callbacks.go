package client

import (
	"context"
	"errors"
	"log/slog"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/wakeup"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// callbackTimeout is how long Close waits for one callback after its context has ended.
	callbackTimeout = 5 * time.Second
	// reportsAtOnce is how many records leave the queue together, just before their callbacks.
	reportsAtOnce = 64
)

var errCallbackBlocked = errors.New("client: a callback is blocked, so the records after it are not reported yet")

// report is the result of an asynchronous record on its way to a callback.
type report struct {
	result Result
	done   func(Result) // nil: OnFailed or the log gets a failure
	size   int
	frees  bool            // the record leaves the queue with this report
	spare  *inFlightRecord // to be recycled; may be nil
}

// callbackQueue runs a producer's callbacks in order. kgo completes all records on one
// goroutine, so a callback that ran there could never wait for another record.
//
// One goroutine runs run, from NewProducer until Close. mu guards the queue.
type callbackQueue struct {
	failed  func(*SendError)
	logger  *slog.Logger
	limiter *queueLimiter

	wake      wakeup.Signal
	exited    chan struct{}
	goroutine atomic.Value // the goroutineID of run
	returned  atomic.Int64 // counts the callbacks

	mu struct {
		sync.Mutex
		first, last *inFlightRecord
		busy        bool // reports are queued or being delivered
		closed      bool
	}
}

func newCallbackQueue(c *producerConfig, limiter *queueLimiter) *callbackQueue {
	return &callbackQueue{failed: c.failed, logger: c.logger, limiter: limiter, wake: wakeup.NewSignal(), exited: make(chan struct{})}
}

func (q *callbackQueue) add(s *inFlightRecord) {
	q.mu.Lock()
	if q.mu.last == nil {
		q.mu.first = s
	} else {
		q.mu.last.next = s
	}
	q.mu.last = s
	wasIdle := !q.mu.busy
	q.mu.busy = true
	q.mu.Unlock()
	if wasIdle {
		q.signal()
	}
}

func (q *callbackQueue) signal() {
	q.wake.Wake()
}

func (q *callbackQueue) run() {
	defer close(q.exited)
	q.goroutine.Store(goroutineID())
	buffer := make([]report, reportsAtOnce)
	for {
		q.mu.Lock()
		list := q.mu.first
		q.mu.first, q.mu.last = nil, nil
		q.mu.busy = list != nil
		closed := q.mu.closed
		q.mu.Unlock()
		switch {
		case list != nil:
			for list != nil {
				var n int
				n, list = takeReports(list, buffer)
				q.limiter.complete(buffer[:n])
				q.deliver(buffer[:n])
				clear(buffer[:n])
			}
		case closed:
			return
		default:
			<-q.wake
		}
	}
}

// takeReports moves the results at the start of list into the zeroed buffer.
func takeReports(list *inFlightRecord, buffer []report) (n int, rest *inFlightRecord) {
	for ; list != nil && n < len(buffer); n++ {
		s, r := list, &buffer[n]
		list = s.next
		r.result = s.result(s.err)
		r.done = s.done
		r.size = s.size
		r.frees = !s.placeholder
		if r.frees && s.err == nil {
			s.reset()
			r.spare = s
		}
	}
	return n, list
}

func (q *callbackQueue) deliver(reports []report) {
	// A batch fails as a whole, and gets one line in the log.
	type cause struct{ topic, err string }
	lost := map[cause]int{}
	for i := range reports {
		switch r := &reports[i]; {
		case r.done != nil:
			r.done(r.result)
		case r.result.Err == nil:
		case q.failed != nil:
			q.failed(&SendError{[]Result{r.result}})
		case !errors.Is(r.result.Err, kgo.ErrAborting):
			lost[cause{r.result.Record.Topic, r.result.Err.Error()}]++
		}
		q.returned.Add(1)
	}
	for c, records := range lost {
		q.logger.Error("failed to send records", "topic", c.topic, "records", records, "err", c.err)
	}
}

// isCaller reports whether it was called from a callback, which must not wait for the later ones.
// Callbacks get no context that could tell.
func (q *callbackQueue) isCaller() bool { return q.goroutine.Load() == goroutineID() }

// goroutineID returns the number in "goroutine 7 [running]", with which a stack trace begins.
func goroutineID() string {
	var trace [32]byte
	n := runtime.Stack(trace[:], false)
	words := strings.Fields(string(trace[:n]))
	return words[1]
}

// wait returns when the callbacks queued so far have returned, or with the error of ctx.
func (q *callbackQueue) wait(ctx context.Context) error {
	q.mu.Lock()
	busy := q.mu.busy
	q.mu.Unlock()
	if !busy || q.isCaller() {
		return nil
	}
	reached := make(chan struct{})
	q.add(&inFlightRecord{placeholder: true, done: func(Result) { close(reached) }})
	select {
	case <-reached:
	case <-q.exited:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// close ends run once the queue is empty.
func (q *callbackQueue) close() {
	q.mu.Lock()
	q.mu.closed = true
	q.mu.Unlock()
	q.signal()
}

// waitForExit waits for the remaining callbacks as long as they keep returning. One that
// does not may be waiting for the caller.
func (q *callbackQueue) waitForExit() error {
	if q.isCaller() {
		return nil
	}
	for {
		before := q.returned.Load()
		select {
		case <-q.exited:
			return nil
		case <-time.After(callbackTimeout):
		}
		if q.returned.Load() == before {
			return errCallbackBlocked
		}
	}
}
