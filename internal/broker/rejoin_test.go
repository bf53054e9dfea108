package broker

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/adminreq"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

// startRestartable returns once the brokers know each other. The last in-sync replica
// stops without waiting for a successor.
func startRestartable(t *testing.T, brokers int) *cluster {
	c := startCluster(t, brokers, map[string]string{"controlled.shutdown.retry.backoff.ms": "10"})
	until(t, "all brokers are live", func() bool {
		return !slices.ContainsFunc(c.brokers, func(b *Broker) bool { return len(b.metadata.Cluster().Brokers) < brokers })
	})
	return c
}

// produceBatches writes n batches of one record to partition 0 of t, with acks=all.
func (c *cluster) produceBatches(n int) {
	c.t.Helper()
	client := c.client(kgo.SeedBrokers(c.seeds()[0]), kgo.DisableIdempotentWrite(), kgo.RetryBackoffFn(func(int) time.Duration { return 10 * time.Millisecond }), kgo.ProducerLinger(0))
	defer client.Close()
	for range n {
		if err := client.ProduceSync(c.t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr(); err != nil {
			c.t.Fatal(err)
		}
	}
}

// partitionState reads the state of partition 0 of t.
func (c *cluster) partitionState(broker int) znode.PartitionState {
	c.t.Helper()
	data, _, err := c.brokers[broker].zk.Get(c.t.Context(), znode.StatePath("t", 0))
	if err != nil {
		c.t.Fatal(err)
	}
	s, err := znode.DecodePartitionState(data)
	if err != nil {
		c.t.Fatal(err)
	}
	return s
}

func editFile(t *testing.T, path string, edit func([]byte) []byte) {
	t.Helper()
	data, err := os.ReadFile(path)
	if err == nil {
		err = os.WriteFile(path, edit(data), 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestCorruptEpochDoesNotElectAStaleReplica(t *testing.T) {
	for name, corrupt := range map[string]func(t *testing.T, dir string){
		"checkpoint": func(t *testing.T, dir string) {
			editFile(t, filepath.Join(dir, "t-0", "leader-epoch-checkpoint"), func(b []byte) []byte { b[len("0\n1\n")] ^= 8; return b })
		},
		"last batch before recovery": func(t *testing.T, dir string) {
			editFile(t, filepath.Join(dir, "t-0", "00000000000000000000.log"), func(b []byte) []byte {
				record.AssignOffsets(b[len(b)/3*2:], 2, 8)
				return b
			})
			for _, file := range []string{".kafka_cleanshutdown", "recovery-point-offset-checkpoint"} {
				if err := os.Remove(filepath.Join(dir, file)); err != nil {
					t.Fatal(err)
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startRestartable(t, 3)
			c.makeTopic("t", 1)
			c.inSync("t", 1, 3)
			c.produceBatches(3)
			c.stop(2)
			c.produceBatches(7)
			c.stop(1)
			c.stop(0)
			corrupt(t, c.dirs[2])
			c.start(2)
			if s := c.partitionState(2); slices.Contains(s.ISR, 3) {
				t.Fatalf("the stale replica replaced the ISR: %+v", s)
			}
			c.start(0)
			c.start(1)
			until(t, "all records are committed", func() bool {
				p := c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"})
				return p != nil && p.HighWatermark() == 10
			})
			if name == "checkpoint" {
				c.inSync("t", 1, 3)
			}
		})
	}
}

func TestCorruptProducerIDFileDoesNotOverwriteZooKeeper(t *testing.T) {
	c := startCluster(t, 1, nil)
	if _, _, err := c.client().ProducerID(t.Context()); err != nil {
		t.Fatal(err)
	}
	c.stop(0)
	editFile(t, filepath.Join(c.dirs[0], ".barnabas_producer_id"), func(b []byte) []byte { return append([]byte("9"), b...) })
	c.start(0)
	data, _, err := c.admin().Get(t.Context(), znode.ProducerIDBlock)
	if block, _ := znode.DecodeProducerIDs(data); err != nil || block.End != 999 {
		t.Errorf("producer id block = %s, %v; want it to end at 999", data, err)
	}
}

// losePower makes a stopped broker's directory look as it does after a power loss.
func (c *cluster) losePower(i int) {
	c.t.Helper()
	for _, file := range []string{".kafka_cleanshutdown", ".barnabas_boot_id"} {
		if err := os.RemoveAll(filepath.Join(c.dirs[i], file)); err != nil {
			c.t.Fatal(err)
		}
	}
}

func TestElectionAfterPowerLossAwaitsADeadReplicaOnlyWithoutProof(t *testing.T) {
	const file = ".barnabas_absent_replicas"
	for name, breakProof := range map[string]func(c *cluster){
		"proof":                    nil,
		"it registered in between": func(c *cluster) { c.start(2); c.stop(2) },
		"the logs are shorter": func(c *cluster) {
			for _, dir := range c.dirs[:2] {
				editFile(c.t, filepath.Join(dir, "t-0", "00000000000000000000.log"), func(b []byte) []byte { return b[:len(b)/5*2] })
				for _, checkpoint := range []string{"recovery-point-offset-checkpoint", "replication-offset-checkpoint"} {
					editFile(c.t, filepath.Join(dir, checkpoint), func([]byte) []byte { return []byte("0\n0\n") })
				}
			}
		},
		"the file is corrupt": func(c *cluster) {
			editFile(c.t, filepath.Join(c.dirs[0], file), func(b []byte) []byte { return []byte(strings.Replace(string(b), "t 0 3 3", "t 0 3 1", 1)) })
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := startRestartable(t, 3)
			create := kmsg.NewPtrCreateTopicsRequest()
			create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}}
			if _, err := create.RequestWith(t.Context(), c.client()); err != nil {
				t.Fatal(err)
			}
			c.inSync("t", 1, 3)
			c.produceBatches(3)
			c.stop(2)
			until(t, "the leader records the absence", func() bool {
				data, _ := os.ReadFile(filepath.Join(c.dirs[0], file))
				return strings.Contains(string(data), "t 0 3 3 led ")
			})
			c.produceBatches(2)
			for _, i := range []int{1, 0} {
				c.stop(i)
				c.losePower(i)
			}
			if breakProof != nil {
				breakProof(c)
			}
			c.start(0)
			c.start(1)
			want := int64(5)
			if breakProof != nil {
				until(t, "the controller waits for broker 3", func() bool { return strings.Contains(c.why("t"), "Replicas [3] have not reported") })
				c.start(2)
			}
			if name == "the logs are shorter" {
				want = 3
			}
			until(t, "the records are committed", func() bool {
				p := c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"})
				return p != nil && p.View().LeaderID > 0 && p.HighWatermark() == want
			})
		})
	}
}

func TestAbsentReplicaIsAwaitedOnceItIsSentARecord(t *testing.T) {
	c := startRestartable(t, 3)
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}}
	if _, err := create.RequestWith(t.Context(), c.client()); err != nil {
		t.Fatal(err)
	}
	c.inSync("t", 1, 3)
	c.produceBatches(3)
	c.stop(2)
	bounded := func() bool {
		data, _ := os.ReadFile(filepath.Join(c.dirs[0], ".barnabas_absent_replicas"))
		return strings.Contains(string(data), "t 0 3 3 led ")
	}
	until(t, "the leader records the absence", bounded)
	c.produceBatches(2)

	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), 11) // names the topic
	leader := c.client(kgo.MaxVersions(versions)).SeedBrokers()[0]
	from := kmsg.NewFetchRequestTopicPartition()
	from.FetchOffset, from.PartitionMaxBytes = 3, 1<<20
	fetch := kmsg.NewPtrFetchRequest()
	fetch.ReplicaID, fetch.Topics = 3, []kmsg.FetchRequestTopic{{Topic: "t", Partitions: []kmsg.FetchRequestTopicPartition{from}}}
	until(t, "the unregistered follower is sent records", func() bool {
		r, err := fetch.RequestWith(t.Context(), leader)
		return err == nil && len(r.Topics) == 1 && len(r.Topics[0].Partitions[0].RecordBatches) > 0
	})
	if bounded() {
		t.Error("after a power loss now, the election would skip a replica that holds offsets 3 and 4")
	}
}

