package restproxy

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/sys/pacing"
	"barnabas/test/support/testseed"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fakeCluster has one compacted topic. Each value begins with the record's position in its request.
type fakeCluster struct {
	partitions    int32
	maxBatchBytes int
	// fault returns the error of the next batch or nil, and whether the batch is stored all the same.
	fault         func() (err error, stored bool)
	metadataFault func() *kerr.Error

	// producerIDFault returns the error of the next request for a producer id, or nil.
	producerIDFault func() error

	mu          sync.Mutex
	logs        map[int32][]int
	producerIDs int64
	lastBatches map[producerPartition]kmsg.RecordBatch
}

type producerPartition struct {
	id        int64
	partition int32
}

func (c *fakeCluster) newProducerID(context.Context) (int64, error) {
	if c.producerIDFault != nil {
		if err := c.producerIDFault(); err != nil {
			return 0, err
		}
	}
	c.producerIDs++
	return c.producerIDs, nil
}

// checkSequence goes by the producer fields alone, as Kafka does. It returns the stored batch that one repeats.
func (c *fakeCluster) checkSequence(partition int32, b kmsg.RecordBatch) (repeated *kmsg.RecordBatch, err error) {
	last, known := c.lastBatches[producerPartition{b.ProducerID, partition}]
	switch {
	case !known || b.ProducerID < 0:
	case b.ProducerEpoch < last.ProducerEpoch:
		return nil, kerr.InvalidProducerEpoch
	case b.ProducerEpoch > last.ProducerEpoch:
		if b.FirstSequence != 0 {
			return nil, kerr.OutOfOrderSequenceNumber
		}
	case b.FirstSequence == last.FirstSequence && b.NumRecords == last.NumRecords:
		return &last, nil
	case b.FirstSequence != last.FirstSequence+last.NumRecords:
		return nil, kerr.OutOfOrderSequenceNumber
	}
	return nil, nil
}

func (c *fakeCluster) describe(ctx context.Context, _ string, _ bool) (topic kmsg.MetadataResponseTopic, err error) {
	if c.metadataFault != nil {
		if err := c.metadataFault(); err != nil {
			return kmsg.MetadataResponseTopic{ErrorCode: err.Code}, nil
		}
	}
	for p := range c.partitions {
		topic.Partitions = append(topic.Partitions, kmsg.MetadataResponseTopicPartition{Partition: p, Leader: p % 2})
	}
	return topic, ctx.Err()
}

func (c *fakeCluster) produce(_ context.Context, _ int32, request *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	c.mu.Lock()
	defer c.mu.Unlock()

	var topic kmsg.ProduceResponseTopic
	for _, p := range request.Topics[0].Partitions {
		result, err := c.append(p.Partition, p.Records)
		if code, ok := err.(*kerr.Error); ok {
			result.ErrorCode = code.Code
		} else if err != nil {
			return nil, err
		}
		topic.Partitions = append(topic.Partitions, result)
	}
	return &kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{topic}}, nil
}

func (c *fakeCluster) append(partition int32, set []byte) (result kmsg.ProduceResponseTopicPartition, err error) {
	result = kmsg.ProduceResponseTopicPartition{Partition: partition, BaseOffset: int64(len(c.logs[partition]))}
	if len(set) > c.maxBatchBytes {
		return result, kerr.MessageTooLarge
	}

	var batch kmsg.RecordBatch
	if err := batch.ReadFrom(set); err != nil {
		panic(err)
	}
	var positions []int
	for rest := batch.Records; len(rest) > 0; {
		var r kmsg.Record
		if err := r.ReadFrom(rest); err != nil {
			panic(err)
		}
		rest = rest[len(r.AppendTo(nil)):]
		if r.Key == nil {
			result.ErrorRecords = append(result.ErrorRecords, kmsg.ProduceResponseTopicPartitionErrorRecord{RelativeOffset: r.OffsetDelta})
		}
		position, _ := strconv.Atoi(strings.TrimSpace(string(r.Value)))
		positions = append(positions, position)
	}
	if result.ErrorRecords != nil {
		return result, kerr.InvalidRecord
	}

	repeated, err := c.checkSequence(partition, batch)
	if err != nil {
		return result, err
	}
	err, stored := c.fault()
	if repeated != nil {
		result.BaseOffset = repeated.FirstOffset
	} else if err == nil || stored {
		batch.FirstOffset = result.BaseOffset
		c.lastBatches[producerPartition{batch.ProducerID, partition}] = batch
		c.logs[partition] = append(c.logs[partition], positions...)
	}
	return result, err
}

