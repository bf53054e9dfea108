package client

import (
	"context"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Process calls handle for each record, one at a time, and so processes each at least once: a
// record counts as consumed only when handle has returned nil. Process returns the first error of
// handle, or one that Next would return.
//
// If handle fails or panics, its record stays first in the stream. The next call of Process gets
// it again, and so does the partition's next owner.
//
// A rebalance or Close waits for a running handler for half the session timeout, and at most
// five seconds. It then releases the partition without committing that record.
func (s *Stream) Process(ctx context.Context, handle func(context.Context, Message) error) error {
	for {
		if err := s.processOne(ctx, handle); err != nil {
			return err
		}
	}
}

func (s *Stream) processOne(ctx context.Context, handle func(context.Context, Message) error) error {
	r, err := s.take(ctx, true)
	if r == nil && err == nil {
		r, err = s.await(ctx, true)
	}
	if err != nil {
		return err
	}
	handled := false
	defer func() { s.finish(r, handled) }() // also after a panic
	var m Message
	m.fill(r)
	err = handle(ctx, m)
	handled = err == nil
	return err
}

// finish ends the hold on r, and consumes it if it was handled.
func (s *Stream) finish(r *kgo.Record, handled bool) {
	s.mu.Lock()
	o := s.mu.handling
	s.mu.handling = nil
	drained := false
	switch {
	case !handled:
	case o.revoked || s.mu.closed: // r has left the queue
		o.next = r.Offset + 1
	default:
		drained = s.advanceLocked(r)
	}
	if s.mu.returned != nil {
		close(s.mu.returned)
		s.mu.returned = nil
	}
	s.mu.Unlock()
	s.signal()
	if handled {
		r.Recycle() // see slabs
	}
	if drained {
		s.onDrained()
	}
}

// handlerOf returns a channel that is closed when the handler of a record of o returns, or nil
// if none is running.
func (s *Stream) handlerOf(o *ownedPartition) <-chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.handling != o {
		return nil
	}
	if s.mu.returned == nil {
		s.mu.returned = make(chan struct{})
	}
	return s.mu.returned
}
