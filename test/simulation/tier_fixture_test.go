package simulation

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// tiered is a scripted case on one partition of eventsTopic.
type tiered struct {
	*client
	store   *remote
	p       partitionID
	session *session
}

// caseFailure ends a case.
type caseFailure struct{ error }

func onTieredCluster(t *testing.T, script func(*tiered)) {
	onNewCluster(t, firstTierSeed, func(c *client, _ *random) (err error) {
		defer func() {
			switch r := recover().(type) {
			case nil:
			case caseFailure:
				err = r
			default:
				panic(r)
			}
		}()
		script(&tiered{c, c.w.remote, c.w.tree.id(wire.TopicPartition{Topic: eventsTopic}), c.initProducer(nil)})
		return nil
	})
}

func (x *tiered) expect(ok bool, format string, args ...any) {
	if !ok {
		panic(caseFailure{fmt.Errorf(format, args...)})
	}
}

func (x *tiered) until(what string, ok func() bool) {
	for began := time.Now(); !ok(); wait(x.ctx, 250*time.Millisecond) {
		if time.Since(began) > recoveryTimeout {
			x.expect(false, "timed out until %s; why: %s", what, x.why(x.p.Topic))
		}
	}
}

// set changes the topic's configs, given as name=value, one by one.
func (x *tiered) set(configs ...string) {
	for _, config := range configs {
		name, value, _ := strings.Cut(config, "=")
		code := x.setConfig(x.p.Topic, name, value)
		x.expect(code == wire.None, "setting %s: %v", config, code)
	}
	wait(x.ctx, 100*time.Millisecond)
}

// write produces batches, and returns the log end offset. With segment.ms=1 each gets a segment.
func (x *tiered) write(batches int) int64 {
	for range batches {
		code := x.produce(x.session, x.p.TopicPartition, nil)
		x.expect(code == wire.None, "producing: %v", code)
		wait(x.ctx, 5*time.Millisecond)
	}
	return x.offset(latest)
}

const (
	latest        = -1
	earliest      = -2
	earliestLocal = -4
	latestTiered  = -5
)

func (x *tiered) offset(timestamp int64) (offset int64) {
	x.until("the offset is listed", func() bool {
		part := kmsg.ListOffsetsRequestTopicPartition{Partition: x.p.Partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}
		r := call[*kmsg.ListOffsetsResponse](x.client, x.state().Leader, &kmsg.ListOffsetsRequest{Version: 9, ReplicaID: -1,
			Topics: []kmsg.ListOffsetsRequestTopic{{Topic: x.p.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{part}}}})
		if r != nil {
			offset = r.Topics[0].Partitions[0].Offset
		}
		return r != nil && r.Topics[0].Partitions[0].ErrorCode == 0
	})
	return offset
}

func (x *tiered) state() znode.PartitionState {
	s, err := znode.DecodePartitionState(x.w.tree.data(znode.StatePath(x.p.Topic, x.p.Partition)))
	x.w.must(err)
	return s
}

// untilRemote waits until no replica has a local record.
func (x *tiered) untilRemote() {
	x.until("all records are remote", func() bool {
		return !slices.ContainsFunc(x.state().ISR, func(id int32) bool { return len(x.w.localLog(id, x.p)) > 0 })
	})
}

func (x *tiered) untilWhy(text string) {
	x.until("why says "+text, func() bool { return strings.Contains(x.why(x.p.Topic), text) })
}

// fail applies a fault to one kind of request, or to all, for the keys with a suffix.
func (x *tiered) fail(only memory.Op, suffix string, f memory.Fault) {
	x.store.SetFaults(func(op memory.Op, key string) memory.Fault {
		if op == cmp.Or(only, op) && strings.HasSuffix(key, suffix) {
			return f
		}
		return memory.Fault{}
	})
}

