package tier

import (
	"io"
	"runtime"
	"sync/atomic"
	"time"
)

const (
	yieldBytes = 32 << 10
	// yieldPerByte bounds what yielding adds to a pass over a segment, at 4 s per GB, so that
	// uploads go on when the cores are saturated.
	yieldPerByte = 4 * time.Nanosecond
)

// yielder lets requests run during a pass over a segment. Such a pass rarely blocks, so a request
// that is woken on its core would wait for the end of a time slice. It is safe for concurrent use.
type yielder struct {
	bytes  atomic.Int64
	waited atomic.Int64 // time.Duration
}

// advance counts n bytes, and yields if that is due.
func (y *yielder) advance(n int) {
	total := y.bytes.Add(int64(n))
	due := total%yieldBytes < int64(n)
	if due && y.waited.Load() < total*int64(yieldPerByte) {
		began := time.Now()
		runtime.Gosched()
		yieldThread()
		y.waited.Add(int64(time.Since(began)))
	}
}

// yieldingReader yields between short reads.
type yieldingReader struct {
	from io.Reader
	yielder
}

func (r *yieldingReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p[:min(len(p), 2*yieldBytes)])
	r.advance(n)
	return n, err
}
