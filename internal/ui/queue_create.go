package ui

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/queues"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/operation/topics"
)

// queueForm is what a person has typed. An empty setting keeps its present value, or gets its default.
type queueForm struct {
	target
	Topic, Partitions, DeadLetterTopic string
	Delay, Lock, Backoff, Attempts     string
	Configs                            string // of a new topic, as lines of name=value
	Previewed                          string // the changesOf its plan
}

// inFormTerms replaces the command's options in a message with the form's fields.
var inFormTerms = strings.NewReplacer(
	"--attempts", "Attempts", "--lock-duration", "The lock duration", "--delay", "The delay",
	" with --dead-letter-topic", " dead-letter topic", "Repeat the command", "Create the queue again",
)

func (f queueForm) parse() (queues.Request, error) {
	q := queues.Request{Group: f.Name, Topic: f.Topic, DeadLetterTopic: f.DeadLetterTopic, Partitions: topics.Default}
	if f.Name == "" || f.Topic == "" {
		return q, invalid("Name the queue and its topic.")
	}

	var badConfigs error
	q.Configs, badConfigs = parseTopicConfigs(f.Configs)
	partitions, badPartitions := optionalCount("Partitions", f.Partitions)
	if partitions != nil {
		q.Partitions = int32(*partitions)
	}

	var badAttempts, badDelay, badLock, badBackoff error
	q.Attempts, badAttempts = optionalCount("Attempts", f.Attempts)
	q.Delay, badDelay = optionalDuration("Delay", f.Delay)
	q.Lock, badLock = optionalDuration("Lock duration", f.Lock)
	q.Backoff, badBackoff = optionalDuration("Backoff", f.Backoff)
	return q, cmp.Or(badPartitions, badAttempts, badDelay, badLock, badBackoff, badConfigs)
}

func parseTopicConfigs(lines string) (values map[string]string, err error) {
	values = map[string]string{}
	for line := range strings.Lines(lines) {
		if line = strings.TrimSpace(line); line == "" {
			continue
		}
		key, text, hasValue := strings.Cut(line, "=")
		if key = strings.TrimSpace(key); key == "" || !hasValue {
			return nil, invalid("Configs: expected name=value, got %q.", line)
		}
		if values[key], err = convertUnit("topic", key, text); err != nil {
			return nil, err
		}
	}
	return values, nil
}

func optionalCount(field, text string) (*int64, error) {
	if text == "" {
		return nil, nil
	}
	n, err := strconv.ParseInt(text, 10, 32)
	if err != nil || n < 1 {
		return nil, invalid("%s: %q is not a number from 1 on.", field, text)
	}
	return &n, nil
}

// optionalDuration also takes the form in which the pages show a duration, such as "15 min".
func optionalDuration(field, text string) (*time.Duration, error) {
	if text == "" {
		return nil, nil
	}
	d, err := timespec.Duration(strings.NewReplacer(" ", "", "min", "m").Replace(text))
	if err != nil {
		return nil, invalid("%s: %q is not a duration such as 30s, 15m or 7d.", field, text)
	}
	return &d, nil
}

func (r *request) planQueue(form queueForm) (*queues.Setup, error) {
	wanted, err := form.parse()
	if err != nil {
		return nil, err
	}

	setup, err := queues.PlanSetup(r.ctx, r.kafka, wanted)
	if rejection, ok := errors.AsType[*operation.BrokerError](err); ok {
		return nil, operation.WithMessage(rejection.Code, inFormTerms.Replace(rejection.Message))
	}
	return setup, err
}

// queueOf returns the settings that a setup leads to, with its warnings as sentences.
func (r *request) queueOf(setup *queues.Setup) queues.Queue {
	q := setup.Queue()
	for i, warning := range q.Warnings {
		q.Warnings[i] = r.sentence(inFormTerms.Replace(warning))
	}
	return q
}

// sentence adapts a text that a command prints after "Warning: ". It names the cluster, and capitalizes
// the first word unless that is a config's name.
func (r *request) sentence(text string) string {
	text = strings.ReplaceAll(text, "--bootstrap-server HOST:PORT", r.connection().Options())
	first, _, _ := strings.Cut(text, " ")
	if first == "" || strings.Contains(first, ".") {
		return text
	}
	return strings.ToUpper(text[:1]) + text[1:]
}

// changesOf returns a text that differs between two plans which change different things.
func changesOf(s *queues.Setup) string {
	exists := s.GroupExists != nil && *s.GroupExists
	return fmt.Sprint(exists, s.CreatesTopic, s.CreatesLetters, s.EnablesLetters, s.Set, s.Remove)
}

// getQueuePlan is "barnabas share-groups create --dry-run".
func getQueuePlan(r *request) (any, error) {
	field := r.query.Get
	setup, err := r.planQueue(queueForm{
		Name: field("name"), Topic: field("topic"), Partitions: field("partitions"), DeadLetterTopic: field("deadLetterTopic"),
		Delay: field("delay"), Lock: field("lock"), Backoff: field("backoff"), Attempts: field("attempts"), Configs: field("configs"),
	})
	if err != nil {
		return nil, err
	}

	return map[string]any{
		"queue": r.queueOf(setup), "groupExists": setup.GroupExists, "set": setup.Set, "remove": array(setup.Remove),
		"createsTopic": setup.CreatesTopic, "createsLetters": setup.CreatesLetters, "enablesLetters": setup.EnablesLetters,
		"topicConfigs": setup.TopicConfigs, "previewed": changesOf(setup),
	}, nil
}

// createdQueue repeats the warnings, because some are known only once the topic exists.
type createdQueue struct {
	Message string       `json:"message"`
	Queue   queues.Queue `json:"queue"`
}

func createQueue(r *request, form queueForm) (createdQueue, error) {
	setup, err := r.planQueue(form)
	if err != nil {
		return createdQueue{}, unsent(err)
	}
	if form.Previewed != "" && form.Previewed != changesOf(setup) {
		return createdQueue{}, changedSincePreview("The group or its topics have changed")
	}

	if err := setup.Apply(r.ctx, r.kafka); err != nil {
		return createdQueue{}, err
	}
	return createdQueue{"Set up queue " + form.Name + ".", r.queueOf(setup)}, nil
}
