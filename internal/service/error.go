package service

import (
	"context"
	"errors"
	"log/slog"

	"barnabas/internal/cluster/assign"
	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/zookeeper"
)

// Error is a rejection: an error code and the message for the response.
type Error struct {
	Code    wire.Code
	Message string // "" becomes the code's own text where the response needs one
}

// Error returns the message, or the code's name.
func (e *Error) Error() string {
	if e.Message != "" {
		return e.Message
	}
	return e.Code.String()
}

// Unwrap returns the code.
func (e *Error) Unwrap() error { return e.Code }

// Reject returns an Error.
func Reject(code wire.Code, message string) *Error { return &Error{code, message} }

// ToError converts an error into the one for the client; nil stays nil. An
// unexpected error is logged, and its text is not sent.
func ToError(log *slog.Logger, what string, err error) *Error {
	var own *Error
	var controllers *controller.Error
	var placement *assign.Error
	var code wire.Code
	switch {
	case err == nil:
		return nil
	case errors.As(err, &own):
		return own
	case errors.As(err, &controllers):
		return &Error{controllers.Code, controllers.Message}
	case errors.As(err, &placement):
		return &Error{placement.Code, placement.Message}
	case errors.As(err, &code):
		return &Error{code, ""}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, jute.ErrConnectionLoss), errors.Is(err, jute.ErrSessionExpired):
		return &Error{wire.RequestTimedOut, "Timed out waiting for ZooKeeper."}
	case errors.Is(err, zookeeper.ErrRequestTooLarge):
		return &Error{wire.InvalidRequest, "The result would exceed ZooKeeper's limit for a znode (jute.maxbuffer)."}
	default:
		log.Error("request failed", "action", what, "err", err)
		return &Error{wire.UnknownServerError, ""}
	}
}
