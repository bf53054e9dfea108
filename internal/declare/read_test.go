package declare

import (
	"context"
	"strings"
	"testing"

	"barnabas/internal/declare/spec"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// movingTopic is a cluster whose one partition is moving from the brokers 1 and 2 to 1 and 3,
// and keeps its records forever.
type movingTopic struct{ deniesCluster bool }

func (m movingTopic) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	name, forever := "orders", "-1"
	switch response := request.ResponseKind().(type) {
	case *kmsg.MetadataResponse:
		response.Brokers = make([]kmsg.MetadataResponseBroker, 3)
		partition := kmsg.MetadataResponseTopicPartition{Replicas: []int32{1, 3, 2}, ISR: []int32{1, 2}}
		response.Topics = []kmsg.MetadataResponseTopic{{Topic: &name, Partitions: []kmsg.MetadataResponseTopicPartition{partition}}}
		return response, nil
	case *kmsg.ListPartitionReassignmentsResponse:
		if m.deniesCluster {
			response.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return response, nil
		}
		move := kmsg.ListPartitionReassignmentsResponseTopicPartition{Replicas: []int32{1, 3, 2}, RemovingReplicas: []int32{2}}
		response.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{
			{Topic: name, Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{move}},
		}
		return response, nil
	case *kmsg.DescribeConfigsResponse:
		response.Resources = []kmsg.DescribeConfigsResponseResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []configEntry{
			{Name: "retention.ms", Value: &forever, Source: kmsg.ConfigSourceDynamicTopicConfig},
			{Name: "retention.bytes", Value: &forever, Source: kmsg.ConfigSourceDynamicTopicConfig},
		}}}
		return response, nil
	}
	return nil, kerr.UnsupportedVersion
}

func TestDryRunsDuringAReassignment(t *testing.T) {
	for _, c := range []struct {
		keys          string
		deniesCluster bool
		want          string // a part of the step or the error
	}{
		{keys: "replicationFactor: 2"},
		{keys: "replicationFactor: 3", want: "add replicas to topic orders: replicationFactor=3 (was 2)"},
		{keys: "replicationFactor: 2", deniesCluster: true, want: "listing reassignments"},
		{keys: "replicationFactor: 3", deniesCluster: true},
		{keys: "config: {retention.ms: -1, retention.bytes: -1}", deniesCluster: true},
		{keys: "config: {retention.ms: 5}", deniesCluster: true, want: "whether a restore has paused"},
	} {
		file := strings.NewReader("topics: [{name: orders, " + c.keys + "}]")
		s, err := spec.Load(spec.Sources{Paths: []string{"-"}, Stdin: file})
		if err != nil {
			t.Fatal(err)
		}
		cluster := Cluster{
			Kafka:         movingTopic{c.deniesCluster},
			RestorePaused: func(context.Context) (bool, error) { return false, kerr.ClusterAuthorizationFailed },
		}
		plan, err := Apply(t.Context(), cluster, s, Options{DryRun: true})
		got := ""
		if err != nil {
			got = err.Error()
		} else if len(plan.Steps) > 0 {
			got = plan.Steps[0].String()
		}
		if !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%+v: first step or error = %q, want %q", c, got, c.want)
		}
	}
}

func TestTheOwnerOfATopicExportsIt(t *testing.T) {
	for deniesCluster, factor := range map[bool]int{false: 2, true: 0} {
		cluster := Cluster{Kafka: movingTopic{deniesCluster}}
		if !deniesCluster {
			cluster.RestorePaused = func(context.Context) (bool, error) { return false, nil }
		}
		s, err := Export(t.Context(), cluster, []string{"topics"})
		if err != nil || len(s.Topics) != 1 || s.Topics[0].Factor != factor {
			t.Errorf("cluster denied %t: export = %+v, %v; want 1 topic with replication factor %d", deniesCluster, s, err, factor)
		}
	}
}
