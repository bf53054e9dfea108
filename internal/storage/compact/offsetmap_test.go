package compact

import (
	"math/rand/v2"
	"testing"
)

// The offsets begin before the first Put, and end beyond what the bitmap tracks.
func TestSupersededAgreesWithAMap(t *testing.T) {
	m := NewOffsetMap(1<<20, 0.9)
	for seed := range uint64(200) {
		r, last := rand.New(rand.NewPCG(seed, 0)), map[byte]int64{}
		keys, offsets := make([]byte, 300), make([]int64, 300)
		for i := 1; i < len(keys); i++ {
			keys[i], offsets[i] = byte(r.IntN(100)), offsets[i-1]+1+r.Int64N(1<<(seed%20))
			if seed%7 == 0 && i == 200 {
				offsets[i] = offsets[150]
			}
			if i >= 50 {
				m.Put(keys[i:i+1], offsets[i])
				last[keys[i]] = offsets[i]
			}
		}
		for i, key := range keys {
			if got := m.Superseded([]byte{key}, offsets[i]); got != (offsets[i] < last[key]) {
				t.Fatalf("seed %d: offset %d of key %d, whose last is %d: %t", seed, offsets[i], key, last[key], got)
			}
		}
		m.Clear()
	}
}
