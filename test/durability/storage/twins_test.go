//go:build interop

package storage

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/test/support/raw"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// twins are two data directories that get the same requests, one by Apache Kafka and
// one by Barnabas, and whose brokers must give the same responses.
type twins struct {
	t      *testing.T
	rng    *rand.Rand
	kinds  [2]string
	worlds [2]*world
	conns  [2]*raw.Conn
	now    int64 // when it began; what the brokers themselves stamp is later

	kill    bool             // they are not stopped cleanly: no producer expires, since Apache Kafka forgets such amid recovery
	recalls bool             // since a restart Barnabas knows more batches of a producer
	senders [6]sender        // by producer id
	sent    [][]byte         // batches of theirs
	ends    map[string]int64 // of the topics
}

// sender is an idempotent producer.
type sender struct {
	epoch         int16
	next          int32
	transactional bool
}

// The topics: of records with times in no order, with the broker's, with none, and
// one whose records are deleted, by which Apache Kafka finds no times.
var twinTopics = []string{"unordered", "stamped", "timeless", "deleted"}

// Idempotent producers with sequences and epochs right and wrong, transactions that
// end, stay open or are mixed up: both brokers take and reject the same, tell the same
// of offsets, times, epochs and producers, and show the same committed records; also
// after restarts, and on the directory of the other.
//
//tier:release compares with Kafka, and causes no fault
func TestBothBrokersKnowTheSameOfALog(t *testing.T) {
	seed := testseed.New(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	w := &twins{t: t, rng: rng, kinds: [2]string{"3.9.1", "barnabas"}, worlds: [2]*world{newWorld(t), newWorld(t)}, now: time.Now().UnixMilli(), kill: rng.IntN(2) == 0, ends: map[string]int64{}}
	for i := range 2 { // they are about to begin again from 0
		w.senders[i].next = 1<<31 - 1 - rng.Int32N(12)
	}
	w.start()
	for _, one := range w.worlds {
		for _, topic := range twinTopics {
			kind := "CreateTime"
			if topic == "stamped" {
				kind = "LogAppendTime"
			}
			one.create(topic, "segment.bytes", "3000", "index.interval.bytes", "300", "retention.ms", "-1", "message.timestamp.type", kind)
		}
	}
	w.requests(250)
	for i, one := range w.worlds {
		w.conns[i].Close()
		if w.kill {
			one.process.Kill()
		} else {
			one.stop()
		}
	}
	w.kinds[0], w.kinds[1] = w.kinds[1], w.kinds[0]
	t.Log("they change places, killed:", w.kill)
	w.recalls = true
	w.start()
	w.look()
	w.requests(150)
}

func (w *twins) start() {
	for i, one := range w.worlds {
		one.start(w.kinds[i], "transaction.partition.verification.enable=false")
		for topic := range w.ends {
			one.ends(topic)
		}
		w.conns[i] = raw.Dial(w.t, one.addr)
	}
}

// same compares what both say. A response that an append got is returned.
func (w *twins) same(what string, say func(c *raw.Conn) string) string {
	w.t.Helper()
	said := [2]string{say(w.conns[0]), say(w.conns[1])}
	kafka := slices.Index(w.kinds[:], "3.9.1")
	if w.recalls && strings.HasPrefix(said[kafka], "error 45 ") && strings.HasPrefix(said[1-kafka], "error 0 ") {
		return said[kafka] // a duplicate, see docs/reference/differences.md
	}
	if said[0] != said[1] {
		w.t.Fatalf("%s: the brokers' responses differ\n%s: %s\n%s: %s", what, w.kinds[0], said[0], w.kinds[1], said[1])
	}
	return said[0]
}

// forgets reports whether Apache Kafka has forgotten a topic's producers at the restart,
// as it does with all whose records are old or have no time, see docs/reference/differences.md.
func (w *twins) forgets(topic string) bool { return topic == "timeless" && w.recalls && !w.kill }

// requests sends some, and looks now and then.
func (w *twins) requests(n int) {
	for range n {
		topic := twinTopics[w.rng.IntN(len(twinTopics))]
		if w.forgets(topic) {
			topic = "unordered"
		}
		switch x := w.rng.IntN(100); {
		case x < 70:
			w.produce(topic)
		case x < 90:
			w.marker(topic)
		case x < 93 && !w.kill: // Apache Kafka forgets within a minute what was deleted
			w.deleteRecords("deleted")
		case x < 95:
			w.look()
		}
		for at := time.Now().UnixMilli(); time.Now().UnixMilli() == at; { // no two get the same time from a broker
		}
	}
	w.look()
}

// produce sends a batch of a producer, mostly the next in order.
func (w *twins) produce(topic string) {
	id := w.rng.IntN(len(w.senders))
	s := w.senders[id]
	n := 1 + w.rng.Int32N(4)
	switch w.rng.IntN(14) {
	case 0:
		s.epoch, s.next = s.epoch+1, 0
	case 1:
		s.epoch += int16(w.rng.IntN(3)) - 1
	case 2:
		s.next += w.rng.Int32N(9) - 5
	case 3:
		s.transactional = !s.transactional
	}
	s.epoch, s.next = max(s.epoch, 0), max(s.next, 0) // beyond the largest sequence lie negative ones
	b := record.NewBuilder(record.BatchOptions{LeaderEpoch: -1, Transactional: s.transactional, Producer: &record.Producer{ID: int64(id), Epoch: s.epoch, Sequence: s.next}})
	for i := range n {
		ts := w.now - w.rng.Int64N(10*3600_000)
		if topic == "timeless" && !w.kill {
			ts = record.NoTimestamp
		}
		// A repeated sequence number has the same value, as in a retry; see docs/reference/differences.md.
		b.Append(ts, []byte("k"), make([]byte, (id+37*(int(s.next)+int(i)))%60))
	}
	set, err := b.Build()
	if err != nil {
		w.t.Fatal(err)
	}
	if w.rng.IntN(9) == 0 && len(w.sent) > 0 && topic != "timeless" {
		set = w.sent[max(0, len(w.sent)-1-w.rng.IntN(20))]
	}
	if w.send(topic, set) {
		s.next = int32((int64(s.next) + int64(n)) % (1 << 31))
		w.senders[id] = s
		if topic != "timeless" { // elsewhere its producers would be forgotten, too
			w.sent = append(w.sent, set)
		}
	}
}

// send reports whether the batch was appended.
func (w *twins) send(topic string, set record.Batch) bool {
	what := fmt.Sprintf("producer %d epoch %d sequence %d-%d transactional %v to %s", set.ProducerID(), set.ProducerEpoch(), set.BaseSequence(), set.LastSequence(), set.Transactional(), topic)
	at := int64(-1)
	w.same(what, func(c *raw.Conn) string {
		r := kmsg.NewPtrProduceRequest()
		r.Version, r.Acks, r.TimeoutMillis, r.TransactionID = 9, -1, 10000, new(string)
		p := kmsg.NewProduceRequestTopicPartition()
		p.Records = set
		r.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{p}}}
		a := raw.Do[*kmsg.ProduceResponse](c, r).Topics[0].Partitions[0]
		at = max(at, a.BaseOffset)
		return fmt.Sprintf("error %d offset %d start %d", a.ErrorCode, a.BaseOffset, a.LogStartOffset)
	})
	if at < w.ends[topic] {
		return false
	}
	w.ends[topic] = at + int64(set.Count())
	return true
}

