package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/schema"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// pollInterval is the pause before a retry, and between two looks at a followed topic.
	pollInterval = 200 * time.Millisecond
	// useInterval is the pause between the fetches that only show a use, and useTimeout limits each.
	useInterval = 10 * time.Second
	useTimeout  = 2 * time.Second
)

// Query selects records of a topic, up to its ends at the time that the query begins. With
// CommittedOnly those are the last stable offsets.
type Query struct {
	Topic      string
	Partitions []int32 // nil is all
	// Offsets, if set, needs a query of one partition. With Follow the range must be open.
	Offsets *OffsetRange
	Selection
	// Last, if set, takes that many records from the end of each partition, and keeps that many of the
	// newest among them. It merges the partitions by time. Otherwise one partition follows another.
	Last *int
	// Follow goes on with new records until the context ends or Until has passed.
	Follow bool
	// Patience is how long a partition may be unavailable. Once it follows, the query waits without limit.
	Patience time.Duration
	// Turn is that of [Reader].
	Turn semaphore.Semaphore
	// ShowsUse makes the query fetch even if there is nothing to read, since brokers count only a fetch as a use of the topic.
	ShowsUse bool

	// Resume has the offsets at which some partitions go on. It excludes Offsets, Last and Since.
	Resume map[int32]int64
	// Passed, if set, learns where each other partition starts, and after each fetch how far its partition
	// has been read. That includes offsets without a record, and a record that the sink has failed on.
	// An error ends the query.
	Passed func(partition int32, next int64, atEnd bool) error
}

// Sink receives the results of a query.
type Sink interface {
	// Record must copy what it keeps. An error ends the query.
	Record(Record) error
	// Progress follows each fetch, with the offsets read so far. total is 0 while the query follows.
	Progress(read, total int64)
	// Warning names records that the result lacks, or a wait.
	Warning(message string)
}

// run is the state of one query.
type run struct {
	Query
	client *kgo.Client
	search Search
	sink   Sink

	topicID     kadm.TopicID
	leaders     map[int32]int32
	next        map[int32]int64 // where following resumes
	read, total int64
	warned      map[string]bool
	fetchedAt   time.Time // zero before the first fetch

	lacksTimestamps bool // the sink has been warned of a record without one
	lacksDeleted    bool // the sink has been warned of records that were deleted before they were read
	lacksUnstable   bool // the sink has been warned of records that an open transaction holds back
}

func newRun(q Query, client *kgo.Client, sink Sink) *run {
	r := &run{
		Query: q, client: client, sink: sink,
		leaders: map[int32]int32{}, next: map[int32]int64{}, warned: map[string]bool{},
	}
	r.search = Search{Selection: q.Selection, Fetch: r.fetch}
	return r
}

// Run sends the selected records to sink. The client needs [ClientOptions]. If some partitions
// are unavailable, it sends the records of the others before it fails.
func (q Query) Run(ctx context.Context, client *kgo.Client, sink Sink) error {
	r := newRun(q, client, sink)
	logs, err := r.awaitLogs(ctx)
	if err != nil {
		return err
	}
	if q.Offsets != nil {
		if err := r.narrow(logs); err != nil {
			return err
		}
	}
	if err := r.resume(logs); err != nil {
		return err
	}

	spans := r.spans(logs)
	if q.Last != nil {
		err = r.sendLast(ctx, spans)
	} else {
		err = r.sendAll(ctx, spans)
	}
	if err == nil {
		r.probeSkipped(ctx, logs)
		r.showUse(ctx, logs)
	}

	r.warnOfFilter()
	for _, warning := range r.search.FieldWarnings() {
		r.warnOnce("%s", warning)
	}

	err = cmp.Or(err, unavailable(logs), r.unsearched())
	if err != nil || !q.Follow {
		return err
	}
	return r.follow(ctx)
}

// resume moves the starts of the logs to the offsets of Resume.
func (r *run) resume(logs []partitionLog) error {
	for i, l := range logs {
		at, resumes := r.Resume[l.Partition]
		switch {
		case l.err != nil:
		case resumes && at > l.highWatermark:
			return fmt.Errorf("%w: %s-%d ends at %d, before %d", ErrBeyondEnd, l.Topic, l.Partition, l.highWatermark, at)
		case resumes:
			logs[i].From = at
			logs[i].To = max(l.To, at) // it may lie within an open transaction
		case r.Passed != nil:
			if err := r.Passed(l.Partition, l.From, false); err != nil {
				return err
			}
		}
	}
	return nil
}

// spans returns what there is to read at the start of the query.
func (r *run) spans(logs []partitionLog) (spans []Span) {
	var hidden int64
	for _, l := range logs {
		if l.err != nil {
			continue
		}
		spans = append(spans, l.Span)
		r.next[l.Partition] = l.To
		r.total += l.To - l.From
		hidden += max(0, l.highWatermark-l.To)
	}
	if hidden > 0 {
		r.lacksUnstable = true
		r.warnOnce("An open transaction holds back the last %d offsets of %s.", hidden, r.Topic)
	}
	return spans
}

