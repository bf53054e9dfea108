package bank

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// endless is the end of the input while the feeder runs.
const endless = math.MaxInt64

// Run is the application at work on one cluster.
type Run struct {
	bank    *Bank
	cluster Cluster
	ctx     context.Context // of Start; the checker uses it after the workers have stopped
	cancel  context.CancelFunc
	running sync.WaitGroup
	changed chan struct{} // signals a new status

	paused    atomic.Bool
	finishing atomic.Bool
	ends      atomic.Pointer[[]int64]       // of each branch's input, once the feeder is done
	hold      atomic.Pointer[chan struct{}] // closed to release the tellers and sinks

	mu struct {
		sync.Mutex
		statuses []status // one for each worker
	}
}

// status is what a worker tells its Run.
type status struct {
	job     Job
	name    string
	rounds  int // batches that it has completed
	holding bool
	done    bool
	err     error // the latest since it last completed a batch
}

// worker is what the jobs have in common. Its goroutine owns it.
type worker struct {
	bank   *Bank
	run    *Run
	client *client
	branch int
	index  int // of its status
}

// Start starts the feeder and the jobs, which resume from what the cluster holds. They run until
// Stop or Finish, or until ctx ends.
func (b *Bank) Start(ctx context.Context, cluster Cluster) *Run {
	r := &Run{bank: b, cluster: cluster, ctx: ctx, changed: make(chan struct{}, 1)}
	ctx, r.cancel = context.WithCancel(ctx)
	r.start(ctx, Feeder, 0)
	for branch := range b.o.Partitions {
		for _, job := range b.readers() {
			r.start(ctx, job, branch)
		}
		if b.o.Sink {
			r.start(ctx, Sink, branch)
		}
	}
	return r
}

func (r *Run) start(ctx context.Context, job Job, branch int) {
	name := fmt.Sprintf("%s-%d", r.bank.Group(job), branch)
	w := &worker{bank: r.bank, run: r, branch: branch}
	w.client = newClient(ctx, r.cluster, name, w.fail)
	r.mu.Lock()
	w.index = len(r.mu.statuses)
	r.mu.statuses = append(r.mu.statuses, status{job: job, name: name})
	r.mu.Unlock()

	var step func() (done bool, err error)
	switch job {
	case Feeder:
		step = (&feeder{worker: w}).step
	case Teller:
		step = (&teller{worker: w}).step
	case Sink:
		step = (&sink{worker: w, state: &r.bank.sinks[branch]}).step
	case Notifier:
		step = (&notifier{worker: w}).step
	case Reviewer:
		step = (&reviewer{worker: w}).step
	}
	r.running.Go(func() { w.repeat(step) })
}

func (w *worker) repeat(step func() (done bool, err error)) {
	defer w.client.close()
	backoff := firstBackoff
	for w.client.ctx.Err() == nil {
		done, err := step()
		switch {
		case done:
			w.update(func(s *status) { s.done = true })
			return
		case err != nil:
			w.fail(err)
			wait(w.client.ctx, backoff)
			backoff = min(2*backoff, longestBackoff)
		default:
			backoff = firstBackoff
		}
	}
}

func (w *worker) protocol() int {
	if w.bank.o.Protocol != 0 {
		return w.bank.o.Protocol
	}
	return 1 + w.branch%2
}

// keepOpen waits with the transaction open, so that a fault often meets one.
func (w *worker) keepOpen() {
	wait(w.client.ctx, w.bank.o.Interval/4)
	if release := w.run.hold.Load(); release != nil {
		w.update(func(s *status) { s.holding = true })
		select {
		case <-*release:
		case <-w.client.ctx.Done():
		}
		w.update(func(s *status) { s.holding = false })
	}
}

func (w *worker) fail(err error) {
	if w.client.ctx.Err() == nil {
		w.bank.o.Logf("%s: %v", w.client.name, err)
		w.update(func(s *status) { s.err = err })
	}
}

func (w *worker) progress() {
	w.update(func(s *status) {
		s.rounds++
		s.err = nil
	})
}

func (w *worker) update(change func(*status)) {
	w.run.mu.Lock()
	change(&w.run.mu.statuses[w.index])
	w.run.mu.Unlock()
	select {
	case w.run.changed <- struct{}{}:
	default:
	}
}

// end returns the offset up to which a branch's jobs must work.
func (r *Run) end(branch int) int64 {
	if ends := r.ends.Load(); ends != nil {
		return (*ends)[branch]
	}
	return endless
}

func (r *Run) statuses() []status {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.mu.statuses)
}

// await waits until each worker is ready, and returns a finding for each that is not in time.
func (r *Run) await(ready func(index int, s status) bool) Findings {
	timeout := time.After(r.bank.o.Patience)
	for {
		var stalled Findings
		for i, s := range r.statuses() {
			if !ready(i, s) {
				detail := fmt.Sprintf("%s is stuck after %d batches; its last error: %v", s.name, s.rounds, s.err)
				stalled = append(stalled, Finding{Kind: Stalled, Job: s.job, Count: 1, Detail: detail})
			}
		}
		if len(stalled) == 0 {
			return nil
		}
		select {
		case <-r.changed:
		case <-timeout:
			return stalled
		case <-r.ctx.Done():
			return stalled
		}
	}
}

// Await waits until the feeder and each job of each branch have completed n more batches.
func (r *Run) Await(n int) error {
	before := r.statuses()
	return r.await(func(i int, s status) bool { return s.rounds >= before[i].rounds+n }).Err()
}

// Hold waits until each teller has written the records and the offset of a transaction, and each sink
// has taken a checkpoint. They keep these transactions open until Release, Finish or Stop. The other jobs go on.
func (r *Run) Hold() error {
	r.hold.CompareAndSwap(nil, new(make(chan struct{})))
	return r.await(func(_ int, s status) bool {
		transactional := s.job == Teller || s.job == Sink
		return !transactional || s.holding
	}).Err()
}

// Release ends a Hold.
func (r *Run) Release() {
	if release := r.hold.Swap(nil); release != nil {
		close(*release)
	}
}

// Pause makes the feeder write no more batches until Resume or Finish, so that the jobs become idle.
func (r *Run) Pause() { r.paused.Store(true) }

// Resume ends a Pause.
func (r *Run) Resume() { r.paused.Store(false) }

// Stop ends the run as a crash of the application would: transactions stay open.
func (r *Run) Stop() {
	r.cancel()
	r.running.Wait()
}

// Finish writes a last batch of transfers to each branch, lets the jobs work off all input, ends
// the run, and checks the results of all runs. No findings means that the application is exact.
func (r *Run) Finish() Findings {
	r.Release()
	r.Resume()
	r.finishing.Store(true)
	stalled := r.await(func(_ int, s status) bool { return s.done })
	r.Stop()
	var due []int64
	if len(stalled) == 0 {
		due = *r.ends.Load()
	}
	return append(stalled, r.bank.inspect(r.ctx, r.cluster, due)...)
}
