package api

import (
	"errors"
	"io"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/limits"
	"barnabas/internal/storage"
	"barnabas/internal/sys/admission"
)

// conversionWindow is how many bytes of a log are converted at a time, unless a
// single batch is larger.
const conversionWindow = 128 << 10

var errConversionChanged = errors.New("segment changed while its records were being converted")

// Conversion is a log slice in an older message format, converted chunk by chunk
// as it is sent (KIP-283). A response states its size first, so each chunk is also
// converted once in advance. The result is kept only if memory is free, and is
// otherwise recomputed: no request ever waits for a slow reader's memory.
type Conversion struct {
	limits  *limits.Limits
	slice   storage.Slice // borrowed from the fetched or Insert that holds c
	options record.ConvertOptions
	chunks  []chunk // the unsent ones
	size    int     // of the output; may end inside a chunk
	records int64   // rewritten, for metrics
	end     int64   // the offset after the last complete batch, or -1
	sent    int     // of chunks[0]
	failure error   // why the first batch cannot be converted
}

// chunk is a run of complete batches of the slice.
type chunk struct {
	pos, length int // in the slice
	size        int // converted
	converted   []byte
	claim       admission.Claim // of converted
}

// convert down-converts the records to the client's format
// (KafkaApis.maybeConvertFetchedData). A transaction marker, or a batch whose last
// records were compacted away, converts to nothing, and the client would fetch the
// same offset forever; it gets the next record instead. Before version 3, a record
// above the client's size limit is sent truncated, which signals that it is too large.
// room is what the partition's limit and the response's allow.
func (f *fetching) convert(d *fetched, log *storage.Log, room int) wire.Code {
	v, config := f.q.Version, log.Config()
	if v < 10 && record.Codec(config.Compression) == record.Zstd {
		return wire.UnsupportedCompressionType
	}
	if v > 3 || d.slice.Len == 0 {
		return wire.None
	}

	o := record.ConvertOptions{Magic: 1, FirstOffset: d.of.offset}
	if v <= 1 {
		o.Magic = 0
	}
	limit := max(room, d.slice.Len) // a slice ends early at the end of its segment
	for from, again := d.of.offset, false; ; again = true {
		c := &Conversion{limits: &f.b.Limits, slice: d.slice, options: o, end: -1}
		d.converted = c
		if code := c.measure(config.MessageDownconversionEnable); code != wire.None {
			if c.failure != nil {
				f.b.logRecordError(f.q, "cannot convert a batch for an old consumer", log.Partition(), c.failure)
			}
			return code
		}

		if again && v < 3 && c.size > limit {
			d.postponed = f.crowdedOut(d.of)
			if c.size, c.records = limit, 0; d.postponed || limit < record.MinEntryPrefix { // less is of no use
				d.release()
			}
			return wire.None
		}
		if c.size > 0 {
			return wire.None
		}

		d.release()
		if from = max(from, c.end); from >= d.bound {
			return wire.None
		}
		next, err := f.records(d.of, log).Read(from, limit, d.bound, true)
		if err != nil {
			return f.readFailed(d, err)
		}
		if d.slice = next; next.Len == 0 {
			return wire.None
		}
	}
}

// measure divides the slice into chunks and finds their converted sizes. It stops
// at a batch that cannot be converted, which is an error only if it comes first.
func (c *Conversion) measure(enabled bool) wire.Code {
	c.limits.Conversions.Enter()
	defer c.limits.Conversions.Leave()

	var set []byte
	for pos := 0; pos < c.slice.Len; pos += len(set) {
		var err error
		if set, err = c.readBatches(set, pos); err != nil {
			return storage.Code(err)
		}
		for s := record.Split(set); s.Next(); {
			if c.end = s.Batch().NextOffset(); !enabled && s.Batch().Magic() > c.options.Magic {
				return wire.UnsupportedVersion
			}
		}

		converted, err := record.ConvertDown(set, c.options)
		if len(converted) > 0 {
			c.chunks = append(c.chunks, chunk{pos: pos, length: len(set), size: len(converted)})
			c.keep(&c.chunks[len(c.chunks)-1], converted, true)
			c.size += len(converted)
			c.records += convertedRecords(set, c.options)
		}
		if err != nil && c.size == 0 {
			c.failure = err
			return record.CodeOf(err)
		} else if err != nil {
			break
		}
	}
	return wire.None
}

// readBatches reads the complete batches of the next window, at least one. If the
// next batch is torn or corrupt, it returns all that it read.
func (c *Conversion) readBatches(buf []byte, pos int) ([]byte, error) {
	left := c.slice.Len - pos
	set, err := c.read(buf, pos, min(left, conversionWindow))
	if err != nil {
		return nil, err
	}
	if size, _ := record.EntrySize(set); size > len(set) {
		return c.read(set, pos, min(size, left))
	}
	complete := 0
	for s := record.Split(set); s.Next(); {
		complete += len(s.Batch())
	}
	if complete == 0 {
		return set, nil
	}
	return set[:complete], nil
}

func (c *Conversion) read(buf []byte, pos, length int) ([]byte, error) {
	if cap(buf) < length {
		buf = make([]byte, length)
	}
	n, err := c.slice.ReadAt(buf[:length], int64(pos))
	if n < length && err != nil && err != io.EOF {
		return nil, err
	}
	clear(buf[n:length]) // after a truncation; zeros are not a valid batch
	return buf[:length], nil
}

// keep stores a converted chunk if memory is free. Chunks converted in advance
// leave half of it to those being sent, which are recomputed for every write.
func (c *Conversion) keep(k *chunk, converted []byte, inAdvance bool) {
	m := c.limits.Converted
	if m == nil {
		return
	}
	var spare int64
	if inAdvance {
		spare = m.Limit() / 2
	}
	if m.TryLeaving(&k.claim, int64(cap(converted)), spare) {
		k.converted = converted
	} else if !inAdvance {
		m.Reached("records are converted repeatedly")
	}
}

// Read returns the next converted bytes. The caller stops at [Insert.Len].
func (c *Conversion) Read(p []byte) (int, error) {
	if len(c.chunks) == 0 {
		return 0, io.EOF
	}
	k := &c.chunks[0]
	converted := k.converted
	if converted == nil {
		c.limits.Conversions.Enter()
		defer c.limits.Conversions.Leave()
		set, err := c.read(nil, k.pos, k.length)
		if err != nil {
			return 0, err
		}
		if converted, err = record.ConvertDown(set, c.options); len(converted) != k.size {
			return 0, errors.Join(errConversionChanged, err)
		}
		c.keep(k, converted, false)
	}
	n := copy(p, converted[c.sent:])
	if c.sent += n; c.sent == k.size {
		k.claim.Release()
		*k, c.chunks, c.sent = chunk{}, c.chunks[1:], 0
	}
	return n, nil
}

// release frees the unsent chunks. c may be nil.
func (c *Conversion) release() {
	if c == nil {
		return
	}
	for i := range c.chunks {
		c.chunks[i].claim.Release()
	}
	c.chunks = nil
}
