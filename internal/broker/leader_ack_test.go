package broker

import (
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestARequestWithAcksOneFsyncsItsPartitionsTogether(t *testing.T) { produceWithoutTimeout(t, 1) }

func TestARequestWithoutAcksFsyncsItsPartitionsTogether(t *testing.T) { produceWithoutTimeout(t, 0) }

func TestTheFsyncOfAnOnlyReplicaDoesNotTimeOut(t *testing.T) { produceWithoutTimeout(t, -1) }

// produceWithoutTimeout writes to partitions whose fsyncs end only once all have begun.
func produceWithoutTimeout(t *testing.T, acks int16) {
	const partitions = 4
	var holding atomic.Bool
	var begun, ended atomic.Int32
	all := make(chan struct{})
	release := sync.OnceFunc(func() { close(all) })
	defer release()
	disk := vfs.NewFaulty(vfs.NewMem(), func(op vfs.Op, name string, _ int) error {
		if holding.Load() && op == vfs.OpSync && filepath.Ext(name) == ".log" {
			if begun.Add(1) == partitions {
				release()
			}
			<-all
			ended.Add(1)
		}
		return nil
	})
	c := startCluster(t, 1, map[string]string{"log.flush.visible.topics": "t"}, func(_ int, o *Options) { o.FS = disk })
	c.makeTopic("t", partitions)
	c.inSync("t", partitions, 1)

	b := record.NewBuilder(record.BatchOptions{})
	b.Append(1, nil, []byte("v"))
	batch, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	topic := kmsg.ProduceRequestTopic{Topic: "t"}
	for i := range int32(partitions) {
		topic.Partitions = append(topic.Partitions, kmsg.ProduceRequestTopicPartition{Partition: i, Records: batch})
	}
	// Its timeout is 0, which must not matter.
	request := &kmsg.ProduceRequest{Version: 9, Acks: 1, Topics: []kmsg.ProduceRequestTopic{topic}}
	raw.Ask[*kmsg.ProduceResponse](t, c.seeds()[0], request) // creates the files
	holding.Store(true)
	if request.Acks = acks; acks == 0 {
		records := make([]*kgo.Record, partitions)
		for i := range records {
			records[i] = &kgo.Record{Topic: "t", Partition: int32(i)}
		}
		client := c.client(kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite())
		if err := client.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
		c.awaitHighWatermarks("t", partitions, 2)
		return
	}
	response := raw.Ask[*kmsg.ProduceResponse](t, c.seeds()[0], request)
	if got := ended.Load(); got != partitions {
		t.Errorf("the response came after %d fsyncs, want %d", got, partitions)
	}
	for _, p := range response.Topics[0].Partitions {
		if p.ErrorCode != 0 || p.BaseOffset != 1 {
			t.Errorf("partition %d: %v at offset %d", p.Partition, wire.Code(p.ErrorCode), p.BaseOffset)
		}
	}
}
