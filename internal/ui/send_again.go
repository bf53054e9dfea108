package ui

import (
	"errors"
	"fmt"
	"net/http"

	"barnabas/internal/operation"
	"barnabas/internal/operation/records"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// maxCopyBytes is just below the largest request that the client writes.
const maxCopyBytes = 99 << 20

// storedRecord names a record that the browser has shown.
type storedRecord struct {
	topicTarget
	Partition, Offset *int64
	// Time tells it from another record at that offset, after a truncation or in a recreated
	// topic. It is a float because the browser rounds a timestamp that is no date.
	Time *float64
}

// sendAgain appends a copy of a record to its partition. The server reads the record itself, since
// the browser has only its beginning, or its decoded text.
func sendAgain(r *request, in storedRecord) (outcome string, err error) {
	t, err := r.writableTopic(in.topicTarget)
	switch {
	case err != nil:
		return "", err
	case in.Partition == nil || in.Offset == nil || *in.Offset < 0 || in.Time == nil:
		return "", invalid("Name a partition, an offset and the record's time.")
	case *in.Partition < 0 || *in.Partition >= int64(len(t.Partitions)):
		return "", invalid("%s has partitions 0 to %d.", in.Name, len(t.Partitions)-1)
	}

	// Like a download, it holds a whole record outside the fetch (invariant 4).
	err = r.server.downloads.Do(r.ctx, func() error {
		stored, err := r.readCommitted(in, t.Partitions[*in.Partition])
		if err != nil {
			return unsent(err)
		}
		offset, err := r.sendCopy(stored)
		outcome = fmt.Sprintf("Sent again to partition %d at offset %d.", stored.Partition, offset)
		return err
	})
	return outcome, err
}

// readCommitted returns a record that read_committed consumers get. Its copy is in no transaction, so
// they would also get the copy of an aborted one.
func (r *request) readCommitted(in storedRecord, p partitionMetadata) (stored records.Record, err error) {
	err = r.visitRecordAt(in.Name, p, *in.Offset, func(found records.Record) { stored = found.Clone() })
	switch {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return stored, operation.WithMessage(err, "The UI's principal lacks Read on this topic.")
	case err != nil:
		return stored, err
	case float64(stored.Timestamp.UnixMilli()) != *in.Time:
		return stored, &problem{http.StatusConflict, "Another record is at this offset now.", "Reload the page."}
	case stored.Transaction == records.Aborted:
		return stored, invalid("The record's transaction was aborted. Only a committed record can be sent again.")
	case stored.Transaction != records.NoTransaction && stored.Transaction != records.Committed:
		return stored, invalid("The record's transaction is not known to have committed. Only a committed record can be sent again.")
	}
	return stored, nil
}

// sendCopy produces a record's key, value and headers with a new timestamp, and returns the copy's offset.
func (r *request) sendCopy(stored records.Record) (offset int64, err error) {
	// The original may fit its topic only because it was compressed.
	for _, codec := range append([]kgo.CompressionCodec{kgo.NoCompression()}, records.StrongCodecs()...) {
		copied := &kgo.Record{Topic: stored.Topic, Partition: stored.Partition, Key: stored.Key, Value: stored.Value, Headers: stored.Headers}
		err = r.send(copied, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(maxCopyBytes),
			kgo.ProducerBatchCompression(codec))
		if offset = copied.Offset; !errors.Is(err, kerr.MessageTooLarge) && !errors.Is(err, kerr.RecordListTooLarge) {
			break
		}
	}
	return offset, err
}
