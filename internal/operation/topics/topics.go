package topics

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// controllerTimeoutMillis is how long the controller may take for a change.
const controllerTimeoutMillis = 15_000

// Default leaves the number of partitions or replicas to the brokers, or to an assignment.
const Default = -1

// Spec describes a new topic.
type Spec struct {
	Name       string
	Partitions int32
	Replicas   int16
	Assignment [][]int32 // the brokers of each partition, or nil
	Configs    map[string]*string
}

// Create creates a topic. With validateOnly the controller only checks the request.
func Create(ctx context.Context, k kmsg.Requestor, spec Spec, validateOnly bool) error {
	return CreateTogether(ctx, k, []Spec{spec}, validateOnly)[0]
}

// CreateTogether is Create for several topics, with an error for each. Only one request can show that
// they exceed a team's total together.
func CreateTogether(ctx context.Context, k kmsg.Requestor, specs []Spec, validateOnly bool) []error {
	request := kmsg.CreateTopicsRequest{TimeoutMillis: controllerTimeoutMillis, ValidateOnly: validateOnly}
	for _, spec := range specs {
		request.Topics = append(request.Topics, spec.inRequest())
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return slices.Repeat([]error{err}, len(specs))
	}

	errs := slices.Repeat([]error{errOmitted}, len(specs))
	for _, t := range response.Topics {
		if i := slices.IndexFunc(specs, func(spec Spec) bool { return spec.Name == t.Topic }); i >= 0 {
			errs[i] = operation.ResponseError(t.ErrorCode, t.ErrorMessage)
		}
	}
	return errs
}

func (spec Spec) inRequest() kmsg.CreateTopicsRequestTopic {
	topic := kmsg.CreateTopicsRequestTopic{Topic: spec.Name, NumPartitions: spec.Partitions, ReplicationFactor: spec.Replicas}
	for i, brokers := range spec.Assignment {
		assignment := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(i), Replicas: brokers}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, assignment)
	}
	for _, name := range slices.Sorted(maps.Keys(spec.Configs)) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: spec.Configs[name]})
	}
	return topic
}

// Growth gives a topic more partitions.
type Growth struct {
	Name       string
	Partitions int32     // the new total
	Assignment [][]int32 // the brokers of each new partition, or nil
}

// Grow adds partitions, and returns the first failure. With validateOnly the controller only checks the request.
func Grow(ctx context.Context, k kmsg.Requestor, list []Growth, validateOnly bool) error {
	request := kmsg.CreatePartitionsRequest{TimeoutMillis: controllerTimeoutMillis, ValidateOnly: validateOnly}
	for _, growth := range list {
		topic := kmsg.CreatePartitionsRequestTopic{Topic: growth.Name, Count: growth.Partitions}
		for _, brokers := range growth.Assignment {
			topic.Assignment = append(topic.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: brokers})
		}
		request.Topics = append(request.Topics, topic)
	}
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return err
	}
	for _, result := range response.Topics {
		if err := operation.ResponseError(result.ErrorCode, result.ErrorMessage); err != nil {
			return err
		}
	}
	if len(response.Topics) < len(list) {
		return errOmitted
	}
	return nil
}

// Delete deletes topics. It returns those that are deleted, also together with the first failure.
func Delete(ctx context.Context, k kmsg.Requestor, backup Backup, names ...string) (deleted []string, err error) {
	request := kmsg.DeleteTopicsRequest{TimeoutMillis: controllerTimeoutMillis, TopicNames: names}
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.DeleteTopicsRequestTopic{Topic: &name})
	}
	backup.mark(&request.UnknownTags)
	response, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil, err
	}

	results := map[string]error{}
	for _, t := range response.Topics {
		if t.Topic != nil {
			results[*t.Topic] = cmp.Or(notBackedUp(*t.Topic, t.ErrorCode, &t.UnknownTags), operation.ResponseError(t.ErrorCode, t.ErrorMessage))
		}
	}
	for _, name := range names {
		switch failure, ok := results[name]; {
		case !ok:
			err = cmp.Or(err, errOmitted)
		case failure != nil:
			err = cmp.Or(err, failure)
		default:
			deleted = append(deleted, name)
		}
	}
	return deleted, err
}
