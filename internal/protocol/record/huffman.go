package record

import (
	"bytes"
	"math/bits"
	"slices"
	"sync"
)

// The alphabets of DEFLATE (RFC 1951, 3.2.5), and how many bits index their tables.
const (
	maxLiterals   = 286 // with the end of block and the match lengths
	maxDistances  = 30
	maxCodeLength = 15

	literalBits  = 11
	distanceBits = 9
	headerBits   = 7
)

// symbol is the meaning of a Huffman code. One without a kind is invalid.
//
//	bits  0-5   width: the length of the code and its extra bits
//	      8-11  length of the code
//	     12-15  kind
//	     16-31  base: a literal, or the least length or distance
type symbol uint32

const (
	isLiteral symbol = 1 << (12 + iota)
	isMatch
	isEnd
	isLong // the code is longer than the table's index
)

func (s symbol) width() uint { return uint(s & 63) }
func (s symbol) base() int   { return int(s >> 16) }

// value returns the length or distance whose code starts b.
func (s symbol) value(b uint64) int { return s.base() + int(b&(1<<s.width()-1)>>(s>>8&15)) }

// The symbols without their codes. Each alphabet ends with two invalid ones that
// only the fixed codes have.
var literalSymbols, distanceSymbols = func() (literals, distances []symbol) {
	matches := func(to []symbol, count, base, group int) []symbol {
		for i := range count {
			extra := max(0, i/group-1)
			to = append(to, isMatch|symbol(base<<16|extra))
			base += 1 << extra
		}
		return to
	}
	for i := range symbol(256) {
		literals = append(literals, isLiteral|i<<16)
	}
	literals = matches(append(literals, isEnd), 28, 3, 4)
	return append(literals, isMatch|258<<16, 0, 0), append(matches(nil, maxDistances, 1, 2), 0, 0)
}()

// fixedCodes are those of RFC 1951, 3.2.6.
var fixedCodes = sync.OnceValue(func() *blockCodes {
	run := func(length byte, count int) []byte { return bytes.Repeat([]byte{length}, count) }
	c := new(blockCodes)
	c.literals.build(slices.Concat(run(8, 144), run(9, 112), run(7, 24), run(8, 8)), literalSymbols, literalBits)
	c.distances.buildDistances(run(5, 32))
	return c
})

// huffman decodes a canonical Huffman code.
type huffman struct {
	table  [1 << literalBits]symbol // by the next bits of input
	sorted [maxLiterals + 2]symbol  // in the order of their codes
	// By length: the code after the last one, and its index in sorted.
	endCode, endIndex [maxCodeLength + 1]int
}

// build prepares for the code in which symbols have the given lengths, and
// reports whether that code is complete.
func (h *huffman) build(lengths []uint8, symbols []symbol, tableBits int) bool {
	var count [maxCodeLength + 1]int
	for _, l := range lengths {
		if l != 0 {
			count[l]++
		}
	}
	for l := 1; l <= maxCodeLength; l++ {
		h.endCode[l] = 2*h.endCode[l-1] + count[l]
		h.endIndex[l] = h.endIndex[l-1] + count[l]
	}
	if h.endCode[maxCodeLength] != 1<<maxCodeLength {
		return false
	}

	next := h.endIndex
	for i, l := range lengths {
		if l != 0 {
			h.sorted[next[l-1]] = symbols[i] + symbol(l)<<8 + symbol(l)
			next[l-1]++
		}
	}

	h.table[0] = isLong
	for l := 1; l <= tableBits; l++ {
		copy(h.table[1<<(l-1):], h.table[:1<<(l-1)]) // shorter codes ignore the new bit
		for i, s := range h.sorted[h.endIndex[l-1]:h.endIndex[l]] {
			h.table[bits.Reverse16(uint16(2*h.endCode[l-1]+i))>>(16-l)] = s
		}
	}
	return true
}

// buildDistances also accepts the two incomplete codes that distances may have:
// no symbol, and one symbol of one bit.
func (h *huffman) buildDistances(lengths []uint8) bool {
	var only symbol
	for i, l := range lengths {
		if l > 1 || l == 1 && only != 0 {
			return h.build(lengths, distanceSymbols, distanceBits)
		} else if l == 1 {
			only = distanceSymbols[i]
		}
	}
	return h.build([]uint8{1, 1}, []symbol{only, 0}, distanceBits)
}

// long returns the symbol that starts b, for which the table has isLong.
func (h *huffman) long(b uint64, tableBits int) symbol {
	code := int(bits.Reverse16(uint16(b)))
	for l := tableBits + 1; ; l++ { // ends, because the code is complete
		if d := code>>(16-l) - h.endCode[l]; d < 0 {
			return h.sorted[h.endIndex[l]+d]
		}
	}
}
