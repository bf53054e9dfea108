// Package txnindex encodes a segment's aborted transactions, the .txnindex file (Kafka's
// TransactionIndex). Entries are big-endian, in the order of their markers:
//
//	version             int16  0
//	producer id         int64
//	first offset        int64
//	last offset         int64  of the marker
//	last stable offset  int64  after the abort
//
// A segment without aborts needs no file.
package txnindex

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// EntrySize is the size of an encoded Entry.
const EntrySize = 34

// MaxSize exceeds any valid index: a segment has up to 2 GiB, and each transaction that
// ends in it has a marker of 78 bytes.
const MaxSize = 1 << 30

// ErrMalformed is wrapped by all errors of Parse.
var ErrMalformed = errors.New("malformed transaction index")

// Entry is an aborted transaction.
type Entry struct {
	ProducerID, First, Last, LastStable int64
}

// Parse decodes and validates an index file.
func Parse(data []byte) ([]Entry, error) {
	if len(data)%EntrySize != 0 {
		return nil, fmt.Errorf("%w: %d bytes", ErrMalformed, len(data))
	}
	var all []Entry
	for ; len(data) > 0; data = data[EntrySize:] {
		if v := binary.BigEndian.Uint16(data); v != 0 {
			return nil, fmt.Errorf("%w: version %d", ErrMalformed, v)
		}
		at := func(i int) int64 { return int64(binary.BigEndian.Uint64(data[i:])) }
		t := Entry{at(2), at(10), at(18), at(26)}
		if t.First > t.Last || len(all) > 0 && t.Last < all[len(all)-1].Last {
			return nil, fmt.Errorf("%w: offsets out of order", ErrMalformed)
		}
		all = append(all, t)
	}
	return all, nil
}

// Append encodes entries at the end of b.
func Append(b []byte, all []Entry) []byte {
	for _, t := range all {
		b = binary.BigEndian.AppendUint16(b, 0)
		for _, v := range [...]int64{t.ProducerID, t.First, t.Last, t.LastStable} {
			b = binary.BigEndian.AppendUint64(b, uint64(v))
		}
	}
	return b
}
