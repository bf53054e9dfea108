// Package httpserver is the one place where Barnabas serves HTTP. It has what every port needs:
// the limit on connections, the logging of panics, the checks of Host and Origin, and a reader
// of bodies that admits their memory. Routes, logins and responses belong to the callers.
//
// A [Server] owns its listener and the goroutine that accepts connections. [Server.Close] ends
// both. It does not wait for handlers beyond its drain time, but it cancels their contexts.
package httpserver

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"log"
	"log/slog"
	"math"
	"net"
	"net/http"
	"time"

	"barnabas/internal/sys/admission"
)

// Options are the arguments of Start. Name, Handler, Admission and Logger are required.
type Options struct {
	Name      string // of the service, for the log
	Handler   http.Handler
	Admission *admission.Controller
	Logger    *slog.Logger

	// TLS returns the settings for a new connection, or nil for plain HTTP. It is called for each
	// connection, because the settings of a broker's listener change at run time.
	TLS func() *tls.Config

	// QueueBeyond, if positive, is the limit on connections, and makes further ones wait. The handler
	// must then tell [admission.HTTPConn] what each request does. Otherwise a new connection displaces an old one.
	QueueBeyond int

	// These are the fields of http.Server.
	ReadHeaderTimeout, ReadTimeout, WriteTimeout, IdleTimeout time.Duration
	MaxHeaderBytes                                            int
}

// Server serves one port. Close must be called.
type Server struct {
	http   *http.Server
	cancel context.CancelFunc // ends the context of every request
	done   chan struct{}
}

// Start serves the connections of a listener, which it takes over.
func Start(listener net.Listener, o Options) *Server {
	ctx, cancel := context.WithCancel(context.Background())
	logger := o.Logger.With("server", o.Name)
	s := &Server{cancel: cancel, done: make(chan struct{})}
	s.http = &http.Server{
		Handler:           o.Handler,
		BaseContext:       func(net.Listener) context.Context { return ctx },
		ErrorLog:          log.New(errorLog{logger}, "", 0),
		ReadHeaderTimeout: o.ReadHeaderTimeout,
		ReadTimeout:       o.ReadTimeout,
		WriteTimeout:      o.WriteTimeout,
		IdleTimeout:       o.IdleTimeout,
		MaxHeaderBytes:    o.MaxHeaderBytes,
		Protocols:         new(http.Protocols),

		MaxHeaderValueCount: math.MaxInt32, // MaxHeaderBytes bounds them
	}

	// The streams of HTTP/2 would escape the limit on connections.
	s.http.Protocols.SetHTTP1(true)
	address := listener.Addr().String()
	if o.QueueBeyond > 0 {
		listener = o.Admission.QueueHTTP(s.http, listener, o.QueueBeyond)
	} else {
		o.Admission.LimitHTTP(s.http, address)
	}

	if o.TLS != nil {
		listener = tlsListener{listener, o.TLS}
	}
	go func() {
		defer close(s.done)
		if err := s.http.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
			logger.Error("HTTP server stopped accepting connections", "address", address, "err", err)
		}
	}()
	return s
}

// Done is closed when the server no longer accepts connections, after Close or after a failure.
func (s *Server) Done() <-chan struct{} { return s.done }

// Close closes the port, and gives the requests in progress up to drain to finish. Then it
// cancels them and closes all connections. It may be called again.
func (s *Server) Close(drain time.Duration) {
	// Both errors report only a timeout, or a listener that was closed already.
	if drain > 0 {
		ctx, cancel := context.WithTimeout(context.Background(), drain)
		_ = s.http.Shutdown(ctx)
		cancel()
	}
	_ = s.http.Close()
	s.cancel()
	<-s.done
}

// tlsListener gives each connection the TLS settings of the moment.
type tlsListener struct {
	net.Listener
	settings func() *tls.Config
}

func (l tlsListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	if settings := l.settings(); settings != nil {
		return tls.Server(conn, settings), nil
	}
	return conn, nil
}

// errorLog logs the messages of net/http. All but a panic are about clients, such as a failed
// handshake, and anyone who reaches the port could fill the log with those.
type errorLog struct{ log *slog.Logger }

func (e errorLog) Write(line []byte) (int, error) {
	if bytes.HasPrefix(line, []byte("http: panic")) {
		e.log.Error("HTTP handler panicked", "stack", string(line))
	} else {
		e.log.Debug("HTTP connection failed", "err", string(bytes.TrimSpace(line)))
	}
	return len(line), nil
}
