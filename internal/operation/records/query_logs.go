package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ErrNoTopic is the error of a query for a topic that does not exist.
var ErrNoTopic = errors.New("the topic does not exist")

// ErrBeyondEnd is the error of a query that resumes where its partition has not been yet.
var ErrBeyondEnd = errors.New("the offset to go on at is beyond the end")

// ErrRecreated is the error of a query whose topic has been replaced by another of the same name.
var ErrRecreated = errors.New("was deleted and created again while it was being read")

// partitionLog is the readable part of a partition.
type partitionLog struct {
	Span
	highWatermark int64
	err           error // why the offsets are unknown
}

// describe returns the query's partitions, and notes their leaders.
func (r *run) describe(ctx context.Context) ([]int32, error) {
	meta, err := clientconn.Ask(ctx, r.client, func(ctx context.Context) (kadm.Metadata, error) {
		return kadm.NewClient(r.client).Metadata(ctx, r.Topic)
	})
	if err != nil {
		return nil, err
	}

	topic := meta.Topics[r.Topic]
	isFirst := r.topicID == kadm.TopicID{}
	switch {
	case errors.Is(topic.Err, kerr.UnknownTopicOrPartition) && len(r.leaders) == 0:
		// Later, this may be the response of a broker that is starting.
		return nil, ErrNoTopic
	case topic.Err != nil:
		return nil, topic.Err
	case !isFirst && topic.ID != r.topicID:
		return nil, fmt.Errorf("topic %s %w", r.Topic, ErrRecreated)
	}
	r.topicID = topic.ID

	for _, p := range r.Partitions {
		if _, exists := topic.Partitions[p]; !exists {
			return nil, fmt.Errorf("topic %s has partitions 0 to %d, and no partition %d", r.Topic, len(topic.Partitions)-1, p)
		}
	}

	var selected []int32
	for _, p := range topic.Partitions.Sorted() {
		if r.Partitions == nil || slices.Contains(r.Partitions, p.Partition) {
			selected = append(selected, p.Partition)
			r.leaders[p.Partition] = p.Leader
		}
	}
	return selected, nil
}

// logs returns the query's partitions with their ends.
func (r *run) logs(ctx context.Context) ([]partitionLog, error) {
	partitions, err := r.describe(ctx)
	if err != nil {
		return nil, err
	}
	logs := make([]partitionLog, len(partitions))
	for i, p := range partitions {
		logs[i].Span = Span{Topic: r.Topic, Partition: p}
	}
	r.list(ctx, logs, latest, r.isolation(), func(l *partitionLog, offset int64) { l.To = offset })
	return logs, nil
}

func (r *run) isolation() int8 {
	if r.CommittedOnly {
		return readCommitted
	}
	return readUncommitted
}

// awaitLogs is logs with the starts and high watermarks. It waits for unavailable partitions.
func (r *run) awaitLogs(ctx context.Context) ([]partitionLog, error) {
	first := int64(earliest)
	if r.Since.UnixMilli() > 0 && r.Offsets == nil { // narrow needs the start of the log
		first = r.Since.UnixMilli()
	}
	for start := time.Now(); ; {
		logs, err := r.logs(ctx)
		if err != nil {
			return nil, err
		}
		r.list(ctx, logs, latest, readUncommitted, func(l *partitionLog, offset int64) { l.highWatermark = offset })
		// Once more, or records that arrived between the two lookups would seem to be held back.
		r.list(ctx, logs, latest, r.isolation(), func(l *partitionLog, offset int64) { l.To = offset })
		r.list(ctx, logs, first, readUncommitted, func(l *partitionLog, offset int64) {
			l.From = min(offset, l.To)
			if offset < 0 { // no record is that recent
				l.From = l.To
			}
		})
		if !isTransient(unavailable(logs)) || time.Since(start) >= r.Patience || !pacing.Sleep(ctx, pollInterval) {
			return logs, ctx.Err()
		}
	}
}

// The special timestamps of ListOffsets.
const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
)

