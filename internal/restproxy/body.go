package restproxy

import (
	"bytes"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"barnabas/internal/sys/admission"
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

	paced := &pacedReader{context.Background(), r.Body, http.NewResponseController(w), bodyTimeout}
	body, err := readAdmitted(senderReader{paced, admission.HTTPConnOf(r)}, r.ContentLength, memory)
	if err != nil {
		return nil, explainRead(err)
	}
	if !compressed {
		return body, nil
	}

	// Decompression begins only now, or a few slow bytes could hold a thousand times their size.
	// The compressed body is garbage once it ends.
	memory.reset()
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
	var denied error
	body, err := httpserver.ReadBody(from, declared, maxBodyBytes, func(n int64) bool {
		remaining = max(remaining-n, 0)
		denied = memory.take(n*bodyCost, remaining*bodyCost)
		return denied == nil
	})
	if denied != nil {
		return nil, denied
	}

	if body == nil {
		body = []byte{}
	}
	return body, err
}

func explainRead(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}

	switch {
	case errors.Is(err, httpserver.ErrTooLarge):
		return fail(http.StatusRequestEntityTooLarge, "The body is larger than %d MiB.", maxBodyBytes>>20)
	case errors.Is(err, net.ErrClosed):
		return fail(http.StatusServiceUnavailable, "The body paused while others were waiting, or the proxy is stopping. Nothing was stored.")
	case errors.Is(err, os.ErrDeadlineExceeded):
		// Not 408, after which many senders would drop their records.
		return fail(http.StatusServiceUnavailable, "The body paused for %v, or took over %v. Nothing was stored.", pauseTimeout, bodyTimeout)
	}
	return fail(http.StatusBadRequest, "Reading the body failed: %v", err)
}

// pacedReader fails if the sender pauses for too long, or takes too long in all. The time between
// reads does not count, since the request may then be waiting for memory.
type pacedReader struct {
	ctx        context.Context // its end fails the next read
	body       io.Reader
	connection *http.ResponseController
	remaining  time.Duration
}

func (p *pacedReader) Read(into []byte) (int, error) {
	began := time.Now()
	defer func() { p.remaining -= time.Since(began) }()

	_ = p.connection.SetReadDeadline(began.Add(min(pauseTimeout, p.remaining))) // if the connection is closed, so is the body
	if err := p.ctx.Err(); err != nil {
		return 0, err
	}
	return p.body.Read(into)
}

// senderReader reads an authenticated body. Between its reads, the request may wait long for memory. If the
// body has ended by then, the server goes on reading, to notice a sender that hangs up. That read must neither
// time out nor count as a stall.
type senderReader struct {
	paced *pacedReader
	conn  *admission.HTTPConn
}

func (s senderReader) Read(into []byte) (int, error) {
	s.conn.BeginBody()
	defer s.conn.BeginWork()

	n, err := s.paced.Read(into)
	if errors.Is(err, io.EOF) {
		_ = s.paced.connection.SetReadDeadline(time.Time{})
	}
	return n, err
}

// discardBody follows a response that was written before the body's end. Many senders read only
// after they have sent everything. If the connection were closed now, they would see a reset.
// It ends with ctx, or a stranger's slow body could delay a broker's shutdown.
func discardBody(ctx context.Context, w http.ResponseWriter, r *http.Request) {
	connection := http.NewResponseController(w)
	if connection.Flush() != nil {
		return
	}

	admission.HTTPConnOf(r).BeginRejection()
	interrupt := func() { _ = connection.SetReadDeadline(time.Now()) }
	defer context.AfterFunc(ctx, interrupt)()
	_, _ = io.CopyN(io.Discard, &pacedReader{ctx, r.Body, connection, bodyTimeout}, discardBytes)

	// The server would otherwise go on reading what is left.
	interrupt()
}
