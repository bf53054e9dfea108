package redo

import (
	"encoding/binary"
	"hash/crc32"
)

const (
	blockSize   = 512
	headerSize  = 22
	payloadSize = blockSize - headerSize

	// pageSize is the unit of a write, which bypasses the page cache.
	pageSize      = 4096
	blocksPerPage = pageSize / blockSize

	// MinSize is the size of the smallest file.
	MinSize = 16 * pageSize
	// maxWritePages bounds the memory of a write, and how long its last entry waits for its first.
	maxWritePages = 512
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header describes a block. The zero value stands for an invalid one.
type header struct {
	number uint64 // counts all blocks ever written; modulo those of the file, it is the block's place
	index  uint16 // in its write
	count  uint16 // of the blocks of its write
	length uint16 // of its payload
}

func (h header) valid() bool { return h.count > 0 }

// first returns the number of the first block of the write.
func (h header) first() uint64 { return h.number - uint64(h.index) }

// encode fills one block of a file that has so many.
func (h header) encode(block, payload []byte, blocks uint64) {
	binary.BigEndian.PutUint32(block[4:], uint32(blocks))
	binary.BigEndian.PutUint64(block[8:], h.number)
	binary.BigEndian.PutUint16(block[16:], h.index)
	binary.BigEndian.PutUint16(block[18:], h.count)
	binary.BigEndian.PutUint16(block[20:], h.length)
	clear(block[headerSize+copy(block[headerSize:], payload):])
	binary.BigEndian.PutUint32(block, crc32.Checksum(block[4:], castagnoli))
}

// decodeHeader checks the block at a place of a file that has so many.
func decodeHeader(block []byte, place, blocks uint64) header {
	h := header{
		number: binary.BigEndian.Uint64(block[8:]),
		index:  binary.BigEndian.Uint16(block[16:]),
		count:  binary.BigEndian.Uint16(block[18:]),
		length: binary.BigEndian.Uint16(block[20:]),
	}
	intact := binary.BigEndian.Uint32(block) == crc32.Checksum(block[4:], castagnoli)
	inPlace := uint64(binary.BigEndian.Uint32(block[4:])) == blocks && h.number%blocks == place
	if !intact || !inPlace || h.index >= h.count || int(h.length) > len(block)-headerSize {
		return header{}
	}
	return h
}
