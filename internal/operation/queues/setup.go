package queues

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/operation"
	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/topics"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/sys/prose"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	sizeKey = "max.message.bytes"
	// headerRoom is what a dead letter may have beyond the size of its record.
	headerRoom = 64 << 10
)

// Setup is the validated changes that make a share group a queue.
type Setup struct {
	CreatesTopic   bool
	CreatesLetters bool              // the dead-letter topic
	EnablesLetters bool              // in a dead-letter topic that exists
	Set            map[string]string // configs of the group
	Remove         []string          // likewise
	Reconfigures   bool              // Set or Remove changes a queue that was set up before
	GroupExists    *bool             // nil if the coordinator has not said
	// TopicConfigs are those of a new topic: the request's, and those that the delay needs.
	TopicConfigs map[string]string
	// ExtendsRetention means that they have a retention.ms because the default would not outlast the delay.
	ExtendsRetention bool

	request        Request
	group          configs.Values // with Set and Remove
	reads          []string       // the topics in which the group has offsets, if the client may see them
	topic, letters configs.Values // nil for a missing topic
	planned        configs.Values // of a new topic with a retention of its own
	warnings       []string
}

func (s *Setup) deadLetterTopic() string { return s.group.Text(groups.DeadLetterTopicKey) }

// PlanSetup has the brokers validate every change, and makes none.
func PlanSetup(ctx context.Context, k *kgo.Client, r Request) (*Setup, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	if err := groups.CheckShareName(ctx, k, r.Group); err != nil {
		return nil, err
	}
	current, err := configs.Read(ctx, k, groupResource(r.Group))
	if err != nil {
		return nil, failed(err, "Cannot read the configs of group %s", r.Group)
	}

	s := &Setup{request: r, group: current, TopicConfigs: map[string]string{}}
	isNew, err := s.isNewGroup(ctx, k)
	if err != nil {
		return nil, err
	}

	mayEnableLetters := !isSetUp(current) || r.DeadLetterTopic != ""
	wasSetUp := isSetUp(current)
	s.Set = r.changes(current, isNew)
	for key, value := range s.Set {
		s.group[key] = configs.Value{Text: value}
	}
	s.Remove = r.removals(current)
	s.Reconfigures = wasSetUp && len(s.Set)+len(s.Remove) > 0
	for _, key := range s.Remove {
		delete(s.group, key)
	}
	if isNew && wasSetUp {
		s.warnings = append(s.warnings, s.inheritance())
	}

	if s.topic, err = readTopic(ctx, k, r.Topic); err != nil {
		return nil, err
	}
	s.CreatesTopic = s.topic == nil
	if s.CreatesTopic {
		if err := s.planTopic(ctx, k); err != nil {
			return nil, err
		}
	} else {
		s.warnOfKeptTopic(ctx, k)
	}

	if err := s.planDelay(ctx, k); err != nil {
		return nil, err
	}

	switch name := s.deadLetterTopic(); {
	case name == "":
	case name == r.Topic:
		return nil, reject(kerr.InvalidRequest, "Topic %s cannot hold both the jobs and their dead letters.", name)
	case !topicname.IsLegal(name):
		return nil, reject(kerr.InvalidRequest, "%q is not a valid name for a topic. Choose another with --dead-letter-topic.", name)
	default:
		if s.letters, err = readTopic(ctx, k, name); err != nil {
			return nil, err
		}
		s.CreatesLetters = s.letters == nil
		s.EnablesLetters = mayEnableLetters && !s.CreatesLetters && !takesDeadLetters(s.letters)
	}

	const validateOnly = true
	return s, cmp.Or(s.configureGroup(ctx, k, validateOnly), s.validateNewTopics(ctx, k), s.enableLetters(ctx, k, validateOnly))
}

// planTopic chooses the configs of a new topic.
func (s *Setup) planTopic(ctx context.Context, k *kgo.Client) (err error) {
	if s.delay() > 0 { // or a producer whose clock is behind would shorten it
		s.TopicConfigs[timestampTypeKey] = logAppendTime
	}
	maps.Copy(s.TopicConfigs, s.request.Configs)
	s.warnings = append(s.warnings, topics.SuspectUnits(s.request.Configs)...)

	if len(s.request.Configs) > 0 {
		s.planned, err = previewTopic(ctx, k, s.topicSpec())
	}
	return err
}

