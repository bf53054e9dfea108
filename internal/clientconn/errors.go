package clientconn

import (
	"errors"
	"io"
	"net"
)

// IsUnreachable reports whether a connection or the lookup of a host has failed.
func IsUnreachable(err error) bool {
	var op *net.OpError
	var dns *net.DNSError
	return errors.As(err, &op) || errors.As(err, &dns)
}

// IsUnanswered reports whether a peer has accepted the connection, and then not responded in time.
func IsUnanswered(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && (op.Op == "read" || op.Op == "write") && op.Timeout()
}

func isTimeout(err error) bool {
	failure, ok := errors.AsType[net.Error](err)
	return ok && failure.Timeout()
}

// isDead reports whether a connection has failed at once. After a timeout, a caller has waited long enough.
func isDead(err error) bool {
	_, isOfNetwork := errors.AsType[*net.OpError](err)
	return isOfNetwork && !isTimeout(err) || errors.Is(err, io.EOF)
}
