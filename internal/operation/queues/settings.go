package queues

import (
	"fmt"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The configs of a share group.
const (
	lockKey       = "share.record.lock.duration.ms"
	attemptsKey   = "share.delivery.count.limit"
	backoffKey    = "share.redelivery.backoff.ms"
	maxBackoffKey = "share.redelivery.backoff.max.ms"
	copyKey       = "errors.deadletterqueue.copy.record.enable"
	isolationKey  = "share.isolation.level"
)

const readCommitted = "read_committed"

// DefaultBackoff lets Kafka's five attempts outlast the restart of a database.
const DefaultBackoff = 10 * time.Second

// Request is a queue as its operator wants it. A nil or empty setting keeps its present value.
type Request struct {
	Group, Topic    string
	Partitions      int32             // of a new topic, or topics.Default
	Configs         map[string]string // of a new topic
	DeadLetterTopic string
	Lock, Backoff   *time.Duration
	Delay           *time.Duration // 0 removes it
	Attempts        *int64
}

// check rejects the values that no property of the brokers allows.
func (r Request) check() error {
	switch {
	case r.Attempts != nil && (*r.Attempts < 2 || *r.Attempts > 25):
		return reject(kerr.InvalidRequest, "--attempts must be from 2 to 25, as in Kafka. A worker rejects a job that must not be tried again.")
	case r.Lock != nil && (*r.Lock < time.Second || *r.Lock > time.Hour):
		return reject(kerr.InvalidRequest, "--lock-duration must be from 1s to 1h, as in Kafka. A worker renews the lock of a longer job.")
	case r.Delay != nil && *r.Delay > 0 && *r.Delay < time.Millisecond:
		return reject(kerr.InvalidRequest, "--delay must be at least 1ms, or 0s to remove the delay.")
	}
	return nil
}

func overrides(group configs.Values, key string) bool {
	return group[key].Source == kmsg.ConfigSourceGroupConfig
}

// isSetUp reports whether a group has had a setup. A config that it lacks was then removed on purpose.
func isSetUp(group configs.Values) bool {
	return overrides(group, groups.DeadLetterTopicKey) && overrides(group, maxBackoffKey)
}

// changes returns the configs to set on a group that has these now (invariant 1).
func (r Request) changes(current configs.Values, isNew bool) map[string]string {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	maxBackoff := current.Int(maxBackoffKey)
	set := map[string]string{}

	for key, value := range map[string]string{
		groups.ResetKey:           "earliest",
		groups.DeadLetterTopicKey: "dlq." + r.Group,
		copyKey:                   "true",
		backoffKey:                number(min(DefaultBackoff.Milliseconds(), maxBackoff)),
		maxBackoffKey:             number(maxBackoff),
	} {
		_, supported := current[key] // Kafka has no backoff
		if supported && !isSetUp(current) && !overrides(current, key) {
			set[key] = value
		}
	}

	// The workers of an existing group may rely on getting records before their transaction ends.
	if isNew && !overrides(current, isolationKey) {
		set[isolationKey] = readCommitted
	}

	if r.DeadLetterTopic != "" {
		set[groups.DeadLetterTopicKey] = r.DeadLetterTopic
	}
	if r.Lock != nil {
		set[lockKey] = number(r.Lock.Milliseconds())
	}
	if r.Attempts != nil {
		set[attemptsKey] = number(*r.Attempts)
	}
	if r.Delay != nil && *r.Delay > 0 {
		set[config.ShareDelayKey] = number(r.Delay.Milliseconds())
	}
	if r.Backoff != nil {
		set[backoffKey] = number(r.Backoff.Milliseconds())
		if r.Backoff.Milliseconds() > maxBackoff { // brokers reject a backoff above its bound
			set[maxBackoffKey] = set[backoffKey]
		}
	}

	for key, value := range set {
		if overrides(current, key) && current.Text(key) == value {
			delete(set, key)
		}
	}
	return set
}

// removals returns the configs to remove from a group that has these now. A delay of 0 is not stored.
func (r Request) removals(current configs.Values) []string {
	if r.Delay != nil && *r.Delay == 0 && overrides(current, config.ShareDelayKey) {
		return []string{config.ShareDelayKey}
	}
	return nil
}

// Queue is the settings that apply after a setup.
type Queue struct {
	Group           string `json:"group"`
	Topic           string `json:"topic"`
	DeadLetterTopic string `json:"deadLetterTopic"`
	LockMillis      int64  `json:"lockDurationMs"`
	Attempts        int64  `json:"attempts"`
	BackoffMillis   int64  `json:"backoffMs"`
	DelayMillis     int64  `json:"delayMs,omitempty"`
	// OutageMillis is the least time from a record's first attempt to its last.
	OutageMillis int64 `json:"outageMs"`
	// The topic's retention is -1 for no limit, and nil until the topic exists.
	RetentionMillis *int64   `json:"retentionMs"`
	RetentionBytes  *int64   `json:"retentionBytes"`
	Warnings        []string `json:"warnings"`
}

// Queue returns the settings that the setup leads to.
func (s *Setup) Queue() Queue {
	q := Queue{
		Group: s.request.Group, Topic: s.request.Topic, DeadLetterTopic: s.deadLetterTopic(),
		LockMillis: s.group.Int(lockKey), Attempts: s.group.Int(attemptsKey), BackoffMillis: s.group.Int(backoffKey),
		DelayMillis: s.delay().Milliseconds(),
		Warnings:    append(append(s.risks(), s.delayRisks()...), s.warnings...),
	}

	pause := q.BackoffMillis
	for range q.Attempts - 1 {
		q.OutageMillis += pause
		pause = min(2*pause, s.group.Int(maxBackoffKey))
	}

	topic := s.topic
	if topic == nil {
		topic = s.planned
	}
	if len(topic) > 0 {
		millis, bytes := retention(topic)
		q.RetentionMillis = &millis
		q.RetentionBytes = &bytes
		if millis >= 0 && millis < q.DelayMillis+q.OutageMillis {
			q.Warnings = append(q.Warnings, "retention.ms of topic "+q.Topic+" can delete a job before its last attempt.")
		}
	}
	return q
}

const (
	retentionMsKey    = "retention.ms"
	retentionBytesKey = "retention.bytes"
)

func retention(topic configs.Values) (millis, bytes int64) {
	if !strings.Contains(topic.Text("cleanup.policy"), "delete") {
		return -1, -1
	}
	return topic.Int(retentionMsKey), topic.Int(retentionBytesKey)
}

func isCompacted(topic configs.Values) bool {
	return strings.Contains(topic.Text("cleanup.policy"), "compact")
}

func takesDeadLetters(topic configs.Values) bool {
	return strings.EqualFold(topic.Text(config.DeadLetterTopicKey), "true")
}

// isolationRisk returns the warning for a group that gets the records of aborted transactions, or "".
func isolationRisk(group configs.Values) string {
	level := group.Text(isolationKey)
	if level == readCommitted {
		return ""
	}
	return fmt.Sprintf("the group has %s=%s, so it runs the jobs of aborted transactions, and a replay of their dead letters "+
		`shows them to read_committed consumers. If producers use transactions, set it to %s with "barnabas configs alter --group".`,
		isolationKey, level, readCommitted)
}

// risks names the existing configs that the setup keeps, although they can lose jobs.
func (s *Setup) risks() []string {
	risks := []string{}
	add := func(applies bool, format string, args ...any) {
		if applies {
			risks = append(risks, fmt.Sprintf(format, args...))
		}
	}

	name := s.deadLetterTopic()
	reset := s.group.Text(groups.ResetKey)
	add(reset != "earliest", "the group keeps %s=%s, so it can skip the jobs from before its first worker.", groups.ResetKey, reset)
	if risk := isolationRisk(s.group); risk != "" {
		risks = append(risks, risk)
	}
	add(name == "", "the group has no dead-letter topic, so it drops a job after the last attempt.")
	add(name != "" && s.group.Text(copyKey) != "true", "the group keeps %s=false, so its dead letters cannot be replayed.", copyKey)
	add(isCompacted(s.topic), "topic %s is compacted, so a job can be replaced by a later one with its key.", s.request.Topic)
	if s.letters == nil {
		return risks
	}

	millis, bytes := retention(s.letters)
	expires := millis >= 0 || bytes >= 0 || isCompacted(s.letters)
	add(expires, "topic %s keeps its retention and cleanup.policy, which delete dead letters.", name)
	add(!takesDeadLetters(s.letters) && !s.EnablesLetters, "topic %s takes no dead letters until %s is true.", name, config.DeadLetterTopicKey)
	add(s.letters.Int(sizeKey) <= s.topic.Int(sizeKey), "%s of topic %s is too small for copies of the largest jobs.", sizeKey, name)
	return risks
}