func (w *twins) marker(topic string) {
	id := w.rng.IntN(len(w.senders))
	m := kmsg.NewWriteTxnMarkersRequestMarker()
	m.ProducerID, m.ProducerEpoch, m.CoordinatorEpoch, m.Committed = int64(id), w.senders[id].epoch+int16(w.rng.IntN(10)/8), int32(w.rng.IntN(5)/4), w.rng.IntN(2) == 0
	m.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: topic, Partitions: []int32{0}}}
	if w.same(fmt.Sprintf("marker %+v", m), func(c *raw.Conn) string {
		r := kmsg.NewPtrWriteTxnMarkersRequest()
		r.Version, r.Markers = 1, []kmsg.WriteTxnMarkersRequestMarker{m}
		return fmt.Sprint(raw.Do[*kmsg.WriteTxnMarkersResponse](c, r).Markers[0].Topics[0].Partitions[0].ErrorCode)
	}) == "0" {
		w.ends[topic]++
		if m.ProducerEpoch > w.senders[id].epoch {
			w.senders[id] = sender{epoch: m.ProducerEpoch, transactional: true}
		}
	}
}

func (w *twins) deleteRecords(topic string) {
	p := kmsg.NewDeleteRecordsRequestTopicPartition()
	p.Offset = w.rng.Int64N(w.ends[topic] + 1)
	w.same(fmt.Sprint("delete up to ", p.Offset), func(c *raw.Conn) string {
		r := kmsg.NewPtrDeleteRecordsRequest()
		r.TimeoutMillis = 10000
		r.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{p}}}
		a := raw.Do[*kmsg.DeleteRecordsResponse](c, r).Topics[0].Partitions[0]
		return fmt.Sprint("error ", a.ErrorCode, ", the log begins at ", a.LowWatermark)
	})
}

