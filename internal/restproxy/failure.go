package restproxy

import (
	"errors"
	"fmt"
	"net/http"

	"github.com/twmb/franz-go/pkg/kerr"
)

// The error codes of Confluent's proxy that say more than their status, which is their first three digits.
const (
	codeUnauthenticated = 40101
	codeForbidden       = 40301
	codeNoTopic         = 40401
	codeNoPartition     = 40402
)

// failure is why a request or one of its records was not stored.
type failure struct {
	code    int // an HTTP status, or one of the codes above
	message string
}

func fail(code int, format string, args ...any) *failure {
	return &failure{code: code, message: fmt.Sprintf(format, args...)}
}

func (f *failure) Error() string { return f.message }

func (f *failure) status() int {
	if f.code > 999 {
		return f.code / 100
	}
	return f.code
}

// ofRecord returns the failure with the record's position in its message.
func (f *failure) ofRecord(index int) *failure {
	return fail(f.code, "records[%d]: %s", index, f.message)
}

// explain gives an error its status. Senders drop their records after a 4xx, so whatever is not known
// to be permanent gets 503. That includes POLICY_VIOLATION: a standby's topic becomes writable.
func explain(err error) *failure {
	if f, ok := errors.AsType[*failure](err); ok {
		return f
	}

	code := http.StatusServiceUnavailable
	switch kafkaError, _ := errors.AsType[*kerr.Error](err); kafkaError {
	case kerr.TopicAuthorizationFailed, kerr.ClusterAuthorizationFailed:
		code = codeForbidden
	case kerr.MessageTooLarge, kerr.RecordListTooLarge:
		code = http.StatusRequestEntityTooLarge
	case kerr.InvalidRecord, kerr.InvalidTimestamp, kerr.InvalidTopicException:
		code = http.StatusUnprocessableEntity
	}
	return fail(code, "%v", err)
}