func newFakeCluster(fault func() (error, bool)) *fakeCluster {
	return &fakeCluster{partitions: 3, maxBatchBytes: 2000, fault: fault, logs: map[int32][]int{},
		lastBatches: map[producerPartition]kmsg.RecordBatch{}}
}

func numbered(position, size int) entry {
	return entry{key: []byte(strconv.Itoa(position)), value: fmt.Appendf(nil, "%-*d", size, position), partition: anyPartition, timestamp: record.NoTimestamp}
}

func TestOffsetsAreTrueAndOrderIsKeptUnderAnyFaults(t *testing.T) {
	rng := rand.New(rand.NewPCG(testseed.New(t), 0))
	for range 300 {
		synctest.Test(t, func(t *testing.T) { checkRandomDelivery(t, rng) })
	}
}

func checkRandomDelivery(t *testing.T, rng *rand.Rand) {
	faults := []error{io.EOF, kerr.NotLeaderForPartition, kerr.RequestTimedOut, kerr.NotEnoughReplicas, kerr.UnknownTopicID}
	faultRate := []float64{0, 0.2, 0.95}[rng.IntN(3)]
	faultRNG := rand.New(rand.NewPCG(rng.Uint64(), 0))
	c := newFakeCluster(func() (error, bool) {
		if faultRNG.Float64() >= faultRate {
			return nil, true
		}
		err := faults[faultRNG.IntN(len(faults))]
		return err, err != kerr.NotEnoughReplicas && faultRNG.IntN(2) == 0
	})

	entries := make([]entry, 1+rng.IntN(100))
	wantStatus := make([]int, len(entries))
	for i := range entries {
		entries[i], wantStatus[i] = numbered(i, rng.IntN(300)), 200
		switch rng.IntN(30) {
		case 0:
			entries[i], wantStatus[i] = numbered(i, c.maxBatchBytes), 413
		case 1:
			entries[i].key, wantStatus[i] = nil, 422
		}
	}
	if err := deliver(t.Context(), c, new(producers), "t", entries); err != nil {
		t.Fatalf("deliver: %v", err)
	}

	gaveUp := map[int32]bool{}
	for i, e := range entries {
		log, status := c.logs[e.partition], 200
		if e.failure != nil {
			status = e.failure.status()
		}
		switch {
		case status != wantStatus[i] && (status != 503 || faultRate < 0.5):
			t.Fatalf("status of record %d = %d (%v), want %d", i, status, e.failure, wantStatus[i])
		case status == 200 && (int(e.offset) >= len(log) || log[e.offset] != i):
			t.Fatalf("record %d has offset %d, but its partition holds %v", i, e.offset, log)
		case status == 200 && gaveUp[e.partition]:
			t.Fatalf("record %d was acknowledged after an earlier one of its partition got 503", i)
		case status != 200 && slices.Contains(log, i) && !strings.Contains(e.failure.message, "may have stored"):
			t.Fatalf("record %d is stored, but its failure says only %q", i, e.failure.message)
		}
		gaveUp[e.partition] = gaveUp[e.partition] || status == 503
	}

	for partition, log := range c.logs {
		if !slices.IsSorted(log) || len(slices.Compact(slices.Clone(log))) != len(log) {
			t.Fatalf("partition %d holds %v, want the request's order, and no repeats", partition, log)
		}
	}
}

func TestEachErrorHasItsStatusAndDelay(t *testing.T) {
	for _, c := range []struct {
		err    error
		status int
		delay  time.Duration
	}{
		{kerr.PolicyViolation, 503, 0},
		{kerr.UnknownServerError, 503, 0},
		{kerr.TopicAuthorizationFailed, 403, 0},
		{kerr.InvalidTimestamp, 422, 0},
		{kerr.NotEnoughReplicas, 503, retryFor},
		{kerr.UnknownTopicOrPartition, 503, retryFor}, // from a leader, while the metadata has the topic
		{io.EOF, 503, retryFor},
	} {
		synctest.Test(t, func(t *testing.T) {
			entries, began := []entry{numbered(0, 1)}, time.Now()
			err := deliver(t.Context(), newFakeCluster(func() (error, bool) { return c.err, false }), new(producers), "t", entries)
			f := summarize(entries)
			if err != nil || f == nil || f.status() != c.status || time.Since(began) != c.delay {
				t.Errorf("%v gave %+v (%v) after %v, want %d after %v", c.err, f, err, time.Since(began), c.status, c.delay)
			}
		})
	}
}

