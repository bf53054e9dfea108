package console

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/internal/operation/records"
)

// groupSink is a printer that tells a ledger where in the output each record ends. The reading
// goroutine owns it, but any goroutine may call observe.
type groupSink struct {
	*printer
	output  *groupOutput
	ledger  *ledger
	portion portion

	// rejection is why a record was not printed, and rejectedAt its offset. The query ends there.
	rejection  error
	rejectedAt int64
}

func newGroupSink(p *printer, l *ledger) *groupSink {
	output := newGroupOutput(p.c)
	p.out.Reset(output)
	return &groupSink{printer: p, output: output, ledger: l}
}

// begin prepares for a query. It waits for the bytes that an earlier one has left behind, so that
// they do not pile up with each rebalance.
func (s *groupSink) begin(ctx context.Context) {
	s.rejection = nil
	s.output.ctx = ctx
	s.output.flush()
}

// Record implements records.Sink.
func (s *groupSink) Record(r records.Record) error {
	switch cause := records.RegistryError(r.DecodedValue); {
	case s.rejection != nil:
		return s.rejection
	case s.isFull():
		s.rejection = errEnough
	case s.awaitRoom() != nil: // canceled, which may also have cut the decoding short
		s.rejection = s.output.ctx.Err()
	case cause != nil && !s.c.Args.Has("raw"):
		// Once it is committed, the group would never get the decoded form. Unwrapped: no broker has failed.
		s.rejection = fmt.Errorf("the group stays at offset %d of %s-%d, whose schema is unavailable (--raw needs none): %v",
			r.Offset, r.Topic, r.Partition, cause)
	default:
		// After the last record the query goes on to the next one, past any transaction marker between them.
		if err := s.printer.Record(r); !errors.Is(err, errEnough) {
			s.rejection = err
		}
	}

	s.rejectedAt = r.Offset
	if s.rejection == nil {
		s.mark(r.Partition, r.Offset+1)
	}
	return s.rejection
}

// awaitRoom waits until one more record may be printed. It fails only if the reading is canceled.
func (s *groupSink) awaitRoom() error {
	if !s.output.isMeasured {
		return s.output.ctx.Err()
	}

	if s.portion.room == 0 {
		_ = s.out.Flush() // a failure cancels the command
		if err := s.output.awaitTaken(); err != nil {
			return err
		}

		now := time.Now()
		s.portion.begin(now)
		s.ledger.notePortion(now, s.portion.room)
	}

	s.portion.addRecord()
	return s.output.ctx.Err()
}

// passed is the query's Passed.
func (s *groupSink) passed(partition int32, next int64, atEnd bool) error {
	// The next record may come much later, when the reader has another pace.
	s.portion.end()

	if err := s.out.Flush(); err != nil {
		return err
	}
	if s.rejection != nil {
		next = s.rejectedAt
	}

	// Observing here too keeps the marks few while the command's goroutine waits for a commit.
	s.mark(partition, next)
	s.observe()

	if atEnd && s.isFull() {
		return errEnough
	}
	return nil
}

func (s *groupSink) mark(partition int32, next int64) {
	s.ledger.print(partition, next, s.output.sent.Load()+int64(s.out.Buffered()))
}

// observe tells the ledger how far the reader has come.
func (s *groupSink) observe() {
	taken := s.output.taken()
	s.ledger.observe(time.Now(), s.output.sent.Load(), taken)
}
