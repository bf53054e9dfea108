//go:build interop && release

package safeguards

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// These repeat with real processes what the packages' own tests check in one.

func TestAFlippedEpochElectsNoStaleReplica(t *testing.T) {
	c := startCluster(t, 4)
	c.CreateTopicOn("orders", []int32{2, 3, 4})
	client := c.Client(kgo.DefaultProduceTopic("orders"))
	for i := range 1000 {
		if c.SendRecords(client, kgo.StringRecord("v")); i == 99 {
			c.Node(4).Stop()
		}
	}
	c.Node(3).Stop()
	c.Node(2).Stop()
	fixture.Check(t, os.WriteFile(filepath.Join(c.Node(4).Dir, "orders-0", "leader-epoch-checkpoint"), []byte("0\n1\n8 0\n"), 0o644))
	for _, id := range []int{4, 3, 2} {
		c.Node(id).Restart(t)
	}
	load.UntilInSync(t, c.SharedAdmin(), "orders", 1, 3)
	if n := len(readCommitted(c, "orders")); n != 1000 {
		t.Errorf("read %d records", n)
	}
}

func TestACorruptZooKeeperLogStopsStartup(t *testing.T) {
	dir := t.TempDir()
	b := real.Barnabas(t, 1, "keeper.dir="+dir)
	for i := range 20 {
		raw.CreateTopic(t, b.Addr, fmt.Sprint("topic-", i), 1)
	}
	b.Kill()
	logs, err := filepath.Glob(filepath.Join(dir, "version-2", "log.*"))
	fixture.Check(t, err)
	data, err := os.ReadFile(logs[len(logs)-1])
	fixture.Check(t, err)
	data[bytes.Index(data, []byte("topic-10"))] ^= 1
	fixture.Check(t, os.WriteFile(logs[len(logs)-1], data, 0o644))
	b.Launch(t)
	status := b.Wait(time.Minute)
	if after, _ := os.ReadFile(logs[len(logs)-1]); status == 0 || !bytes.Equal(after, data) {
		t.Errorf("exit status %d; the log has %d bytes, and had %d", status, len(after), len(data))
	}
}

func TestAnLZ4BlockThatEndsInAMatchIsRejected(t *testing.T) {
	raw.Case(t, func(t *testing.T, addr string) {
		topic := raw.NewTopic(t, addr, 1)
		load.UntilInSync(t, load.NewAdmin(t, []string{addr}), topic, 1, 1)
		record := append([]byte{2 * 22, 0, 0, 0, 1, 2 * 16}, make([]byte, 17)...) // a value of 16 zeros, no headers
		for block, valid := range map[string]bool{"\xf0\x08" + string(record): true, "\x7c" + string(record[:7]) + "\x01\x00": false} {
			frame := slices.Concat([]byte("\x04\x22\x4d\x18\x60\x40\x82"), []byte{byte(len(block)), 0, 0, 0}, []byte(block), make([]byte, 4))
			batch := (&kmsg.RecordBatch{Length: int32(49 + len(frame)), Magic: 2, Attributes: 3, ProducerID: -1, ProducerEpoch: -1, FirstSequence: -1, NumRecords: 1, Records: frame}).AppendTo(nil)
			binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
			request := &kmsg.ProduceRequest{Version: 7, Acks: 1, TimeoutMillis: 30000,
				Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
			if code := wire.Code(raw.Do[*kmsg.ProduceResponse](raw.Dial(t, addr), request).Topics[0].Partitions[0].ErrorCode); (code == wire.None) != valid {
				t.Errorf("producing the block %q = %v, want accepted: %t", block, code, valid)
			}
		}
	})
}

func TestAThrottleThatWasLeftSetStallsNoHandover(t *testing.T) {
	c := startCluster(t, 4)
	c.CreateTopicOn("orders", []int32{2, 3, 4}, "follower.replication.throttled.replicas=*", "min.insync.replicas=2")
	c.Run("configs --alter --entity-type brokers --entity-default --add-config follower.replication.throttled.rate=100000")
	client := c.Client(kgo.DefaultProduceTopic("orders"))
	for range 40 {
		c.SendRecords(client, kgo.SliceRecord(make([]byte, 500_000)))
	}
	c.Node(2).Stop()
	c.SendRecords(client, kgo.StringRecord("v")) // the debt would outlast the deadline
	c.AwaitISR("orders", 3, 2)
}

func TestAGroupsRecordObeysTheOffsetsTopicsLimit(t *testing.T) {
	c := startCluster(t, 1, "group.initial.rebalance.delay.ms=0")
	c.CreateTopicOn("__consumer_offsets", []int32{1}, "cleanup.policy=compact", "max.message.bytes=10000000")
	raw.Coordinated(t, c.Bootstrap, "large")
	conn, assignment := raw.Dial(t, c.Bootstrap), bytes.Repeat([]byte("a"), 1_200_000)
	joined := raw.Do[*kmsg.JoinGroupResponse](conn, &kmsg.JoinGroupRequest{Version: 2, Group: "large", SessionTimeoutMillis: 60000, RebalanceTimeoutMillis: 60000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "test"}}})
	synced := raw.Do[*kmsg.SyncGroupResponse](conn, &kmsg.SyncGroupRequest{Version: 2, Group: "large", Generation: joined.Generation, MemberID: joined.MemberID,
		GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberID: joined.MemberID, MemberAssignment: assignment}}})
	if !bytes.Equal(synced.MemberAssignment, assignment) {
		t.Errorf("JoinGroup: %d, SyncGroup: %d", joined.ErrorCode, synced.ErrorCode)
	}
}

func TestABrokerWithoutARackPutsNoPartitionInOneRack(t *testing.T) {
	c := fixture.NewOn(t, fixture.Embedded, 0)
	racks := map[int32]string{1: "a", 2: "a", 3: "b", 4: ""}
	for id := 1; id <= 3; id++ {
		c.Add(id, fixture.With("broker.rack="+racks[int32(id)]))
	}
	c.Add(4)
	c.BootstrapFrom(c.Node(1))
	untilBrokers(c, 4)
	c.Run("topics --create --topic orders --partitions 24 --replication-factor 2")
	load.UntilInSync(t, c.SharedAdmin(), "orders", 24, 2)
	for _, p := range load.Describe(t, c.SharedAdmin(), "orders") {
		if racks[p.Replicas[0]] == racks[p.Replicas[1]] {
			t.Errorf("partition %d is on brokers %v", p.Partition, p.Replicas)
		}
	}
}
