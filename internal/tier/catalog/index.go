package catalog

import (
	"fmt"
	"maps"
	"math"

	"barnabas/internal/protocol/record"
)

// ChunkSize bounds a chunk that has more than one batch.
const ChunkSize = 4 << 20

// Index divides a segment into chunks, and lists every aborted transaction that has records in it.
type Index struct {
	Chunks []Chunk `json:"chunks"`
	Aborts []Abort `json:"aborts,omitempty"`
}

// Chunk is a run of whole batches: the unit of download, verification and caching.
type Chunk struct {
	End          int64  `json:"end"` // the offset after its last record
	Position     int64  `json:"position"`
	Size         int64  `json:"size"`
	MaxTimestamp int64  `json:"max_timestamp"`
	CRC          uint32 `json:"crc"`
}

// Abort is an aborted transaction.
type Abort struct {
	ProducerID int64 `json:"producer_id"`
	First      int64 `json:"first"`
	Last       int64 `json:"last"` // of its marker; the largest offset if that is in a later segment
}

// Builder computes an index. Every replica gets the same bytes from the same batches.
type Builder struct {
	index   Index
	segment Entry
	next    int64             // the offset after the last batch
	open    map[int64][]int   // by producer, the aborts whose markers are still to come
	last    map[int64]Outcome // by producer, that of its last transaction; "" after the marker
}

// NewBuilder begins the index of the offsets [base, end).
func NewBuilder(base, end int64) *Builder {
	segment := Entry{Base: base, End: end, MaxTimestamp: -1, Last: -1}
	return &Builder{segment: segment, next: base, open: map[int64][]int{}, last: map[int64]Outcome{}}
}

// AddAbort adds an aborted transaction. They come in the order of their markers, before any batch.
func (b *Builder) AddAbort(producerID, first int64) {
	b.open[producerID] = append(b.open[producerID], len(b.index.Aborts))
	b.index.Aborts = append(b.index.Aborts, Abort{producerID, first, math.MaxInt64})
}

// Next returns the offset after the last batch.
func (b *Builder) Next() int64 { return b.next }

// Add verifies and adds the next batch.
func (b *Builder) Add(batch record.Batch) error {
	if err := batch.Check(); err != nil {
		return err
	}
	last, size := batch.LastOffset(), int64(len(batch))
	if last < b.next || last >= b.segment.End {
		return fmt.Errorf("a batch ends at offset %d, outside [%d, %d)", last, b.next, b.segment.End)
	}

	if n := len(b.index.Chunks); n == 0 || b.index.Chunks[n-1].Size+size > ChunkSize {
		b.index.Chunks = append(b.index.Chunks, Chunk{Position: b.segment.Size, MaxTimestamp: -1})
	}
	c := &b.index.Chunks[len(b.index.Chunks)-1]
	c.End, c.Size, c.CRC = last+1, c.Size+size, extendChecksum(c.CRC, batch)
	c.MaxTimestamp = max(c.MaxTimestamp, batch.MaxTimestamp())

	b.next, b.segment.Size = c.End, b.segment.Size+size
	b.segment.MaxTimestamp = max(b.segment.MaxTimestamp, c.MaxTimestamp)
	b.segment.Last, b.segment.LastCRC = last, batch.CRC()

	if !batch.Control() && !batch.Transactional() {
		return nil
	}
	id := batch.ProducerID()
	open := b.open[id]
	switch aborted := len(open) > 0 && b.index.Aborts[open[0]].First <= last; {
	case batch.Control():
		if b.last[id] = ""; aborted {
			b.index.Aborts[open[0]].Last, b.open[id] = last, open[1:]
		}
	case aborted:
		b.last[id] = Aborted
	default: // it is below the last stable offset
		b.last[id] = Committed
	}
	return nil
}

// Unmarked returns [Catalog.Unmarked] after this segment, given that before it.
func (b *Builder) Unmarked(before map[int64]Outcome) map[int64]Outcome {
	after := map[int64]Outcome{}
	maps.Copy(after, before)
	maps.Copy(after, b.last)
	maps.DeleteFunc(after, func(_ int64, o Outcome) bool { return o == "" })
	return after
}

// Finish returns the segment's entry, without a name, and its index object.
func (b *Builder) Finish() (Entry, []byte) {
	data := marshal(b.index)
	b.segment.IndexSize, b.segment.IndexCRC = int64(len(data)), Checksum(data)
	return b.segment, data
}
