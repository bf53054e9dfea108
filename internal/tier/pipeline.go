package tier

import (
	"context"

	"barnabas/internal/sys/semaphore"
	"barnabas/internal/sys/wakeup"
)

// pipeline transfers consecutive segments concurrently, and finishes them in order. The first failure in
// that order cancels the later ones (invariant 9). The goroutine that creates it owns it, and must call wait.
type pipeline struct {
	ctx    context.Context
	cancel context.CancelFunc
	slots  semaphore.Semaphore // held during a transfer; other partitions may share it
	window semaphore.Semaphore // held until a segment is finished
	last   chan struct{}       // closed when all segments so far are finished
	err    error               // belongs to the oldest unfinished segment

	interrupted error // why reserve failed
}

func newPipeline(ctx context.Context, slots semaphore.Semaphore, window int) *pipeline {
	p := &pipeline{slots: slots, window: semaphore.New(window), last: make(chan struct{})}
	p.ctx, p.cancel = context.WithCancel(ctx)
	close(p.last)
	return p
}

// reserve waits until another segment may begin. If it returns true, the caller must call start or skip.
func (p *pipeline) reserve() bool {
	p.interrupted = p.window.Acquire(p.ctx)
	if p.interrupted == nil {
		p.interrupted = p.slots.Acquire(p.ctx)
	}
	return p.interrupted == nil
}

// start runs transfer at once. It runs finish if that and all earlier segments have succeeded.
func (p *pipeline) start(transfer, finish func() error) {
	previous := p.last
	done := make(chan struct{})
	p.last = done

	go func() {
		defer close(done)
		defer p.window.Release()

		err := transfer()
		p.slots.Release()

		<-previous
		if p.err != nil {
			return
		}
		if err == nil {
			err = finish()
		}
		if err != nil {
			p.err = err
			p.cancel()
		}
	}()
}

// skip returns a reservation that the caller does not need after all.
func (p *pipeline) skip() {
	p.slots.Release()
	p.window.Release()
}

// awaitWhileBusy waits for a signal, and returns false if all segments so far are finished first.
func (p *pipeline) awaitWhileBusy(signal wakeup.Signal) bool {
	select {
	case <-p.last:
		return false
	case <-signal:
		return true
	}
}

// wait ends the pipeline once its goroutines have, and returns the first failure.
func (p *pipeline) wait() error {
	<-p.last
	p.cancel()

	if p.err != nil {
		return p.err
	}
	return p.interrupted
}
