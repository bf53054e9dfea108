package security

import (
	"errors"
	"io"
	"net"
	"sync/atomic"
)

type outcomes struct{ successful, failed atomic.Int64 }

// Stats count a listener's authentications since it was opened.
type Stats struct{ Successful, Failed, SuccessfulReauth, FailedReauth int64 }

// Stats returns the current totals. They are zero for a nil Listener.
func (l *Listener) Stats() Stats {
	if l == nil {
		return Stats{}
	}
	return Stats{l.first.successful.Load(), l.first.failed.Load(), l.repeated.successful.Load(), l.repeated.failed.Load()}
}

// CountHandshake records the result of a TLS handshake. A client that only
// disconnects, as health checks do, has not failed to authenticate.
func (l *Listener) CountHandshake(err error) (failed bool) {
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case errors.Is(err, io.EOF), op != nil && (op.Op == "read" || op.Op == "write"):
	case err != nil:
		l.first.failed.Add(1)
		return true
	case !usesSASL(l.protocol):
		l.first.successful.Add(1)
	}
	return false
}

// outcomes returns the counters of the authentication in progress.
func (s *Session) outcomes() *outcomes {
	if s.identity.Load() != nil {
		return &s.listener.repeated
	}
	return &s.listener.first
}

// fail ends the session.
func (s *Session) fail() {
	if s.state = failed; s.rejection == nil { // otherwise it is counted already
		s.outcomes().failed.Add(1)
	}
}
