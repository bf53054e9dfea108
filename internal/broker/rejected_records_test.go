package broker

import (
	"strings"
	"testing"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRejectedBatchesAreLoggedOnce(t *testing.T) {
	c := startCluster(t, 1, map[string]string{"min.insync.replicas": "1"})
	c.makeTopic("t", 1)
	c.stop(0)
	var log logged
	c.log = &log
	c.start(0)
	c.inSync("t", 1, 1)
	builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1})
	builder.Append(1, nil, []byte("value"))
	set, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	set[len(set)-2] ^= 1
	id, broker := c.brokers[0].metadata.Topic("t").ID, c.client().SeedBrokers()[0]
	for range 2 {
		r, err := broker.Request(t.Context(), &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 60_000,
			Topics: []kmsg.ProduceRequestTopic{{Topic: "t", TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: set}}}}})
		if err != nil || wire.Code(r.(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode) != wire.CorruptMessage {
			t.Fatalf("response to a corrupt batch = %+v, %v; want CORRUPT_MESSAGE", r, err)
		}
	}
	if text := log.take(); strings.Count(text, `"rejected a produced batch"`) != 1 {
		t.Errorf(`log after two rejections = %q, want "rejected a produced batch" once`, text)
	}
}
