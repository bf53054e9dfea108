package groups

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The configs of a share group that say where it starts, and where its dead letters go.
const (
	ResetKey           = "share.auto.offset.reset"
	DeadLetterTopicKey = "errors.deadletterqueue.topic.name"
)

// countTimeout bounds each lookup of CountRecords, so that a broker that hangs leaves the others' numbers.
const countTimeout = 4 * time.Second

// ReplayGroup returns the consumer group that holds the progress of a share group's replays.
func ReplayGroup(share string) string { return share + replaySuffix }

const replaySuffix = ".replay"

// ReplayedQueue returns the share group whose ReplayGroup has a name, or "" if the client sees none.
func ReplayedQueue(ctx context.Context, k *kgo.Client, name string) string {
	return describeReplayedQueue(ctx, k, name).Group
}

// describeReplayedQueue returns the report of ReplayedQueue, which is empty if there is none.
func describeReplayedQueue(ctx context.Context, k *kgo.Client, name string) ShareReport {
	share, hasSuffix := strings.CutSuffix(name, replaySuffix)
	if !hasSuffix {
		return ShareReport{}
	}

	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	queue, err := DescribeShare(ctx, k, share)
	if err != nil {
		return ShareReport{}
	}
	return queue
}

// ShareRecords counts a share group's records by what has become of them. Each number may be Unknown.
type ShareRecords struct {
	Waiting  int64 `json:"waiting"`
	InFlight int64 `json:"inFlight"`
	// DeadLettered is the size of the dead-letter topic, and ToReplay the part that no replay has passed.
	DeadLettered int64 `json:"deadLettered"`
	ToReplay     int64 `json:"toReplay"`
	Dropped      int64 `json:"dropped"` // since each broker started
	// DelayMillis is how long the group holds each record back. Waiting includes those records.
	DelayMillis int64 `json:"delayMs,omitempty"`

	DeadLetterTopic string `json:"-"` // empty if there is none, or if it is unknown
}

// CountRecords sets r.Records.
func (r *ShareReport) CountRecords(ctx context.Context, k *kgo.Client) {
	n := &ShareRecords{Waiting: Unknown, InFlight: Unknown, Dropped: Unknown}
	r.Records = n
	settings := shareSettings(ctx, k, r.Group, r.Described.AuthorizedOperations)
	n.DeadLetterTopic = settings.Text(DeadLetterTopicKey)
	n.DeadLettered, n.ToReplay = countLetters(ctx, k, r.Group, settings)

	activity, complete := shareActivity(ctx, k, r.Group)
	n.DelayMillis = activity.DelayMillis
	if !complete {
		return
	}
	n.InFlight = activity.Locked
	n.Dropped = activity.Dropped()

	unfinished, deleted := r.countUnfinished(ctx, k, settings)
	if unfinished == Unknown {
		return
	}

	// A leader notices a deletion only at the next fetch or check. Records that it holds can still be finished.
	held := activity.Locked + activity.PendingLetters
	unnoticed := max(0, deleted-held)
	n.Dropped += unnoticed
	n.Waiting = max(0, unfinished-unnoticed-activity.Locked)
}

// WaitingLetters returns the group's dead letters that no replay has passed, or Unknown. If the client
// may not see the progress of replays, it returns all of them.
func (r *ShareReport) WaitingLetters(ctx context.Context, k *kgo.Client) int64 {
	all, toReplay := countLetters(ctx, k, r.Group, shareSettings(ctx, k, r.Group, r.Described.AuthorizedOperations))
	if toReplay == Unknown {
		return all
	}
	return toReplay
}

// shareSettings returns a group's configs, or nil if they cannot be read. It takes the client's rights
// on the group, because pages poll this and brokers log each denial.
func shareSettings(ctx context.Context, k *kgo.Client, group string, allowed []kadm.ACLOperation) configs.Values {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	if len(allowed) > 0 && !slices.Contains(allowed, kadm.OpDescribeConfigs) && reportsConfigRights(ctx, k) {
		return nil
	}

	values, _ := configs.Read(ctx, k, configs.Resource{Type: kmsg.ConfigResourceTypeGroupConfig, Name: group})
	return values
}

// reportsConfigRights reports whether a group's rights are known to include those on its configs.
// Some releases of Apache Kafka leave them out even for a super user, so it takes a Barnabas command.
func reportsConfigRights(ctx context.Context, k *kgo.Client) bool {
	var rights acl.Operations
	return command.Call(ctx, k.Request, adminreq.RightsCommand, struct{}{}, &rights) == nil
}

