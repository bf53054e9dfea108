package records

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrPieceFull is what a sink returns for the last record that it wants in a piece.
var ErrPieceFull = errors.New("the piece is full")

// Plan is the offsets that a query has yet to read. Its ends are fixed, so that the pieces together
// have the records that [Query.Run] would have sent when the plan was made.
type Plan struct {
	TopicID kadm.TopicID
	Spans   []Span // in the order of reading
	// Incomplete is set if the query lacks records that no span has either. The sink has been warned.
	Incomplete bool
	// FieldWarnings is [Search.FieldWarnings] for the last piece alone.
	FieldWarnings []string
}

// Plan finds the offsets of a query without Offsets, Last, Follow and Resume. The sink gets only warnings.
func (q Query) Plan(ctx context.Context, client *kgo.Client, sink Sink) (Plan, error) {
	r := newRun(q, client, sink)
	logs, err := r.awaitLogs(ctx)
	if err != nil {
		return Plan{}, err
	}

	plan := Plan{TopicID: r.topicID, Spans: r.spans(logs)}
	plan.Incomplete = r.lacksUnstable
	if err := unavailable(logs); err != nil {
		if !isTransient(err) {
			return Plan{}, err
		}
		plan.Incomplete = true
		r.warnOnce("Some partitions are left out: %v", err)
	}

	r.probeSkipped(ctx, logs)
	return plan, nil
}

// RunPiece sends the next records of a plan, until the sink returns ErrPieceFull or the deadline has
// passed. It removes from the plan what it has read, also if it then fails.
func (q Query) RunPiece(ctx context.Context, client *kgo.Client, plan *Plan, deadline time.Time, sink Sink) error {
	r := newRun(q, client, sink)
	r.topicID = plan.TopicID
	r.search.Deadline = deadline
	if _, err := r.describe(ctx); err != nil {
		return err
	}

	err := r.sendPiece(ctx, plan)
	r.warnOfFilter()
	plan.FieldWarnings = r.search.FieldWarnings()
	unsearched := r.unsearched()
	if unsearched != nil {
		r.warnOnce("Matches may be missing, because %v.", unsearched)
	}
	plan.Incomplete = plan.Incomplete || r.lacksDeleted || unsearched != nil
	return err
}

func (r *run) sendPiece(ctx context.Context, plan *Plan) error {
	for len(plan.Spans) > 0 {
		span := &plan.Spans[0]
		var sinkErr error
		var last int64
		err := r.search.Forward(ctx, span, func(record Record) bool {
			last = record.Offset
			sinkErr = r.sink.Record(record)
			return sinkErr == nil
		})

		if sinkErr != nil && !errors.Is(sinkErr, ErrPieceFull) {
			span.From = last // the sink has not taken that record
			return sinkErr
		}
		if span.From >= span.To {
			plan.Spans = plan.Spans[1:]
		}
		if err != nil || sinkErr != nil || r.search.expired() {
			return err
		}
	}
	return nil
}
