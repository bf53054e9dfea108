package znode

import (
	"errors"
	"strconv"
)

var (
	// ErrFormat is the cause of a DecodeError for data that is not JSON, that
	// lacks a required key, or that holds a value of the wrong type.
	ErrFormat = errors.New("malformed znode data")
	// ErrVersion is the cause of a DecodeError for a "version" that Kafka 3.9
	// rejects too.
	ErrVersion = errors.New("unsupported znode version")
	// ErrPath is returned by path parsers for a path or name of another kind.
	ErrPath = errors.New("not a path of this kind")
)

// DecodeError describes why a node's data could not be decoded. Its cause is ErrFormat
// or ErrVersion. It is not retriable until the node changes.
type DecodeError struct {
	Kind   string // what was decoded, in words: "broker registration"
	Detail string // which key or position, and what is wrong with it
	Cause  error
}

// Error names the kind of node, the cause and the place.
func (e *DecodeError) Error() string {
	return e.Kind + ": " + e.Cause.Error() + ": " + e.Detail
}

// Unwrap returns the cause.
func (e *DecodeError) Unwrap() error { return e.Cause }

func badVersion(kind string, version int32) error {
	return &DecodeError{Kind: kind, Cause: ErrVersion, Detail: strconv.Itoa(int(version))}
}
