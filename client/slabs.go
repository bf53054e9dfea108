package client

import (
	"math/bits"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"
)

// slabs is a kgo.PoolRecords: once a batch is consumed, its record structs are reused
// for a later batch. A Message does not reference that memory. Without the pool, these
// structs dominate a consumer's garbage and CPU time.
//
// Pool i holds slices of 1<<i records, so that a small batch never pins a large slice.
type slabs [32]sync.Pool

// GetRecords returns a slice of at least n records.
func (s *slabs) GetRecords(n int) []kgo.Record {
	size := bits.Len(uint(max(n, 1) - 1))
	if records, ok := s[size].Get().(*[]kgo.Record); ok {
		return *records
	}
	return make([]kgo.Record, 1<<size)
}

// PutRecords returns a zeroed slice to the pool.
func (s *slabs) PutRecords(records []kgo.Record) {
	s[bits.Len(uint(cap(records)))-1].Put(&records)
}
