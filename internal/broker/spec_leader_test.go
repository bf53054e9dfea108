//go:build interop

package broker_test

import (
	"encoding/binary"
	"hash/crc32"
	"math"
	"slices"

	"barnabas/internal/api"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// The handlers in this file work on a log, and most have codecs of their own. These are the offsets of that log.
const (
	logStart    = 2
	epochStart  = 5 // of leaderEpoch, after formerEpoch
	transaction = 8 // an open one, so this is the last stable offset
	logEnd      = 11
)

// lead makes the broker the leader of that log, and returns its batches by offset.
func (c *comparison) lead(b *api.Broker) (p *replica.Partition, batches [][]byte) {
	epoch := int32(formerEpoch)
	p = elect(c.T, b.Replicas, ourID, epoch)
	for offset := range int64(logEnd) {
		if offset == epochStart {
			epoch = leaderEpoch
			elect(c.T, b.Replicas, ourID, epoch)
		}

		var options record.BatchOptions
		if offset == transaction {
			options = record.BatchOptions{Producer: &record.Producer{ID: 1001, Epoch: 13}, Transactional: true}
		}
		batches = append(batches, newBatch(c.T, offset, epoch, options))
		_, err := p.Append(storage.AppendRequest{Records: slices.Clone(batches[offset]), LogAppendTime: -1}, false)
		must(c.T, err)
	}
	_, err := p.Log().DeleteRecordsTo(logStart)
	must(c.T, err)

	b.Metadata.Update(&kmsg.UpdateMetadataRequest{
		Version: 8, ControllerID: peerID,
		LiveBrokers: []kmsg.UpdateMetadataRequestLiveBroker{
			{ID: ourID, Rack: new("left"), Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "PLAINTEXT", Host: "we", Port: 1007}}},
			{ID: peerID, Endpoints: []kmsg.UpdateMetadataRequestLiveBrokerEndpoint{{ListenerName: "PLAINTEXT", Host: "peer", Port: 1009}}},
		},
		TopicStates: []kmsg.UpdateMetadataRequestTopicState{{Topic: topic, TopicID: topicID, PartitionStates: []kmsg.UpdateMetadataRequestTopicPartition{{
			Partition: partition, Leader: ourID, LeaderEpoch: leaderEpoch, ISR: []int32{ourID}, Replicas: []int32{peerID, ourID}, OfflineReplicas: []int32{peerID},
		}}}},
	})
	return p, batches
}

func (c *comparison) checkFetchHandler(b *api.Broker, request, response layout) {
	_, batches := c.lead(b)
	fetch := func(sender int, position, result, more message) {
		position["Partition"] = partition
		m := message{
			"ReplicaId": sender, "ReplicaState": message{"ReplicaId": sender, "ReplicaEpoch": -1}, "MaxBytes": 200003,
			"Topics": list{message{"Topic": topic, "TopicId": topicID, "Partitions": list{position}}},
		}
		result["PartitionIndex"], result["AbortedTransactions"] = partition, nil
		more["Responses"] = list{message{"Topic": topic, "TopicId": topicID, "Partitions": list{result}}}
		c.expectBody(response, c.handle(b, request, m), response.complete(more))
	}
	found := func(records []byte) message {
		return message{"HighWatermark": logEnd, "LastStableOffset": transaction, "LogStartOffset": logStart, "Records": string(records)}
	}

	if request.version < 4 { // whose records would be converted
		fetch(-1, message{"FetchOffset": logEnd, "PartitionMaxBytes": 100003}, found(nil), message{})
		return
	}
	for _, sender := range []int{-1, peerID} {
		two := slices.Concat(batches[6:8]...)
		position := message{
			"CurrentLeaderEpoch": leaderEpoch, "FetchOffset": 6, "LastFetchedEpoch": leaderEpoch, "LogStartOffset": 1, "PartitionMaxBytes": len(two),
		}
		fetch(sender, position, found(two), message{})
	}
	if request.version < 12 {
		return
	}

	diverged := found(nil)
	diverged["DivergingEpoch"] = message{"Epoch": formerEpoch, "EndOffset": epochStart}
	fetch(peerID, message{"CurrentLeaderEpoch": leaderEpoch, "FetchOffset": 6, "LastFetchedEpoch": 39, "PartitionMaxBytes": 100003}, diverged, message{})

	fenced := message{"ErrorCode": int(wire.FencedLeaderEpoch), "HighWatermark": -1, "Records": ""}
	if request.version >= 16 {
		fenced["CurrentLeader"] = message{"LeaderId": ourID, "LeaderEpoch": leaderEpoch}
	}
	endpoints := message{"NodeEndpoints": list{message{"NodeId": ourID, "Host": "we", "Port": 1007, "Rack": "left"}}}
	fetch(peerID, message{"CurrentLeaderEpoch": formerEpoch, "FetchOffset": 6, "PartitionMaxBytes": 100003}, fenced, endpoints)
}

