package validation

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/test/support/testseed"
)

// TestNoValidRecordFailsForGoodOrIsStoredTwice has idempotent producers send several batches at once. The broker
// pauses within and between batches, others hold the slow gate, the registry fails, and responses are lost.
func TestNoValidRecordFailsForGoodOrIsStoredTwice(t *testing.T) {
	seed := testseed.New(t)
	for round := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			b := newTroubledBroker(t, rand.New(rand.NewPCG(seed, round)))
			var producers, others sync.WaitGroup
			for id := range int64(3) {
				rng := rand.New(rand.NewPCG(seed, 100*round+uint64(id)+10))
				producers.Go(func() { runProducer(t, b, id, rng) })
			}

			done := make(chan struct{})
			others.Go(func() { b.holdSlowGate(done) })
			producers.Wait()
			close(done)
			others.Wait()
		})
	}
}

// troubledBroker is a Validator in front of a log's check of sequences.
type troubledBroker struct {
	validator *Validator
	mu        struct {
		sync.Mutex
		rng    *rand.Rand
		next   map[[2]int64]int32 // sequence, by producer and epoch
		stored map[string]int     // how often, by key
	}
}

func newTroubledBroker(t *testing.T, rng *rand.Rand) *troubledBroker {
	b := new(troubledBroker)
	b.mu.rng, b.mu.next, b.mu.stored = rng, map[[2]int64]int32{}, map[string]int{}

	r := newRegistry(t)
	r.onView = b.pause // each turn begins with a lookup
	r.confirm = func(time.Time) error {
		if b.draw(2) == 0 {
			return errors.New("offline")
		}
		return nil
	}
	b.validator = New(r, nil)
	b.validator.slow = newSlowGate(1)
	return b
}

func (b *troubledBroker) draw(n int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.mu.rng.IntN(n)
}

// pause lets time pass, on both sides of each limit.
func (b *troubledBroker) pause() {
	lengths := []time.Duration{0, 0, 2 * turnLength, 2500 * time.Millisecond, slowWait + time.Second, 2 * deferralMemory}
	<-time.After(lengths[b.draw(len(lengths))])
}

func (b *troubledBroker) holdSlowGate(done <-chan struct{}) {
	for {
		select {
		case <-done:
			return
		case <-time.After(time.Duration(1+b.draw(100)) * time.Second):
			_ = b.validator.slow.do("other", time.Now().Add(time.Hour), func() error { b.pause(); return nil })
		}
	}
}

func sessionOf(batch record.Batch) [2]int64 {
	return [2]int64{batch.ProducerID(), int64(batch.ProducerEpoch())}
}

func (b *troubledBroker) isStored(batch record.Batch) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return batch.BaseSequence() < b.mu.next[sessionOf(batch)]
}

func (b *troubledBroker) isNext(batch record.Batch) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return batch.BaseSequence() == b.mu.next[sessionOf(batch)]
}

