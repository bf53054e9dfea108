package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"barnabas/client"
	"barnabas/internal/config/delivery"
	"barnabas/internal/operation/records"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kerr"
)

// sendResult is what became of one record.
type sendResult struct {
	lines numberRange // several only for a row of CSV
	err   error
	alone bool // no other record shared its batch
	size  int  // set if it was alone
}

// sendResults collects the results of a run. The first failure ends the reading of the input, so
// the producer's queue bounds the number of failures.
type sendResults struct {
	stop           context.CancelFunc // ends the reading
	unacknowledged bool               // with acks=0, success only means that a record was sent
	unordered      bool               // a broker may store the batch that follows a rejected one
	stored         atomic.Int64

	mu struct {
		sync.Mutex
		first             sendResult // the failure that stopped the run
		rejected, unknown []numberRange
		lines             []int64 // of all failures, in the order of their callbacks
	}
}

func (r *sendResults) readGuarantees(props map[string]string) {
	get := func(name string) string { return strings.ToLower(strings.TrimSpace(props[name])) }
	inFlight, _ := strconv.Atoi(get("max.in.flight.requests.per.connection")) // the client rejects a bad one
	r.unacknowledged = get("acks") == "0"
	r.unordered = inFlight > 1 && get("enable.idempotence") != "true"
}

func (r *sendResults) add(result sendResult) {
	if result.err == nil {
		r.stored.Add(1)
		return
	}
	r.keepFirst(result)
	r.stop()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.lines = append(r.mu.lines, result.lines.first)
	if records.IsRejection(result.err, r.stored.Load()) && (result.alone || !r.unordered) {
		r.mu.rejected = append(r.mu.rejected, result.lines)
	} else {
		r.mu.unknown = append(r.mu.unknown, result.lines)
	}
}

func (r *sendResults) keepFirst(failure sendResult) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.mu.first.err == nil {
		r.mu.first = failure
	}
}

func (r *sendResults) failures() (first sendResult, rejected, unknown lineSet) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.first, unite(r.mu.rejected), unite(r.mu.unknown)
}

// lineInFirstBatch returns the line of a record in the batch that failed first. The callbacks of a batch run
// together and in order. With several partitions, its lines are not consecutive.
func (r *sendResults) lineInFirstBatch(index int) (line int64, found bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if index < 0 || index >= len(r.mu.lines) {
		return 0, false
	}
	return r.mu.lines[index], true
}

// report says how far a run got, unless it stored everything, and returns the command's error.
// inputErr is what ended the reading.
func (s *sender) report(inputErr error) error {
	c := s.c
	first, _, unknown := s.results.failures()
	if s.topic == wire.SchemasTopic && errors.Is(errors.Join(inputErr, first.err), kerr.PolicyViolation) {
		// The Kafka client drops the broker's message.
		fmt.Fprintln(c.Err, wire.SchemasGuardReason("writing to it needs ClusterAction on the cluster, and no mirror may be filling it"))
	}

	if c.Script { // each failure has been printed
		if first.err != nil && inputErr == nil {
			c.Hint(first.err)
			if reason, found := s.reasons.Of(first.err); found {
				fmt.Fprintln(c.Err, "The first rejection:", reason)
			}
			return cli.ErrReported
		}
		return inputErr
	}

	err := cmp.Or(s.explain(first), inputErr, c.Context.Err())
	if err == nil {
		return nil
	}

	count := int(s.results.stored.Load())
	c.Notef("Stopped after producing %s.", cli.Counted(count, "record"))
	document := map[string]any{"error": cli.ErrorText(err), "topic": s.topic, "produced": count}
	switch {
	case c.Args.Has("file") && len(unknown) > 0:
		c.Notef("It is unknown whether the record is stored.")
	case c.Args.Has("file"):
	case c.Keyboard != nil && first.err == nil: // every line that was entered is stored
	default:
		s.reportLines(document)
	}

	if c.JSON {
		_ = c.PrintJSON(document) // the command fails anyway
	}
	if errors.Is(err, context.Canceled) {
		return cli.ErrReported
	}
	return c.Fail(err)
}

