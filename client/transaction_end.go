package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// endingGrace is how long Close lets a commit or an abort go on.
const endingGrace = 5 * time.Second

// ending is a commit or an abort. It has a goroutine of its own, so that no caller's context
// interrupts it. Producer.Close ends that goroutine and waits for it.
type ending struct {
	done chan struct{}
	err  error // set before done is closed
}

// wait reports whether e is nil or has finished by the time that ctx ends.
func (e *ending) wait(ctx context.Context) bool {
	if e == nil {
		return true
	}

	select {
	case <-e.done:
	case <-ctx.Done():
	}
	return isClosed(e.done)
}

func (e *ending) failed() bool { return e != nil && isClosed(e.done) && e.err != nil }

// startEnding runs end after previous, which may be nil.
func (p *Producer) startEnding(previous *ending, end func(context.Context) error) *ending {
	e := &ending{done: make(chan struct{})}
	p.config.endings.running.Add(1)
	go func() {
		defer close(e.done)
		defer p.config.endings.running.Add(-1)

		previous.wait(context.Background())
		if p.ctx.Err() != nil {
			e.err = ErrClosed
			return
		}

		// The last retry begins within the transaction's timeout, and may then take its time.
		timeout := p.kafka.OptValue(kgo.TransactionTimeout).(time.Duration)
		ctx, cancel := context.WithTimeout(p.ctx, timeout+p.config.timeout)

		// kgo keeps a silent coordinator until the list of brokers lacks it.
		var probing sync.WaitGroup
		probing.Go(func() {
			for pacing.Sleep(ctx, stallTime) {
				p.probe.start(p.ctx, 0)
			}
		})

		e.err = end(ctx)
		cancel()
		probing.Wait()
	}()
	return e
}

func (p *Producer) tryCommit(ctx context.Context, t *transaction) error {
	requests := &p.config.endings.requests
	requests.Store(0)
	err := p.kafka.EndTransaction(ctx, kgo.TryCommit)
	if err == nil {
		return nil
	}
	if p.ctx.Err() != nil {
		return unconfirmedCommit(ErrClosed)
	}

	// The rejection of a retry proves nothing: the producer may have been fenced after its first request succeeded.
	t.inDoubt = !isRejection(err)
	if !t.inDoubt && requests.Load() <= 1 {
		return err
	}
	return unconfirmedCommit(err)
}

// isRejection reports whether the error of EndTransaction is the coordinator's final response, by kgo's rule.
func isRejection(err error) bool {
	code, hasCode := errors.AsType[*kerr.Error](err)
	return hasCode && !code.Retriable && code != kerr.UnknownServerError && code != kerr.ConcurrentTransactions
}

func unconfirmedCommit(cause error) error {
	return fmt.Errorf("%w, and the transaction may be committed: %w", ErrOutcomeUnknown, cause)
}
