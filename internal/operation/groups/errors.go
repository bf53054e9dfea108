package groups

import (
	"errors"
	"fmt"

	"barnabas/internal/operation"

	"github.com/twmb/franz-go/pkg/kadm"
)

var (
	// ErrUnavailable marks an offset that could not be looked up.
	ErrUnavailable = errors.New("an offset is unavailable")
	// ErrNoCommit marks a shift of a partition that has no committed offset.
	ErrNoCommit = errors.New("there is no committed offset")

	errOmitted = errors.New("the coordinator's response omits it")
)

// describedError has a message for users, which may be that of Kafka's tools.
type describedError struct {
	message string
	cause   error
}

func errorf(cause error, format string, args ...any) error {
	return &describedError{fmt.Sprintf(format, args...), cause}
}

func (e *describedError) Error() string { return e.message }

// Unwrap offers a broker's code with this message, so that callers show it in place of the code's own.
func (e *describedError) Unwrap() []error {
	return []error{operation.WithMessage(e.cause, e.message), e.cause}
}

// causeText returns an error's text without the name of its code.
func causeText(err error) string { return operation.WithMessage(err, "").Error() }

func unknownOffset(group, topic string, partition int32, err error) error {
	const format = "The offset of group '%s' for %s-%d is unavailable: %s"
	return errorf(errors.Join(err, ErrUnavailable), format, group, topic, partition, causeText(err))
}

// isPartial reports whether err is of some brokers only.
func isPartial(err error) bool {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	return ok && !shards.AllFailed
}
