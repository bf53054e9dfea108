package redo

import (
	"os"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/sys/vfs"
)

// Condition is what Read has found wrong with a file.
type Condition int8

// The conditions.
const (
	Intact Condition = iota
	// Torn means that a file of Release13 has an invalid block where the next write would be. A power loss
	// during that write explains it, and so does damage to a write that was complete.
	Torn
	// Damaged means that a write may be missing which was complete.
	Damaged
)

// Read passes the entries of all complete writes to visit, oldest first. data is valid during the call.
// The error is that of the file system, or of visit.
func (f Format) Read(fsys vfs.FS, path string, visit func(e Entry, data []byte) error) (Condition, error) {
	file, err := fsys.OpenFile(path, os.O_RDONLY, 0)
	if err != nil {
		return Damaged, err
	}
	defer file.Close()
	size, err := file.Size()
	if err != nil || size < MinSize {
		return Damaged, err
	}

	r := reader{Format: f, in: file, blocks: uint64(size / int64(f.blockSize))}
	if err := r.readHeaders(); err != nil {
		return Damaged, err
	}
	end := r.findEnd()
	if end < r.blocks { // the file was filled before its first use
		r.condition = Damaged
	}
	r.judgeBeyond(end)
	err = r.visitWrites(max(end+f.longestWrite(r.blocks), r.blocks)-r.blocks, end, visit)
	return r.condition, err
}

// reader is the state of one call of Read.
type reader struct {
	Format
	in        vfs.File
	blocks    uint64
	headers   []header // by place
	condition Condition
	buffer    []byte
}

func (r *reader) readHeaders() error {
	r.headers = make([]header, r.blocks)
	r.buffer = make([]byte, int(r.longestWrite(r.blocks))*r.blockSize)
	for place := uint64(0); place < r.blocks; {
		chunk, err := r.readBlocks(place, r.longestWrite(r.blocks))
		if err != nil {
			return err
		}
		for block := range slices.Chunk(chunk, r.blockSize) {
			r.headers[place] = decodeHeader(block, place, r.blocks)
			place++
		}
	}
	return nil
}

// readBlocks returns so many blocks from a place on, or fewer where the file ends.
func (r *reader) readBlocks(place, count uint64) ([]byte, error) {
	chunk := r.buffer[:min(int(min(count, r.blocks-place))*r.blockSize, len(r.buffer))]
	_, err := r.in.ReadAt(chunk, int64(place)*int64(r.blockSize))
	return chunk, err
}

// header returns that of the block with a number, or an invalid one if its place has another.
func (r *reader) header(number uint64) header {
	if h := r.headers[number%r.blocks]; h.number == number {
		return h
	}
	return header{}
}

// beginsCompleteWrite reports whether a block is the first of a write that has all of its blocks.
func (r *reader) beginsCompleteWrite(first header) bool {
	if !first.valid() || first.index != 0 {
		return false
	}
	for i := range uint64(first.count) {
		// An erasure that a power loss has interrupted leaves empty blocks among those of a write.
		if h := r.header(first.number + i); !h.valid() || h.first() != first.number {
			return false
		}
	}
	return true
}

// findEnd returns the number of the block after the newest complete write.
func (r *reader) findEnd() (end uint64) {
	for _, h := range r.headers {
		if r.beginsCompleteWrite(h) {
			end = max(end, h.number+uint64(h.count))
		}
	}
	return end
}

// judgeBeyond looks for writes after the end. Only the very next one can be incomplete (invariant 2).
func (r *reader) judgeBeyond(end uint64) {
	for _, h := range r.headers {
		if h.valid() && h.first() > end {
			r.condition = Damaged
		}
	}

	invalid := Damaged
	if r.Format == Release13 {
		invalid = Torn
	}
	for i := range r.longestWrite(r.blocks) {
		if !r.headers[(end+i)%r.blocks].valid() {
			r.condition = max(r.condition, invalid)
		}
	}
}

// visitWrites reads the complete writes in a range of blocks, all of which must be valid (invariant 3).
func (r *reader) visitWrites(from, end uint64, visit func(Entry, []byte) error) error {
	var entries []byte
	for number := from; number < end; number++ {
		h := r.header(number)
		if !h.valid() {
			r.condition = Damaged
		}
		if h.length == 0 || !r.beginsCompleteWrite(h) {
			continue
		}

		entries = entries[:0]
		for next, after := number, number+uint64(h.count); next < after; {
			chunk, err := r.readBlocks(next%r.blocks, after-next)
			if err != nil {
				return err
			}
			for block := range slices.Chunk(chunk, r.blockSize) {
				entries = append(entries, block[headerSize:][:r.header(next).length]...)
				next++
			}
		}
		if err := r.visitEntries(entries, visit); err != nil {
			return err
		}
	}
	return nil
}

func (r *reader) visitEntries(entries []byte, visit func(Entry, []byte) error) error {
	for rest := wire.NewReader(entries); len(rest.Rest()) > 0; {
		e, data := readEntry(&rest)
		if rest.Err() != nil {
			r.condition = Damaged
			return nil
		}
		if err := visit(e, data); err != nil {
			return err
		}
	}
	return nil
}
