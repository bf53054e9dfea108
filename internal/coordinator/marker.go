package coordinator

import (
	"encoding/binary"
	"errors"
	"time"

	"barnabas/internal/protocol/record"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica"
	"barnabas/internal/storage"
)

// AppendMarker writes a transaction marker to a data partition and returns the offset
// after it.
func AppendMarker(p *replica.Partition, m Marker, now time.Time) (end int64, code wire.Code) {
	info, err := p.Append(storage.AppendRequest{Records: m.Batch(now), LogAppendTime: -1, Origin: storage.Coordinator, Verified: m.verified()}, true)
	if errors.Is(err, replica.ErrReadOnly) { // the source ends the transactions of a mirrored partition
		return 0, wire.None
	}
	return info.LastOffset + 1, storage.Code(err)
}

// Batch returns the marker as a control batch.
func (m Marker) Batch(now time.Time) record.Batch {
	b := record.NewBuilder(markerOptions(m))
	key, value := markerBytes(m)
	b.Append(now.UnixMilli(), key, value)
	batch, _ := b.Build() // fails only to compress
	return batch
}

// verified returns the marker's storage.AppendRequest.Verified.
func (m Marker) verified() int64 {
	if m.Bumped {
		return storage.TransactionV2
	}
	return 0
}

func markerOptions(m Marker) record.BatchOptions {
	return record.BatchOptions{
		LeaderEpoch: record.NoLeaderEpoch, Control: true, Transactional: true,
		Producer: &record.Producer{ID: m.ID, Epoch: m.Epoch, Sequence: record.NoSequence},
	}
}

// markerBytes encodes an end transaction marker:
//
//	key    version int16 0 | type int16: 0 abort, 1 commit
//	value  version int16 0 | coordinator epoch int32
func markerBytes(m Marker) (key, value []byte) {
	key, value = make([]byte, 4), make([]byte, 6)
	if m.Commit {
		key[3] = 1
	}
	binary.BigEndian.PutUint32(value[2:], uint32(m.CoordinatorEpoch))
	return key, value
}

// markerOf reads what markerBytes wrote.
func markerOf(b record.Batch, r *record.Record) (Marker, bool) {
	if len(r.Key) < 4 || len(r.Value) < 6 {
		return Marker{}, false
	}
	kind := binary.BigEndian.Uint16(r.Key[2:])
	return Marker{
		Producer: Producer{b.ProducerID(), b.ProducerEpoch()}, Commit: kind == 1,
		CoordinatorEpoch: int32(binary.BigEndian.Uint32(r.Value[2:])),
	}, kind <= 1
}
