package redo

import (
	"errors"
	"sync/atomic"

	"barnabas/internal/sys/vfs"
)

// ErrStopped ends the creation of a file that is no longer wanted.
var ErrStopped = errors.New("stopped")

// Ring writes a redo file. Calls must not overlap, except for those of Release.
type Ring struct {
	file     vfs.File
	blocks   uint64
	end      uint64        // the number of the next block
	released atomic.Uint64 // the entries in earlier blocks are not needed
	erased   uint64        // earlier blocks have no entries
	buffer   []byte
}

// Create makes a file of at least MinSize bytes whose content is durable (invariant 1). Its writes then
// need no new space, and so no commit of the file system's own journal. The caller syncs the directory,
// or removes the file after an error.
func Create(fsys vfs.FS, path string, size int64, stop <-chan struct{}) (*Ring, error) {
	file, err := vfs.CreateUncached(fsys, path)
	if err != nil {
		return nil, err
	}
	r := &Ring{file: file, blocks: uint64(size/pageSize) * blocksPerPage}
	r.buffer = vfs.AlignedBuffer(int(r.longestWrite()) * blockSize)

	for r.end < r.blocks && err == nil {
		select {
		case <-stop:
			err = ErrStopped
		default:
			count := min(r.longestWrite(), r.blocks-r.end)
			err = r.writeEmpty(r.end, count)
			r.end += count
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	r.released.Store(r.end)
	r.erased = r.end
	return r, nil
}

// Close closes the file.
func (r *Ring) Close() error { return r.file.Close() }

// Room returns how many bytes of entries the next write can take (invariant 3).
func (r *Ring) Room() int {
	needed := r.end - r.released.Load()
	return int(min(r.usable()-needed, r.longestWrite())) * payloadSize
}

func (r *Ring) longestWrite() uint64 { return Current.longestWrite(r.blocks) }

func (r *Ring) usable() uint64 { return r.blocks - r.longestWrite() }

// Write makes entries durable that fit into Room. After an error, no write may follow.
func (r *Ring) Write(entries []byte) error {
	const payloadPerPage = blocksPerPage * payloadSize
	count := uint64((len(entries)+payloadPerPage-1)/payloadPerPage) * blocksPerPage
	for i := range count {
		payload := entries[:min(len(entries), payloadSize)]
		entries = entries[len(payload):]
		h := header{number: r.end + i, index: uint16(i), count: uint16(count), length: uint16(len(payload))}
		h.encode(r.buffer[i*blockSize:][:blockSize], payload, r.blocks)
	}

	if err := r.writeBuffer(r.end, count); err != nil {
		return err
	}
	r.end += count
	return r.file.Sync()
}

// Erase empties some of the oldest writes, none of which ends after a released position. It overwrites them
// where they are, and so costs no more than they did. After an error, no write may follow.
func (r *Ring) Erase(before Position) error {
	from := uint64(r.Oldest())
	to := min(uint64(before), r.released.Load(), from+r.longestWrite())
	if to <= from {
		return errors.New("the entries to erase are still needed")
	}
	if err := r.writeEmpty(from, to-from); err != nil {
		return err
	}
	r.erased = to
	return r.file.Sync()
}

// writeEmpty makes each of some blocks a complete write without entries.
func (r *Ring) writeEmpty(first, count uint64) error {
	for i := range count {
		header{number: first + i, count: 1}.encode(r.buffer[i*blockSize:][:blockSize], nil, r.blocks)
	}
	return r.writeBuffer(first, count)
}

// writeBuffer puts the first blocks of the buffer at the places of their numbers.
func (r *Ring) writeBuffer(first, count uint64) error {
	for rest, place := r.buffer[:count*blockSize], first%r.blocks; len(rest) > 0; place = 0 {
		n := min(len(rest), int(r.blocks-place)*blockSize)
		if _, err := r.file.WriteAt(rest[:n], int64(place)*blockSize); err != nil {
			return err
		}
		rest = rest[n:]
	}
	return nil
}

// Position identifies the end of a write, and the beginning of the next. None is zero.
type Position uint64

// End returns the position after the latest write.
func (r *Ring) End() Position { return Position(r.end) }

// Oldest returns the position before which nothing is left of the entries.
func (r *Ring) Oldest() Position { return Position(max(r.erased, r.end-r.blocks)) }

// MayHave reports whether anything may be left of the write that begins at a position.
func (r *Ring) MayHave(write Position) bool {
	return uint64(write) >= r.erased && uint64(write)+r.longestWrite() > r.end-r.blocks
}

// HalfFilled reports whether the writes since a position have taken half of the file.
func (r *Ring) HalfFilled(since Position) bool { return r.end-uint64(since) >= r.usable()/2 }

// Release lets writes take the place of the entries before a position. Their bytes are durable in
// their segments.
func (r *Ring) Release(before Position) { r.released.Store(uint64(before)) }
