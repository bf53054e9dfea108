package ui

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/clientconn"
	"barnabas/internal/operation"
	"barnabas/internal/operation/records"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// target names what an action changes. Confirm repeats the name for a destructive one.
type target struct{ Name, Confirm string }

func (t target) resource() string { return t.Name }

func (t target) confirmed() error {
	if t.Confirm != t.Name {
		return invalid("Type the name %q to confirm.", t.Name)
	}
	return nil
}

// action decodes the body for a write and logs its outcome. Neither the outcome
// nor the log contains a record or a config value. The outcome is a message, or a response that has one.
func action[T interface{ resource() string }, O any](do func(*request, T) (outcome O, err error)) handler {
	return func(r *request) (any, error) {
		var in T
		if err := r.body(&in); err != nil {
			return nil, err
		}
		if in.resource() == "" {
			return nil, invalid("The name is missing.")
		}
		if err := checkLengths(in.resource()); err != nil {
			return nil, err
		}
		unanswered := r.identity.unanswered.count.Load()
		var outcome O
		var err error
		hasLost := clientconn.Attempt(r.kafka, func() { outcome, err = do(r, in) })
		log := r.server.log
		if r.session != nil {
			log = log.With("user", r.user())
		}
		succeeded := err == nil
		if partial, ok := any(outcome).(interface{ isComplete() bool }); ok {
			succeeded = succeeded && partial.isComplete()
		}
		log.Info("web UI write", "action", r.http.URL.Path, "resource", in.resource(), "remote", r.http.RemoteAddr, "succeeded", succeeded)

		if err != nil && !errors.As(err, new(*failedChange)) {
			failed := &failedChange{error: err}
			if hasLost || r.identity.unanswered.count.Load() != unanswered {
				failed.result = unknownResult
			}
			err = failed
		}
		if message, ok := any(outcome).(string); ok {
			return map[string]string{"message": message}, err
		}
		return outcome, err
	}
}

// holdsState reports whether a topic is a coordinator's or a schema registry's.
func holdsState(t topicMetadata) bool { return t.IsInternal || *t.Topic == wire.SchemasTopic }

// topicTarget is a topic as a dialog has shown it. What is empty was not shown.
type topicTarget struct {
	target
	TopicID         string
	ShownPartitions int
}

func topicID(t topicMetadata) string { return fmt.Sprintf("%x", t.TopicID) }

// shownTopic fails if a topic is no longer the one that was shown.
func (r *request) shownTopic(shown topicTarget) (topicMetadata, error) {
	t, err := r.topic(shown.Name)
	switch {
	case err != nil:
		return t, unsent(err)
	case shown.TopicID != "" && shown.TopicID != topicID(t):
		return t, changedSincePreview("%s was deleted and created again", shown.Name)
	case shown.ShownPartitions != 0 && shown.ShownPartitions != len(t.Partitions):
		return t, changedSincePreview("%s has got more partitions", shown.Name)
	}
	return t, nil
}

// writableTopic also rejects the topics that hold state, which Kafka would let a client destroy.
func (r *request) writableTopic(shown topicTarget) (topicMetadata, error) {
	t, err := r.shownTopic(shown)
	if err == nil && holdsState(t) {
		err = invalid("%s is an internal topic, which the UI does not change.", shown.Name)
	}
	return t, err
}

type topicCreation struct {
	target
	Partitions *int32 // nil is the broker's default
	Replicas   *int16
	Configs    map[string]*string
	unitsConfirmation
}

func createTopic(r *request, in topicCreation) (string, error) {
	typed, overrides := map[string]string{}, map[string]string{}
	for key, text := range in.Configs {
		if text == nil {
			continue
		}
		value, err := convertUnit("topic", key, *text)
		if err != nil {
			return "", err
		}
		in.Configs[key] = &value
		typed[key], overrides[key] = strings.TrimSpace(*text), value
	}
	if err := in.checkUnits(typed); err != nil {
		return "", err
	}

	spec := topics.Spec{
		Name:       in.Name,
		Partitions: *cmp.Or(in.Partitions, new(int32(topics.Default))),
		Replicas:   *cmp.Or(in.Replicas, new(int16(topics.Default))),
		Configs:    in.Configs,
	}
	if err := topics.Create(r.ctx, r.kafka, spec, false); err != nil {
		return "", err
	}
	return "Created topic " + in.Name + "." + r.schemaWarnings(in.Name, topics.ConfigChange{Set: overrides}), nil
}

