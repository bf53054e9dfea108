package logfile

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"
)

// restoreTimeout bounds the retries of one batch.
const restoreTimeout = 2 * time.Minute

// restoredRecord is a record with its original offset, and the size of its key, value and headers.
type restoredRecord struct {
	kafka  *kgo.Record
	offset int64
	size   int
}

// restoreWriter appends one batch at a time, so that what is stored is always a prefix of the records.
type restoreWriter struct {
	c       *cli.Call
	props   map[string]string
	clients map[kgo.CompressionCodec]*kgo.Client

	// batchRecords begins at 1, because franz-go may split what it gets before it knows the
	// topic. It doubles until the topic rejects a batch as too large.
	batchRecords int
	foundLimit   bool

	stored  int64
	next    int64            // the original offset from which nothing is known to be stored
	unknown []restoredRecord // the batch that got no response
}

func (w *restoreWriter) write(pending []restoredRecord) error {
	for len(pending) > 0 {
		batch := pending[:min(len(pending), w.batchRecords)]
		err := w.send(batch, kgo.SnappyCompression())
		if errors.Is(err, kerr.MessageTooLarge) {
			if len(batch) > 1 {
				w.batchRecords = len(batch) / 2
				w.foundLimit = true
				continue
			}
			err = w.sendCompressed(batch[0])
			w.foundLimit = false // this record was the cause, and not their number
		}
		if err != nil {
			return err
		}
		if len(batch) == w.batchRecords && !w.foundLimit {
			w.batchRecords *= 2
		}
		w.stored += int64(len(batch))
		w.next = batch[len(batch)-1].offset + 1
		pending = pending[len(batch):]
	}
	return nil
}

// sendCompressed is for a record that may have fitted only with its producer's compression.
func (w *restoreWriter) sendCompressed(r restoredRecord) error {
	for _, codec := range records.StrongCodecs() {
		if err := w.send([]restoredRecord{r}, codec); !errors.Is(err, kerr.MessageTooLarge) {
			return err
		}
	}
	const format = "The record at offset %d has %d bytes. Even compressed, it is too large for max.message.bytes of topic %s."
	return cli.Errorf(format, r.offset, r.size, w.c.Args.Text("topic"))
}

func (w *restoreWriter) send(batch []restoredRecord, codec kgo.CompressionCodec) error {
	if err := w.c.Context.Err(); err != nil {
		return err
	}
	k, err := w.client(codec)
	if err != nil {
		return err
	}
	draining, release := w.c.Draining(w.c.Context, func() int64 { return 0 })
	defer release()
	// Not kgo.RecordDeliveryTimeout, which counts from the record's timestamp.
	ctx, cancel := context.WithTimeout(draining, restoreTimeout)
	defer cancel()
	results := make(chan error, len(batch))
	for _, r := range batch {
		k.Produce(context.Background(), r.kafka, func(_ *kgo.Record, err error) { results <- err })
	}
	err = k.Flush(ctx)
	for i := 0; i < len(batch) && err == nil; i++ {
		err = <-results
	}
	if err != nil && !records.IsRejection(err, w.stored) {
		w.unknown = batch
	}
	return err
}

func (w *restoreWriter) client(codec kgo.CompressionCodec) (*kgo.Client, error) {
	if k := w.clients[codec]; k != nil {
		return k, nil
	}
	k, err := w.c.Connect(w.c.Args.Text("bootstrap-server"), w.props,
		kgo.DefaultProduceTopic(w.c.Args.Text("topic")), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ManualFlushing(), kgo.ProducerBatchMaxBytes(64<<20), kgo.ProducerBatchCompression(codec))
	if err == nil {
		w.clients[codec] = k
	}
	return k, err
}

// reportStop says how far a run got that did not finish.
func (w *restoreWriter) reportStop() {
	w.c.Notef("Stopped after restoring %s. Resume with --from-offset %d", cli.Counted(int(w.stored), "record"), w.next)
	if n := len(w.unknown); n > 0 {
		const format = "It is unknown whether the batch of original offsets %d-%d is stored. If the partition has it, resume from %d instead."
		w.c.Notef(format, w.unknown[0].offset, w.unknown[n-1].offset, w.unknown[n-1].offset+1)
	}
}

func (w *restoreWriter) close() {
	for _, k := range w.clients {
		k.Close()
	}
}
