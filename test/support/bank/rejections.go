package bank

import (
	"errors"
	"slices"

	"barnabas/internal/protocol/wire"
)

// rejectionOf returns Fenced or OutOfSequence for a transactional producer's error, or else "".
func rejectionOf(err error) Kind {
	var code wire.Code
	errors.As(err, &code)
	switch code {
	case wire.ProducerFenced, wire.InvalidProducerEpoch, wire.InvalidProducerIDMapping,
		wire.InvalidTxnState, wire.TransactionAbortable:
		return Fenced
	case wire.OutOfOrderSequenceNumber, wire.UnknownProducerID:
		return OutOfSequence
	}
	return ""
}

// noteRejection ignores an error that is no rejection.
func (j *journal) noteRejection(job Job, err error) {
	kind := rejectionOf(err)
	if kind == "" {
		return
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.rejections.add(kind, job, "%v", err)
}

// Rejections returns the errors that have ended a transactional producer in any run, unless the
// application may have caused them itself. [Run.Finish] leaves them out, because the results can
// be exact in spite of them.
func (b *Bank) Rejections() Findings {
	b.journal.mu.Lock()
	defer b.journal.mu.Unlock()
	return slices.Clone(b.journal.mu.rejections)
}
