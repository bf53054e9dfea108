package operation

import (
	"errors"
	"fmt"
	"net"

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/protocol/grouplist"
	"barnabas/internal/security/oauth"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrorText returns the user-facing text of an error.
func ErrorText(err error) string {
	var code *kerr.Error
	var said *BrokerError
	var many config.Errors
	var whole *WordedError
	silent, isOfSilentBroker := errors.AsType[*clientconn.SilentError](err)
	switch {
	case errors.As(err, &whole), errors.Is(err, oauth.ErrTokenRequest), errors.As(err, new(*grouplist.IncompleteError)):
		return err.Error()
	case errors.As(err, &said):
		return said.Error()
	case errors.As(err, &code):
		return code.Description
	case errors.As(err, &many) && len(many) > 0:
		return many[0].Text
	case isOfSilentBroker:
		return "Timed out: " + silent.Error()
	case clientconn.IsUnanswered(err):
		return "Timed out waiting for a response: " + rootCause(err).Error()
	case clientconn.IsUnreachable(err):
		return "Cannot connect: " + rootCause(err).Error()
	}
	return err.Error()
}

func rootCause(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op
	}
	if dns, ok := errors.AsType[*net.DNSError](err); ok {
		return dns
	}
	return err
}

// WordedError has a message for the user, which [ErrorText] does not replace by that of its cause.
type WordedError struct {
	Message string
	cause   error
}

func (e *WordedError) Error() string { return e.Message }

// Unwrap returns the cause, or nil.
func (e *WordedError) Unwrap() error { return e.cause }

// Errorf returns a WordedError without a cause.
func Errorf(format string, args ...any) error { return Wrapf(nil, format, args...) }

// Wrapf returns a WordedError.
func Wrapf(cause error, format string, args ...any) error {
	return &WordedError{fmt.Sprintf(format, args...), cause}
}
