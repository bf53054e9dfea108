package record

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/wire"
)

// ErrTorn is a Splitter's error if the set ends with an incomplete entry. Kafka
// ignores such a tail in a request and truncates it from a log.
var ErrTorn = errors.New("incomplete batch at the end of the record set")

// ErrDecompressedTooLarge is wrapped by the error of a compressed entry that
// grows beyond the limit that was given.
var ErrDecompressedTooLarge = errors.New("decompressed records exceed the limit")

// Error describes an invalid set or entry. Its Code is the one that Kafka responds
// with, and errors.Is matches that code.
type Error struct {
	// Code is the error code for the client.
	Code wire.Code
	// Message is a human-readable description.
	Message string
	// Position is the byte position of the invalid entry in the set.
	Position int
	// Records are the records that were rejected, at most MaxRecordErrors.
	// Empty when the whole batch is wrong. (Produce v8 and later, KIP-467.)
	Records []RecordError

	cause error
}

// RecordError is one rejected record: its index in the batch and why.
type RecordError struct {
	Index   int32
	Message string
}

// MaxRecordErrors bounds Error.Records. Kafka lists all records. A client treats an
// unlisted record of a rejected batch as rejected because of the others.
const MaxRecordErrors = 1000

func (e *Error) Error() string { return e.Message }

// Is reports whether target is the code of e.
func (e *Error) Is(target error) bool {
	c, ok := target.(wire.Code)
	return ok && c == e.Code
}

// Unwrap returns the cause, such as ErrDecompressedTooLarge or ErrTorn.
func (e *Error) Unwrap() error { return e.cause }

// CodeOf returns the error code for err: that of an [Error], None for nil, and
// otherwise UnknownServerError.
func CodeOf(err error) wire.Code {
	var e *Error
	var c wire.Code
	switch {
	case err == nil:
		return wire.None
	case errors.As(err, &e):
		return e.Code
	case errors.As(err, &c):
		return c
	}
	return wire.UnknownServerError
}

func corrupt(format string, args ...any) *Error {
	return &Error{Code: wire.CorruptMessage, Message: fmt.Sprintf(format, args...)}
}

func invalid(format string, args ...any) *Error {
	return &Error{Code: wire.InvalidRecord, Message: fmt.Sprintf(format, args...)}
}
