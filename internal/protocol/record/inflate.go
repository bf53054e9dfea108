package record

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"sync"
)

// gzipHeader starts a member without optional fields, as clients write it (RFC 1952).
const gzipHeader = "\x1f\x8b\x08\x00"

const (
	gzipHeaderSize  = 10
	gzipTrailerSize = 8 // CRC-32 and size of the content

	// inflateSlack is how far one step of the decoder may write past the
	// content: the longest match, rounded up to whole copies.
	inflateSlack = 258 + 32
)

// inflateGzip decodes src into dst if it is one plain, valid gzip member of at
// most limit bytes. It rejects nothing: on false the library decides. Having all
// input and output in memory makes it much faster than a streaming decoder.
func inflateGzip(dst, src []byte, limit int) ([]byte, bool) {
	if len(src) < gzipHeaderSize+gzipTrailerSize || string(src[:len(gzipHeader)]) != gzipHeader {
		return dst, false
	}
	trailer := src[len(src)-gzipTrailerSize:]
	claimed := binary.LittleEndian.Uint32(trailer[4:])
	if int64(claimed) > int64(min(limit, max(cap(dst), 16*len(src)))) { // invariant 4
		return dst, false
	}
	size := int(claimed)
	dst = slices.Grow(dst[:0], size+inflateSlack)
	f := inflaters.Get().(*inflater)
	f.in, f.out, f.pos, f.n = src[gzipHeaderSize:], dst[:size+inflateSlack], 0, 0
	ok := f.blocks() && f.n == size && int(f.pos+7)/8 == len(f.in)-gzipTrailerSize
	f.in, f.out = nil, nil
	inflaters.Put(f)
	return dst[:size], ok && crc32.ChecksumIEEE(dst[:size]) == binary.LittleEndian.Uint32(trailer)
}

// inflater decodes DEFLATE (RFC 1951). Its methods report false for invalid input.
type inflater struct {
	in    []byte // includes the trailer, so that 8 bytes can be loaded at any valid position
	pos   uint   // in bits
	out   []byte // includes inflateSlack
	n     int    // bytes decoded
	codes blockCodes
}

// blockCodes are the Huffman codes of one block.
type blockCodes struct{ literals, distances huffman }

var inflaters = sync.Pool{New: func() any { return new(inflater) }}

// peek returns at least 57 bits from bit position pos on.
func peek(in []byte, pos uint) (uint64, bool) {
	at := pos / 8
	if at+8 > uint(len(in)) {
		return 0, false
	}
	return binary.LittleEndian.Uint64(in[at:at+8:at+8]) >> (pos % 8), true
}

// take consumes n bits. Past the end they are zeros, and the next peek fails.
func (f *inflater) take(n uint) int {
	b, _ := peek(f.in, f.pos)
	f.pos += n
	return int(b & (1<<n - 1))
}

func (f *inflater) blocks() bool {
	for {
		last, ok := f.take(1) == 1, false
		switch f.take(2) {
		case 0:
			ok = f.stored()
		case 1:
			ok = f.compressed(fixedCodes())
		case 2:
			ok = f.readCodes() && f.compressed(&f.codes)
		}
		if last || !ok {
			return ok
		}
	}
}

func (f *inflater) stored() bool {
	f.pos = (f.pos + 7) &^ 7
	size, complement := f.take(16), f.take(16)
	at := int(f.pos / 8)
	if size^complement != 0xffff || size > len(f.in)-at || size > len(f.out)-f.n {
		return false
	}
	f.n += copy(f.out[f.n:], f.in[at:at+size])
	f.pos += 8 * uint(size)
	return true
}

// readCodes reads the header of a block with dynamic codes (RFC 1951, 3.2.7).
func (f *inflater) readCodes() bool {
	literals, distances, present := f.take(5)+257, f.take(5)+1, f.take(4)+4
	if literals > maxLiterals || distances > maxDistances {
		return false
	}

	order := [...]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}
	var headerLengths [len(order)]uint8
	for _, s := range order[:present] {
		headerLengths[s] = uint8(f.take(3))
	}
	header := &f.codes.distances // free until the lengths are read
	if !header.build(headerLengths[:], literalSymbols, headerBits) {
		return false
	}

	lengths := make([]uint8, 0, maxLiterals+maxDistances)
	for len(lengths) < literals+distances {
		b, ok := peek(f.in, f.pos)
		s := header.table[b%(1<<headerBits)]
		f.pos += s.width()
		length, repeat := uint8(0), 1
		switch s.base() {
		case 16:
			if len(lengths) == 0 {
				return false
			}
			length, repeat = lengths[len(lengths)-1], 3+f.take(2)
		case 17:
			repeat = 3 + f.take(3)
		case 18:
			repeat = 11 + f.take(7)
		default:
			length = uint8(s.base())
		}

		if !ok || len(lengths)+repeat > literals+distances {
			return false
		}
		for range repeat {
			lengths = append(lengths, length)
		}
	}

	return f.codes.literals.build(lengths[:literals], literalSymbols, literalBits) &&
		f.codes.distances.buildDistances(lengths[literals:])
}

// compressed decodes the symbols of a block. Each step looks up the next symbol
// in the bits that it has left, so that the lookup overlaps the next load.
func (f *inflater) compressed(c *blockCodes) bool {
	in, out, pos, n := slices.Clip(f.in), slices.Clip(f.out), f.pos, f.n
	b, _ := peek(in, pos)
	s := c.literals.table[b%(1<<literalBits)]
	for {
		b, ok := peek(in, pos)
		if !ok || n > len(out)-inflateSlack {
			return false
		}

		if s&isLiteral != 0 {
			for left := 3; ; { // at most 15+2*literalBits bits
				out[n] = byte(s.base())
				n++
				pos += s.width()
				b >>= s.width()
				s = c.literals.table[b%(1<<literalBits)]
				if left--; s&isLiteral == 0 || left == 0 {
					break
				}
			}
			continue
		}

		if s&isMatch == 0 {
			if s == isLong {
				s = c.literals.long(b, literalBits)
				continue
			}
			f.pos, f.n = pos+s.width(), n
			return s&isEnd != 0
		}

		end := n + s.value(b) // at most 20 bits
		pos += s.width()
		b >>= s.width()
		s = c.distances.table[b%(1<<distanceBits)]
		if s&isMatch == 0 {
			if b, _ = peek(in, pos); s == isLong {
				s = c.distances.long(b, distanceBits)
			}
			if s&isMatch == 0 {
				return false
			}
		}
		from := n - s.value(b) // at most distanceBits+13 bits, unless b was reloaded
		pos += s.width()
		s = c.literals.table[b>>s.width()%(1<<literalBits)]

		switch {
		case from < 0:
			return false
		case n-from >= 16:
			for ; n < end; n, from = n+32, from+32 {
				to, match := (*[32]byte)(out[n:n+32:n+32]), (*[32]byte)(out[from:from+32:from+32])
				*(*[16]byte)(to[:]) = [16]byte(match[:])
				*(*[16]byte)(to[16:]) = [16]byte(match[16:])
			}
		default: // the match may overlap its own output
			for n < end {
				n += copy(out[n:end], out[from:n])
			}
		}
		n = end
	}
}
