// Package spread starts the uploads of background jobs at an even rate, since a burst of them takes the
// cores and the disk from clients. It delays only starts, never the bytes of an upload.
//
// Each job has a backlog and a deadline. The rate is the sum of each backlog over its remaining time, and
// an upload starts once that rate has paid for the one before.
//
// The package starts no goroutine. Pacer.mu is a leaf.
//
// # Invariants
//
//  1. No job waits beyond its deadline, or for longer than pollInterval once it is urgent.
//  2. An upload that finds the previous one paid for starts at once.
package spread

import (
	"context"
	"slices"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"
)

const (
	// minRate, in bytes a second, is too low for clients to notice. A small backlog thus ends early.
	minRate = 8 << 20
	// pollInterval is how soon a waiting job notices that it is urgent, or that others have raised the rate.
	pollInterval = 250 * time.Millisecond
)

// Window returns the part of a job's interval over which it spreads its starts. The rest is for the last
// uploads to finish.
func Window(interval time.Duration) time.Duration { return interval / 4 * 3 }

// Pacer is shared by the jobs that upload from one broker.
type Pacer struct {
	turn semaphore.Semaphore // held by the one waiter that follows the rate, which takes a pass over all jobs
	mu   struct {
		sync.Mutex
		jobs []*Job
		last backlog // the latest upload, since its start
	}
}

// backlog is bytes to upload between two times.
type backlog struct {
	bytes           int64
	since, deadline time.Time
}

// rate returns the bytes a second that are needed from a time on. It is 0 for what is overdue, and so waits no more.
func (b backlog) rate(from time.Time) float64 {
	left := min(b.deadline.Sub(from), b.deadline.Sub(b.since))
	if left <= 0 {
		return 0
	}
	return float64(b.bytes) / left.Seconds()
}

// New returns a Pacer without jobs.
func New() *Pacer { return &Pacer{turn: semaphore.New(1)} }

// Job is the uploads of one partition. One goroutine at a time may use it.
type Job struct {
	pacer   *Pacer
	urgent  func() bool
	backlog backlog // its bytes change under Pacer.mu
}

// Add returns a job that should have started all of its bytes by a deadline. It is not delayed while urgent
// returns true. The caller must close it.
func (p *Pacer) Add(bytes int64, deadline time.Time, urgent func() bool) *Job {
	j := &Job{pacer: p, urgent: urgent, backlog: backlog{bytes, time.Now(), deadline}}

	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.jobs = append(p.mu.jobs, j)
	return j
}

// Close withdraws what is left of the backlog. It may be repeated.
func (j *Job) Close() {
	p := j.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.jobs = slices.DeleteFunc(p.mu.jobs, func(other *Job) bool { return other == j })
}

// SetBacklog corrects the bytes that have yet to start.
func (j *Job) SetBacklog(bytes int64) {
	j.pacer.mu.Lock()
	defer j.pacer.mu.Unlock()
	j.backlog.bytes = bytes
}

// Paced reports whether the job's uploads may still have to wait.
func (j *Job) Paced() bool { return time.Now().Before(j.backlog.deadline) && !j.urgent() }

// Rate returns the bytes a second that the job needs to meet its deadline.
func (j *Job) Rate() float64 { return j.backlog.rate(time.Now()) }

// Wait returns when an upload of so many bytes may start, or ctx has ended. It takes them off the backlog.
func (j *Job) Wait(ctx context.Context, bytes int64) {
	if j.awaitTurn(ctx) {
		defer j.pacer.turn.Release()
		j.awaitRate(ctx)
	}

	p := j.pacer
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.last = backlog{bytes, time.Now(), j.backlog.deadline}
	j.backlog.bytes = max(j.backlog.bytes-bytes, 0)
}

// awaitTurn reports whether it has taken the turn. Otherwise the job need not wait any more.
func (j *Job) awaitTurn(ctx context.Context) bool {
	for j.Paced() && ctx.Err() == nil {
		poll, cancel := context.WithTimeout(ctx, j.untilNextPoll())
		err := j.pacer.turn.Acquire(poll)
		cancel()
		if err == nil {
			return true
		}
	}
	return false
}

func (j *Job) awaitRate(ctx context.Context) {
	for j.Paced() {
		delay := time.Until(j.pacer.nextStart())
		if delay <= 0 || !pacing.Sleep(ctx, min(delay, j.untilNextPoll())) {
			return
		}
	}
}

func (j *Job) untilNextPoll() time.Duration { return min(pollInterval, time.Until(j.backlog.deadline)) }

// nextStart returns when the latest upload is paid for.
func (p *Pacer) nextStart() time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()

	last := p.mu.last
	rate := last.rate(last.since)
	for _, j := range p.mu.jobs {
		rate += j.backlog.rate(last.since)
	}

	seconds := float64(last.bytes) / max(rate, minRate)
	return last.since.Add(time.Duration(seconds * float64(time.Second)))
}
