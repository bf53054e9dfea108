package declare

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/declare/spec"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	// errSkipped is the result of a step that was not tried, because an earlier one failed.
	errSkipped = errors.New("skipped")
)

// batches splits steps into those of one request.
func batches(steps []Step) iter.Seq[[]Step] {
	return func(yield func([]Step) bool) {
		for len(steps) > 0 {
			n := 1
			size := steps[0].size()
			for n < min(len(steps), batchSize) && maySendTogether(steps[0], steps[n]) {
				size += steps[n].size()
				if size > wire.MaxPartitionsPerRequest {
					break
				}
				n++
			}
			if !yield(steps[:n]) {
				return
			}
			steps = steps[n:]
		}
	}
}

// size is what a step counts against wire.MaxPartitionsPerRequest, as far as the files say.
func (s Step) size() int {
	switch s.Action {
	case CreateTopic:
		return 1 + s.topic.Partitions + len(s.set)
	case AddPartitions:
		return s.topic.Partitions - s.had
	}
	return 0
}

func maySendTogether(a, b Step) bool { return a.Action == b.Action && a.phase == b.phase }

// validate has the brokers check the steps, since only they know which configs they take.
func (c Cluster) validate(ctx context.Context, plan *Plan, current *state) (faults spec.Errors, _ error) {
	for batch := range batches(beforeValidationIsOn(withNewDefaults(plan.Steps))) {
		errs, err := c.alter(ctx, batch, true)
		if err != nil {
			return nil, withRight(err, stepRights[batch[0].Action])
		}
		plan.deferLimits(batch, errs)
		faults = append(faults, faultsOf(batch, errs)...)
	}
	return append(faults, c.checkSchemas(ctx, plan.Steps, current)...), nil
}

// withNewDefaults returns steps in which new topics have the cleanup settings that they will inherit
// from the plan. Brokers would otherwise check a topic's own, such as a local retention, against the old ones.
func withNewDefaults(steps []Step) []Step {
	steps = slices.Clone(steps)
	inherited := spec.Config{}
	for i, step := range steps {
		switch step.Action {
		case SetDefaults:
			for _, property := range config.TopicDefinitions() {
				setting, isSet := step.set[property.BrokerKey]
				isOfCleanup := property.Name == cleanupPolicy || strings.Contains(property.Name, "retention.") || onlyForCompaction(property.Name)
				if isSet && isOfCleanup {
					inherited[property.Name] = setting
				}
			}
		case CreateTopic:
			steps[i].set = maps.Clone(inherited)
			maps.Copy(steps[i].set, step.set)
		}
	}
	return steps
}

// run stops after the first batch in which a step fails, so that nothing is removed unless all that
// replaces it was added.
func (c Cluster) run(ctx context.Context, steps []Step, current *state, revoke revocations, done func(Step)) error {
	for batch := range batches(steps) {
		errs, err := c.runBatch(ctx, batch, current)
		if err == nil && len(errs) != len(batch) {
			err = operation.ErrNoResult
		}
		if err != nil {
			return fmt.Errorf("%s: %w", batch[0], withRight(err, stepRights[batch[0].Action]))
		}
		for i, step := range batch {
			if errs[i] == nil {
				done(step)
			}
		}
		if err := revoke.runAfter(ctx, batch, errs); err != nil {
			return err
		}
		if err := faultsOf(batch, errs).Err(); err != nil {
			return err
		}
	}
	return nil
}

func faultsOf(steps []Step, errs []error) (faults spec.Errors) {
	for i, err := range errs {
		if err == nil || err == errSkipped {
			continue
		}
		step := steps[i]
		if step.Name != "" || step.Action == SetTeams {
			step.Detail = ""
		}
		faults.Addf(step.set.Locate(err.Error(), step.at), "cannot %s: %w", step, withRight(err, stepRights[step.Action]))
	}
	return faults
}

// runBatch returns the result of each step, or an error if none is known.
func (c Cluster) runBatch(ctx context.Context, steps []Step, current *state) ([]error, error) {
	switch steps[0].Action {
	case AddReplicas, RemoveReplicas:
		factors := map[string]int{}
		for _, step := range steps {
			factors[step.Name] = step.topic.Factor
		}
		return make([]error, len(steps)), c.SetFactors(ctx, factors)
	case TrimReplicas:
		return c.trimReplicas(ctx, steps), nil
	case SetLevel, SetPolicy, SetMode, RegisterSchema:
		return c.changeRegistry(ctx, steps, current)
	case AddACL:
		return c.addACLs(ctx, steps)
	case RemoveACL:
		return c.removeACLs(ctx, steps)
	case CreateLogin, ChangePassword, RemoveLogin:
		return c.alterCredentials(ctx, steps)
	}
	return c.alter(ctx, steps, false)
}