// warnOfKeptTopic names what the request wants of a topic that exists, and does not get.
func (s *Setup) warnOfKeptTopic(ctx context.Context, k *kgo.Client) {
	r := s.request
	if r.Partitions != topics.Default {
		if t, err := describeTopic(ctx, k, r.Topic); err != nil || len(t.Partitions) != int(r.Partitions) {
			s.warnings = append(s.warnings, fmt.Sprintf(`topic %s exists and keeps its partitions; "barnabas topics alter" adds some.`, r.Topic))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(r.Configs)) {
		if s.topic.Text(key) != r.Configs[key] {
			s.warnings = append(s.warnings, fmt.Sprintf(`topic %s exists and keeps its %s; "barnabas configs set" changes that.`, r.Topic, key))
		}
	}
}

// isNewGroup reports whether the share group is known not to exist. It may exist if the client may
// not describe it, or if its coordinator is unavailable. It also sets s.reads and s.GroupExists.
func (s *Setup) isNewGroup(ctx context.Context, k *kgo.Client) (bool, error) {
	// The rest of the setup needs no coordinator, and keeps half of the time.
	asking := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		asking, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}

	name := s.request.Group
	err := retry(asking, func() error {
		g, err := groups.DescribeShare(asking, k, name)
		s.reads = g.StartOffsets().Partitions().Topics()
		return err
	})

	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		s.GroupExists = new(false)
		return true, nil
	case err == nil:
		s.GroupExists = new(true)
		return false, nil
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		return false, nil
	case asking.Err() == nil || ctx.Err() != nil:
		return false, failed(err, "Cannot describe group %s", name)
	}

	if !overrides(s.group, isolationKey) && s.group.Text(isolationKey) != readCommitted {
		s.warnings = append(s.warnings, "the group's coordinator has not said whether the group is new, so it keeps its "+isolationKey+
			". Repeat the command before the first worker starts.")
	}
	return false, nil
}

// inheritance is the warning for a queue whose name has had a setup. Deleting a group does not delete its configs.
func (s *Setup) inheritance() string {
	warning := "an earlier queue had this name. This one inherits its settings"
	if _, isSet := s.Set[config.ShareDelayKey]; s.delay() > 0 && !isSet {
		warning += ", with a delay of " + prose.Duration(s.delay())
	}
	if _, isSet := s.Set[groups.DeadLetterTopicKey]; !isSet {
		warning += ", and any dead letters that it has left in topic " + s.deadLetterTopic()
	}
	return warning + "."
}

// readTopic returns nil for a topic that does not exist.
func readTopic(ctx context.Context, k *kgo.Client, name string) (configs.Values, error) {
	values, err := configs.Read(ctx, k, topicResource(name))
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return nil, nil
	}
	return values, failed(err, "Cannot use topic %s", name)
}

// Apply makes the changes. After a failure, which may be an [operation.PartialError], a new setup makes the rest.
func (s *Setup) Apply(ctx context.Context, k *kgo.Client) error {
	const validateOnly = false
	var done []string
	if s.CreatesTopic {
		if err := create(ctx, k, validateOnly, s.topicSpec()); err != nil {
			return err
		}
		done = append(done, "Topic "+s.request.Topic+" was created.")
	}
	incomplete := func(err error) error {
		if len(done) == 0 {
			return err
		}
		return operation.Partly(strings.Join(done, " "), err)
	}

	err := retry(ctx, func() (err error) {
		s.topic, err = configs.Read(ctx, k, topicResource(s.request.Topic))
		return err
	})
	if err != nil {
		return incomplete(failed(err, "Cannot read the configs of topic %s", s.request.Topic))
	}

	// The dead-letter topic comes first, or a running group's letters would wait for it.
	if s.CreatesLetters {
		err = create(ctx, k, validateOnly, s.lettersSpec())
	} else {
		err = s.enableLetters(ctx, k, validateOnly)
	}
	if err != nil {
		return incomplete(err)
	}
	if s.CreatesLetters || s.EnablesLetters {
		done = append(done, "Topic "+s.deadLetterTopic()+" takes dead letters.")
	}
	if err := s.configureGroup(ctx, k, validateOnly); err != nil {
		return incomplete(err)
	}

	// The configs alone make the queue safe.
	if err := retry(ctx, func() error { return s.start(ctx, k) }); err != nil {
		s.warnings = append(s.warnings, failed(err, "the group shows no waiting jobs until a worker has joined it").Error())
	}
	return nil
}

