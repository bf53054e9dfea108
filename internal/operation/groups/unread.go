package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/operation/clients"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// RecordDeletion is a change that deletes records, at once or through retention.
type RecordDeletion struct {
	// Whole are the topics that lose all records.
	Whole []string
	// Below has the first offsets to keep, of which [topics.Latest] means none.
	Below kadm.Offsets
	// Configs are changes of topics' configs, by topic.
	Configs map[string]configs.Change
	// Defaults are new values of the brokers' properties, such as log.retention.ms.
	Defaults map[string]string
}

// Loss is how many records of a topic a deletion may take from a group before it has read them. Like a lag, it
// counts offsets, and only in the partitions in which the group has one.
type Loss struct {
	Group, Topic string
	Records      int64
}

// Unread returns the losses that a deletion would cause, the largest first.
//
// The error says why the result may lack some. It comes with those that were found.
func Unread(ctx context.Context, k *kgo.Client, deletion RecordDeletion) (losses []Loss, incomplete error) {
	if len(deletion.Whole)+len(deletion.Below)+len(deletion.Configs)+len(deletion.Defaults) == 0 {
		return nil, nil
	}
	ctx, k, end := beginLookup(ctx, k)
	defer end()

	// The groups come first, because a lookup of offsets loads a log that is idle.
	readers, incomplete := readersByTopic(ctx, k, func(kadm.ListedGroup) bool { return true })
	below := kadm.Offsets{}
	for _, topic := range slices.Sorted(maps.Keys(readers)) {
		offsets, err := deletion.cutoffs(ctx, k, topic, readers[topic])
		incomplete = cmp.Or(incomplete, err)
		offsets.Each(below.Add)
	}

	bounds := KnownBounds(ctx, k, below.TopicsSet().Topics()...)
	for topic, cutoffs := range below {
		for _, reader := range readers[topic] {
			records, err := reader.unreadBelow(cutoffs, bounds)
			incomplete = cmp.Or(incomplete, err)
			if records > 0 {
				losses = append(losses, Loss{reader.Group, topic, records})
			}
		}
	}

	slices.SortFunc(losses, func(a, b Loss) int {
		return cmp.Or(cmp.Compare(b.Records, a.Records), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Topic, b.Topic))
	})
	return losses, incomplete
}

// cutoffs returns the first offsets that a topic keeps. Of a whole topic it names the partitions that the readers have.
func (d RecordDeletion) cutoffs(ctx context.Context, k *kgo.Client, topic string, readers []Progress) (below kadm.Offsets, _ error) {
	change, isChanged := d.Configs[topic]
	switch {
	case slices.Contains(d.Whole, topic):
		for _, reader := range readers {
			for p := range reader.Offsets[topic] {
				below.AddOffset(topic, p, topics.Latest, -1)
			}
		}
		return below, nil
	case isChanged || len(d.Defaults) > 0:
		return topics.Expiring(ctx, k, topic, change, d.Defaults)
	}
	return kadm.Offsets{topic: d.Below[topic]}, nil
}

// unreadBelow counts the records between a group's offsets and some cutoffs. The error is for a partition that it left out.
func (p Progress) unreadBelow(cutoffs map[int32]kadm.Offset, bounds Bounds) (records int64, unknown error) {
	for _, cutoff := range cutoffs {
		offset, exists := p.offset(cutoff.Topic, cutoff.Partition)
		if !exists {
			continue
		}
		from, err := bounds.Clamp(cutoff.Topic, cutoff.Partition, offset)
		if err != nil {
			unknown = err
			continue
		}

		to := bounds.ends[cutoff.Topic][cutoff.Partition].Offset
		if cutoff.At != topics.Latest {
			to = min(to, cutoff.At)
		}
		unread := max(0, to-from.Offset)

		// A share group has acknowledged some of the records above its start offset.
		if lag, known := p.shareLags[wire.TopicPartition{Topic: cutoff.Topic, Partition: cutoff.Partition}]; known && lag != Unknown {
			unread = min(unread, lag)
		}
		records += unread
	}
	return records, unknown
}

// DescribeLosses returns a sentence for each of the first losses, and one for all others.
func DescribeLosses(losses []Loss) (sentences []string) {
	named := min(len(losses), prose.MostNamed)
	for _, loss := range losses[:named] {
		const format = "Group %s may lose %s of topic %s."
		sentences = append(sentences, fmt.Sprintf(format, clients.Printable(loss.Group), prose.Count(loss.Records, "unread record"), loss.Topic))
	}

	var records int64
	others := map[string]bool{}
	for _, loss := range losses[named:] {
		records += loss.Records
		others[loss.Group] = true
	}
	if records > 0 {
		sentences = append(sentences, fmt.Sprintf("Beyond these, %s may lose %s.", prose.Count(len(others), "group"), prose.Count(records, "unread record")))
	}
	return sentences
}
