package groups

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"barnabas/internal/operation"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Unknown is a sum that lacks a partition. A partial sum would look like progress.
const Unknown = -1

// Totals are the sums of lag over the partitions that have a commit.
type Totals struct {
	ByTopic map[string]int64
	All     int64
	// Incomplete has the topics whose sum is Unknown. A real sum can be negative too.
	Incomplete map[string]bool
}

// Totals sums the lag of the report's rows.
func (r *Report) Totals() Totals {
	t := Totals{ByTopic: map[string]int64{}, Incomplete: map[string]bool{}}
	for _, row := range r.Rows {
		switch {
		case row.Lag != nil:
			t.ByTopic[row.Topic] += *row.Lag
			t.All += *row.Lag
		case row.Current != nil:
			t.Incomplete[row.Topic] = true
		}
	}
	for topic := range t.Incomplete {
		t.ByTopic[topic] = Unknown
		t.All = Unknown
	}
	return t
}

// AddBacklog looks up the partitions of the group's topics that have no commit, and sets
// Uncommitted, UncommittedBacklog and TotalBacklog.
func (r *Report) AddBacklog(ctx context.Context, k *kgo.Client) {
	if r.Exists() {
		addBacklogs(ctx, k, r)
	}
}

// AddBacklogs is AddBacklog for several groups, which share their requests.
func AddBacklogs(ctx context.Context, k *kgo.Client, reports []Report) {
	for chunk := range slices.Chunk(existing(reports), operation.ChunkSize) {
		addBacklogs(ctx, k, chunk...)
	}
}

func addBacklogs(ctx context.Context, k *kgo.Client, reports ...*Report) {
	err := findUncommitted(ctx, k, reports)

	// The failure may concern a topic that only some of the groups read.
	if err != nil && len(reports) > 1 {
		for _, r := range reports {
			addBacklogs(ctx, k, r)
		}
		return
	}

	for _, r := range reports {
		r.UncommittedBacklog = new(Backlog(r.Uncommitted))
		r.TotalBacklog = new(Backlog(r.Partitions()))
		if err != nil {
			*r.UncommittedBacklog = Unknown
			*r.TotalBacklog = Unknown
		}
	}
}

// findUncommitted sets Uncommitted in each report. After an error, its rows may be missing or have no lag.
func findUncommitted(ctx context.Context, k *kgo.Client, reports []*Report) error {
	var read []string
	for _, r := range reports {
		r.Uncommitted = nil
		read = append(read, partitionsOf(r.Rows).Topics()...)
	}
	if len(read) == 0 { // kadm would list all topics
		return nil
	}
	slices.Sort(read)
	meta, err := kadm.NewClient(k).Metadata(ctx, slices.Compact(read)...)
	if err != nil {
		return err
	}

	led := kadm.TopicsSet{}
	for _, r := range reports {
		r.Uncommitted = r.rowsWithoutCommit(meta.Topics)
		for _, row := range r.Uncommitted {
			if meta.Topics[row.Topic].Partitions[row.Partition].Leader >= 0 {
				led.Add(row.Topic, row.Partition)
			}
		}
	}

	starts, err := topics.Offsets(ctx, k, led, topics.Earliest)
	if err != nil {
		return err
	}
	ends, err := topics.Offsets(ctx, k, led, topics.Latest)
	for _, r := range reports {
		for i, row := range r.Uncommitted {
			if boundsError(row.Topic, row.Partition, starts, ends) == nil {
				end := ends[row.Topic][row.Partition].Offset
				r.Uncommitted[i].End = &end
				r.Uncommitted[i].Lag = new(end - starts[row.Topic][row.Partition].Offset)
			}
		}
	}
	return err
}

// rowsWithoutCommit returns the partitions of the group's topics that have no commit, in order.
func (r *Report) rowsWithoutCommit(details kadm.TopicDetails) (rows []Row) {
	known := byPartition(r.Rows)
	for _, topic := range slices.Sorted(maps.Keys(partitionsOf(r.Rows))) {
		for _, p := range details[topic].Partitions.Sorted() {
			row := known[wire.TopicPartition{Topic: topic, Partition: p.Partition}]
			if row.Current == nil {
				row.Topic = topic
				row.Partition = p.Partition
				rows = append(rows, row)
			}
		}
	}
	return rows
}

// Partitions returns Rows together with Uncommitted, in order.
func (r *Report) Partitions() []Row {
	merged := byPartition(slices.Concat(r.Rows, r.Uncommitted))
	return slices.SortedFunc(maps.Values(merged), func(a, b Row) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
}

// Backlog sums the lag of some of a report's Partitions. It is Unknown if one of them is unavailable.
func Backlog(rows []Row) (sum int64) {
	for _, row := range rows {
		if row.Lag == nil {
			return Unknown
		}
		sum += max(0, *row.Lag)
	}
	return sum
}

func (r Row) id() wire.TopicPartition {
	return wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}
}

// byPartition keeps the last row of each partition.
func byPartition(rows []Row) map[wire.TopicPartition]Row {
	indexed := map[wire.TopicPartition]Row{}
	for _, row := range rows {
		indexed[row.id()] = row
	}
	return indexed
}

func partitionsOf(rows []Row) (set kadm.TopicsSet) {
	for _, row := range rows {
		set.Add(row.Topic, row.Partition)
	}
	return set
}
