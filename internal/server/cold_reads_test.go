package server

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage"
	"barnabas/internal/storage/throttle"
	"barnabas/internal/sys/vfs"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Each partition is one span, and a fetch cannot afford two of them.
const (
	coldPartitions = 5
	coldBatches    = 90
	coldBatchBytes = 100_000
	coldSpanBytes  = coldBatches * coldBatchBytes
)

// coldTopic is a broker with a topic t whose records can be made cold. It is the broker's file system too.
type coldTopic struct {
	*harness
	vfs.FS
	id   wire.UUID
	now  time.Time
	read atomic.Int64
}

type countedFile struct {
	vfs.File
	read *atomic.Int64
}

func (c *coldTopic) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	file, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return countedFile{file, &c.read}, nil
}

func (f countedFile) ReadAt(p []byte, off int64) (int, error) {
	f.read.Add(int64(len(p)))
	return f.File.ReadAt(p, off)
}

func newColdTopic(t *testing.T) *coldTopic {
	c := &coldTopic{FS: vfs.OS, now: time.Now()}
	c.harness = startOnStorage(t, storage.Options{FS: c, Manual: true}, map[string]string{"log.retention.ms": "-1"})
	c.id = c.topic("t", coldPartitions)
	batch := set(0, strings.Repeat("v", coldBatchBytes))
	for p := range int32(coldPartitions) {
		producer := c.dial()
		for range coldBatches {
			equal(t, "error of a write", producer.produce(9, "t", p, 1, batch).ErrorCode, int16(0))
		}
	}
	return c
}

func (c *coldTopic) coolDown() {
	c.now = c.now.Add(2 * throttle.WarmFor)
	c.storage.Tick(c.now)
	c.read.Store(0)
}

// request asks for two batches of each partition. It would wait for longer than the test.
func (c *coldTopic) request(offset int64) *kmsg.FetchRequest {
	r := fetchRequest("t", c.id, 0, offset)
	r.MaxBytes = 50 << 20
	r.MaxWaitMillis = 600_000
	r.SessionEpoch = -1
	partitions := slices.Repeat(r.Topics[0].Partitions, coldPartitions)
	for i := range partitions {
		partitions[i].Partition = int32(i)
		partitions[i].PartitionMaxBytes = coldBatchBytes * 5 / 2
	}
	r.Topics[0].Partitions = partitions
	return r
}

// served returns the partitions of which a response has a whole batch.
func served(t *testing.T, r *kmsg.FetchResponse) (partitions []int32) {
	t.Helper()
	equal(t, "error of the fetch", r.ErrorCode, int16(0))
	for _, topic := range r.Topics {
		for _, p := range topic.Partitions {
			equal(t, "error of a partition", p.ErrorCode, int16(0))
			if batches := record.Split(p.RecordBatches); batches.Next() {
				partitions = append(partitions, p.Partition)
			}
		}
	}
	return partitions
}

func (c *coldTopic) wantOneSpanRead(t *testing.T) {
	t.Helper()
	if read := c.read.Swap(0); read < coldSpanBytes/2 || read > coldSpanBytes*3/2 {
		t.Errorf("bytes read = %d, want one span of %d and the records", read, coldSpanBytes)
	}
}

func TestFetchesOfColdRecords(t *testing.T) {
	c := newColdTopic(t)

	for _, version := range []int16{4, 15} {
		t.Run(fmt.Sprintf("v%d checks one more span and does not wait", version), func(t *testing.T) {
			c.coolDown()
			consumer := c.dial()
			r := c.request(0)
			r.MinBytes = 2 * coldBatchBytes * coldPartitions
			for fetches := 1; fetches <= coldPartitions; fetches++ {
				equal(t, "partitions served", len(served(t, consumer.fetch(version, r))), fetches)
				c.wantOneSpanRead(t)
			}
		})
	}

	for version := range int16(3) {
		t.Run(fmt.Sprintf("v%d gets every partition", version), func(t *testing.T) {
			c.coolDown()
			equal(t, "partitions served", len(served(t, c.dial().fetch(version, c.request(0)))), coldPartitions)
		})
	}

	t.Run("the newest batches are exempt", func(t *testing.T) {
		c.coolDown()
		equal(t, "partitions served", len(served(t, c.dial().fetch(12, c.request(coldBatches-2)))), coldPartitions)
	})

	for _, session := range []bool{false, true} {
		t.Run(fmt.Sprint("no partition starves, session ", session), func(t *testing.T) { c.testTurns(t, session) })
	}

	c.lead("t", c.id, coldPartitions, 1, []int32{1, 2}, []int32{1})
	t.Run("followers are exempt", func(t *testing.T) {
		c.coolDown()
		r := c.request(0)
		r.ReplicaID = 2
		equal(t, "partitions served", len(served(t, c.dial().fetch(12, r))), coldPartitions)
	})

	for _, replica := range []int32{-1, 2} {
		t.Run(fmt.Sprint("nothing is verified without room for a batch, replica ", replica), func(t *testing.T) {
			c.coolDown()
			r := c.request(0)
			r.ReplicaID = replica
			r.MaxBytes = 3 * coldBatchBytes
			equal(t, "partitions served", len(served(t, c.dial().fetch(12, r))), 1)
			c.wantOneSpanRead(t)
		})
	}
}

// testTurns has every partition need a check in every fetch, and never changes their order.
func (c *coldTopic) testTurns(t *testing.T, session bool) {
	consumer := c.dial()
	r := c.request(0)
	r.Topics[0].Partitions[2].PartitionMaxBytes = 100 // less than a batch
	if session {
		r.SessionEpoch = 0
	}

	var order []int32
	for range 2 * coldPartitions {
		c.coolDown()
		response := consumer.fetch(12, r)
		order = append(order, served(t, response)...)
		if session {
			r.SessionID = response.SessionID
			r.SessionEpoch++
		}
	}
	equal(t, "order of the partitions", fmt.Sprint(order), "[0 1 2 3 4 0 1 2 3 4]")
}
