package compact

import (
	"crypto/md5"
	"encoding/binary"
)

// mapEntry is 24 bytes, as many as Kafka's SkimpyOffsetMap takes for a key.
type mapEntry struct {
	hi, lo uint64 // MD5 of the key
	next   int64  // offset + 1, 0: free
}

// EntrySize is the memory used per key, in bytes.
const EntrySize = 24

// OffsetMap holds the last offset of each key, by the key's MD5: memory is
// bounded whatever the keys are. It begins small and grows to its limit.
type OffsetMap struct {
	entries  []mapEntry
	capacity int // in entries
	used     int
	load     float64
	Latest   int64 // the last offset scanned, or -1
}

// NewOffsetMap returns a map that uses at most the given bytes and load factor.
func NewOffsetMap(bytes int64, load float64) *OffsetMap {
	if load <= 0 || load >= 1 {
		load = 0.9
	}
	return &OffsetMap{capacity: max(int(bytes/EntrySize), 16), load: load, Latest: -1}
}

// Clear removes all keys and frees a large table.
func (m *OffsetMap) Clear() {
	if len(m.entries) > 1<<16 {
		m.entries = nil
	}
	clear(m.entries)
	m.used, m.Latest = 0, -1
}

func (m *OffsetMap) find(hi, lo uint64) *mapEntry {
	for i := hi % uint64(len(m.entries)); ; {
		e := &m.entries[i]
		if e.next == 0 || e.hi == hi && e.lo == lo {
			return e
		}
		if i++; i == uint64(len(m.entries)) {
			i = 0
		}
	}
}

func hashKey(key []byte) (hi, lo uint64) {
	sum := md5.Sum(key)
	return binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])
}

// Put records the offset of a key. It returns false if the map is full.
func (m *OffsetMap) Put(key []byte, offset int64) bool {
	limit := float64(len(m.entries)) * m.load
	if float64(m.used+1) > limit {
		if len(m.entries) < m.capacity {
			m.grow()
		} else if e := m.find(hashKey(key)); e.next == 0 {
			return false
		}
	}
	hi, lo := hashKey(key)
	e := m.find(hi, lo)
	if e.next == 0 {
		m.used++
	}
	*e = mapEntry{hi, lo, offset + 1}
	return true
}

func (m *OffsetMap) grow() {
	old := m.entries
	m.entries = make([]mapEntry, min(max(2*len(old), 256), m.capacity))
	for _, e := range old {
		if e.next != 0 {
			*m.find(e.hi, e.lo) = e
		}
	}
}

// Get returns the last offset of a key, -1 when it is not in the map.
func (m *OffsetMap) Get(key []byte) int64 {
	if m.used == 0 {
		return -1
	}
	return m.find(hashKey(key)).next - 1
}

// Len returns the number of keys.
func (m *OffsetMap) Len() int { return m.used }

// Limits returns the largest number of entries and the load factor.
func (m *OffsetMap) Limits() (entries int, load float64) { return m.capacity, m.load }