// look asks for all that a log knows.
func (w *twins) look() {
	for _, topic := range twinTopics {
		times := []int64{-1, -2, -4, -5, -6}
		if topic != "deleted" {
			times = append(times, -3, 0, w.now-w.rng.Int64N(40*3600_000), w.now-w.rng.Int64N(10*3600_000), w.now+3600_000)
		}
		for _, ts := range times {
			version, isolation := int16(1+w.rng.IntN(9)), int8(w.rng.IntN(2))
			w.same(fmt.Sprintf("ListOffsets v%d of %s at %d, isolation %d", version, topic, ts, isolation), func(c *raw.Conn) string {
				return w.offsetAt(c, version, topic, ts, isolation)
			})
		}
		if !w.forgets(topic) {
			w.same("producers of "+topic, func(c *raw.Conn) string { return w.producers(c, topic) })
		}
		for epoch := range int32(3) {
			w.same(fmt.Sprint("end of epoch ", epoch, " of ", topic), func(c *raw.Conn) string {
				r := kmsg.NewPtrOffsetForLeaderEpochRequest()
				r.Version, r.ReplicaID = 3, -1
				r.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: epoch, CurrentLeaderEpoch: -1}}}}
				a := raw.Do[*kmsg.OffsetForLeaderEpochResponse](c, r).Topics[0].Partitions[0]
				return fmt.Sprint("error ", a.ErrorCode, " epoch ", a.LeaderEpoch, " end ", a.EndOffset)
			})
		}
		for range 4 {
			from, most := w.rng.Int64N(w.ends[topic]+1), int32(1)<<(5+w.rng.IntN(14))
			w.same(fmt.Sprintf("%s from %d, %d bytes at a time", topic, from, most), func(c *raw.Conn) string { return committed(c, topic, from, most) })
		}
	}
}

func (w *twins) offsetAt(c *raw.Conn, version int16, topic string, ts int64, isolation int8) string {
	r := kmsg.NewPtrListOffsetsRequest()
	r.Version, r.ReplicaID, r.IsolationLevel = version, -1, isolation
	p := kmsg.NewListOffsetsRequestTopicPartition()
	p.Timestamp, p.CurrentLeaderEpoch = ts, -1
	r.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
	a := raw.Do[*kmsg.ListOffsetsResponse](c, r).Topics[0].Partitions[0]
	return fmt.Sprint("error ", a.ErrorCode, " offset ", a.Offset, " time ", min(a.Timestamp, w.now), " epoch ", a.LeaderEpoch)
}

func (w *twins) producers(c *raw.Conn, topic string) string {
	r := kmsg.NewPtrDescribeProducersRequest()
	r.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	all := raw.Do[*kmsg.DescribeProducersResponse](c, r).Topics[0].Partitions[0].ActiveProducers
	slices.SortFunc(all, func(a, b kmsg.DescribeProducersResponseTopicPartitionActiveProducer) int {
		return cmp.Compare(a.ProducerID, b.ProducerID)
	})
	for i := range all {
		all[i].LastTimestamp = min(all[i].LastTimestamp, w.now)
	}
	return fmt.Sprintf("%+v", all)
}

// committed is what a consumer of committed records sees from an offset on.
func committed(c *raw.Conn, topic string, from int64, most int32) string {
	var seen []string
	for {
		r := kmsg.NewPtrFetchRequest()
		r.Version, r.ReplicaID, r.MaxBytes, r.SessionEpoch, r.IsolationLevel = 11, -1, 50<<20, -1, 1
		p := kmsg.NewFetchRequestTopicPartition()
		p.PartitionMaxBytes, p.CurrentLeaderEpoch, p.FetchOffset = most, -1, from
		r.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		a := raw.Do[*kmsg.FetchResponse](c, r).Topics[0].Partitions[0]
		began := from
		for s := record.Split(a.RecordBatches); s.Next(); {
			b := s.Batch()
			aborted := slices.ContainsFunc(a.AbortedTransactions, func(x kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
				return x.ProducerID == b.ProducerID() && x.FirstOffset <= b.LastOffset()
			})
			if b.Control() { // the producer's first transaction is over
				if i := slices.IndexFunc(a.AbortedTransactions, func(x kmsg.FetchResponseTopicPartitionAbortedTransaction) bool {
					return x.ProducerID == b.ProducerID() && x.FirstOffset <= b.BaseOffset()
				}); i >= 0 {
					a.AbortedTransactions = slices.Delete(a.AbortedTransactions, i, i+1)
				}
			} else if !b.Transactional() || !aborted {
				seen = append(seen, fmt.Sprint(max(from, b.BaseOffset()), "-", b.LastOffset()))
			}
			from = b.NextOffset()
		}
		if from == began {
			return fmt.Sprint("error ", a.ErrorCode, " [", a.LogStartOffset, ", ", a.HighWatermark, "), stable up to ", a.LastStableOffset, ", seen up to ", from, ": ", seen)
		}
	}
}