// reportLines prints which lines are stored, and adds that to the JSON document.
func (s *sender) reportLines(document map[string]any) {
	_, rejected, unknown := s.results.failures()
	handled := s.selected.without(lineSet{{s.handled + 1, openEnd}})
	if s.results.unacknowledged {
		unknown = handled.without(rejected)
	}
	stored := handled.without(rejected).without(unknown)
	remaining := rejected
	if !s.complete {
		remaining = unite(slices.Concat(rejected, s.selected.without(handled)))
	}
	document["storedLines"] = stored.String()
	document["unknownLines"] = unknown.String()
	document["remainingLines"] = remaining.String()

	s.c.Notef("Stored lines: %s", cmp.Or(stored.String(), "none"))
	if len(unknown) > 0 {
		s.c.Notef("Unknown lines: %s", unknown)
		s.c.Notef("No broker confirmed or rejected those. Look for them in the topic: sending them again may store them twice.")
	}
	if len(remaining) > 0 && len(stored)+len(unknown) > 0 {
		others := "The other lines"
		if s.c.Args.Has("lines") { // an earlier run may have stored the rest
			others = "The other selected lines"
		}
		s.c.Notef("%s are not stored. To send them, give the same input and --lines %s", others, remaining)
	}
}

// explain returns the error for the failure that stopped the run, or nil if there is none.
func (s *sender) explain(failure sendResult) error {
	reason, hasReason := s.reasons.Of(failure.err)
	named, isNamed := s.results.lineInFirstBatch(reason.Index)
	var subject string
	switch {
	case s.c.Args.Has("file"):
		subject = "The record"
	case failure.alone:
		subject = fmt.Sprintf("Line %d", failure.lines.first)
	case hasReason && isNamed:
		subject = fmt.Sprintf("Line %d", named)
	default:
		subject = fmt.Sprintf("The batch that begins with line %d", failure.lines.first)
	}

	limit := "max.message.bytes"
	if s.to.maxMessageBytes > 0 {
		limit += "=" + strconv.Itoa(s.to.maxMessageBytes)
	}
	switch err := failure.err; {
	case err == nil:
		return nil
	case hasReason:
		return cli.Wrapf(err, "%s failed: %s", subject, reason.Message)
	case errors.Is(err, kerr.UnknownTopicOrPartition) && s.to.missing:
		return cli.Errorf("Topic %s does not exist, and producing has not created it. To create it:\n  %s",
			s.topic, s.c.Suggest("topics", "create", "--topic", s.topic))
	case errors.Is(err, kerr.MessageTooLarge) && failure.alone:
		return cli.Errorf("%s has %d bytes, which with a batch's header is too large for %s of topic %s.", subject, failure.size, limit, s.topic)
	case errors.Is(err, kerr.MessageTooLarge):
		return cli.Errorf("%s is too large for %s of topic %s. Set batch.size below that in --command-config.", subject, limit, s.topic)
	case errors.Is(err, kerr.InvalidRecord):
		return cli.Wrapf(err, "%s failed: %s On a compacted topic, each record needs a key.", subject, cli.ErrorText(err))
	case errors.Is(err, delivery.ErrUnacknowledged): // only the leader knows why it asks for retries, as for an unusable schema
		return cli.Wrapf(err, "%s failed: %s. To find the cause:\n  %s", subject, err, s.c.Suggest("why", "--topic", s.topic))
	case errors.Is(err, context.Canceled), errors.Is(err, client.ErrClosed):
		return cli.Errorf("No broker acknowledged a record for %v after the signal.", cli.ShutdownTimeout)
	default:
		return cli.Wrapf(err, "%s failed: %s", subject, cli.ErrorText(err))
	}
}