// restart kills brokers, optionally removes their replicas of the partition, and waits for a full ISR.
func (x *tiered) restart(wipe bool, brokers ...int32) {
	x.w.mu.Lock()
	for _, id := range brokers {
		m := x.w.machines[id-1]
		m.process.exitLocked(2 * time.Second)
		m.disk = m.imageLocked().disk
		for _, dir := range m.dirs {
			if wipe {
				x.w.must(m.disk.RemoveAll(dir + "/" + x.p.TopicPartition.String()))
			}
		}
	}
	x.w.mu.Unlock()
	wait(x.ctx, 3*time.Second)
	x.expect(x.eventually(x.healthy), "the cluster has not recovered")
	clear(x.leaders)
}

// read returns the whole log as the leader serves it.
func (x *tiered) read() (v view) {
	x.expect(x.eventually(func() (err error) {
		v, err = x.readAll(x.p, readCommitted)
		return err
	}), "the log is unreadable")
	return v
}

func (x *tiered) expectOffsets(start, end int64) {
	log := x.read().log
	x.expect(int64(len(log)) == end-start && (start == end || log[0].offset == start && log[len(log)-1].offset == end-1),
		"want offsets %d-%d, got %v", start, end-1, log)
}

// poll fetches from one offset of some partitions, as a consumer that waits for a second.
func (x *tiered) poll(offset int64, partitions ...int32) ([]kmsg.FetchResponseTopicPartition, time.Duration) {
	request, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: x.p.Topic}
	for _, index := range partitions {
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset, part.PartitionMaxBytes = index, offset, 1<<20
		topic.Partitions = append(topic.Partitions, part)
	}
	request.Version, request.ReplicaID, request.MinBytes, request.MaxWaitMillis = 12, -1, 1, 1000
	request.IsolationLevel, request.Topics = readCommitted, []kmsg.FetchRequestTopic{topic}
	began := time.Now()
	r := call[*kmsg.FetchResponse](x.client, x.state().Leader, request)
	x.expect(r != nil, "no response to a fetch")
	return r.Topics[0].Partitions, time.Since(began)
}

func (x *tiered) expectStorageError(offset int64) {
	got, took := x.poll(offset, 0)
	code := wire.Code(got[0].ErrorCode)
	x.expect(code == wire.KafkaStorageError && took >= time.Second, "offset %d: %v after %v", offset, code, took)
}

func (x *tiered) deleteRecords(offset int64) wire.Code {
	r := call[*kmsg.DeleteRecordsResponse](x.client, x.state().Leader, &kmsg.DeleteRecordsRequest{TimeoutMillis: 4500,
		Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: x.p.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: offset}}},
		}})
	x.expect(r != nil, "no response to DeleteRecords")
	return wire.Code(r.Topics[0].Partitions[0].ErrorCode)
}

// assign moves a partition to the replicas, and makes the first its leader.
func (x *tiered) assign(partition int32, replicas ...int32) {
	call[*kmsg.AlterPartitionAssignmentsResponse](x.client, x.w.tree.controller(), &kmsg.AlterPartitionAssignmentsRequest{
		TimeoutMillis: 2000, Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{{Topic: x.p.Topic,
			Partitions: []kmsg.AlterPartitionAssignmentsRequestTopicPartition{{Partition: partition, Replicas: replicas}}}}})
	x.until("the partition has moved", func() bool {
		electPreferred(x.client)
		clear(x.leaders)
		return x.healthy() == nil && x.leader(wire.TopicPartition{Topic: x.p.Topic, Partition: partition}) == replicas[0]
	})
}

func (x *tiered) takeOver(heartbeat string) {
	configs := []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "remote.log.storage.takeover", Value: &heartbeat}}
	r := call[*kmsg.IncrementalAlterConfigsResponse](x.client, 1, &kmsg.IncrementalAlterConfigsRequest{
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, Configs: configs},
		}})
	x.expect(r != nil && r.Resources[0].ErrorCode == 0, "setting the property: %+v", r)
}
