package backup

import (
	"bytes"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/bucket/memory"
	"barnabas/internal/mirror"
	"barnabas/internal/protocol/wire"
)

// slowRestore reads 40 chunks of one partition from a store that takes a second for each.
type slowRestore struct {
	testStore
	reader    mirror.Reader
	budget    *ReadAhead
	keys      []string
	at        mirror.Position
	downloads atomic.Int64
}

const (
	slowChunks = 40
	slowAhead  = 5
)

func newSlowRestore(t *testing.T) *slowRestore {
	r := &slowRestore{testStore: newStore(t), budget: NewReadAhead(readAheadShare * slowAhead * minDownloadCost)}
	last := cutSnapshot(slowChunks)
	a := r.add("b", last)
	for seq := range int64(slowChunks) {
		r.keys = append(r.keys, "b/"+addChunk(t, a, seq+1).key())
	}
	r.objects.SetFaults(func(op memory.Op, key string) memory.Fault {
		if op != memory.Get || !strings.Contains(key, topicsPrefix) {
			return memory.Fault{}
		}
		r.downloads.Add(1)
		return memory.Fault{Delay: time.Second}
	})

	s := &source{destination: Destination{ReadAhead: r.budget}}
	s.loaded.Store(&contents{snapshot: last, ids: map[string]string{"t": "t"}, archive: a})
	r.reader = s.NewReader(0)
	r.at.TopicPartition = wire.TopicPartition{Topic: "t"}
	return r
}

// next reads and checks a chunk.
func (r *slowRestore) next() (err error) {
	must(r.t, r.reader.Read(r.t.Context(), []mirror.Position{r.at}, 1, 0, func(_ int, c mirror.Chunk) {
		if err = c.Err; err != nil {
			return
		}
		if want := chunkOf(partitionID{"t", 0}, r.at.Offset, r.at.Offset+10, 0).data; !bytes.Equal(c.Batches, want) {
			r.t.Fatalf("batches at offset %d = %q, want %q", r.at.Offset, c.Batches, want)
		}
		r.at.Offset += 10
	}))
	return err
}

func (r *slowRestore) expectFreeBudget(when string) {
	if got, want := r.budget.free.Load(), int64(slowAhead*minDownloadCost); got != want {
		r.t.Errorf("free budget %s = %d, want %d", when, got, want)
	}
}

func TestARestoreReadsAheadWithinItsBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSlowRestore(t)
		began := time.Now()
		for read := range int64(slowChunks) {
			must(t, r.next())
			if synctest.Wait(); r.downloads.Load() > read+slowAhead {
				t.Fatalf("downloads after %d chunks = %d, want at most %d", read+1, r.downloads.Load(), read+slowAhead)
			}
		}

		if got, want := time.Since(began), (1+slowChunks/slowAhead)*time.Second; got > want {
			t.Errorf("duration = %v, want at most %v", got, want)
		}
		if got := r.downloads.Load(); got != slowChunks {
			t.Errorf("downloads = %d, want %d", got, slowChunks)
		}
		r.expectFreeBudget("at the end")
	})
}

func TestABadChunkStopsARestoreOnlyAtItsOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newSlowRestore(t)
		r.objects.Corrupt(r.keys[3])
		for range 3 {
			must(t, r.next())
		}
		if err := r.next(); !isBadObject(err) {
			t.Fatalf("error at the corrupt chunk = %v, want a bad object", err)
		}
		r.expectFreeBudget("while it waits")

		r.objects.Corrupt(r.keys[3]) // which flips the bit back
		<-time.After(retryBackoff)
		for range 3 {
			must(t, r.next())
		}
		r.reader.Close()
		r.expectFreeBudget("after Close")
	})
}
