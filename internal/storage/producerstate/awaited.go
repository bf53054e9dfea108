package producerstate

import (
	"fmt"
	"slices"

	"barnabas/internal/protocol/record"
)

// An unknown producer may start at any sequence. If the verification of its first batch fails, the
// next batch in flight could therefore be appended, and the retry of the first be rejected for good.
// So a State remembers the lowest sequence that awaits verification, until it knows the producer
// (Kafka's VerificationStateEntry). That is not stored in a snapshot.

// maxAwaited bounds the remembered sequences of a log. The oldest gives way to a new one.
const maxAwaited = 1000

// awaited is the lowest sequence of an unknown producer's latest epoch.
type awaited struct {
	producer int64
	since    int64 // ms
	sequence int32
	epoch    int16
}

// Await notes that a transactional batch is about to be verified. now is in ms.
func (p *State) Await(b record.Batch, now int64) {
	next := awaited{producer: b.ProducerID(), since: now, sequence: b.BaseSequence(), epoch: b.ProducerEpoch()}
	if p.byID[next.producer] != nil || next.sequence < 0 {
		return
	}

	if i := p.findAwaited(next.producer); i >= 0 {
		old := p.awaited[i]
		if next.epoch > old.epoch || (next.epoch == old.epoch && next.sequence < old.sequence) {
			p.awaited[i] = next
		}
		return
	}

	if len(p.awaited) == maxAwaited {
		p.awaited = slices.Delete(p.awaited, 0, 1)
	}
	p.awaited = append(p.awaited, next)
}

func (p *State) findAwaited(producer int64) int {
	return slices.IndexFunc(p.awaited, func(a awaited) bool { return a.producer == producer })
}

// checkAwaited fails if a batch would overtake an earlier one of its producer.
func (p *State) checkAwaited(b record.Batch) error {
	i := p.findAwaited(b.ProducerID())
	if i < 0 {
		return nil
	}

	a := p.awaited[i]
	if b.ProducerEpoch() == a.epoch && b.BaseSequence() > a.sequence {
		return fmt.Errorf("%w: producer %d sent sequence %d before %d", ErrOutOfOrderSequence, a.producer, b.BaseSequence(), a.sequence)
	}
	return nil
}

// forgetAwaited drops the sequences that match.
func (p *State) forgetAwaited(match func(awaited) bool) {
	p.awaited = slices.DeleteFunc(p.awaited, match)
	if len(p.awaited) == 0 {
		p.awaited = nil // an idle log keeps no memory
	}
}
