package client

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Transactional makes a producer write in transactions, between Begin and Commit or
// Abort (KIP-98, since 0.11). id identifies the producer across restarts. A
// transaction that lasts longer than timeout is aborted (transactional.id,
// transaction.timeout.ms). It implies Idempotent.
func Transactional(id string, timeout time.Duration) ProducerOption {
	return producerOption(func(c *producerConfig) { c.transactionalID, c.transactionTimeout, c.idempotent = id, timeout, true })
}

func (c *producerConfig) transactionOptions() []kgo.Opt {
	if c.transactionalID == "" {
		return nil
	}
	return []kgo.Opt{kgo.TransactionalID(c.transactionalID), kgo.TransactionTimeout(c.transactionTimeout)}
}

// Begin begins a transaction. Records can be sent only after it.
func (p *Producer) Begin() error {
	if err := p.kafka.BeginTransaction(); err != nil {
		return translateError(err)
	}
	p.failure.Store(nil)
	return nil
}

// noteFailure keeps Commit from succeeding: kgo would commit the other records.
func (p *Producer) noteFailure(err error) {
	if err != nil {
		p.failure.CompareAndSwap(nil, new(translateError(err)))
	}
}

// Commit flushes the queue and commits the transaction. If the transaction was aborted, or
// any call or callback got an error for one of its records, Commit returns that error and the
// caller must call Abort.
func (p *Producer) Commit(ctx context.Context) error {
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
	if err := p.kafka.Flush(ctx); err != nil {
		return err
	}
	return translateError(p.kafka.EndTransaction(ctx, kgo.TryCommit))
}

// Abort discards the queued records and aborts the transaction, whose records
// read_committed consumers never see. Flush and Close no longer return their failures.
func (p *Producer) Abort(ctx context.Context) error {
	if err := p.topics.drained(ctx); err != nil {
		return err
	}
	for _, s := range p.senders {
		if err := s.batches.AbortBufferedRecords(ctx); err != nil {
			return translateError(err)
		}
	}
	if err := p.flush(ctx); err != nil {
		return err
	}
	p.unreported.take()
	return translateError(p.kafka.EndTransaction(ctx, kgo.TryAbort))
}
