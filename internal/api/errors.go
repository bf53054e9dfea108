package api

import (
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service"
)

// Error is a rejection: an error code and the message for the response.
type Error = service.Error

func reject(code wire.Code, message string) *Error { return service.Reject(code, message) }

// toError converts a handler's error into the one for the client; nil stays nil.
func (b *Broker) toError(what string, err error) *Error { return service.ToError(b.Log, what, err) }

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
