package registry

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"sync"
	"testing"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/config"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/registry/catalog"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// ownedTopic returns the Topic of a broker that believes it leads an empty _schemas in epoch 0, while
// the znode has ids. Only the group "other" has a member.
func ownedTopic(t *testing.T, properties map[string]string) *Topic {
	log := slog.New(slog.DiscardHandler)
	server, err := keeper.Open(keeper.Options{Logger: log})
	must(t, err)
	t.Cleanup(func() { server.Close() })
	dial := func(ctx context.Context, _ string) (net.Conn, error) { return server.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial})
	must(t, err)
	must(t, zk.Start(t.Context()))
	t.Cleanup(zk.Close)
	owner := znode.Registry{Group: "schema-registry", TopicID: wire.UUID{}.String(), IDSum: 2, HighestID: 2}
	_, _, err = zk.Create(t.Context(), znode.RegistryPath, owner.Encode(), zookeeper.Persistent)
	must(t, err)

	cache := metadata.New()
	cache.Update(&kmsg.UpdateMetadataRequest{PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{
		{Topic: wire.SchemasTopic, Leader: 1},
		{Topic: topicname.Offsets, Leader: 1},
	}})
	c, err := config.NewBroker(properties)
	must(t, err)
	cluster := Cluster{
		Metadata: cache, ZooKeeper: zk, Send: respondAsEmptyLeader, RefreshCopied: zk.Barrier,
		Copied: func(string) (bool, []int64) { return false, nil },
	}
	return NewTopic(cluster, config.NewDynamic(c), log)
}

func respondAsEmptyLeader(_ context.Context, _ int32, request kmsg.Request) (kmsg.Response, error) {
	switch r := request.(type) {
	case *kmsg.ListOffsetsRequest:
		topic := kmsg.ListOffsetsResponseTopic{Partitions: make([]kmsg.ListOffsetsResponseTopicPartition, 1)}
		return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{topic}}, nil
	case *kmsg.DescribeGroupsRequest:
		var group kmsg.DescribeGroupsResponseGroup
		if r.Groups[0] == "other" {
			group.Members = make([]kmsg.DescribeGroupsResponseGroupMember, 1)
		}
		return &kmsg.DescribeGroupsResponse{Groups: []kmsg.DescribeGroupsResponseGroup{group}}, nil
	}
	return request.ResponseKind(), nil
}

func TestLogOfAFormerLeaderIsNoLoss(t *testing.T) {
	for epoch, want := range map[int32]error{0: nil, 1: errFormerLeader} {
		topic := ownedTopic(t, map[string]string{})
		state := znode.PartitionState{Leader: 1 + epoch, LeaderEpoch: epoch, ISR: []int32{1 + epoch}}
		path := znode.StatePath(wire.SchemasTopic, 0)
		_, _, err := topic.cluster.ZooKeeper.CreateRecursive(t.Context(), path, state.Encode(), zookeeper.Persistent)
		must(t, err)
		s := newStore(t.Context(), new(sync.WaitGroup), topic, nil)
		s.mu.replica = &replica{catalog: catalog.New(), leader: leader{broker: 1}}

		err = s.record(t.Context())
		lost := topic.last.Load().LostIDSum > 0
		if !errors.Is(err, want) || lost != (want == nil) {
			t.Errorf("in epoch %d: lost is %t, with the error %v", epoch, lost, err)
		}
	}
}

func TestGroupThatIsSetAfterHandingBackAdmitsWrites(t *testing.T) {
	for _, properties := range []map[string]string{{}, {groupProperty: "other"}} {
		admitted, err := ownedTopic(t, properties).AdmitsWrite([]byte("not a NOOP"))
		if err != nil || admitted != (len(properties) > 0) {
			t.Errorf("AdmitsWrite with properties %v = %t, %v; want true only if a group is set", properties, admitted, err)
		}
	}
}
