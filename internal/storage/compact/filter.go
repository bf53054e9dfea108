package compact

import (
	"math"

	"barnabas/internal/protocol/record"
	"barnabas/internal/storage/producerstate"
)

// Filter decides which records a pass retains. It must see the batches in their order.
type Filter struct {
	Keys                   *OffsetMap
	Transactions           *Transactions
	LastBatches            map[int64]producerstate.LastBatch // by producer id
	Now, DeleteRetentionMs int64
	// Stamp is the time from which new delete horizons count. It differs from Now on a broker
	// whose clock is wrong.
	Stamp int64
	// MayExpire is asked before an expired tombstone or transaction marker is removed.
	MayExpire func(offset int64, marker bool) bool
	Builder   *record.Builder
}

// Apply returns the retained part of a batch, or nil (Kafka's Cleaner.cleanInto and
// MemoryRecords.filterTo). The result may alias b or reused buffers.
func (f *Filter) Apply(b record.Batch, legacyTombstones bool) (record.Batch, error) {
	idle := false // aborted data, or a marker whose transaction has no records left
	if b.Control() {
		idle = f.Transactions.Control(b)
	} else {
		idle = f.Transactions.Data(b)
	}

	horizon, has := b.DeleteHorizon()
	drop := idle
	if b.Control() {
		drop = idle && has && horizon <= f.Now && f.MayExpire(b.LastOffset(), true)
	}

	kept, all, tombstones, err := f.survivors(b, drop, legacyTombstones)
	if err != nil {
		return nil, err
	}

	setHorizon := b.Magic() >= 2 && !has && (tombstones || idle && b.Control())
	switch {
	case kept == 0 && b.HasProducerID() && f.lastOfProducer(b):
		return f.empty(b)
	case kept == 0:
		return nil, nil
	case all && !setHorizon:
		return b, nil
	}

	if setHorizon {
		horizon = f.Stamp + min(f.DeleteRetentionMs, math.MaxInt64-f.Stamp)
	}
	return f.rebuild(b, horizon, legacyTombstones)
}

// survivors counts the retained records.
func (f *Filter) survivors(b record.Batch, drop, legacyTombstones bool) (kept int, all, tombstones bool, err error) {
	if drop {
		return 0, false, false, nil
	}
	all = true
	err = b.Each(0, func(x *record.Record) error {
		if f.keep(b, x, legacyTombstones) {
			kept++
			tombstones = tombstones || x.Value == nil
		} else {
			all = false
		}
		return nil
	})
	return kept, all, tombstones, err
}

// keep reports whether a record is retained.
func (f *Filter) keep(b record.Batch, x *record.Record, legacyTombstones bool) bool {
	if b.Control() || x.Offset > f.Keys.Latest {
		return true
	}
	if x.Key == nil || f.Keys.Superseded(x.Key, x.Offset) {
		return false
	}
	if x.Value != nil {
		return true
	}
	if b.Magic() < 2 {
		return legacyTombstones || !f.MayExpire(x.Offset, false)
	}
	horizon, has := b.DeleteHorizon()
	return !has || f.Now < horizon || !f.MayExpire(x.Offset, false)
}

// lastOfProducer reports whether b is the last batch of an active producer, whose
// header must be retained.
func (f *Filter) lastOfProducer(b record.Batch) bool {
	at, ok := f.LastBatches[b.ProducerID()]
	if !ok {
		return false
	}
	if at.Offset >= 0 {
		return b.LastOffset() == at.Offset
	}
	return b.Control() && b.ProducerEpoch() == at.Epoch
}

func headerOf(b record.Batch) record.BatchOptions {
	o := record.BatchOptions{BaseOffset: b.BaseOffset(), LeaderEpoch: b.LeaderEpoch(), Transactional: b.Transactional(), Control: b.Control()}
	if b.HasProducerID() {
		o.Producer = &record.Producer{ID: b.ProducerID(), Epoch: b.ProducerEpoch(), Sequence: b.BaseSequence()}
	}
	return o
}

// empty builds a batch without records that preserves b's offsets and sequence.
func (f *Filter) empty(b record.Batch) (record.Batch, error) {
	f.Builder.Reset(headerOf(b))
	f.Builder.KeepLastOffset(b.LastOffset())
	out, err := f.Builder.Build()
	if err == nil {
		out.SetMaxTimestamp(b.TimestampType(), b.MaxTimestamp())
	}
	return out, err
}

// rebuild re-encodes the batch with its retained records. A v0 or v1 batch is a
// compressed message, whose offset becomes that of its last retained record.
func (f *Filter) rebuild(b record.Batch, horizon int64, legacyTombstones bool) (record.Batch, error) {
	o := headerOf(b)
	o.Codec = b.Codec()
	o.DeleteHorizon = horizon
	if b.TimestampType() == record.LogAppendTime {
		o.AppendTime = b.MaxTimestamp()
	}

	first := true
	err := b.Each(0, func(x *record.Record) error {
		if !f.keep(b, x, legacyTombstones) {
			return nil
		}
		if first && b.Magic() < 2 {
			o.BaseOffset = x.Offset
		}
		if first {
			f.Builder.Reset(o)
			first = false
		}
		f.Builder.AppendRecord(x)
		return nil
	})
	if err != nil {
		return nil, err
	}

	if b.Magic() >= 2 {
		f.Builder.KeepLastOffset(b.LastOffset())
		return f.Builder.Build()
	}

	modern, err := f.Builder.Build()
	if err != nil {
		return nil, err
	}
	return record.ConvertDown(modern, record.ConvertOptions{Magic: b.Magic()})
}