func TestATopicIsMissingOnlyIfSeveralResponsesAgree(t *testing.T) {
	for denials, wantMissing := range map[int]bool{2: false, 1000: true} {
		synctest.Test(t, func(t *testing.T) {
			c, asked := newFakeCluster(func() (error, bool) { return nil, true }), 0
			c.metadataFault = func() *kerr.Error {
				if asked++; asked <= denials {
					return kerr.UnknownTopicOrPartition
				}
				return nil
			}

			err := deliver(t.Context(), c, new(producers), "t", []entry{numbered(0, 1)})
			if missing := err != nil && explain(err).code == codeNoTopic; missing != wantMissing || !wantMissing && len(c.logs) != 1 {
				t.Errorf("after %d denials the error is %v and the logs are %v; want a missing topic: %v", denials, err, c.logs, wantMissing)
			}
		})
	}
}

// throttled is a cluster whose quota makes each batch wait for the throttle of the last.
type throttled struct {
	*fakeCluster
	each  time.Duration
	until time.Time
}

func (c *throttled) produce(ctx context.Context, leader int32, request *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	if !pacing.Sleep(ctx, time.Until(c.until)) {
		return nil, ctx.Err()
	}
	c.until = time.Now().Add(c.each)
	response, err := c.fakeCluster.produce(ctx, leader, request)
	response.ThrottleMillis = int32(c.each.Milliseconds())
	return response, err
}

func TestARequestGoesOnWhileItsQuotaLetsItAdvance(t *testing.T) {
	for records, wantFailure := range map[int]string{4: "", 20: "raise the user's quota"} {
		synctest.Test(t, func(t *testing.T) {
			c := &throttled{fakeCluster: newFakeCluster(func() (error, bool) { return nil, true }), each: 2 * retryFor}
			c.partitions, c.maxBatchBytes = 1, 2*firstBatchLimit
			var entries []entry
			for i := range records {
				entries = append(entries, numbered(i, firstBatchLimit*2/3))
			}

			err := deliver(t.Context(), c, new(producers), "t", entries)
			got := ""
			if f := summarize(entries); f != nil {
				got = f.message
			}
			if err != nil || !strings.Contains(got, wantFailure) || wantFailure == "" && got != "" {
				t.Errorf("failure of %d records = %q (%v), want %q", records, got, err, wantFailure)
			}
		})
	}
}

// slowJudge takes a second for each batch, and names only its first invalid record.
type slowJudge struct{ *fakeCluster }

func (c slowJudge) produce(ctx context.Context, leader int32, request *kmsg.ProduceRequest) (*kmsg.ProduceResponse, error) {
	if !pacing.Sleep(ctx, time.Second) {
		return nil, ctx.Err()
	}
	response, err := c.fakeCluster.produce(ctx, leader, request)
	result := &response.Topics[0].Partitions[0]
	result.ErrorRecords = result.ErrorRecords[:min(len(result.ErrorRecords), 1)]
	return response, err
}

func TestARequestGoesOnWhileItsRecordsAreRejected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := slowJudge{newFakeCluster(func() (error, bool) { return nil, true })}
		c.partitions, c.maxBatchBytes = 1, firstBatchLimit
		var entries []entry
		for i := range 100 {
			entries = append(entries, numbered(i, 10))
			if i%2 == 0 {
				entries[i].key = nil
			}
		}

		err := deliver(t.Context(), c, new(producers), "t", entries)
		if f := summarize(entries); err != nil || f == nil || f.status() != http.StatusUnprocessableEntity || len(c.logs[0]) != 50 {
			t.Errorf("failure = %v (%v) with %d records stored, want 422 with 50", f, err, len(c.logs[0]))
		}
	})
}

func TestATopicThatShrinksDuringARequestIsNoPermanentFailure(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var c *fakeCluster
		c = newFakeCluster(func() (error, bool) {
			c.partitions = 1
			return kerr.UnknownTopicID, false
		})
		var entries []entry
		for i := range 10 {
			entries = append(entries, numbered(i, 10))
		}

		if err := deliver(t.Context(), c, new(producers), "t", entries); err != nil {
			t.Fatalf("error = %v, want a failure for each record", err)
		}
		for i, e := range entries {
			if e.failure == nil || e.failure.status() != http.StatusServiceUnavailable {
				t.Errorf("failure of record %d = %+v, want status 503", i, e.failure)
			}
		}
	})
}

func TestARetryableFailureDecidesTheStatus(t *testing.T) {
	f := summarize([]entry{{}, {failure: fail(413, "large")}, {failure: fail(503, "late")}, {failure: fail(422, "invalid")}})
	if want := "records[2]: late. The brokers acknowledged 1 of 4 records."; f.status() != 503 || f.message != want {
		t.Errorf("summary = %d %q, want 503 %q", f.status(), f.message, want)
	}
}