// list calls found for each log whose offset it learns, and sets the error of the others.
func (r *run) list(ctx context.Context, logs []partitionLog, timestamp int64, isolation int8, found func(*partitionLog, int64)) {
	byLeader := map[int32][]*partitionLog{}
	for i, l := range logs {
		switch leader := r.leaders[l.Partition]; {
		case l.err != nil:
		case leader < 0:
			logs[i].err = kerr.LeaderNotAvailable
		default:
			byLeader[leader] = append(byLeader[leader], &logs[i])
		}
	}

	query := operation.OffsetQuery{Timestamp: timestamp, Isolation: isolation, Prompt: timestamp == latest}
	for leader, led := range byLeader {
		var set kadm.TopicsSet
		for _, l := range led {
			set.Add(r.Topic, l.Partition)
		}

		listed, err := query.List(ctx, r.client.Broker(int(leader)).Request, set)
		for _, l := range led {
			switch o := listed[r.Topic][l.Partition]; {
			case err != nil:
				l.err = connectionError{err}
			case o.Err != nil:
				l.err = o.Err
			default:
				found(l, o.Offset)
			}
		}
	}
}

// unavailable returns an error that names the partitions whose offsets are unknown, or nil.
func unavailable(logs []partitionLog) error {
	var names []string
	var cause error
	for _, l := range logs {
		if l.err != nil {
			names = append(names, fmt.Sprintf("%s-%d", l.Topic, l.Partition))
			cause = cmp.Or(cause, l.err)
		}
	}
	if cause == nil {
		return nil
	}
	return fmt.Errorf("cannot read %s: %w", strings.Join(names, ", "), cause)
}

// fetch is a Fetcher that follows a partition to its new leader, and past what retention deletes.
func (r *run) fetch(ctx context.Context, s Span, visit func(Record) bool) (next int64, err error) {
	visit = r.checkingTimestamps(visit)
	for start := time.Now(); ; {
		s.Leader = r.leaders[s.Partition]
		r.fetchedAt = time.Now()
		next, err = Reader{Client: r.client, PastStable: !r.CommittedOnly, Turn: r.Turn}.Fetch(ctx, s, visit)
		if errors.Is(err, kerr.OffsetOutOfRange) {
			next, err = r.skipDeleted(ctx, s)
		}
		r.read += next - s.From
		r.sink.Progress(r.read, r.total)
		if r.Passed != nil && next > s.From {
			if err := r.Passed(s.Partition, next, next >= s.To); err != nil {
				return next, err
			}
		}
		if err == nil {
			return next, nil
		}
		s.From = next
		if !isTransient(err) || time.Since(start) >= r.Patience || !pacing.Sleep(ctx, pollInterval) {
			return next, fmt.Errorf("cannot read %s-%d at offset %d: %w", s.Topic, s.Partition, next, err)
		}
		_, err = r.describe(ctx)
		if err != nil && !isTransient(err) {
			return next, err
		}
	}
}

// skipDeleted returns where a span goes on after its start has been deleted.
func (r *run) skipDeleted(ctx context.Context, s Span) (next int64, err error) {
	logs := []partitionLog{{Span: s}}
	r.list(ctx, logs, earliest, readUncommitted, func(_ *partitionLog, offset int64) { next = offset })
	if next <= s.From {
		return s.From, cmp.Or[error](logs[0].err, kerr.OffsetOutOfRange)
	}
	r.lacksDeleted = true
	r.warnOnce("The records of %s-%d below offset %d were deleted before they could be read.", s.Topic, s.Partition, next)
	return min(next, s.To), nil
}

// isTransient reports whether a change of leader, a restart or a download explains an error.
func isTransient(err error) bool {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return code.Retriable && code != kerr.CorruptMessage
	}
	_, noResponse := errors.AsType[connectionError](err)
	_, unreachable := errors.AsType[*net.OpError](err)
	_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
	isDisconnected := unreachable || closed || errors.Is(err, io.EOF)
	return noResponse || isDisconnected || errors.Is(err, errNoRecords)
}