// why collects the running brokers' explanations for a topic.
func (c *cluster) why(topic string) (reasons string) {
	client := c.client()
	defer client.Close()
	for i, b := range c.brokers {
		if b == nil {
			continue
		}
		var own []string
		if command.Call(c.t.Context(), client.SeedBrokers()[i].Request, adminreq.WhyCommand, topic, &own) == nil {
			reasons += fmt.Sprintln(own)
		}
	}
	return reasons
}

func TestAPowerLossNeedsNoOtherReplicaIfEachRecordWasSynced(t *testing.T) {
	c, one := startRestartable(t, 3), "1"
	create := kmsg.NewPtrCreateTopicsRequest()
	create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
		Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: "flush.messages", Value: &one}},
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}}}}
	if _, err := create.RequestWith(t.Context(), c.client()); err != nil {
		t.Fatal(err)
	}
	c.inSync("t", 1, 3)
	c.produceBatches(3)
	until(t, "the leader lists the log", func() bool {
		data, _ := os.ReadFile(filepath.Join(c.dirs[0], ".barnabas_synced_logs"))
		return strings.Contains(string(data), "t 0 0\n")
	})
	for _, i := range []int{2, 1, 0} {
		c.stop(i)
		c.losePower(i)
	}
	if err := os.RemoveAll(filepath.Join(c.dirs[0], ".barnabas_absent_replicas")); err != nil { // the other proof
		t.Fatal(err)
	}
	c.start(0)
	until(t, "the records are committed", func() bool {
		p := c.brokers[0].replicas.Partition(wire.TopicPartition{Topic: "t"})
		return p != nil && p.View().LeaderID == 1 && p.HighWatermark() == 3
	})
}
