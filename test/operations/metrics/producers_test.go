//go:build interop

package metrics

import (
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/fixture"
	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

//tier:release runs a cluster to check a report
func TestAProducerIDCountsOnEachReplicaOfEachPartition(t *testing.T) {
	const producerIDs = "kafka_server_replicamanager_produceridcount"
	leader := startBroker(t, 1)
	follower := startBroker(t, 2, "zookeeper.connect="+leader.Keeper)
	addrs := []string{leader.Addr, follower.Addr}
	createTopic(t, addrs, "replicated", []int32{1, 2})
	createTopic(t, addrs, "alone", []int32{1})
	produce(t, leader.Addr, "alone", 1) // not idempotent
	awaitValues(t, leader.http, page{producerIDs: 0})

	conn := raw.Dial(t, leader.Addr)
	send := func(topic string, id int64) {
		builder := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1, Producer: &record.Producer{ID: id}})
		builder.Append(time.Now().UnixMilli(), nil, []byte("v"))
		set, err := builder.Build()
		fixture.Check(t, err)
		response := raw.Do[*kmsg.ProduceResponse](conn, raw.ProduceRequest(9, 1, topic, 0, set))
		if code := response.Topics[0].Partitions[0].ErrorCode; code != 0 {
			t.Fatalf("produce to %s: error code = %d, want 0", topic, code)
		}
	}
	for id := range int64(3000) {
		send("replicated", id)
	}
	send("alone", 0)
	awaitValues(t, leader.http, page{producerIDs: 3001})
	awaitValues(t, follower.http, page{producerIDs: 3000})

	raw.Do[kmsg.Response](conn, &kmsg.DeleteTopicsRequest{Version: 3, TimeoutMillis: 30000, TopicNames: []string{"replicated"}})
	awaitValues(t, leader.http, page{producerIDs: 1})
}
