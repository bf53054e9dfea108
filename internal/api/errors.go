package api

import (
	"context"
	"errors"

	"barnabas/internal/cluster/controller"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/jute"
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

func reject(code wire.Code, message string) *Error { return &Error{code, message} }

// toError converts a handler's error into the one for the client; nil stays nil. An
// unexpected error is logged, and its text is not sent.
func (b *Broker) toError(what string, err error) *Error {
	var own *Error
	var controllers *controller.Error
	var code wire.Code
	switch {
	case err == nil:
		return nil
	case errors.As(err, &own):
		return own
	case errors.As(err, &controllers):
		return &Error{controllers.Code, controllers.Message}
	case errors.As(err, &code):
		return &Error{code, ""}
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled), errors.Is(err, jute.ErrConnectionLoss), errors.Is(err, jute.ErrSessionExpired):
		return &Error{wire.RequestTimedOut, "Timed out waiting for ZooKeeper."}
	default:
		b.Log.Error("request failed", "action", what, "err", err)
		return &Error{wire.UnknownServerError, ""}
	}
}

// text returns s as a nullable string of a response: "" is null.
func text(s string) *string {
	if s == "" {
		return nil
	}
	return &s
}

// explain is the text of a code where Kafka always sends one.
func explain(c wire.Code) string {
	switch c {
	case wire.None:
		return "NONE"
	case wire.CoordinatorNotAvailable:
		return "The coordinator is not available."
	case wire.InvalidRequest:
		return "The request is invalid: a field has an unsupported value."
	case wire.TopicAuthorizationFailed:
		return "Topic authorization failed."
	case wire.GroupAuthorizationFailed:
		return "Group authorization failed."
	case wire.ClusterAuthorizationFailed:
		return "Cluster authorization failed."
	case wire.TransactionalIDAuthorizationFailed:
		return "Transactional Id authorization failed."
	case wire.NotController:
		return "This is not the correct controller for this cluster."
	case wire.UnknownServerError:
		return "Unexpected server error; see the broker log."
	default:
		return c.String()
	}
}
