//go:build interop

package broker_test

import (
	"log/slog"
	"maps"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// newReplicas returns a broker's replicas, with their logs in memory. cluster is optional.
func newReplicas(t *testing.T, conf *config.Broker, cluster *replica.Cluster) *replica.Manager {
	quiet := slog.New(slog.DiscardHandler)
	logs, err := storage.Open(storage.Options{Dirs: []string{"/logs"}, FS: vfs.NewMem(), Config: conf, BrokerID: ourID, Manual: true, Logger: quiet})
	must(t, err)

	m := replica.NewManager(replica.Options{
		BrokerID: ourID, BrokerEpoch: func() int64 { return ourEpoch }, Storage: logs, Cluster: cluster, Logger: quiet,
	})
	t.Cleanup(func() {
		m.Close()
		must(t, logs.Close())
	})
	return m
}

// elect gives the partition a leader, which is the only replica in its ISR.
func elect(t *testing.T, m *replica.Manager, leader, epoch int32) *replica.Partition {
	state := kmsg.LeaderAndISRRequestTopicPartition{
		Partition: partition, Leader: leader, LeaderEpoch: epoch, ZKVersion: epoch, ISR: []int32{leader}, Replicas: []int32{ourID, peerID},
	}
	response := m.ApplyLeaderAndISR(&kmsg.LeaderAndISRRequest{Version: 7, BrokerEpoch: ourEpoch, TopicStates: []kmsg.LeaderAndISRRequestTopicState{
		{Topic: topic, TopicID: topicID, PartitionStates: []kmsg.LeaderAndISRRequestTopicPartition{state}},
	}})
	must(t, wire.Code(response.Topics[0].Partitions[0].ErrorCode).Err())
	return m.Partition(wire.TopicPartition{Topic: topic, Partition: partition})
}

// firstTime is the timestamp of offset 0. Each offset is a millisecond later.
const firstTime = 1_700_000_000_000

// newBatch returns a batch of one record, as a leader stores it.
func newBatch(t *testing.T, offset int64, epoch int32, options record.BatchOptions) []byte {
	options.BaseOffset, options.LeaderEpoch = offset, epoch
	builder := record.NewBuilder(options)
	builder.Append(firstTime+offset, nil, []byte("value"))
	batch, err := builder.Build()
	must(t, err)
	return batch
}

// checkFollower leads a follower, whose codec for Fetch is our own. Each request shows how it
// has read the previous response.
func (c *comparison) checkFollower(r *release, protocol config.IBP) {
	conf := newConfig(c.T, map[string]string{
		"inter.broker.protocol.version": protocol.String(), "replica.fetch.wait.max.ms": "19", "replica.fetch.min.bytes": "23",
		"replica.fetch.max.bytes": "100003", "replica.fetch.response.max.bytes": "200003",
	})
	p := newSpecPeer(c.T, r, nil)
	m := newReplicas(c.T, conf, &replica.Cluster{
		IBP: protocol, Config: config.NewDynamic(conf), Dialer: p, Address: func(int32) (string, bool) { return "peer:1", true },
	})
	follower := elect(c.T, m, peerID, leaderEpoch)

	// expectFetch checks the next request that lists the partition with a log start offset. The
	// follower raises that offset in the background, so other requests may come first.
	const session = 1009
	var sessionID, sessionEpoch int
	expectFetch := func(offset, lastEpoch int, start int64) received {
		for deadline := time.Now().Add(patience); ; {
			fetch := p.next(kmsg.Fetch)
			got, err := fetch.request.decode(fetch.body)
			must(c.T, err)

			position := message{
				"Partition": partition, "CurrentLeaderEpoch": leaderEpoch, "FetchOffset": offset,
				"LastFetchedEpoch": lastEpoch, "LogStartOffset": start, "PartitionMaxBytes": 100003,
			}
			want := fetch.request.complete(message{
				"ReplicaId": ourID, "ReplicaState": message{"ReplicaId": ourID, "ReplicaEpoch": ourEpoch},
				"MaxWaitMs": min(max(got.int("MaxWaitMs"), 1), 19), // it may wait less than it is allowed to
				"MinBytes":  23, "MaxBytes": 200003, "SessionId": sessionID, "SessionEpoch": sessionEpoch,
				"Topics": list{message{"Topic": topic, "TopicId": topicID, "Partitions": list{position}}},
			})
			sessionID, sessionEpoch = session, sessionEpoch+1

			topics := got.each("Topics")
			isEarly := start > 0 && (len(topics) == 0 || topics[0].each("Partitions")[0].int("LogStartOffset") == 0)
			if !isEarly || time.Now().After(deadline) {
				c.expect(fetch.request, got, want)
				return fetch
			}
			fetch.reply <- fetch.response.complete(message{"SessionId": session})
		}
	}
	respond := func(fetch received, result message) {
		maps.Copy(result, message{"PartitionIndex": partition, "HighWatermark": 5, "LastStableOffset": 4, "LogStartOffset": 2})
		fetch.reply <- fetch.response.complete(message{
			"SessionId": session, "Responses": list{message{"Topic": topic, "TopicId": topicID, "Partitions": list{result}}},
		})
	}

	var records []byte
	for offset := range int64(8) {
		records = append(records, newBatch(c.T, offset, formerEpoch, record.BatchOptions{})...)
	}
	aborted := list{message{"ProducerId": 1001, "FirstOffset": 1}}
	respond(expectFetch(0, -1, 0), message{"Records": string(records), "AbortedTransactions": aborted})

	copied := expectFetch(8, formerEpoch, 2)
	if copied.request.version >= 12 {
		respond(copied, message{"DivergingEpoch": message{"Epoch": formerEpoch, "EndOffset": 6}})
		expectFetch(6, formerEpoch, 2)
	}

	if got := follower.Log().HighWatermark(); got != 5 {
		c.Errorf("protocol %v: the follower's high watermark = %d, want 5", protocol, got)
	}
}