func (r *run) sendAll(ctx context.Context, spans []Span) error {
	for _, span := range spans {
		var sinkErr error
		err := r.search.Forward(ctx, &span, func(record Record) bool {
			sinkErr = r.sink.Record(record)
			return sinkErr == nil
		})
		r.next[span.Partition] = span.From
		if sinkErr != nil || err != nil {
			return cmp.Or(sinkErr, err)
		}
	}
	return nil
}

func (r *run) sendLast(ctx context.Context, spans []Span) error {
	var newest []Record
	for _, span := range spans {
		found, err := Backward(ctx, &r.search, &span, *r.Last, Record.Clone)
		if err != nil {
			return err
		}
		r.read += span.To - span.From // the rest is not needed
		newest = append(newest, found...)
		slices.SortStableFunc(newest, r.newestFirst)
		newest = newest[:min(len(newest), *r.Last)]
	}
	for _, record := range slices.Backward(r.inLogOrder(newest)) {
		if err := r.sink.Record(record); err != nil {
			return err
		}
	}
	return nil
}

// inLogOrder merges the records' partitions by time, newest first. Each partition keeps the order
// of its offsets, which decides a key's current value.
func (r *run) inLogOrder(records []Record) (merged []Record) {
	byPartition := map[int32][]Record{}
	for _, record := range records {
		byPartition[record.Partition] = append(byPartition[record.Partition], record)
	}
	for _, partition := range slices.Sorted(maps.Keys(byPartition)) {
		log := byPartition[partition]
		slices.SortFunc(log, func(x, y Record) int { return cmp.Compare(y.Offset, x.Offset) })
		merged = Merge(merged, log, func(x, y Record) bool { return r.newestFirst(x, y) < 0 })
	}
	return merged
}

// newestFirst orders records by time. A burst has one timestamp, and its last records
// are then most likely those nearest to the ends.
func (r *run) newestFirst(x, y Record) int {
	if !x.Timestamp.Equal(y.Timestamp) {
		return y.Timestamp.Compare(x.Timestamp)
	}
	return cmp.Or(cmp.Compare(r.next[x.Partition]-x.Offset, r.next[y.Partition]-y.Offset), cmp.Compare(y.Partition, x.Partition))
}

// follow polls the ends of the partitions, and so finds new partitions and leaders too.
func (r *run) follow(ctx context.Context) error {
	r.total = 0
	r.Patience = 0 // the next round is the retry
	r.sink.Progress(r.read, r.total)
	for pacing.Sleep(ctx, pollInterval) {
		isLastRound := !r.Until.IsZero() && time.Now().After(r.Until)
		err := r.sendNew(ctx)
		r.warnOfFilter()
		switch {
		case ctx.Err() != nil:
		case r.unsearched() != nil:
			return r.unsearched()
		case isTransient(err):
			r.warnOnce("Waiting for topic %s: %v", r.Topic, err)
		case err != nil, isLastRound:
			return err
		}
	}
	return ctx.Err()
}

func (r *run) sendNew(ctx context.Context) error {
	logs, err := r.logs(ctx)
	if err != nil {
		return err
	}
	pending := unavailable(logs)
	for _, l := range logs {
		if l.err != nil {
			continue
		}
		l.From = r.next[l.Partition]
		if l.From > max(l.To, r.Resume[l.Partition]) {
			return fmt.Errorf("%s-%d was truncated from offset %d to %d while it was being read", l.Topic, l.Partition, l.From, l.To)
		}
		err := r.sendAll(ctx, []Span{l.Span})
		if err != nil && !isTransient(err) {
			return err
		}
		pending = cmp.Or(pending, err)
	}
	r.showUse(ctx, logs)
	return pending
}

// showUse fetches at the end of one log, unless the query has fetched lately.
func (r *run) showUse(ctx context.Context, logs []partitionLog) {
	i := slices.IndexFunc(logs, func(l partitionLog) bool { return l.err == nil })
	if !r.ShowsUse || i < 0 || time.Since(r.fetchedAt) < useInterval {
		return
	}
	r.fetchedAt = time.Now()

	ctx, cancel := context.WithTimeout(ctx, useTimeout)
	defer cancel()
	end := Span{Topic: r.Topic, Partition: logs[i].Partition, Leader: r.leaders[logs[i].Partition], From: logs[i].highWatermark}
	_, _ = Reader{Client: r.client}.fetchPartition(ctx, end, readCommitted, 0) // the result of the query does not depend on it
}

// unsearched returns an error if the filter has rejected records because their schemas were unavailable.
func (r *run) unsearched() error {
	cause := r.search.RegistryErr
	// A cluster seems to have no registry while the brokers that serve it are down. But plain binary
	// values can resemble a schema id too, so that counts only if a condition never found its field.
	if errors.Is(r.search.DecodeErr, schema.ErrNoRegistry) && len(r.Filter.UnknownFields()) > 0 {
		cause = r.search.DecodeErr
	}
	if cause == nil {
		return nil
	}
	return fmt.Errorf("some records could not be searched without their schemas: %v", cause) // unwrapped: no broker has failed
}

func (r *run) warnOfFilter() {
	for _, warning := range r.search.FilterWarnings() {
		r.warnOnce("%s", warning)
	}
}

func (r *run) warnOnce(format string, args ...any) {
	message := fmt.Sprintf(format, args...)
	if !r.warned[message] {
		r.warned[message] = true
		r.sink.Warning(message)
	}
}
