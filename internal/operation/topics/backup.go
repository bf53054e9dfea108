package topics

import (
	"barnabas/internal/operation"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kerr"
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
type NotBackedUpError struct{ Topic, Cause string }

func (e *NotBackedUpError) Error() string {
	return "The records of " + e.Topic + " were not deleted, because the backup may lack the newest ones: " + e.Cause + "."
}

// Unwrap returns the response's code, which a full disk has too, with the text that callers print for it.
func (e *NotBackedUpError) Unwrap() error {
	return &operation.BrokerError{Code: kerr.KafkaStorageError, Message: e.Error()}
}

// notBackedUp returns the NotBackedUpError in the tagged fields of a result, or nil.
func notBackedUp(topic string, tags *kmsg.Tags) (err error) {
	tags.Each(func(tag uint32, cause []byte) {
		if tag == wire.NotBackedUpTag {
			err = &NotBackedUpError{Topic: topic, Cause: string(cause)}
		}
	})
	return err
}
