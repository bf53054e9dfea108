package operation

import (
	"errors"

	"barnabas/internal/protocol/command"

	"github.com/twmb/franz-go/pkg/kerr"
)

// ErrNoResult means that a response has no entry for something that its request named.
var ErrNoResult = errors.New("the response has no result for it")

// BrokerError is an error code and message from a broker's response.
type BrokerError struct {
	Code    *kerr.Error
	Message string
}

// Error returns the broker's message, or else the code's description.
func (e *BrokerError) Error() string {
	if e.Message != "" {
		return e.Message
	}
	return e.Code.Description
}

// Unwrap returns the code.
func (e *BrokerError) Unwrap() error { return e.Code }

// ResponseError turns a code and message of a response into an error, nil for none.
func ResponseError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	e := &BrokerError{Code: kerr.TypedErrorForCode(code)}
	if message != nil {
		e.Message = *message
	}
	return e
}

// WithMessage attaches a broker's message to an error of kadm's results.
func WithMessage(err error, message string) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return &BrokerError{Code: code, Message: message}
	}
	return err
}

// WithoutMessage returns the code of a BrokerError, for a caller that shows Kafka's description of
// the code in place of the broker's message. It returns any other error as it is.
func WithoutMessage(err error) error {
	if rejection, ok := errors.AsType[*BrokerError](err); ok {
		return rejection.Code
	}
	return err
}

// PartialError is the failure of a change after a part of it was made.
type PartialError struct {
	Done string // sentences that name that part
	Err  error
}

func (e *PartialError) Error() string { return e.Err.Error() }

// Unwrap returns the failure.
func (e *PartialError) Unwrap() error { return e.Err }

// Partly marks an error as one that followed a part of its change. It returns nil for nil.
func Partly(done string, err error) error {
	if err == nil {
		return nil
	}
	return &PartialError{Done: done, Err: err}
}

// LacksAPI reports whether a broker does not have the API that was called.
func LacksAPI(err error) bool { return command.LacksAPI(err) }
