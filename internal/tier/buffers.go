package tier

import (
	"sync"

	"barnabas/internal/tier/catalog"
)

type chunkBuffer = [catalog.ChunkSize]byte

// chunkBuffers passes the memory of evicted chunks to the downloads that replace them.
var chunkBuffers = sync.Pool{New: func() any { return new(chunkBuffer) }}

// bufferSize returns the memory that a download occupies.
func bufferSize(size int64) int64 {
	if size > catalog.ChunkSize*3/4 {
		return max(size, catalog.ChunkSize)
	}
	return size
}

// newBuffer returns size bytes of any content.
func newBuffer(size int64) []byte {
	if bufferSize(size) == catalog.ChunkSize {
		return chunkBuffers.Get().(*chunkBuffer)[:size]
	}
	return make([]byte, size)
}

// recycle takes the value of an evicted entry, which nothing may read any more.
func recycle(value any) {
	if data, _ := value.([]byte); cap(data) == catalog.ChunkSize {
		chunkBuffers.Put((*chunkBuffer)(data[:catalog.ChunkSize]))
	}
}
