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
	r := &Ring{file: file, blocks: uint64(size / blockSize)}
	r.buffer = vfs.AlignedBuffer(int(longestWrite(r.blocks)) * blockSize)

	for r.end < r.blocks && err == nil {
		select {
		case <-stop:
			err = ErrStopped
		default:
			err = r.write(nil, min(longestWrite(r.blocks), r.blocks-r.end))
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	r.released.Store(r.end)
	return r, nil
}

// Close closes the file.
func (r *Ring) Close() error { return r.file.Close() }

// Room returns how many bytes of entries the next write can take (invariant 3).
func (r *Ring) Room() int {
	needed := r.end - r.released.Load()
	return int(min(r.usable()-needed, longestWrite(r.blocks))) * payloadSize
}

func (r *Ring) usable() uint64 { return r.blocks - longestWrite(r.blocks) }

// Write makes entries durable that fit into Room. After an error, no write may follow.
func (r *Ring) Write(entries []byte) error {
	if err := r.write(entries, uint64((len(entries)+payloadSize-1)/payloadSize)); err != nil {
		return err
	}
	return r.file.Sync()
}

// WriteEmpty is Write for as many blocks without entries as there is room for.
func (r *Ring) WriteEmpty() error {
	if err := r.write(nil, uint64(r.Room()/payloadSize)); err != nil {
		return err
	}
	return r.file.Sync()
}

func (r *Ring) write(entries []byte, count uint64) error {
	for i := range count {
		payload := entries[:min(len(entries), payloadSize)]
		entries = entries[len(payload):]
		h := header{number: r.end + i, index: uint16(i), count: uint16(count), length: uint16(len(payload))}
		h.encode(r.buffer[i*blockSize:][:blockSize], payload, r.blocks)
	}

	for rest, place := r.buffer[:count*blockSize], r.end%r.blocks; len(rest) > 0; place = 0 {
		n := min(len(rest), int(r.blocks-place)*blockSize)
		if _, err := r.file.WriteAt(rest[:n], int64(place)*blockSize); err != nil {
			return err
		}
		rest = rest[n:]
	}
	r.end += count
	return nil
}

// Position identifies the end of a write.
type Position uint64

// End returns the position after the latest write.
func (r *Ring) End() Position { return Position(r.end) }

// Overwritten returns the end at which nothing is left of the writes before a position.
func (r *Ring) Overwritten(before Position) Position { return before + Position(r.blocks) }

// HalfFilled reports whether the writes since a position have taken half of the file.
func (r *Ring) HalfFilled(since Position) bool { return r.end-uint64(since) >= r.usable()/2 }

// Release lets writes take the place of the entries before a position. Their bytes are durable in
// their segments.
func (r *Ring) Release(before Position) { r.released.Store(uint64(before)) }