func (b *troubledBroker) produce(batch record.Batch) *record.Error {
	b.pause()
	if _, _, e := b.validator.Check(partitionOf("json"), values(config.LevelJSON), batch, time.Now(), b.isStored, b.isNext); e != nil {
		return e
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	switch next := b.mu.next[sessionOf(batch)]; {
	case batch.BaseSequence() < next:
		return nil
	case batch.BaseSequence() > next:
		return &record.Error{Code: wire.OutOfOrderSequenceNumber}
	}

	b.mu.next[sessionOf(batch)] += batch.Count()
	_ = batch.Each(0, func(r *record.Record) error { b.mu.stored[string(r.Key)]++; return nil })
	return nil
}

type generatedRecord struct {
	key, value string
	isValid    bool
}

func newRecords(producer int64, rng *rand.Rand) (batches [][]generatedRecord) {
	for i := range 12 {
		var batch []generatedRecord
		for j := range 1 + rng.IntN(8) {
			r := generatedRecord{key: fmt.Sprint(producer, "/", i, "/", j), value: `{"id":1}`, isValid: rng.IntN(25) > 0}
			if !r.isValid {
				r.value = `{"id":"1"}`
			}
			if rng.IntN(6) == 0 {
				r.value += strings.Repeat(" ", 70_000) // which needs the slow gate
			}
			batch = append(batch, r)
		}
		batches = append(batches, batch)
	}
	return batches
}

// runProducer drops the records that a rejection names, and sends the others again in a new epoch.
func runProducer(t *testing.T, b *troubledBroker, id int64, rng *rand.Rand) {
	const maxInFlight, maxAttempts = 5, 2000

	pending := newRecords(id, rng)
	all := slices.Concat(pending...)
	state := record.Producer{ID: id}
	for attempt := 0; len(pending) > 0; attempt++ {
		if attempt == maxAttempts {
			t.Errorf("record %s has no verdict after %d attempts", pending[0][0].key, attempt)
			return
		}

		results := sendTogether(t, b, state, pending[:min(len(pending), maxInFlight)])
		if rng.IntN(5) == 0 {
			continue // the responses are lost
		}
		for len(results) > 0 && results[0] == nil {
			state.Sequence += int32(len(pending[0]))
			pending, results = pending[1:], results[1:]
		}
		if len(results) == 0 {
			continue
		}

		if results[0].Code == wire.InvalidRecord {
			pending[0] = withoutNamed(t, pending[0], results[0])
			pending = slices.DeleteFunc(pending, func(batch []generatedRecord) bool { return len(batch) == 0 })
			state = record.Producer{ID: id, Epoch: state.Epoch + 1}
			continue
		}
		for i, e := range results {
			if codeOf(e) != wire.NotEnoughReplicas {
				t.Errorf("the batch of record %s gets %v, want NOT_ENOUGH_REPLICAS", pending[i][0].key, codeOf(e))
				return
			}
		}
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	for _, r := range all {
		if got := b.mu.stored[r.key]; got > 1 || (got == 1) != r.isValid {
			t.Errorf("record %s is stored %d times, want once if it is valid (%t) and otherwise never", r.key, got, r.isValid)
		}
	}
}

func sendTogether(t *testing.T, b *troubledBroker, state record.Producer, batches [][]generatedRecord) (results []*record.Error) {
	for _, records := range batches {
		builder := record.NewBuilder(record.BatchOptions{Producer: &state})
		for _, r := range records {
			builder.Append(1, []byte(r.key), []byte(r.value))
		}
		batch, err := builder.Build()
		if err != nil {
			t.Errorf("building a batch: %v", err)
		}

		results = append(results, b.produce(batch))
		state.Sequence += int32(len(records))
	}
	return results
}

func withoutNamed(t *testing.T, records []generatedRecord, e *record.Error) []generatedRecord {
	for _, named := range slices.Backward(e.Records) {
		if r := records[named.Index]; r.isValid {
			t.Errorf("the valid record %s is rejected: %s", r.key, named.Message)
		}
		records = slices.Delete(records, int(named.Index), int(named.Index)+1)
	}
	return records
}

func TestARetryResumesUnlessTheRulesHaveChanged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t)
		v := New(r, nil)
		large := `"` + strings.Repeat("a", 70_000) + `"`
		batch := batchOf(t, record.None, nil, large, large, large)
		attempt := func(rules *config.SchemaRules) wire.Code {
			_, _, e := v.Check(partitionOf("json"), rules, batch, time.Now(), isNew, isNew)
			return codeOf(e)
		}

		// Each attempt has time for one record.
		r.onView = func() { <-time.After(slowWait) }
		first, second := values(config.LevelJSON), values(config.LevelJSON)
		second.Key = config.TopicName
		r.put(t, "json-key", 7, "JSON", `{}`, false)

		got := []wire.Code{attempt(first), attempt(first), attempt(second), attempt(second), attempt(second)}
		if want := append(slices.Repeat([]wire.Code{wire.NotEnoughReplicas}, 4), wire.None); !slices.Equal(got, want) {
			t.Errorf("the attempts get %v, want %v", got, want)
		}
	})
}

func TestADeferredBatchThatNeverComesBackIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newRegistry(t)
		r.confirm = func(time.Time) error { return errors.New("offline") }
		v := New(r, nil)
		send := func(sequence int32, schemaID int) wire.Code {
			builder := record.NewBuilder(record.BatchOptions{Producer: &record.Producer{ID: 1, Sequence: sequence}})
			builder.Append(1, nil, []byte(framed(schemaID, "")))
			batch, _ := builder.Build() // it fails only for an unknown codec
			_, _, e := v.Check(partitionOf("avro"), values(config.LevelID), batch, time.Now(), isNew, isNew)
			return codeOf(e)
		}

		const lastSequence = 1<<31 - 1
		send(lastSequence, 9)
		began := time.Now()
		for send(0, 1) != wire.None && time.Since(began) < time.Hour {
			<-time.After(time.Second)
		}
		if got, want := time.Since(began), deferralMemory+time.Second; got != want {
			t.Errorf("the next batch passes after %v, want %v", got, want)
		}
	})
}
