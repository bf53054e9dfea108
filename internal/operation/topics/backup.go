package topics

import (
	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Backup says whether a deletion waits for the cluster's backup, if there is one.
type Backup struct{ Skip bool }

// mark adds the choice to the tagged fields of a request.
func (b Backup) mark(tags *kmsg.Tags) {
	if b.Skip {
		tags.Set(wire.WithoutBackupTag, nil)
	}
}

// NotBackedUpError means that the brokers have kept records, because their backup may lack them.
type NotBackedUpError struct {
	Topic, Cause string
	code         int16
}

func (e *NotBackedUpError) Error() string {
	return "The records of " + e.Topic + " were not deleted, because the backup may lack the newest ones: " + e.Cause + "."
}

// Unwrap returns the response's code with the text that callers print for it. The code depends on the API and on the
// broker's release, and has other causes too, so callers look for a NotBackedUpError first.
func (e *NotBackedUpError) Unwrap() error {
	return operation.ResponseError(e.code, new(e.Error()))
}

// notBackedUp returns the NotBackedUpError in the tagged fields of a result, or nil.
func notBackedUp(topic string, code int16, tags *kmsg.Tags) (err error) {
	tags.Each(func(tag uint32, cause []byte) {
		if tag == wire.NotBackedUpTag {
			err = &NotBackedUpError{Topic: topic, Cause: string(cause), code: code}
		}
	})
	return err
}
