package producerstate

import (
	"errors"
	"testing"

	"barnabas/internal/protocol/record"
)

func batchOf(t *testing.T, id int64, epoch int16, sequence int32) record.Batch {
	t.Helper()
	builder := record.NewBuilder(record.BatchOptions{Transactional: true, Producer: &record.Producer{ID: id, Epoch: epoch, Sequence: sequence}})
	builder.Append(1, nil, nil)
	b, err := builder.Build()
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestNoBatchOvertakesOneThatAwaitsVerification(t *testing.T) {
	const now = 1000
	await := func(p *State, epoch int16, sequence int32) { p.Await(batchOf(t, 1, epoch, sequence), now) }
	for _, c := range []struct {
		name     string
		then     func(*State) // after sequence 3 of epoch 1
		epoch    int16
		sequence int32
		want     error
	}{
		{"the retry", func(*State) {}, 1, 3, nil},
		{"a lower sequence", func(*State) {}, 1, 0, nil},
		{"a higher sequence", func(p *State) { await(p, 1, 5) }, 1, 5, ErrOutOfOrderSequence},
		{"a lower one has come since", func(p *State) { await(p, 1, 0) }, 1, 3, ErrOutOfOrderSequence},
		{"one without a sequence has come since", func(p *State) { await(p, 1, -1) }, 1, 3, nil},
		{"an older epoch has come since", func(p *State) { await(p, 0, 0) }, 1, 3, nil},
		{"a new epoch starts anywhere", func(p *State) { await(p, 2, 7) }, 2, 7, nil},
		{"and is not overtaken either", func(p *State) { await(p, 2, 7) }, 2, 8, ErrOutOfOrderSequence},
		{"the retry was appended", func(p *State) { p.Apply(batchOf(t, 1, 1, 3), Marker{}) }, 1, 4, nil},
		{"the producer has expired since", func(p *State) {
			p.Apply(batchOf(t, 1, 1, 3), Marker{})
			await(p, 1, 4)
			p.end(1, p.byID[1], 1, false)
			p.Expire(now - 1)
		}, 1, 9, nil},
		{"others have expired", func(p *State) { p.Expire(now - 1) }, 1, 5, ErrOutOfOrderSequence},
		{"the sequence has expired", func(p *State) { p.Expire(now) }, 1, 5, nil},
	} {
		p := New()
		await(p, 1, 3)
		c.then(p)
		if err := p.Check(batchOf(t, 1, c.epoch, c.sequence), Marker{}, true, 1); !errors.Is(err, c.want) {
			t.Errorf("%s: error = %v, want %v", c.name, err, c.want)
		}
	}
}

func TestOnlyTheNewestAwaitedSequencesAreKept(t *testing.T) {
	p := New()
	for id := range int64(maxAwaited + 1) {
		p.Await(batchOf(t, id, 0, 0), 1)
	}

	for id, want := range map[int64]error{0: nil, 1: ErrOutOfOrderSequence, maxAwaited: ErrOutOfOrderSequence} {
		if err := p.Check(batchOf(t, id, 0, 5), Marker{}, true, 1); !errors.Is(err, want) {
			t.Errorf("producer %d: error = %v, want %v", id, err, want)
		}
	}
}
