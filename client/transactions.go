package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrCommitted is returned by Abort if the transaction was committed, although no Commit has
// returned nil for it. Do not send its records again.
var ErrCommitted = errors.New("client: the transaction was committed before it could be aborted")

var (
	errAborted = errors.New("client: the transaction was aborted")
	errEnding  = errors.New("client: the transaction is ending and takes no more records")
)

// Transactional makes a producer write in transactions, between Begin and Commit or
// Abort (KIP-98, since 0.11). id identifies the producer across restarts. A
// transaction that lasts longer than timeout is aborted (transactional.id,
// transaction.timeout.ms). It implies Idempotent.
func Transactional(id string, timeout time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.transactionalID, c.transactionTimeout, c.idempotent = id, timeout, true })
}

// transaction is the state of one transaction, which lasts until the next Begin (invariant 7).
// kgo forgets an end that has failed, and then reports success for a further one.
type transaction struct {
	// inDoubt means that kgo takes nothing but the commit again, because the coordinator has not
	// responded to it. It belongs to the running ending.
	inDoubt bool
	// committedLate is set if Abort has repeated such a commit, and it has succeeded.
	committedLate atomic.Bool

	mu struct {
		sync.Mutex
		commit    *ending // nil until Commit asks the coordinator, which it does once
		abort     *ending // the latest attempt, which follows commit; nil before Abort
		confirmed bool    // Commit has returned nil
	}
}