// alter serves the actions that Kafka can validate without running them. For others it does nothing.
func (c Cluster) alter(ctx context.Context, steps []Step, validateOnly bool) ([]error, error) {
	switch steps[0].Action {
	case CreateTopic:
		return c.createInHalves(ctx, steps, validateOnly)
	case AddPartitions:
		return c.addPartitions(ctx, steps, validateOnly)
	case SetTeams, SetDefaults:
		return c.configure(ctx, kmsg.ConfigResourceTypeBroker, steps, validateOnly)
	case ConfigureTopic:
		return c.configure(ctx, kmsg.ConfigResourceTypeTopic, steps, validateOnly)
	case ConfigureGroup:
		return c.configure(ctx, kmsg.ConfigResourceTypeGroupConfig, steps, validateOnly)
	case SetQuota:
		return c.setQuotas(ctx, steps, validateOnly)
	}
	return nil, nil
}

// inOrder returns the results of steps from those by name.
func inOrder(steps []Step, results map[string]error) (errs []error) {
	for _, step := range steps {
		err, found := results[step.Name]
		if !found {
			err = operation.ErrNoResult
		}
		errs = append(errs, err)
	}
	return errs
}

// createInHalves divides a request that the brokers reject as a whole. It may have too many partitions,
// because the files need not say how many a topic gets.
func (c Cluster) createInHalves(ctx context.Context, steps []Step, validateOnly bool) ([]error, error) {
	errs, err := c.createTopics(ctx, steps, validateOnly)
	hasOtherResult := slices.ContainsFunc(errs, func(err error) bool { return !errors.Is(err, kerr.PolicyViolation) })
	hasUnknownSize := slices.ContainsFunc(steps, func(step Step) bool { return step.topic.Partitions == 0 })
	if err != nil || hasOtherResult || !hasUnknownSize || len(steps) == 1 {
		return errs, err
	}

	errs = nil
	for half := range slices.Chunk(steps, (len(steps)+1)/2) {
		results, err := c.createInHalves(ctx, half, validateOnly)
		if err != nil {
			return nil, err
		}
		errs = append(errs, results...)
	}
	return errs, nil
}

func (c Cluster) createTopics(ctx context.Context, steps []Step, validateOnly bool) ([]error, error) {
	const brokersDefault = -1
	request := kmsg.NewPtrCreateTopicsRequest()
	request.TimeoutMillis = requestTimeoutMs
	request.ValidateOnly = validateOnly
	for _, step := range steps {
		topic := kmsg.CreateTopicsRequestTopic{
			Topic:             step.Name,
			NumPartitions:     int32(cmp.Or(step.topic.Partitions, brokersDefault)),
			ReplicationFactor: int16(cmp.Or(step.topic.Factor, brokersDefault)),
		}
		for key, setting := range step.set {
			topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &setting.Value})
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, err
	}
	results := map[string]error{}
	for _, t := range response.Topics {
		results[t.Topic] = operation.ResponseError(t.ErrorCode, t.ErrorMessage)
	}
	return inOrder(steps, results), nil
}

func (c Cluster) addPartitions(ctx context.Context, steps []Step, validateOnly bool) ([]error, error) {
	request := kmsg.NewPtrCreatePartitionsRequest()
	request.TimeoutMillis = requestTimeoutMs
	request.ValidateOnly = validateOnly
	for _, step := range steps {
		request.Topics = append(request.Topics, kmsg.CreatePartitionsRequestTopic{Topic: step.Name, Count: int32(step.topic.Partitions)})
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, err
	}
	results := map[string]error{}
	for _, t := range response.Topics {
		results[t.Topic] = operation.ResponseError(t.ErrorCode, t.ErrorMessage)
	}
	return inOrder(steps, results), nil
}

// configure changes only the properties that differ, so it leaves those that others set meanwhile.
func (c Cluster) configure(ctx context.Context, kind kmsg.ConfigResourceType, steps []Step, validateOnly bool) ([]error, error) {
	request := kmsg.NewPtrIncrementalAlterConfigsRequest()
	request.ValidateOnly = validateOnly
	for _, step := range steps {
		resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: step.Name}
		for key, setting := range step.set {
			resource.Configs = append(resource.Configs,
				kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: &setting.Value})
		}
		for _, key := range step.unset {
			resource.Configs = append(resource.Configs,
				kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
		request.Resources = append(request.Resources, resource)
	}
	response, err := request.RequestWith(ctx, c.Kafka)
	if err != nil {
		return nil, err
	}
	results := map[string]error{}
	for _, r := range response.Resources {
		results[r.ResourceName] = operation.ResponseError(r.ErrorCode, r.ErrorMessage)
	}
	return inOrder(steps, results), nil
}
