package topics

import (
	"context"
	"slices"
	"strconv"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const minInSyncReplicas = "min.insync.replicas"

// Partition is where a partition's replicas are, and where they are going.
type Partition struct {
	ID                     int32
	Leader                 int32 // negative if there is none
	Replicas, ISR, Offline []int32
	Reassigning            bool
	Adding, Removing       []int32
}

// ReplicationFactor leaves out the replicas that a reassignment is adding, as Kafka does.
func (p Partition) ReplicationFactor() (factor int) {
	// The metadata may not have those replicas yet.
	for _, broker := range p.Replicas {
		if !slices.Contains(p.Adding, broker) {
			factor++
		}
	}
	return factor
}

// UnderReplicated reports whether the ISR is smaller than the replication factor.
func (p Partition) UnderReplicated() bool { return len(p.ISR) < p.ReplicationFactor() }

// UnderMinISR includes a partition without a leader, whose ISR keeps its last member.
func (p Partition) UnderMinISR(minISR int) bool { return p.Leader < 0 || len(p.ISR) < minISR }

// Partitions describes the partitions of a topic's metadata.
func Partitions(t kmsg.MetadataResponseTopic, moving Reassignments) []Partition {
	list := make([]Partition, len(t.Partitions))
	for i, p := range t.Partitions {
		list[i] = Partition{ID: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, Offline: p.OfflineReplicas}
		moving.complete(*t.Topic, &list[i])
	}
	return list
}

func (r Reassignments) complete(topic string, p *Partition) {
	move, found := r[wire.TopicPartition{Topic: topic, Partition: p.ID}]
	p.Reassigning = found
	p.Adding = move.AddingReplicas
	p.Removing = move.RemovingReplicas
}

// Description is a topic with its configs, and its partitions in order.
type Description struct {
	Name       string
	ID         [16]byte
	Partitions []Partition
	Configs    []kadm.Config
	// ConfigsErr says why Configs is empty.
	ConfigsErr error
}

// NewDescription describes a topic without its configs.
func NewDescription(t kadm.TopicDetail, moving Reassignments) Description {
	d := Description{Name: t.Topic, ID: t.ID}
	for _, p := range t.Partitions.Sorted() {
		partition := Partition{ID: p.Partition, Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR, Offline: p.OfflineReplicas}
		moving.complete(t.Topic, &partition)
		d.Partitions = append(d.Partitions, partition)
	}
	return d
}

// MinISR returns min.insync.replicas, or 1 if that is unknown.
func (d Description) MinISR() int {
	n, _ := strconv.Atoi(valueOf(d.Configs, minInSyncReplicas))
	return max(n, 1)
}

// Describe describes the named topics of a listing.
func Describe(ctx context.Context, k *kgo.Client, listed kadm.TopicDetails, names []string) ([]Description, error) {
	if len(names) == 0 {
		return nil, nil
	}

	configs := map[string]kadm.ResourceConfig{}
	for chunk := range slices.Chunk(names, operation.ChunkSize) {
		resources, err := kadm.NewClient(k).DescribeTopicConfigs(ctx, chunk...)
		if err != nil {
			return nil, err
		}
		for _, r := range resources {
			configs[r.Name] = r
		}
	}

	moving, _ := ListReassignments(ctx, k, ReassignmentQuery{}) // as in Kafka, a user who may not list them sees none
	var list []Description
	for _, name := range names {
		r, responded := configs[name]
		if !responded {
			r.Err = errOmitted
		}
		d := NewDescription(listed[name], moving)
		d.Configs = r.Configs
		d.ConfigsErr = operation.WithMessage(r.Err, r.ErrMessage)
		list = append(list, d)
	}
	return list, nil
}

// MinISR is for a view of many topics. It returns min.insync.replicas only of those that have a
// replica out of sync, and omits what it cannot read.
func MinISR(ctx context.Context, k kmsg.Requestor, metadata []kmsg.MetadataResponseTopic) map[string]int {
	var names []string
	isOutOfSync := func(p kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) < len(p.Replicas) }
	for _, t := range metadata {
		if slices.ContainsFunc(t.Partitions, isOutOfSync) {
			names = append(names, *t.Topic)
		}
	}

	found := map[string]int{}
	for name, values := range KnownConfigs(ctx, k, names, minInSyncReplicas) {
		if least, err := strconv.Atoi(values[minInSyncReplicas]); err == nil {
			found[name] = least
		}
	}
	return found
}
