package restproxy

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"barnabas/internal/sys/httpserver"
)

const (
	maxBodyBytes = 8 << 20 // also after decompression

	// These bound how long a slow sender holds its share of the memory.
	bodyTimeout  = time.Minute
	pauseTimeout = 10 * time.Second

	// discardBytes bounds what is read of a rejected request's body.
	discardBytes = 32 << 20
)

// isCompressed reports whether a body is in gzip, and rejects other encodings.
func isCompressed(r *http.Request) (bool, error) {
	switch encoding := strings.Join(r.Header.Values("Content-Encoding"), ","); strings.ToLower(encoding) {
	case "", "identity":
		return false, nil
	case "gzip", "x-gzip":
		return true, nil
	default:
		return false, fail(http.StatusUnsupportedMediaType, "Content-Encoding %.40q is not supported. Send gzip, or no encoding.", encoding)
	}
}

// readBody returns a request's body, decompressed and never nil.
func readBody(w http.ResponseWriter, r *http.Request, memory *claim) ([]byte, error) {
	compressed, err := isCompressed(r)
	if err != nil {
		return nil, err
	}

	connection := http.NewResponseController(w)
	paced := pacedReader{context.Background(), r.Body, connection, time.Now().Add(bodyTimeout)}
	body, err := readAdmitted(paced, r.ContentLength, memory)
	if err != nil {
		return nil, explainRead(err)
	}

	// The server goes on reading, to notice a sender that hangs up. It would take a timeout for that.
	_ = connection.SetReadDeadline(time.Time{})
	if !compressed {
		return body, nil
	}

	// Decompression begins only now, or a few slow bytes could hold a thousand times their size.
	// The compressed body is garbage once it ends.
	memory.release()
	decompressor, err := gzip.NewReader(bytes.NewReader(body))
	if err == nil {
		body, err = readAdmitted(decompressor, -1, memory)
	}
	if err != nil {
		return nil, explainRead(err)
	}
	return body, nil
}

func readAdmitted(from io.Reader, declared int64, memory *claim) ([]byte, error) {
	remaining := declared
	body, err := httpserver.ReadBody(from, declared, maxBodyBytes, func(n int64) bool {
		remaining = max(remaining-n, 0)
		return memory.take(n*bodyCost, remaining*bodyCost) == nil
	})
	if body == nil {
		body = []byte{}
	}
	return body, err
}

func explainRead(err error) *failure {
	switch {
	case errors.Is(err, httpserver.ErrTooLarge):
		return fail(http.StatusRequestEntityTooLarge, "The body is larger than %d MiB.", maxBodyBytes>>20)
	case errors.Is(err, httpserver.ErrNotAdmitted):
		return errNoMemory
	case errors.Is(err, os.ErrDeadlineExceeded):
		// Not 408, after which many senders would drop their records.
		return fail(http.StatusServiceUnavailable, "The body paused for %v, or took over %v. Nothing was stored.", pauseTimeout, bodyTimeout)
	}
	return fail(http.StatusBadRequest, "Reading the body failed: %v", err)
}

// pacedReader fails if the sender pauses for too long, or is not done by the deadline.
type pacedReader struct {
	ctx        context.Context // its end fails the next read
	body       io.Reader
	connection *http.ResponseController
	deadline   time.Time
}

func (p pacedReader) Read(into []byte) (int, error) {
	wait := min(pauseTimeout, time.Until(p.deadline))
	_ = p.connection.SetReadDeadline(time.Now().Add(wait)) // if the connection is closed, so is the body
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	return p.body.Read(into)
}

// discardBody follows a response that was written before the body's end. Many senders read only
// after they have sent everything. If the connection were closed now, they would see a reset.
// It ends with ctx, or a stranger's slow body could delay a broker's shutdown.
func discardBody(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	connection := http.NewResponseController(w)
	if connection.Flush() != nil {
		return
	}

	interrupt := func() { _ = connection.SetReadDeadline(time.Now()) }
	defer context.AfterFunc(ctx, interrupt)()
	_, _ = io.CopyN(io.Discard, pacedReader{ctx, r.Body, connection, time.Now().Add(bodyTimeout)}, discardBytes)

	// The server would otherwise go on reading what is left.
	interrupt()
}
