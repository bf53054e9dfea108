package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/records"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	// maxListed bounds the skipped letters that an Outcome names.
	maxListed = 1000
	// maxBatchBytes leaves it to the topic to reject a large record.
	maxBatchBytes = 96 << 20
)

// ClientOptions are the options that the client of a replay needs.
func ClientOptions() []kgo.Opt {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(kmsg.Fetch.Int16(), 12)       // as records.Reader needs
	versions.SetMaxKeyVersion(kmsg.OffsetCommit.Int16(), 4) // the last with a retention time

	return append(records.ClientOptions(),
		kgo.MaxVersions(versions),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchMaxBytes(maxBatchBytes),
		kgo.ProducerBatchCompression(kgo.GzipCompression()), // a record may have fitted only with compression
		kgo.DisableIdempotentWrite(),                        // an idempotent write ignores its deadline
	)
}

// Outcome is what a replay does with the letters.
type Outcome struct {
	Sent        map[string]int64 `json:"sent"`        // by topic
	OtherGroups int64            `json:"otherGroups"` // their letters in the same topic
	Skipped     int64            `json:"skipped"`
	Listed      []Skipped        `json:"skippedLetters"` // the first of them
}

// Skipped is a letter that is not sent.
type Skipped struct {
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Reason    string `json:"reason"`
}

func newOutcome() Outcome { return Outcome{Sent: map[string]int64{}, Listed: []Skipped{}} }

// Replay is a plan to send a group's dead letters back, up to the end offsets at its start.
type Replay struct {
	Group, DeadLetterTopic string
	Expected               Outcome
	// Resumed is false if there is no progress of an earlier replay.
	Resumed bool
	// Compacted are the topics to write to that are compacted, or whose configs the client may not read.
	Compacted []string
	// IsolationRisk is a warning if the letters may be of aborted transactions, or else "".
	IsolationRisk string

	k          *kgo.Client
	timeout    time.Duration // of each step
	topicID    string        // of the dead-letter topic
	ranges     []topics.Range
	partitions map[string]int32 // of the group's topics; 0 for another topic that was looked up
}

// Extent is the letters of a plan. It lets another process replay exactly those.
type Extent struct {
	TopicID string         `json:"topicId"` // of the dead-letter topic
	Ranges  []topics.Range `json:"ranges"`
}

// ErrExtentChanged means that letters of an Extent were replayed or removed, or that the group has another dead-letter topic.
var ErrExtentChanged = errors.New("the dead letters are no longer those of the plan")

// Extent returns the letters that Run would pass.
func (r *Replay) Extent() Extent { return Extent{r.topicID, slices.Clone(r.ranges)} }

// limit leaves out the letters that have arrived since an earlier plan.
func (r *Replay) limit(earlier Extent) error {
	if earlier.TopicID != r.topicID || len(earlier.Ranges) > len(r.ranges) {
		return ErrExtentChanged
	}

	r.ranges = r.ranges[:len(earlier.Ranges)] // both are in order of partition
	for i, planned := range earlier.Ranges {
		r.ranges[i].End = min(r.ranges[i].End, planned.End)
		if r.ranges[i] != planned {
			return ErrExtentChanged
		}
	}
	return nil
}

