package groups

import (
	"context"

	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/recordage"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file takes the records that were deleted unread out of Kafka's figure of the lag.

// existingLag is recordage.ExistingLag by listed offsets. If those lack the partition, the records may well
// exist, and it returns Kafka's figure.
func existingLag(kafkaLag int64, topic string, partition int32, starts, ends kadm.ListedOffsets) int64 {
	if kafkaLag <= 0 || boundsError(topic, partition, starts, ends) != nil {
		return kafkaLag
	}
	return recordage.ExistingLag(kafkaLag, starts[topic][partition].Offset, ends[topic][partition].Offset)
}

// listOnce does not retry, since a leader that has just failed must not delay a report.
func listOnce(ctx context.Context, k *kgo.Client, names []string, millis int64) kadm.ListedOffsets {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	return knownOffsets(ctx, k, knownTopics(ctx, k, names), millis)
}

// ExcludeDeleted lowers the lag of the reports' rows to the records that exist, and sets the totals.
func ExcludeDeleted(ctx context.Context, k *kgo.Client, reports ...*Report) {
	var lagging []string
	for _, r := range reports {
		for _, row := range r.Rows {
			if row.Lag != nil && *row.Lag > 0 {
				lagging = append(lagging, row.Topic)
			}
		}
	}

	starts := listOnce(ctx, k, lagging, topics.Earliest)
	for _, r := range reports {
		for i, row := range r.Rows {
			hasLag := row.Lag != nil && row.End != nil && row.Current != nil && *row.Current >= 0
			if !hasLag || boundsError(row.Topic, row.Partition, starts) != nil {
				continue
			}
			lag := recordage.ExistingLag(*row.Lag, starts[row.Topic][row.Partition].Offset, *row.End)
			r.Rows[i].Lag, r.Rows[i].deleted = &lag, *row.Lag-lag
		}
		r.setTotals()
	}
}

func (r *Report) setTotals() {
	totals := r.Totals()
	r.LagByTopic, r.TotalLag = totals.ByTopic, &totals.All
}

// DeletedUnread returns how many records the lag leaves out, because they were deleted before the group read them.
func (r *Report) DeletedUnread() (sum int64) {
	for _, row := range r.Rows {
		sum += row.deleted
	}
	return sum
}

// UseKafkaLag makes the lag count those records too, as Kafka's scripts do.
func (r *Report) UseKafkaLag() {
	if r.DeletedUnread() == 0 {
		return
	}
	for i, row := range r.Rows {
		if row.deleted > 0 {
			r.Rows[i].Lag, r.Rows[i].deleted = new(*row.Lag+row.deleted), 0
		}
	}
	r.setTotals()
}

// excludeDeleted is ExcludeDeleted for a share group.
func (r *ShareReport) excludeDeleted(ctx context.Context, k *kgo.Client) {
	var lagging []string
	for _, o := range r.Offsets {
		if o.Lag > 0 {
			lagging = append(lagging, o.Topic)
		}
	}

	starts, ends := listOnce(ctx, k, lagging, topics.Earliest), listOnce(ctx, k, lagging, topics.Latest)
	for i, o := range r.Offsets {
		r.setLag(i, existingLag(o.Lag, o.Topic, o.Partition, starts, ends))
	}
}

// UseKafkaLag makes the lag count the records that were deleted unfinished too, as Kafka's script does.
func (r *ShareReport) UseKafkaLag() {
	for i, o := range r.Offsets {
		r.setLag(i, o.kafkaLag)
	}
}

func (r *ShareReport) setLag(row int, lag int64) {
	if r.TotalLag >= 0 {
		r.TotalLag += lag - r.Offsets[row].Lag
	}
	r.Offsets[row].Lag = lag
}