func (c *comparison) checkListOffsetsHandler(b *api.Broker, request, response layout) {
	c.lead(b)
	find := func(isolation, timestamp int, result message) {
		asked := message{"PartitionIndex": partition, "CurrentLeaderEpoch": leaderEpoch, "Timestamp": timestamp, "MaxNumOffsets": 1}
		m := message{"ReplicaId": -1, "IsolationLevel": isolation, "TimeoutMs": 30011, "Topics": list{message{"Name": topic, "Partitions": list{asked}}}}
		result["PartitionIndex"] = partition
		want := message{"Topics": list{message{"Name": topic, "Partitions": list{result}}}}
		c.expectBody(response, c.handle(b, request, m), response.complete(want))
	}

	const latest, readCommitted = -1, 1
	find(0, latest, message{"OldStyleOffsets": list{logEnd}, "Offset": logEnd, "LeaderEpoch": leaderEpoch})
	if request.version >= 1 {
		find(0, firstTime+4, message{"Timestamp": firstTime + 4, "Offset": 4, "LeaderEpoch": formerEpoch})
	}
	if request.version >= 2 {
		find(readCommitted, latest, message{"Offset": transaction, "LeaderEpoch": leaderEpoch})
	}
}

func (c *comparison) checkEpochHandler(b *api.Broker, request, response layout) {
	c.lead(b)
	asked := message{"Partition": partition, "CurrentLeaderEpoch": leaderEpoch, "LeaderEpoch": 39}
	body := c.handle(b, request, message{"ReplicaId": peerID, "Topics": list{message{"Topic": topic, "Partitions": list{asked}}}})

	result := message{"Partition": partition, "LeaderEpoch": formerEpoch, "EndOffset": epochStart}
	c.expectBody(response, body, response.complete(message{"Topics": list{message{"Topic": topic, "Partitions": list{result}}}}))
}

func (c *comparison) checkMarkerHandler(b *api.Broker, request, response layout) {
	p, _ := c.lead(b)
	const epoch, coordinatorEpoch = 14, 17
	body := c.handle(b, request, message{"Markers": list{message{
		"ProducerId": 1001, "ProducerEpoch": epoch, "TransactionResult": true, "CoordinatorEpoch": coordinatorEpoch, "TransactionVersion": 2,
		"Topics": list{message{"Name": topic, "PartitionIndexes": list{partition, 5}}},
	}}})

	results := list{message{"PartitionIndex": partition}, message{"PartitionIndex": 5, "ErrorCode": int(wire.UnknownTopicOrPartition)}}
	c.expectBody(response, body, response.complete(message{"Markers": list{message{
		"ProducerId": 1001, "Topics": list{message{"Name": topic, "Partitions": results}},
	}}}))

	fetched, err := b.Local(c.Context(), &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1000, Topics: []kmsg.FetchRequestTopic{
		{Topic: p.Topic, Partitions: []kmsg.FetchRequestTopicPartition{{Partition: partition, FetchOffset: logEnd, PartitionMaxBytes: 1000}}},
	}})
	must(c.T, err)
	var stored [4]int64
	must(c.T, record.Each(fetched.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches, 0, func(b record.Batch, r *record.Record) error {
		stored = [4]int64{b.ProducerID(), int64(b.ProducerEpoch()), int64(r.Key[3]), int64(binary.BigEndian.Uint32(r.Value[2:]))}
		return nil
	}))
	if want := [4]int64{1001, epoch, 1, coordinatorEpoch}; stored != want {
		c.Errorf("%v: producer, epoch, type and coordinator epoch of the marker = %v, want %v", request, stored, want)
	}
}

func (c *comparison) checkProduceHandler(b *api.Broker, request, response layout) {
	c.lead(b)
	records := newBatch(c.T, 0, -1, record.BatchOptions{})
	if request.version < 3 {
		records = newOldMessage()
	}
	body := c.handle(b, request, message{"Acks": -1, "TimeoutMs": 30011, "TopicData": list{message{
		"Name": topic, "TopicId": topicID, "PartitionData": list{message{"Index": partition, "Records": string(records)}},
	}}})

	result := message{"Index": partition, "BaseOffset": logEnd, "LogStartOffset": logStart}
	c.expectBody(response, body, response.complete(message{"Responses": list{message{
		"Name": topic, "TopicId": topicID, "PartitionResponses": list{result},
	}}}))
}

// newOldMessage returns a message set of format 0.
func newOldMessage() []byte {
	m := kmsg.MessageV0{Value: []byte("value")}
	b := m.AppendTo(nil)
	binary.BigEndian.PutUint32(b[8:], uint32(len(b)-12))
	binary.BigEndian.PutUint32(b[12:], crc32.ChecksumIEEE(b[16:]))
	return b
}

func (c *comparison) checkMetadataHandler(b *api.Broker, request, response layout) {
	c.lead(b)
	body := c.handle(b, request, message{"AllowAutoTopicCreation": false, "Topics": list{message{"Name": topic}}})

	const notAskedFor = math.MinInt32
	c.expectBody(response, body, response.complete(message{
		"ClusterId": "cluster", "ControllerId": peerID, "ClusterAuthorizedOperations": notAskedFor,
		"Brokers": list{
			message{"NodeId": ourID, "Host": "we", "Port": 1007, "Rack": "left"},
			message{"NodeId": peerID, "Host": "peer", "Port": 1009, "Rack": nil},
		},
		"Topics": list{message{"Name": topic, "TopicId": topicID, "TopicAuthorizedOperations": notAskedFor, "Partitions": list{message{
			"PartitionIndex": partition, "LeaderId": ourID, "LeaderEpoch": leaderEpoch,
			"ReplicaNodes": list{peerID, ourID}, "IsrNodes": list{ourID}, "OfflineReplicas": list{peerID},
		}}}},
	}))
}
