package simulation

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

var (
	jobs        = wire.TopicPartition{Topic: "jobs"}
	deadLetters = wire.TopicPartition{Topic: "dlq.jobs"}
)

// queue is a share group with one worker. The first word of a job says what the worker does with it.
type queue struct {
	*client
	sessionEpoch, broker int32
	produced             int
	undelivered          map[string]bool // by the job's number
	accepted             map[string]bool
	withoutLetter        map[string]bool // by offset
}

// More letters wait than the lock limit allows, some are too large for their topic, and the log
// loses a tail that the group has finished.
//
//race:both divides its variants
func TestAQueueKeepsDelivering(t *testing.T) {
	for seed := range uint64(setting(t, "QUEUE_SEEDS", 2, strconv.Atoi)) {
		if !inThisRun(seed == 0) {
			continue
		}
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			onIdleCluster(t, firstShareSeed+seed, func(c *client) error {
				q := &queue{client: c, undelivered: map[string]bool{}, accepted: map[string]bool{}}
				q.withoutLetter = map[string]bool{}
				q.start()
				q.add(150, "reject", "reject large", "release", "accept")
				q.drain()

				_, replicas := c.w.replicasOf(jobs.Topic)
				c.w.shutDown(replicas[1])
				q.add(20+c.rng.IntN(50), "accept")
				q.drain()
				c.w.shutDown(replicas[0])
				c.w.startUp(replicas[1])
				q.add(1+c.rng.IntN(100), "accept", "reject", "crash")
				q.drain()

				c.w.startUp(replicas[0])
				q.create(deadLetters.Topic, 3, "errors.deadletterqueue.group.enable=true", "max.message.bytes=2000")
				c.eventually(q.lettersArrived)
				return nil
			})
		})
	}
}

func (q *queue) create(name string, factor int16, configs ...string) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: factor}
	for _, setting := range append(configs, "retention.ms=-1") {
		key, value, _ := strings.Cut(setting, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 5000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	q.eventually(func() error {
		code := func(r *kmsg.CreateTopicsResponse) int16 { return r.Topics[0].ErrorCode }
		return administer(q.client, q.w.tree.controller(), "create topic "+name, request, code).Err()
	})
}

func (q *queue) start() {
	q.create(jobs.Topic, 2, "unclean.leader.election.enable=true", "min.insync.replicas=1")
	group := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: shareGroup}
	for key, value := range map[string]string{
		"errors.deadletterqueue.topic.name": deadLetters.Topic, "errors.deadletterqueue.copy.record.enable": "true",
		"share.partition.max.record.locks": "100", "share.delivery.count.limit": "3", "share.redelivery.backoff.max.ms": "200",
	} {
		group.Configs = append(group.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	request := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{group}}
	q.eventually(func() error {
		code := func(r *kmsg.IncrementalAlterConfigsResponse) int16 { return r.Resources[0].ErrorCode }
		return administer(q.client, q.anyBroker(), "configure the group", request, code).Err()
	})
	q.startShareGroup(jobs.Topic)
}

// add produces a batch of n jobs of these kinds.
func (q *queue) add(n int, kinds ...string) {
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: record.NoLeaderEpoch})
	for range n {
		q.produced++
		id, kind := strconv.Itoa(q.produced), pick(q.rng, kinds...)
		q.undelivered[id] = true
		b.Append(time.Now().UnixMilli(), []byte(id), []byte(strings.Replace(kind, "large", strings.Repeat("x", 3000), 1)))
	}
	batch, err := b.Build()
	q.w.must(err)
	request := &kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 5000, Topics: []kmsg.ProduceRequestTopic{
		{Topic: jobs.Topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}}}
	q.eventually(func() error {
		delete(q.leaders, jobs)
		code := func(r *kmsg.ProduceResponse) int16 { return r.Topics[0].Partitions[0].ErrorCode }
		return administer(q.client, q.leader(jobs), "produce jobs", request, code).Err()
	})
}

// drain works until every job has been delivered, and a fetch that outlasts the locks gets nothing.
func (q *queue) drain() {
	q.eventually(func() error {
		for q.work() {
		}
		if len(q.undelivered) > 0 || q.sessionEpoch == 0 {
			return fmt.Errorf("the jobs %v are not delivered", slices.Sorted(maps.Keys(q.undelivered)))
		}
		return nil
	})
}

func (q *queue) work() bool {
	if leader := q.leader(jobs); leader != q.broker {
		q.broker, q.sessionEpoch = leader, 0
	}
	p := q.exchange(int32(1+q.rng.IntN(80)), nil)
	if p == nil || len(p.AcquiredRecords) == 0 {
		return false
	}
	var acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch
	q.each(p.Records, func(r *record.Record) {
		if !slices.ContainsFunc(p.AcquiredRecords, func(a kmsg.ShareFetchResponseTopicPartitionAcquiredRecord) bool {
			return a.FirstOffset <= r.Offset && r.Offset <= a.LastOffset
		}) {
			return
		}
		id := string(r.Key)
		kind, _, _ := strings.Cut(string(r.Value), " ")
		if delete(q.undelivered, id); q.accepted[id] {
			q.w.history.violate(redelivery, "job %s at offset %d is delivered after its acceptance", id, r.Offset)
		}
		if q.accepted[id] = kind == "accept"; kind != "accept" {
			q.withoutLetter[fmt.Sprint(r.Offset)] = true
		}
		if kind != "crash" { // whose lock expires
			types := []int8{map[string]int8{"accept": 1, "release": 2, "reject": 3}[kind]}
			acks = append(acks, kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{FirstOffset: r.Offset, LastOffset: r.Offset, AcknowledgeTypes: types})
		}
	})
	if p := q.exchange(0, acks); p == nil || p.AcknowledgeErrorCode != 0 {
		clear(q.accepted) // they may return
	}
	return true
}

func (q *queue) exchange(records int32, acks []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch) *kmsg.ShareFetchResponseTopicPartition {
	return q.shareFetch(jobs, q.broker, &q.sessionEpoch, records, 4500, acks)
}

func (q *queue) each(set []byte, f func(*record.Record)) {
	for split := record.Split(set); split.Next(); {
		q.w.must(split.Batch().Each(0, func(r *record.Record) error { f(r); return nil }))
	}
}

func (q *queue) lettersArrived() error {
	q.work()
	if p := q.fetch(q.w.tree.id(deadLetters), 0, readUncommitted); p != nil {
		q.each(p.RecordBatches, func(r *record.Record) {
			for _, h := range r.Headers.All() {
				if h.Key == "__dlq.errors.offset" {
					delete(q.withoutLetter, string(h.Value))
				}
			}
		})
	}
	if len(q.withoutLetter) > 0 {
		return fmt.Errorf("the offsets %v have no dead letter", slices.Sorted(maps.Keys(q.withoutLetter)))
	}
	return nil
}