func (t *transaction) endings() (commit, abort *ending) {
	if t == nil {
		return nil, nil
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return t.mu.commit, t.mu.abort
}

// hasResultToReport is false before a transaction's end, and once Commit has returned nil. A record
// that is sent after that belongs to no transaction, and fails a further Commit.
func (t *transaction) hasResultToReport() bool {
	if t == nil {
		return false
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	ending := t.mu.commit != nil || t.mu.abort != nil
	return ending && !t.mu.confirmed
}

// wait returns when neither a commit nor an abort is running, or when ctx ends.
func (t *transaction) wait(ctx context.Context) {
	commit, abort := t.endings()
	if commit.wait(ctx) {
		abort.wait(ctx)
	}
}

// Begin begins a transaction. Records can be sent only after it. If a commit or an abort has
// outlasted its caller's context, Begin waits for it first.
func (p *Producer) Begin() error {
	if err := p.settle(p.transaction.Load()); err != nil {
		return err
	}
	if err := p.kafka.BeginTransaction(); err != nil {
		return translateError(err)
	}

	p.failure.Store(nil)
	p.transaction.Store(new(transaction))
	return nil
}

// settle completes the end of the previous transaction, if the program has asked for one.
func (p *Producer) settle(t *transaction) error {
	if _, abort := t.endings(); abort != nil {
		p.startAbort(t) // repeats one that has failed, since nobody checks the error of a deferred Abort
	}
	t.wait(context.Background())

	switch commit, abort := t.endings(); {
	case abort.failed():
		return fmt.Errorf("client: abort the previous transaction: %w", abort.err)
	case abort == nil && commit.failed():
		return fmt.Errorf("client: call Abort after a commit that has failed: %w", commit.err)
	}
	return nil
}

// noteFailure keeps Commit from succeeding: kgo would commit the other records.
func (p *Producer) noteFailure(err error) {
	if err != nil {
		p.failure.CompareAndSwap(nil, new(translateError(err)))
	}
}

// Commit flushes the queue and commits the transaction. It fails if the transaction was aborted, or
// if any call or callback got an error for one of its records. After an error, call Commit again or Abort.
//
// Once the queue is flushed, the commit goes on even if ctx ends. It is retried for the transaction's
// timeout, or until Close, and each later call waits for that same result. The error wraps
// ErrOutcomeUnknown if the transaction may be committed nonetheless.
func (p *Producer) Commit(ctx context.Context) error {
	t := p.transaction.Load()
	if !t.hasResultToReport() {
		if err := p.flushTransaction(ctx); err != nil || t == nil {
			return err
		}
	}

	commit := p.startCommit(t)
	switch {
	case commit == nil:
		return errAborted
	case !commit.wait(ctx):
		return unconfirmedCommit(ctx.Err())
	case commit.err != nil && !t.committedLate.Load():
		return commit.err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	t.mu.confirmed = true
	return nil
}

// flushTransaction returns nil once every record of the transaction is acknowledged.
func (p *Producer) flushTransaction(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if err := p.flush(ctx); err != nil {
		return err
	}

	// Callbacks may have sent further records, whose results count too.
	if p.failure.Load() == nil {
		if err := p.sendUntil(ctx, p.pending.barrier()); err != nil {
			return err
		}
	}
	if err := p.failure.Load(); err != nil {
		return fmt.Errorf("a record of the transaction failed: %w", *err)
	}
	return p.kafka.Flush(ctx)
}

// startCommit returns the transaction's one commit, or nil if Abort came first.
func (p *Producer) startCommit(t *transaction) *ending {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.commit == nil && t.mu.abort == nil {
		t.mu.commit = p.startEnding(nil, func(ctx context.Context) error { return p.tryCommit(ctx, t) })
	}
	return t.mu.commit
}

// Abort discards the queued records and aborts the transaction, whose records
// read_committed consumers never see. Flush and Close no longer return their failures.
// The abort goes on even if ctx has ended, and the next Begin waits for it.
//
// After a Commit that returned an error, Abort waits for the result of that commit. If the coordinator
// has not responded to it, Abort repeats the commit, since an abort could not tell what became of it. It
// returns ErrCommitted if the commit succeeded, and ErrOutcomeUnknown if that is unknown. Begin may
// follow either. Abort returns nil without a transaction, and after Commit has returned nil.
func (p *Producer) Abort(ctx context.Context) error {
	t := p.transaction.Load()
	if t == nil {
		if isClosed(p.pending.barrier()) && ctx.Err() != nil {
			return nil
		}
		if err := p.discardQueue(ctx); err != nil {
			return err
		}
		return p.callbacks.wait(ctx)
	}

	commit, abort := p.startAbort(t)
	if abort == nil {
		p.unreported.take()
		return nil
	}

	finished := abort.wait(ctx)
	if commit != nil {
		switch {
		case !commit.wait(ctx):
			return unconfirmedCommit(ctx.Err())
		case commit.err == nil, t.committedLate.Load():
			return ErrCommitted
		case errors.Is(commit.err, ErrOutcomeUnknown):
			return commit.err
		}
	}

	switch {
	case !finished:
		return ctx.Err()
	case abort.err != nil:
		return abort.err
	}
	return p.callbacks.wait(ctx)
}

// startAbort begins an abort, unless one is running or has succeeded. It returns no abort once Commit has returned nil.
func (p *Producer) startAbort(t *transaction) (commit, abort *ending) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.mu.confirmed {
		return t.mu.commit, nil
	}

	if t.mu.abort == nil || t.mu.abort.failed() {
		t.mu.abort = p.startEnding(t.mu.commit, func(ctx context.Context) error { return p.tryAbort(ctx, t) })
	}
	return t.mu.commit, t.mu.abort
}

// tryAbort also makes kgo ready for a new transaction after a commit that has failed.
func (p *Producer) tryAbort(ctx context.Context, t *transaction) error {
	if err := p.discardQueue(ctx); err != nil {
		return err
	}

	if t.inDoubt {
		err := p.kafka.EndTransaction(ctx, kgo.TryCommit)
		t.inDoubt = err != nil && !isRejection(err)
		t.committedLate.Store(err == nil)
		if err == nil || t.inDoubt {
			return translateError(err)
		}
	}
	return translateError(p.kafka.EndTransaction(ctx, kgo.TryAbort))
}

// discardQueue does not wait for callbacks, since one of them may be waiting in Abort.
func (p *Producer) discardQueue(ctx context.Context) error {
	if err := p.topics.drained(ctx); err != nil {
		return err
	}
	for _, s := range p.senders {
		if err := s.batches.AbortBufferedRecords(ctx); err != nil {
			return translateError(err)
		}
	}
	if err := p.sendUntil(ctx, p.pending.barrier()); err != nil {
		return err
	}

	p.unreported.take()
	return nil
}
