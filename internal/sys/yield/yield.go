// Package yield lets requests run during a background pass over many bytes. Such a pass rarely blocks,
// so a request that is woken on its core would wait for the end of a time slice.
//
// The package has no goroutines or locks.
package yield

import (
	"io"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	yieldBytes = 32 << 10
	// yieldPerByte bounds what yielding adds to a pass, at 4 s per GB, so that
	// uploads go on when the cores are saturated.
	yieldPerByte = 4 * time.Nanosecond
)

// pass counts the bytes of one pass. The zero value is ready, and safe for concurrent use.
type pass struct {
	bytes  atomic.Int64
	waited atomic.Int64 // time.Duration
}

// advance counts n bytes, and yields if that is due.
func (y *pass) advance(n int) {
	total := y.bytes.Add(int64(n))
	due := total%yieldBytes < int64(n)
	if due && y.waited.Load() < total*int64(yieldPerByte) {
		began := time.Now()
		runtime.Gosched()
		yieldThread()
		y.waited.Add(int64(time.Since(began)))
	}
}

// Reader returns a reader that yields between short reads.
func Reader(from io.Reader) io.Reader { return &reader{from: from} }

type reader struct {
	from io.Reader
	pass pass
}

func (r *reader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p[:min(len(p), 2*yieldBytes)])
	r.pass.advance(n)
	return n, err
}

// ReaderAt returns a reader that yields between its caller's reads.
func ReaderAt(from io.ReaderAt) io.ReaderAt { return &readerAt{from: from} }

type readerAt struct {
	from io.ReaderAt
	pass pass
}

func (r *readerAt) ReadAt(p []byte, offset int64) (int, error) {
	r.pass.advance(len(p))
	return r.from.ReadAt(p, offset)
}