func (s *Setup) topicSpec() topics.Spec {
	spec := topics.Spec{Name: s.request.Topic, Partitions: s.request.Partitions, Replicas: topics.Default, Configs: map[string]*string{}}
	for key, value := range s.TopicConfigs {
		spec.Configs[key] = &value
	}
	return spec
}

func (s *Setup) lettersSpec() topics.Spec {
	size := min(s.topic.Int(sizeKey)+headerRoom, math.MaxInt32)
	return topics.Spec{Name: s.deadLetterTopic(), Partitions: 1, Replicas: topics.Default, Configs: map[string]*string{
		config.DeadLetterTopicKey: new("true"),
		"cleanup.policy":          new("delete"),
		"retention.ms":            new("-1"),
		"retention.bytes":         new("-1"),
		sizeKey:                   new(strconv.FormatInt(size, 10)),
	}}
}

// validateNewTopics asks about both at once, since a team may have room for either, but not for both.
func (s *Setup) validateNewTopics(ctx context.Context, k *kgo.Client) error {
	var specs []topics.Spec
	if s.CreatesTopic {
		specs = append(specs, s.topicSpec())
	}
	if s.CreatesLetters {
		specs = append(specs, s.lettersSpec())
	}
	if len(specs) == 0 {
		return nil
	}
	const validateOnly = true
	return create(ctx, k, validateOnly, specs...)
}

func (s *Setup) enableLetters(ctx context.Context, k *kgo.Client, validateOnly bool) error {
	if !s.EnablesLetters {
		return nil
	}
	name, change := s.deadLetterTopic(), configs.Change{Set: map[string]string{config.DeadLetterTopicKey: "true"}}
	return failed(configs.Alter(ctx, k, topicResource(name), change, validateOnly), "Cannot configure topic %s", name)
}

func create(ctx context.Context, k *kgo.Client, validateOnly bool, specs ...topics.Spec) error {
	for i, err := range topics.CreateTogether(ctx, k, specs, validateOnly) {
		// A topic exists already if several workers run the setup as they start.
		if err != nil && !errors.Is(err, kerr.TopicAlreadyExists) {
			return failed(err, "Cannot create topic %s", specs[i].Name)
		}
	}
	return nil
}

func (s *Setup) configureGroup(ctx context.Context, k *kgo.Client, validateOnly bool) error {
	if len(s.Set)+len(s.Remove) == 0 {
		return nil
	}
	err := configs.Alter(ctx, k, groupResource(s.request.Group), configs.Change{Set: s.Set, Remove: s.Remove}, validateOnly)

	// Kafka's message has the bounds, but not where they come from.
	if rejection, ok := errors.AsType[*operation.BrokerError](err); ok {
		for _, key := range []string{lockKey, attemptsKey} {
			if strings.Contains(rejection.Message, key) {
				const format = "\nThe broker properties group.share.min.%s and group.share.max.%[1]s set the bounds. " +
					"Changing one takes a restart of each broker."
				rejection.Message += fmt.Sprintf(format, strings.TrimPrefix(key, "share."))
			}
		}
	}
	return failed(err, "Cannot configure group %s", s.request.Group)
}

// start gives a group that is new to the topic the offsets that its first worker would get. Until it has
// some, it has no lag, and nothing shows that its jobs wait or expire.
func (s *Setup) start(ctx context.Context, k *kgo.Client) error {
	if s.group.Text(groups.ResetKey) != "earliest" {
		return nil
	}
	starts, err := kadm.NewClient(k).ListStartOffsets(ctx, s.request.Topic)
	if err := cmp.Or(err, starts.Error()); err != nil {
		return err
	}

	g, err := groups.DescribeShare(ctx, k, s.request.Group)
	if err = cmp.Or(err, g.Unavailable); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
		return err
	}
	offsets := starts.Offsets()
	for _, o := range g.Offsets {
		if o.Start >= 0 { // invariant 1
			offsets.Delete(o.Topic, o.Partition)
		}
	}
	if len(g.Members) > 0 || len(offsets[s.request.Topic]) == 0 {
		return nil
	}
	return groups.StartShare(ctx, k, s.request.Group, offsets)
}
