package balancer

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"
	"testing"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/cluster/mover"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
)

// serviceWithLimit returns a Service whose jute.maxbuffer is maxRequest.
func serviceWithLimit(t *testing.T, maxRequest int) *Service {
	server, err := keeper.Open(keeper.Options{Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { server.Close() })

	dial := func(ctx context.Context, _ string) (net.Conn, error) { return server.Dial(ctx) }
	zk, err := zookeeper.New(zookeeper.Options{Connect: "embedded", Dial: dial, MaxRequest: maxRequest})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(zk.Close)
	if err := zk.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return &Service{o: Options{ZooKeeper: zk}}
}

func TestPendingFactorsThatOutgrowTheirZnodeAreRejected(t *testing.T) {
	in := mover.Intent{Goal: balance.Goal{Factors: map[string]int{}}}
	for i := range 4200 {
		in.Goal.Factors[fmt.Sprintf("%0249d", i)] = 1
	}

	err := serviceWithLimit(t, zookeeper.DefaultMaxRequest).checkIntentFits(t.Context(), in)
	if text := fmt.Sprint(err); !strings.Contains(text, "4200 topics") || !strings.Contains(text, "jute.maxbuffer") {
		t.Errorf("error = %v, want one that names 4200 topics and jute.maxbuffer", err)
	}
}

func TestAFactorThatOutgrowsTheTopicsZnodeIsRejected(t *testing.T) {
	// With these ids, a partition of three replicas takes 43 bytes.
	replicas := []int32{1_000_000_001, 1_000_000_002, 1_000_000_003}
	for name, c := range map[string]struct {
		partitions, moved int32
		maxRequest        int
		want              error
	}{
		"within the limit":          {20_000, 20_000, zookeeper.DefaultMaxRequest, nil},
		"beyond it":                 {25_000, 25_000, zookeeper.DefaultMaxRequest, wire.InvalidReplicaAssignment},
		"with partitions that stay": {30_000, 20_000, zookeeper.DefaultMaxRequest, wire.InvalidReplicaAssignment},
		"within a raised limit":     {25_000, 25_000, 2 << 20, nil},
	} {
		cluster, plan := &balance.Cluster{}, &balance.Plan{}
		for index := range c.partitions {
			tp := wire.TopicPartition{Topic: "wide", Partition: index}
			cluster.Partitions = append(cluster.Partitions, balance.Partition{TopicPartition: tp, Replicas: replicas[:2]})
			if index < c.moved {
				plan.Moves = append(plan.Moves, balance.Move{Topic: tp.Topic, Partition: index, From: replicas[:2], To: replicas})
			}
		}

		err := serviceWithLimit(t, c.maxRequest).checkTopicsFit(t.Context(), plan, cluster, map[string]int{"wide": 3})
		if !errors.Is(err, c.want) {
			t.Errorf("%s: error = %v, want %v", name, err, c.want)
		} else if err != nil && !strings.Contains(err.Error(), "topic wide") {
			t.Errorf("%s: error = %v, want it to name topic wide", name, err)
		}
	}
}
