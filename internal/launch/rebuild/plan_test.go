package rebuild

import (
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

var firstID, secondID = wire.NewUUID().String(), wire.NewUUID().String()

func threeVoters(t *testing.T) *config.Broker {
	c, err := config.NewBroker(map[string]string{
		"process.roles": "broker,controller", "node.id": "1", "controller.listener.names": "CONTROLLER",
		"listeners":                "PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093",
		"controller.quorum.voters": "1@localhost:9093,2@localhost:9193,3@localhost:9293",
		"log.cleanup.policy":       "compact", "offsets.topic.num.partitions": "1",
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// threeNodes have partition 0 of orders on all, and partition 1 on nodes 2 and 3.
func threeNodes() []Inventory {
	orders := func(partition, epoch int32) Log {
		return Log{Topic: "orders", Partition: partition, TopicID: firstID, LeaderEpoch: epoch}
	}
	return []Inventory{
		{ClusterID: "cluster", Node: 3, Logs: []Log{orders(0, 7), orders(1, -1)}},
		{ClusterID: "cluster", Node: 2, Logs: []Log{orders(0, 9), orders(1, -1), {Topic: "__consumer_offsets"}}},
		{ClusterID: "cluster", Node: 1, Logs: []Log{orders(0, -1)}},
	}
}

func TestThePlanKeepsEveryRecordAndTrustsNoReplica(t *testing.T) {
	p := NewPlan(threeNodes(), Options{Config: threeVoters(t)})
	if len(p.Obstacles)+len(p.Warnings) > 0 || len(p.Topics) != 2 {
		t.Fatalf("plan = %+v, want 2 topics and no obstacles or warnings", p)
	}
	offsets, orders := p.Topics[0], p.Topics[1]
	if offsets.Configs["cleanup.policy"] != "compact" {
		t.Errorf("the offsets have %v", offsets.Configs)
	}
	if c := orders.Configs; c["cleanup.policy"] != "delete" || c["retention.ms"] != "-1" || c["retention.bytes"] != "-1" {
		t.Errorf("configs of orders = %v, want the delete policy with unlimited retention", c)
	}
	if orders.ID.String() != firstID || !slices.Equal(orders.Partitions[1].Replicas, []int32{3, 2}) {
		t.Errorf("planned topic = %+v, want id %s and replicas [3 2] of partition 1", orders, firstID)
	}
	if s := orders.Partitions[0].state(); s.Leader >= 0 || s.LeaderEpoch <= 9 || !slices.Equal(s.Unverified, s.ISR) {
		t.Errorf("state of partition 0 = %+v, want no leader, an epoch above 9 and the whole ISR unverified", s)
	}
}

func TestWhatTheLogsCannotDecideIsAnObstacle(t *testing.T) {
	for obstacle, change := range map[string]func([]Inventory) []Inventory{
		"node 1 is missing":               func(in []Inventory) []Inventory { return in[:2] },
		"node 2 belongs to cluster other": func(in []Inventory) []Inventory { in[1].ClusterID = "other"; return in },
		"still has metadata in /keeper":   func(in []Inventory) []Inventory { in[2].Metadata = "/keeper"; return in },
		"would admit everybody":           func(in []Inventory) []Inventory { in[0].OpenWithoutACLs = true; return in },
		secondID + " in orders-0 on node 1": func(in []Inventory) []Inventory {
			in[2].Logs[0].TopicID = secondID
			return in
		},
		"these partitions of orders: 2, 3": func(in []Inventory) []Inventory {
			in[2].Logs = append(in[2].Logs, Log{Topic: "orders", Partition: 4})
			return in
		},
		"backup-20240101 is not the directory of a partition": func(in []Inventory) []Inventory {
			in[2].Logs = append(in[2].Logs, Log{Topic: "backup", Partition: 20240101})
			return in
		},
	} {
		p := NewPlan(change(threeNodes()), Options{Config: threeVoters(t)})
		if len(p.Obstacles) != 1 || !strings.Contains(p.Obstacles[0], obstacle) {
			t.Errorf("obstacles = %q, want only one with %q", p.Obstacles, obstacle)
		}
	}
}

func TestMissingNodesAndPartitionsAreNamedWhenAllowed(t *testing.T) {
	in := threeNodes()[:1]
	in[0].Logs = in[0].Logs[1:]
	p := NewPlan(in, Options{Config: threeVoters(t), AllowMissing: true})
	if len(p.Obstacles) > 0 || len(p.Warnings) != 3 || !slices.Equal(p.Topics[0].Partitions[0].Replicas, []int32{3}) {
		t.Errorf("plan = %+v, want no obstacles, 3 warnings and the first partition on broker 3 alone", p)
	}
}

func TestATopicThatGetsANewIDIsNamedIfThereAreGroups(t *testing.T) {
	in := threeNodes()
	in[0].Logs[0].TopicID = "" // the other replicas have it
	in[0].Logs = append(in[0].Logs, Log{Topic: "payments"})
	p := NewPlan(in, Options{Config: threeVoters(t)})
	if len(p.Warnings) != 1 || !strings.Contains(p.Warnings[0], "partition.metadata: payments. ") {
		t.Errorf("warnings = %q, want one that names only payments", p.Warnings)
	}

	in[1].Logs = in[1].Logs[:2]
	if p := NewPlan(in, Options{Config: threeVoters(t)}); len(p.Warnings) > 0 {
		t.Errorf("warnings without __consumer_offsets = %q, want none", p.Warnings)
	}
}

func TestAnInventoryIsReadBackOrRejected(t *testing.T) {
	in := threeNodes()[0]
	in.Version = inventoryVersion
	if read, err := DecodeInventory(in.Encode()); err != nil || !slices.Equal(read.Logs, in.Logs) {
		t.Errorf("decoded inventory = %+v, %v; want the logs %+v", read, err, in.Logs)
	}
	for text, want := range map[string]string{
		"":                                       "not the output of",
		"{}":                                     "not the output of",
		"node.id=1":                              "not the output of",
		`{"version":1,"logs":[{"topic":"a/b"}]}`: "is invalid",
		`{"version":1,"logs":[{"topic":"a","partition":-1}]}`: "is invalid",
		`{"version":1,"logs":[{"topic":"a","topic_id":"x"}]}`: "is invalid",
	} {
		if _, err := DecodeInventory([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("decoding %q: error = %v, want %q", text, err, want)
		}
	}
}

func TestNewProducerIDsFollowThoseOfEveryNode(t *testing.T) {
	const ofAMirror = 8_706_895_141_406_672 // far above the clock
	now := time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range []struct {
		recorded int64
		clock    time.Time
		above    int64
	}{
		{ofAMirror, now, ofAMirror + 1000*znode.ProducerIDBlockSize}, // a missing node may have had later blocks
		{999, now, now.UnixMilli() - 1},
		{0, time.Unix(0, 0), 1 << 30},
	} {
		in := threeNodes()
		in[1].ProducerID = c.recorded
		p := NewPlan(in, Options{Config: threeVoters(t)})
		block, err := znode.DecodeProducerIDs(dataOf(p, znode.ProducerIDBlock, c.clock))
		if err != nil || block.End <= c.above {
			t.Errorf("%+v: producer id block = %+v, %v; want its end above %d", c, block, err, c.above)
		}
	}
}
