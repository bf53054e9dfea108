package backup

import (
	"context"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/bucket"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/record"
)

// meter counts the requests to a store as S3 bills them. Deletions are free.
type meter struct {
	bucket.Store
	writes atomic.Int64 // with each page of a listing
	reads  atomic.Int64
}

func (m *meter) dollars() float64 {
	return (5*float64(m.writes.Load()) + 0.4*float64(m.reads.Load())) / 1e6
}

func (m *meter) Put(ctx context.Context, key string, body io.ReaderAt, size int64, c bucket.Condition) (string, error) {
	m.writes.Add(1)
	return m.Store.Put(ctx, key, body, size, c)
}

func (m *meter) Get(ctx context.Context, key string, offset, length int64) (io.ReadCloser, string, error) {
	m.reads.Add(1)
	return m.Store.Get(ctx, key, offset, length)
}

func (m *meter) List(ctx context.Context, prefix string) iter.Seq2[bucket.Object, error] {
	return func(yield func(bucket.Object, error) bool) {
		m.writes.Add(1)
		listed := 0
		for object, err := range m.Store.List(ctx, prefix) {
			if listed++; listed%1000 == 0 {
				m.writes.Add(1)
			}
			if !yield(object, err) {
				return
			}
		}
	}
}

// model stands in for the rounds of a cluster, under a real sweep. Each of its topics has ten partitions.
type model struct {
	testStore
	archive   *archive
	meter     *meter
	last      *snapshot
	again     *rereader
	retention time.Duration
}

func modelID(n int) string { return fmt.Sprintf("topic%017d", n) }

func newModel(t *testing.T, topics int) *model {
	m := &model{testStore: newStore(t), retention: 7 * 24 * time.Hour, again: newRereader(10<<30, place{}, time.Now())}
	m.meter = &meter{Store: m.Store}
	m.Store = m.meter
	m.last = &snapshot{Seq: 1, ClusterID: "old", Time: time.Now(), Topics: map[string]*topic{}}
	for n := range topics {
		partitions := slices.Repeat([]partition{copied(0, 0, time.Now())}, 10)
		m.last.Topics[modelID(n)] = &topic{Name: fmt.Sprint("t", n), Partitions: partitions}
	}
	m.archive = m.add("b", m.last)
	return m
}

// batchAt returns a batch with one record, which names its partition and offset.
func batchAt(id partitionID, offset int64) []byte {
	b := record.NewBuilder(record.BatchOptions{BaseOffset: offset})
	b.Append(0, nil, fmt.Append(nil, id.topicID, "-", id.index, "@", offset))
	batch, _ := b.Build() // fails only to compress
	return batch
}

func chunkOf(id partitionID, first, end, seq int64) loaded {
	var data []byte
	for offset := first; offset < end; offset++ {
		data = append(data, batchAt(id, offset)...)
	}
	return loaded{chunk{id.topicID, int32(id.index), "run", first, end, seq, checksum(data), false}, data}
}

// round gives each partition a record, and spreads them over some packs.
func (m *model) round(packs int) {
	m.last.Seq++
	m.last.Time = time.Now()
	chunks := make([][]loaded, packs)
	n := 0
	for id, t := range m.last.Topics {
		for i := 0; i < len(t.Partitions) && !t.deleted(); i++ {
			c := &t.Partitions[i].Copy
			chunks[n%packs] = append(chunks[n%packs], chunkOf(partitionID{id, i}, c.End, c.End+1, m.last.Seq))
			n++
			c.Runs = []run{{"run", c.first(), c.End + 1}}
			c.End++
		}
	}
	for _, packed := range chunks {
		must(m.t, writePack(m.t.Context(), m.archive.store, &pack{seq: m.last.Seq, time: time.Now()}, packed))
	}
	must(m.t, m.archive.write(m.t.Context(), m.last))
}

func (m *model) sweep() sweepResult {
	r := m.archive.sweep(m.t.Context(), m.last, m.retention, true, m.again)
	must(m.t, r.err)
	must(m.t, m.archive.deleteReplaced(m.t.Context()))
	applied := r
	applied.apply(m.last, slog.New(slog.DiscardHandler))
	return r
}

// pass lets time pass, with a round and a sweep in each period.
func (m *model) pass(d, period time.Duration, packs int) {
	for range d / period {
		<-time.After(period)
		m.round(packs)
		if r := m.sweep(); len(r.incomplete) > 0 {
			m.t.Fatalf("the sweep misses records: %v", r.incomplete)
		}
	}
}

// keys returns those of the objects below a prefix.
func (m *model) keys(prefix string) []string {
	return slices.DeleteFunc(m.objects.Keys(), func(key string) bool { return !strings.HasPrefix(key, "b/"+prefix) })
}

// restoring returns a function that reads on in partition 0 of a topic, as a restore of the last snapshot does.
func (m *model) restoring(topicID string) func() (done bool) {
	a, err := m.open("b")
	must(m.t, err)
	s, err := a.read(m.t.Context(), m.last.Seq)
	must(m.t, err)
	c := &contents{snapshot: s, ids: map[string]string{"t": topicID}, archive: a}
	r := (&source{}).NewReader(0).(*reader)
	at := mirror.Position{Topic: "t", Offset: s.Topics[topicID].Partitions[0].Copy.Start}
	return func() bool {
		found := r.read(m.t.Context(), c, at)
		must(m.t, found.Err)
		for batches := record.Split(found.Batches); batches.Next(); at.Offset++ {
			if !slices.Equal(batches.Batch(), batchAt(partitionID{topicID, 0}, at.Offset)) {
				m.t.Fatalf("offset %d has another batch", at.Offset)
			}
		}
		return at.Offset == found.End
	}
}

func (m *model) expectRestorable(topicID string) {
	for step := m.restoring(topicID); !step(); {
	}
}

func (m *model) verify() Verification {
	results, err := m.Verify(m.t.Context(), Selection{})
	must(m.t, err)
	return results[0]
}
