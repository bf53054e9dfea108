package groups

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/records"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// SampleInterval spans two of the commits that clients make by default.
const SampleInterval = 10 * time.Second

// sample is a group and its partitions at one time.
type sample struct {
	at         time.Time
	report     Report
	partitions []position
}

// position is a group's place in a partition.
type position struct {
	Row
	available     bool
	start, stable int64 // the log start offset and the last stable offset
	// onlyMarkers is set if all that follows the commit, up to the stable offset, is transaction
	// markers and aborted records. Many clients never commit past those.
	onlyMarkers bool
	// nextRecord is the offset of the first record from the commit on, or 0 if that is unknown.
	nextRecord int64
	// awaitsDelay is set if a share group's delay held back all its unfinished records at the first sample.
	awaitsDelay bool
}

// next returns the offset that the group has reached.
func (p position) next() int64 {
	if p.Current == nil {
		return p.start
	}
	return *p.Current
}

func (p position) firstUncommitted() NextRecord {
	offset := max(p.next(), p.start, p.nextRecord)
	return NextRecord{Topic: p.Topic, Partition: p.Partition, Offset: offset, Unstable: offset >= p.stable}
}

// lag prefers the reported number, from which a share group omits what it has finished out of order.
func (p position) lag() int64 {
	if p.Lag != nil {
		return *p.Lag
	}
	return *p.End - p.next()
}

// Explain says why a group lags, from two calls of describe that are an interval apart. A group
// without a backlog needs only one. fetch reads what follows a commit that has not moved.
func Explain(
	ctx context.Context, k *kgo.Client, fetch records.Fetcher, describe func() (Report, error), interval time.Duration,
) (Explanation, error) {
	before, err := takeSample(ctx, k, describe)
	if err != nil {
		return Explanation{}, err
	}

	if queue := describeReplayedQueue(ctx, k, before.report.Group); queue.Group != "" && !before.report.isShare {
		return explainReplays(ctx, k, before.report, queue), nil
	}
	if *before.report.TotalBacklog == 0 {
		e := compare(before, before).withDeliveries(ctx, k, before.report, askDeliveries(ctx, k, before.report))
		e.addDetails(ctx, k, before.report)
		return e, nil
	}

	if !pacing.Sleep(ctx, interval) {
		return Explanation{}, ctx.Err()
	}
	after, err := takeSample(ctx, k, describe)
	if err != nil {
		return Explanation{}, err
	}

	deliveries := askDeliveries(ctx, k, after.report)
	if deliveries.DelayMillis > 0 {
		after.findDelayed(ctx, k, time.Since(before.at))
	}

	// The search for markers comes first: it decides which partitions are stuck.
	earlier := before.byPartition()
	after.findRecords(ctx, k, fetch, func(p position) bool {
		return earlier[p.id()].next() == p.next() && p.stable-p.next() <= markerOffsets
	})

	var stuck kadm.TopicsSet
	for _, reason := range compare(before, after).Reasons {
		for _, record := range reason.Records {
			stuck.Add(record.Topic, record.Partition)
		}
	}
	after.findRecords(ctx, k, fetch, func(p position) bool {
		return stuck.Lookup(p.Topic, p.Partition) && p.stable-p.next() > markerOffsets
	})

	e := compare(before, after)
	for i, reason := range e.Reasons {
		if reason.Cause == OpenTransaction {
			e.Reasons[i].Text += nameTransactions(ctx, k, reason)
		}
	}

	e = e.withDeliveries(ctx, k, after.report, deliveries)
	e.addDetails(ctx, k, after.report)
	return e, nil
}

func takeSample(ctx context.Context, k *kgo.Client, describe func() (Report, error)) (s sample, err error) {
	s.at = time.Now()
	if s.report, err = describe(); err != nil {
		return s, err
	}
	if !s.report.Exists() {
		return s, errorf(kerr.GroupIDNotFound, "Consumer group '%s' does not exist.", s.report.Group)
	}
	s.report.AddBacklog(ctx, k)
	rows := s.report.Partitions()
	if len(rows) == 0 { // kadm would list all topics
		return s, nil
	}
	// A partition whose lookup fails is missing from these lists, and is reported as unavailable.
	admin := kadm.NewClient(k)
	names := partitionsOf(rows).Topics()
	starts, _ := admin.ListStartOffsets(ctx, names...)
	stable, _ := admin.ListCommittedOffsets(ctx, names...)
	for _, row := range rows {
		s.partitions = append(s.partitions, position{
			Row:       row,
			available: row.End != nil && boundsError(row.Topic, row.Partition, starts, stable) == nil,
			start:     starts[row.Topic][row.Partition].Offset,
			stable:    stable[row.Topic][row.Partition].Offset,
		})
	}
	return s, ctx.Err()
}

// A lag of up to markerOffsets may be only markers. findRecords reads for markerTimeout in all.
const (
	markerOffsets = 1000
	markerTimeout = 5 * time.Second
)

// findRecords sets onlyMarkers and nextRecord for the wanted partitions, if the client may read them.
func (s *sample) findRecords(ctx context.Context, k *kgo.Client, fetch records.Fetcher, wanted func(position) bool) {
	ctx, cancel := context.WithTimeout(ctx, markerTimeout)
	defer cancel()
	for i, p := range s.partitions {
		if !p.available || p.stable <= p.next() || !wanted(p) {
			continue
		}
		meta, err := kadm.NewClient(k).Metadata(ctx, p.Topic)
		if err != nil {
			return
		}
		leader := meta.Topics[p.Topic].Partitions[p.Partition].Leader
		span := records.Span{Topic: p.Topic, Partition: p.Partition, Leader: leader, From: p.next(), To: p.stable}
		search := records.Search{CommittedOnly: true, Fetch: fetch}
		hasRecord := false
		err = search.Forward(ctx, &span, func(r records.Record) bool {
			s.partitions[i].nextRecord = r.Offset
			hasRecord = true
			return false
		})
		s.partitions[i].onlyMarkers = err == nil && !hasRecord
	}
}

func (s *sample) byPartition() map[wire.TopicPartition]position {
	indexed := map[wire.TopicPartition]position{}
	for _, p := range s.partitions {
		indexed[p.id()] = p
	}
	return indexed
}

// nameTransactions returns a sentence on the oldest open transaction of each of a reason's
// partitions, or "" if the client may not see them.
func nameTransactions(ctx context.Context, k *kgo.Client, reason Reason) string {
	admin := kadm.NewClient(k)
	var set kadm.TopicsSet
	set.Add(reason.Topic, reason.Partitions...)
	described, _ := admin.DescribeProducers(ctx, set)
	var ids []int64
	described.EachPartition(func(p kadm.DescribedProducersPartition) {
		open := slices.DeleteFunc(p.ActiveProducers.Sorted(), func(d kadm.DescribedProducer) bool { return d.CurrentTxnStartOffset < 0 })
		if len(open) > 0 {
			oldest := slices.MinFunc(open, func(a, b kadm.DescribedProducer) int {
				return cmp.Compare(a.CurrentTxnStartOffset, b.CurrentTxnStartOffset)
			})
			ids = append(ids, oldest.ProducerID)
		}
	})
	if len(ids) == 0 {
		return ""
	}
	listed, _ := admin.ListTransactions(ctx, ids, nil)
	if len(listed) == 0 {
		return fmt.Sprintf(` It belongs to producer %d; "barnabas transactions find-hanging" shows whether it hangs.`, ids[0])
	}
	return " Its transactional id is " + strings.Join(listed.TransactionalIDs(), ", ") + "."
}
