package segment

import (
	"bytes"

	"barnabas/internal/sys/vfs"
)

// InMemory returns a reference for a [Slice] of data. Its release calls released.
func InMemory(data []byte, released func()) *FileRef {
	r := &FileRef{File: memoryFile{data: data, released: released}, Handle: &Handle{}}
	r.refs.Store(1)
	return r
}

// Bytes returns the content of a slice from [InMemory], valid until its release, and otherwise nil.
func (s Slice) Bytes() []byte {
	if s.File != nil {
		if f, ok := s.File.File.(memoryFile); ok {
			return f.data[s.Pos:][:s.Len]
		}
	}
	return nil
}

// memoryFile has the methods that a Slice uses.
type memoryFile struct {
	vfs.File
	data     []byte
	released func()
}

func (f memoryFile) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(f.data).ReadAt(p, off)
}

func (f memoryFile) Close() error      { f.released(); return nil }
func (memoryFile) Fd() (uintptr, bool) { return 0, false }
func (memoryFile) Name() string        { return "memory" }