// topicDeletion names a topic to delete or to empty.
type topicDeletion struct {
	topicTarget
	WithoutBackup bool
}

func emptyTopic(r *request, in topicDeletion) (string, error) {
	t, err := r.writableTopic(in.topicTarget)
	if err := cmp.Or(in.confirmed(), err); err != nil {
		return "", err
	}
	for _, p := range t.Partitions {
		if p.Leader < 0 {
			return "", invalid("Partition %d is offline. Nothing was deleted.", p.Partition)
		}
	}
	emptied, err := topics.Empty(r.ctx, r.kafka, topics.Backup{Skip: in.WithoutBackup}, in.Name)
	explained := errors.As(err, new(*operation.PartialError)) || errors.As(err, new(*topics.NotBackedUpError))
	if errors.Is(err, kerr.PolicyViolation) && !explained {
		err = invalid("%s", topics.ExplainPolicyViolation(in.Name))
	}
	if emptied.MayReturn != nil {
		if err != nil {
			return "", operation.Partly("Only some partitions were emptied. "+emptied.MayReturn.Error(), err)
		}
		return "", operation.Partly("The leaders have deleted the committed records.", invalid("%v", emptied.MayReturn))
	}
	if emptied.Caveat != "" {
		return "Deleted the committed records of " + in.Name + ". " + emptied.Caveat, err
	}
	return "Deleted all records of " + in.Name + ". The size drops when the brokers delete its segments.", err
}

func deleteTopic(r *request, in topicDeletion) (string, error) {
	_, err := r.writableTopic(in.topicTarget)
	if err := cmp.Or(in.confirmed(), err); err != nil {
		return "", err
	}
	_, err = topics.Delete(r.ctx, r.kafka, topics.Backup{Skip: in.WithoutBackup}, in.Name)
	return "Deleted topic " + in.Name + ".", err
}

type newRecord struct {
	topicTarget
	Partition  *int32 // nil partitions by key, as Java's producer does
	Key, Value []byte
	Headers    []kgo.RecordHeader
	// A key or a value is JSON to encode if the topic has a schema for it, unless it is raw.
	RawKey, RawValue         bool
	KeyMessage, ValueMessage string // of Protobuf; empty is the first
	KeySchema, ValueSchema   *previewed[string]
}

func produce(r *request, in newRecord) (string, error) {
	t, err := r.writableTopic(in.topicTarget)
	if err != nil {
		return "", err
	}
	if !in.RawKey {
		in.Key, err = r.encode(t, "key", in.Key, in.KeyMessage, in.KeySchema)
	}
	if !in.RawValue && err == nil {
		in.Value, err = r.encode(t, "value", in.Value, in.ValueMessage, in.ValueSchema)
	}
	if err != nil {
		return "", unsent(err)
	}

	record := &kgo.Record{Topic: in.Name, Key: in.Key, Value: in.Value, Headers: in.Headers}
	var opts []kgo.Opt
	if p := in.Partition; p != nil {
		if *p < 0 || int(*p) >= len(t.Partitions) {
			return "", invalid("%s has partitions 0 to %d.", in.Name, len(t.Partitions)-1)
		}
		record.Partition, opts = *p, append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}

	err = r.send(record, opts...)
	return fmt.Sprintf("Produced to partition %d at offset %d.", record.Partition, record.Offset), err
}

// send produces a record and sets its partition and offset. The options override the defaults.
func (r *request) send(record *kgo.Record, opts ...kgo.Opt) error {
	// A client of its own: a shared one would remember topics that were since
	// recreated. Idempotence would need a cluster ACL on older brokers, and without it
	// the retry of a write whose response was lost would store the record twice.
	defaults := []kgo.Opt{kgo.DisableIdempotentWrite(), kgo.RecordRetries(0),
		kgo.ProducerBatchMaxBytes(maxBodyBytes), kgo.ProducerBatchCompression(kgo.NoCompression())}
	var reasons records.Reasons
	connector := r.identity.connector
	producer, err := connector.Open(slices.Concat(defaults, opts, reasons.Watch(connector.Dial))...)
	if err != nil {
		return err
	}
	defer producer.Close()

	err = producer.ProduceSync(r.ctx, record).FirstErr()
	if reason, found := reasons.Of(err); found {
		return invalid("The broker rejected the record: %s", reason)
	}
	if errors.Is(err, kerr.InvalidRecord) && record.Key == nil {
		return invalid("The broker rejected the record. On a compacted topic it needs a key.")
	}
	return err
}