// shareActivity adds up the brokers that respond, and reports whether all have.
func shareActivity(ctx context.Context, k *kgo.Client, group string) (sum adminreq.ShareActivity, complete bool) {
	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	cluster, err := operation.DescribeBrokers(ctx, k)
	if err != nil {
		return sum, false
	}

	all := make([]adminreq.ShareActivity, len(cluster.Brokers))
	errs := make([]error, len(all))
	var calls sync.WaitGroup
	for i, broker := range cluster.Brokers {
		calls.Go(func() {
			errs[i] = command.Call(ctx, k.Broker(int(broker.NodeID)).Request, adminreq.ShareActivityCommand, group, &all[i])
		})
	}
	calls.Wait()

	for _, a := range all {
		sum.Locked += a.Locked
		sum.Delayed += a.Delayed
		sum.PendingLetters += a.PendingLetters
		sum.Abandoned += a.Abandoned
		sum.Deleted += a.Deleted
		sum.Uncopied += a.Uncopied
		sum.Expired += a.Expired
		sum.Dropping = sum.Dropping || a.Dropping
		sum.Expiring = sum.Expiring || a.Expiring
		sum.DelayMillis = max(sum.DelayMillis, a.DelayMillis)
		sum.Limit = cmp.Or(sum.Limit, a.Limit)
	}
	return sum, errors.Join(errs...) == nil
}

// countUnfinished returns the group's unfinished records, and how many of them at least are no longer in the log.
func (r *ShareReport) countUnfinished(ctx context.Context, k *kgo.Client, settings configs.Values) (unfinished, deleted int64) {
	if r.TotalLag < 0 {
		return Unknown, Unknown
	}

	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	set := r.StartOffsets().Partitions()
	starts, _ := topics.Offsets(ctx, k, set, topics.Earliest) // boundsError finds what is missing
	ends, _ := topics.Offsets(ctx, k, set, topics.Latest)

	for _, o := range r.Offsets {
		if boundsError(o.Topic, o.Partition, starts, ends) != nil {
			return Unknown, Unknown
		}
		stored := ends[o.Topic][o.Partition].Offset - starts[o.Topic][o.Partition].Offset

		// A partition has no start offset and no lag until a member has fetched from it.
		switch reset := settings.Text(ResetKey); {
		case o.Start >= 0:
			unfinished += o.kafkaLag
			deleted += max(0, o.kafkaLag-stored)
		case reset == "earliest":
			unfinished += stored
		case reset != "latest":
			return Unknown, Unknown
		}
	}
	return unfinished, deleted
}

// countLetters returns the records in a group's dead-letter topic, and those that no replay has passed.
func countLetters(ctx context.Context, k *kgo.Client, group string, settings configs.Values) (all, toReplay int64) {
	topic := settings.Text(DeadLetterTopicKey)
	if settings == nil {
		return Unknown, Unknown
	}
	if topic == "" {
		return 0, 0
	}

	ctx, cancel := context.WithTimeout(ctx, countTimeout)
	defer cancel()
	stored, err := StoredLetters(ctx, k, topic)
	if err != nil {
		return Unknown, Unknown
	}
	size := func(ranges []topics.Range) (n int64) {
		for _, r := range ranges {
			n += r.End - r.Start
		}
		return n
	}

	rest, _, err := Unreplayed(ctx, k, ReplayGroup(group), stored)
	if err != nil {
		return size(stored), Unknown
	}
	return size(stored), size(rest)
}

// StoredLetters returns the offsets that each partition of a dead-letter topic holds now, in order.
func StoredLetters(ctx context.Context, k *kgo.Client, topic string) (stored []topics.Range, err error) {
	admin := kadm.NewClient(k)
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return nil, err
	}
	ends, err := admin.ListCommittedOffsets(ctx, topic)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return nil, err
	}

	for _, end := range ends.Offsets().Sorted() {
		stored = append(stored, topics.Range{Topic: topic, Partition: end.Partition, Start: starts[topic][end.Partition].Offset, End: end.At})
	}
	return stored, nil
}

// Unreplayed returns the parts of the ranges that follow a consumer group's commits, and whether it has any.
func Unreplayed(ctx context.Context, k *kgo.Client, progress string, stored []topics.Range) (rest []topics.Range, resumed bool, err error) {
	commits, err := operation.AskCoordinator(k, func(admin *kadm.Client) (kadm.OffsetResponses, error) {
		return admin.FetchOffsets(ctx, progress)
	})
	if err := cmp.Or(err, commits.Error()); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return nil, false, err
	}

	for _, r := range stored {
		// A commit beyond the end is of a log that has since lost records, so it may hide new letters.
		if commit, ok := commits.Lookup(r.Topic, r.Partition); ok && commit.At <= r.End {
			r.Start = max(r.Start, commit.At)
			resumed = true
		}
		rest = append(rest, r)
	}
	return rest, resumed, nil
}
