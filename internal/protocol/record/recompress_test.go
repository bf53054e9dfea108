package record

import (
	"bytes"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"testing"

	"barnabas/internal/protocol/wire"
)

func allocatedMiB(f func()) uint64 {
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	f()
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) >> 20
}

// largeBatch has records of a little over 1 MiB, each filled with its offset.
func largeBatch(t *testing.T, c Codec, records int) Batch {
	b := NewBuilder(BatchOptions{LeaderEpoch: NoLeaderEpoch, Codec: c})
	for i := range records {
		b.Append(validateNow+int64(i), nil, bytes.Repeat([]byte{byte(i)}, 1<<20+i))
	}
	set, err := b.Build()
	if err != nil {
		t.Fatal(err)
	}
	return set
}

//tier:interop works through large inputs
//race:off decompresses large batches
func TestStreamedRecompressionKeepsTheRecords(t *testing.T) {
	for source, target := range map[Codec]Codec{Gzip: Zstd, Zstd: LZ4, LZ4: Snappy, Snappy: Gzip, None: Gzip} {
		for _, target := range []Codec{target, None} {
			set, o := largeBatch(t, source, 9), producerOptions()
			want, err := getScratch().decompress(source, 2, set[BatchHeaderSize:], 0)
			if source == None {
				want, err = set[BatchHeaderSize:], nil
			}
			o.Codec = target
			v, failed := Validate(set, o)
			if err = errors.Join(err, failed); err != nil {
				t.Fatalf("recompressing from %v to %v failed: %v", source, target, err)
			}
			got := v.Set[BatchHeaderSize:]
			if target != None {
				got, err = getScratch().decompress(target, 2, got, 0)
			}
			if err = errors.Join(err, Batch(v.Set).Check()); err != nil || v.Codec != target || v.Records != 9 || !bytes.Equal(got, want) {
				t.Errorf("%s to %s: %d records in %d bytes of %s, %v", source, target, v.Records, len(got), v.Codec, err)
			}
		}
	}
}

//tier:interop works through large inputs
//race:off decompresses large batches
func TestALargeBatchIsRecompressedAndReadAsAStream(t *testing.T) {
	const records, limitMiB = 100, 90 // the first attempt, in memory, allocates up to half of that
	set := largeBatch(t, Zstd, records)
	for target, want := range map[Codec]wire.Code{LZ4: wire.None, None: wire.MessageTooLarge} {
		o := producerOptions()
		o.Codec, o.MaxBatchBytes = target, 1<<20
		var err error
		if n := allocatedMiB(func() { _, err = Validate(set, o) }); n > limitMiB || (err == nil) != (want == wire.None) || err != nil && CodeOf(err) != want {
			t.Errorf("to %s: %d MiB allocated, %v", target, n, err)
		}
	}
	var err error
	seen := 0
	n := allocatedMiB(func() {
		err = set.Each(0, func(r *Record) error {
			if r.Offset != int64(seen) || r.Timestamp != validateNow+r.Offset || len(r.Value) != 1<<20+seen || r.Value[1<<20-1] != byte(seen) {
				return fmt.Errorf("record %d is wrong", seen)
			}
			seen++
			return nil
		})
	})
	if n > limitMiB || err != nil || seen != records {
		t.Errorf("Each: %d records, %d MiB allocated, %v", seen, n, err)
	}
}

//race:off has one goroutine
func TestEachReportsAWrongCountInAStream(t *testing.T) {
	set := largeBatch(t, Gzip, 9)
	for count, want := range map[int32]string{8: "bytes after", 10: "past the end"} {
		set.putI32(countAt, count)
		if err := set.Each(0, func(*Record) error { return nil }); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Each with the count %d = %v, want %q", count, err, want)
		}
	}
}

//race:off compresses with the slowest encoders
func TestEveryLevelThatATopicMayHaveCompresses(t *testing.T) {
	text := []byte(strings.Repeat("a record's value ", 100))
	levelsUpTo := map[Codec]int{Gzip: 9, LZ4: 17, Zstd: 22}
	for c, highest := range levelsUpTo {
		for level := -2; level <= highest; level++ {
			whole, err := compress(nil, c, level, 2, text)
			if err != nil {
				t.Fatalf("%s at level %d: %v", c, level, err)
			}

			var streamed sliceWriter
			w, err := newCompressor(&streamed, c, level)
			if err != nil {
				t.Fatalf("a stream of %s at level %d: %v", c, level, err)
			}
			_, err = w.Write(text)
			if err = errors.Join(err, w.Close()); err != nil {
				t.Fatalf("writing a stream of %s at level %d failed: %v", c, level, err)
			}

			for _, compressed := range [][]byte{whole, streamed.b} {
				if got, err := new(scratch).decompress(c, 2, compressed, 0); err != nil || !bytes.Equal(got, text) {
					t.Errorf("%s at level %d gave back %d bytes and the error %v, want the %d bytes", c, level, len(got), err, len(text))
				}
			}
		}
	}
}