// PlanReplay reads the letters, and changes nothing. The client has the ClientOptions.
// If within is not nil, the plan has only those letters.
func PlanReplay(ctx context.Context, k *kgo.Client, group string, within *Extent, timeout time.Duration) (*Replay, error) {
	r := &Replay{Group: group, Expected: newOutcome(), k: k, timeout: timeout}
	if err := r.step(ctx, r.locate); err != nil {
		return nil, err
	}
	if within != nil {
		if err := r.limit(*within); err != nil {
			return nil, err
		}
	}

	err := r.scan(ctx, func(partition int32, letters []letter, _ int64) error {
		for _, l := range letters {
			r.count(&r.Expected, partition, l)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, name := range slices.Sorted(maps.Keys(r.Expected.Sent)) {
		// Otherwise the letters for the other topics would be sent, up to the first for this one.
		if err := acls.CheckTopics(ctx, k, acl.Write, name); err != nil {
			return nil, failed(err, "Cannot write to topic %s", name)
		}
		if values, err := configs.Read(ctx, k, topicResource(name)); err != nil || isCompacted(values) {
			r.Compacted = append(r.Compacted, name)
		}
	}
	return r, nil
}

// step retries f for up to the timeout.
func (r *Replay) step(ctx context.Context, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()
	return retry(ctx, func() error { return f(ctx) })
}

// locate finds the group's topics, and the offsets of the letters to replay.
func (r *Replay) locate(ctx context.Context) error {
	g, err := groups.DescribeShare(ctx, r.k, r.Group)
	if errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	if err != nil {
		return failed(err, "Cannot describe group %s", r.Group)
	}
	r.partitions = map[string]int32{}
	for _, o := range g.Offsets {
		r.partitions[o.Topic] = max(r.partitions[o.Topic], o.Partition+1)
	}
	if len(r.partitions) == 0 {
		return reject(kerr.InvalidRequest, "Share group %s has no offsets in a topic that you may describe, so its letters have nowhere to go.", r.Group)
	}

	settings, err := configs.Read(ctx, r.k, groupResource(r.Group))
	if err != nil {
		return failed(err, "Cannot read the configs of group %s", r.Group)
	}
	r.IsolationRisk = isolationRisk(settings)
	r.DeadLetterTopic = settings.Text(groups.DeadLetterTopicKey)
	if r.DeadLetterTopic == "" {
		return reject(kerr.InvalidRequest, `Share group %s has no dead-letter topic. "barnabas share-groups create" gives it one.`, r.Group)
	}
	letters, err := describeTopic(ctx, r.k, r.DeadLetterTopic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return reject(kerr.InvalidRequest, "The dead-letter topic %s does not exist.", r.DeadLetterTopic)
	}
	if err != nil {
		return failed(err, "Cannot read topic %s", r.DeadLetterTopic)
	}
	r.topicID = letters.ID.String()

	r.ranges, r.Resumed, err = r.unreplayed(ctx)
	return err
}

func (r *Replay) unreplayed(ctx context.Context) (rest []topics.Range, resumed bool, err error) {
	stored, err := groups.StoredLetters(ctx, r.k, r.DeadLetterTopic)
	if err != nil {
		return nil, false, failed(err, "Cannot read topic %s", r.DeadLetterTopic)
	}
	rest, resumed, err = groups.Unreplayed(ctx, r.k, groups.ReplayGroup(r.Group), stored)
	return rest, resumed, failed(err, "Cannot read the progress in group %s", groups.ReplayGroup(r.Group))
}

// narrow leaves out the letters that another replay has passed since the plan (invariant 5).
func (r *Replay) narrow(ctx context.Context) error {
	current, _, err := r.unreplayed(ctx)
	for i := range min(len(current), len(r.ranges)) { // both are in order of partition
		r.ranges[i].Start = max(r.ranges[i].Start, current[i].Start)
	}
	return err
}

// scan visits the letters of one fetch at a time, with the offset that follows them.
func (r *Replay) scan(ctx context.Context, visit func(partition int32, letters []letter, next int64) error) error {
	for _, rest := range r.ranges {
		for rest.Start < rest.End {
			var letters []letter
			var next int64
			err := r.step(ctx, func(ctx context.Context) (err error) {
				letters, next, err = r.fetch(ctx, rest)
				return err
			})
			if err != nil {
				return failed(err, "Cannot replay %s-%d from offset %d", rest.Topic, rest.Partition, rest.Start)
			}

			if err := visit(rest.Partition, letters, next); err != nil {
				return err
			}
			rest.Start = next
		}
	}
	return nil
}

func (r *Replay) fetch(ctx context.Context, rest topics.Range) (letters []letter, next int64, err error) {
	topic, err := describeTopic(ctx, r.k, rest.Topic)
	if err != nil {
		return nil, 0, err
	}

	span := records.Span{Topic: rest.Topic, Partition: rest.Partition, Leader: topic.Partitions[rest.Partition].Leader, From: rest.Start, To: rest.End}
	next, err = records.Reader{Client: r.k}.Fetch(ctx, span, func(record records.Record) bool {
		if record.Transaction == records.NoTransaction || record.Transaction == records.Committed {
			letters = append(letters, parseLetter(record.Clone().Record))
		}
		return true
	})

	for i := 0; i < len(letters) && err == nil; i++ {
		if r.sends(letters[i]) {
			err = r.route(ctx, &letters[i])
		}
	}
	return letters, next, err
}

func (r *Replay) sends(l letter) bool { return l.group == r.Group && l.defect == "" }

// route checks a letter's topic (invariant 3).
func (r *Replay) route(ctx context.Context, l *letter) error {
	name := l.original.Topic
	partitions, known := r.partitions[name]
	if partitions > 0 {
		l.original.Partition %= partitions // the topic may have been created again with fewer
		return nil
	}

	// The group's offsets omit a topic that the client may not describe. Its letters must not be passed over.
	if !known && topicname.IsLegal(name) {
		if _, err := describeTopic(ctx, r.k, name); err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
			return failed(err, "the letter at offset %d is for topic %s", l.offset, name)
		}
		r.partitions[name] = 0
	}
	l.defect = fmt.Sprintf("the group does not read its topic %.249q", name)
	return nil
}

func (r *Replay) count(o *Outcome, partition int32, l letter) {
	switch {
	case r.sends(l):
		o.Sent[l.original.Topic]++
	case l.group != r.Group && l.group != "":
		o.OtherGroups++
	default:
		o.Skipped++
		if len(o.Listed) < maxListed {
			o.Listed = append(o.Listed, Skipped{partition, l.offset, l.defect})
		}
	}
}

// Run sends the letters, and returns what it has done even after an error. When ctx ends, it
// still finishes the letters of one fetch unless draining ends too, so that none is sent twice.
func (r *Replay) Run(ctx, draining context.Context) (Outcome, error) {
	done := newOutcome()

	m := newMember(r.k, groups.ReplayGroup(r.Group), r.DeadLetterTopic)
	defer m.leave()
	if err := r.step(ctx, m.join); err != nil {
		return done, failed(err, "Cannot join group %s", m.group)
	}
	stopHeartbeats := m.keepAlive()
	defer stopHeartbeats()

	if err := r.step(ctx, r.narrow); err != nil {
		return done, err
	}

	// A client that may not commit must find out before it sends.
	for _, rest := range r.ranges {
		if err := r.commit(ctx, m, rest.Partition, rest.Start); err != nil {
			return done, err
		}
	}

	err := r.scan(ctx, func(partition int32, letters []letter, next int64) error {
		finished, failure := r.send(draining, letters)
		for _, l := range letters[:finished] {
			r.count(&done, partition, l)
		}
		if failure != nil { // invariant 2
			next = letters[finished].offset
		}

		// What was sent must be recorded even if the rest was given up.
		return errors.Join(failure, r.commit(context.WithoutCancel(draining), m, partition, next))
	})
	return done, err
}

// send returns the number of letters before the first failure.
func (r *Replay) send(ctx context.Context, letters []letter) (finished int, _ error) {
	var batch []*letter
	for i := range letters {
		if r.sends(letters[i]) {
			batch = append(batch, &letters[i])
		}
	}

	if err := sendOrSplit(batch, func(some []*letter) []error { return r.produce(ctx, some) }); err != nil {
		return slices.IndexFunc(letters, func(l letter) bool { return r.sends(l) && !l.sent }), err
	}
	return len(letters), nil
}

// sendOrSplit marks each letter as sent, or gives it a defect if its topic rejects it. A topic rejects
// a whole batch for its size or for one of its records, so rejected letters are sent again in halves.
func sendOrSplit(batch []*letter, produce func([]*letter) []error) error {
	var rejected []*letter
	var failure error
	for i, err := range produce(batch) {
		switch l := batch[i]; {
		case err == nil:
			l.sent = true
		case !isUnfit(err):
			failure = cmp.Or(failure, failed(err, "Cannot write to topic %s", l.original.Topic))
		case len(batch) == 1:
			l.defect = failed(err, "topic %s rejects it", l.original.Topic).Error()
		default:
			rejected = append(rejected, l)
		}
	}
	if failure != nil || len(rejected) == 0 {
		return failure
	}

	for half := range slices.Chunk(rejected, (len(rejected)+1)/2) {
		if err := sendOrSplit(half, produce); err != nil {
			return err
		}
	}
	return nil
}

func isUnfit(err error) bool {
	return errors.Is(err, kerr.MessageTooLarge) || errors.Is(err, kerr.RecordListTooLarge) || errors.Is(err, kerr.InvalidRecord)
}

// produce returns the error of each letter.
func (r *Replay) produce(ctx context.Context, letters []*letter) []error {
	ctx, cancel := context.WithTimeout(ctx, r.timeout)
	defer cancel()

	errs := produceWith(ctx, r.k, letters)
	if len(letters) != 1 || !errors.Is(errs[0], kerr.MessageTooLarge) {
		return errs
	}

	// Every consumer reads gzip. But the record may have fitted only with a codec that finds more distant repetitions.
	k, err := newZstdClient(r.k)
	if err != nil {
		return []error{err}
	}
	defer k.Close()
	return produceWith(ctx, k, letters)
}

func produceWith(ctx context.Context, k *kgo.Client, letters []*letter) []error {
	var batch []*kgo.Record
	index := map[*kgo.Record]int{}
	for i, l := range letters {
		record := l.original // the client changes it
		batch = append(batch, &record)
		index[&record] = i
	}

	errs := make([]error, len(letters))
	for _, result := range k.ProduceSync(ctx, batch...) {
		errs[index[result.Record]] = result.Err
	}
	return errs
}

func (r *Replay) commit(ctx context.Context, m *member, partition int32, offset int64) error {
	err := r.step(ctx, func(ctx context.Context) error { return m.commit(ctx, partition, offset) })
	return failed(err, "Cannot commit the progress in group %s", m.group)
}
