package topics

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/operation"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const uncleanElection = "unclean.leader.election.enable"

// AbsentReplicasError means that deleted records can return. A leader confirms a deletion without the replicas that are
// down, and they learn of it only by fetching. One that is elected first serves the records again.
type AbsentReplicasError struct{ partitions []absentReplicas }

type absentReplicas struct {
	wire.TopicPartition
	brokers []int32
	below   int64 // the offset of the deletion
}

// Error gives the repeat with explicit offsets, because "all records" would by then include new ones.
func (e *AbsentReplicasError) Error() string {
	var entries []string
	byBroker := map[int32][]string{}
	for _, p := range e.partitions {
		entries = append(entries, fmt.Sprintf(`{"topic":%q,"partition":%d,"offset":%d}`, p.Topic, p.Partition, p.below))
		for _, id := range p.brokers {
			byBroker[id] = append(byBroker[id], p.TopicPartition.String())
		}
	}

	var text strings.Builder
	text.WriteString("The deleted records can return.")
	for _, id := range slices.Sorted(maps.Keys(byBroker)) {
		fmt.Fprintf(&text, " The replica of %s on broker %d is down, and could become the leader with them.", strings.Join(byBroker[id], ", "), id)
	}

	file := `{"version":1,"partitions":[` + strings.Join(entries, ",") + `]}`
	fmt.Fprintf(&text, " Once it is back, repeat the deletion:\n"+
		"echo %s | barnabas delete-records --offset-json-file /dev/stdin --bootstrap-server HOST:PORT", problem.Quote(file))
	return text.String()
}

// CheckAbsentReplicas follows DeleteRecords. It returns an *AbsentReplicasError if a replica that has missed a
// deletion can be elected without an operator, and another error if that is unknown.
func CheckAbsentReplicas(ctx context.Context, k kmsg.Requestor, results []kadm.DeleteRecordsResponse) error {
	deleted := map[wire.TopicPartition]int64{}
	for _, r := range results {
		if r.Err == nil && r.LowWatermark > 0 {
			deleted[wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}] = r.LowWatermark
		}
	}
	if len(deleted) == 0 {
		return nil
	}

	absent, err := electableButDown(ctx, k, deleted)
	if err != nil {
		const unknown = "The records were deleted, but it is unknown whether a replica that is down still has them"
		return fmt.Errorf("%s: %v", unknown, err) // not wrapped, since callers would print only the cause
	}

	found := new(AbsentReplicasError)
	for _, r := range results {
		partition := wire.TopicPartition{Topic: r.Topic, Partition: r.Partition}
		if brokers := absent[partition]; len(brokers) > 0 {
			found.partitions = append(found.partitions, absentReplicas{partition, brokers, r.LowWatermark})
		}
	}
	if len(found.partitions) == 0 {
		return nil
	}
	return found
}

// electableButDown returns the replicas of partitions that are down and that the controller may elect: those in the ISR,
// the eligible ones, and with unclean elections all. Any other must fetch before it can lead.
func electableButDown(ctx context.Context, k kmsg.Requestor, of map[wire.TopicPartition]int64) (map[wire.TopicPartition][]int32, error) {
	down, isr, err := downReplicas(ctx, k, of)
	if err != nil || len(down) == 0 {
		return nil, err
	}

	names := topicsOf(down)
	eligible, err := Eligible(ctx, k, names)
	if err != nil && !operation.LacksAPI(err) {
		return nil, err
	}
	configs := KnownConfigs(ctx, k, names, uncleanElection) // deleting records does not need the permission to read them

	for partition, brokers := range down {
		if configs[partition.Topic][uncleanElection] == "true" {
			continue
		}
		down[partition] = slices.DeleteFunc(brokers, func(id int32) bool {
			return !slices.Contains(isr[partition], id) && !slices.Contains(eligible[partition].Replicas, id)
		})
	}
	return down, nil
}

// downReplicas returns the replicas whose broker or log directory is down, and the ISRs of their partitions.
func downReplicas(ctx context.Context, k kmsg.Requestor, of map[wire.TopicPartition]int64) (down, isr map[wire.TopicPartition][]int32, err error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range topicsOf(of) {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: new(name)})
	}
	metadata, err := request.RequestWith(ctx, k)
	if err != nil {
		return nil, nil, err
	}

	live := map[int32]bool{}
	for _, b := range metadata.Brokers {
		live[b.NodeID] = true
	}

	down, isr = map[wire.TopicPartition][]int32{}, map[wire.TopicPartition][]int32{}
	for _, t := range metadata.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return nil, nil, err
		}
		for _, p := range t.Partitions {
			partition := wire.TopicPartition{Topic: *t.Topic, Partition: p.Partition}
			absent := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool {
				return live[id] && !slices.Contains(p.OfflineReplicas, id)
			})
			if _, wanted := of[partition]; wanted && len(absent) > 0 {
				down[partition], isr[partition] = absent, p.ISR
			}
		}
	}
	return down, isr, nil
}

func topicsOf[V any](partitions map[wire.TopicPartition]V) (names []string) {
	for partition := range partitions {
		names = append(names, partition.Topic)
	}
	slices.Sort(names)
	return slices.Compact(names)
}
