// Package record implements Kafka's record formats on disk and on the wire: v0 and v1
// message sets, v2 record batches, and their compression.
//
// It has no files, connections, clocks or goroutines; the time is an argument. A set
// is a []byte of consecutive entries. An entry is a [Batch]: a v0 or v1 message, whose
// value is a nested set if it is compressed, or a v2 record batch:
//
//	offset  0   offset        int64   v2: of the first record; v0, v1: of the last
//	        8   length        int32   bytes that follow this field
//	       12   ...                   v2: leader epoch; v0, v1: CRC-32
//	       16   magic         int8    0, 1 or 2, at the same place in each format
//	       17   ...
//
// batch.go and legacy.go show the three layouts.
//
// Every length is checked against the available bytes before it is used, and
// decompression stops at a limit that the caller sets.
//
// # Locks
//
// A value of this package belongs to one goroutine at a time; functions may run
// concurrently on different sets. Decoders and encoders come from pools that are safe
// for concurrent use. No lock is held between calls, but [Validate] may wait for a
// semaphore with a large set.
//
// # Invariants
//
//  1. [Validate] returns one v2 batch with base offset 0, offset deltas 0..n-1,
//     and a correct CRC, count, last offset delta and maximum timestamp.
//  2. A valid batch that needs no conversion is never re-encoded and costs no
//     allocation: its bytes alias the input.
//  3. An incomplete entry is never returned: a [Splitter] stops before it and
//     reports the size of the complete entries.
//  4. The memory used for an input is at most a small multiple of its length,
//     plus its actual decompressed size, plus a constant, and never exceeds the
//     given limit.
//  5. The offset and leader epoch are outside the CRC of v2, so assigning them
//     changes 12 bytes and not the CRC. The timestamp type and maximum timestamp
//     are inside it.
//  6. Client sets that decompress to more than 8 MiB are validated and
//     recompressed as a stream. Where that is impossible (unframed snappy, format
//     conversion, per-record errors), at most two are validated at a time. Many small
//     requests that each expand to the limit therefore cannot exhaust memory.
//
// # Format conversion
//
// Messages in Produce v0 to v2 are converted to one v2 batch, with the topic's codec or,
// for "producer", their own. A v0 message has no timestamp, so its record gets -1 or the
// append time.
//
// Fetch v0 and v1 receive format v0; Fetch v2 and v3 receive format v1. Newer batches are
// down-converted for the response: headers and control batches are dropped, a compressed
// batch becomes one wrapper, and an uncompressed batch is sent from the fetch offset on. A
// zstd batch ends the response with UNSUPPORTED_COMPRESSION_TYPE (76).
package record
