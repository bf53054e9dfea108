package share

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"
)

// A key is
//
//	kind int16 | group string | topic id uuid | partition int32
//
// and a value, which is flexible and begins with its version, int16 0:
//
//	0 snapshot  snapshot epoch int32 | state epoch int32 | leader epoch int32 | start int64 |
//	            create time int64 | write time int64 | ranges | tag 0: complete int32
//	1 update    snapshot epoch int32 | leader epoch int32 | start int64 | ranges |
//	            tag 0: complete int32
//	ranges      []{first int64 | last int64 | state int8 | deliveries int16}
//
// Both may have the tagged field wire.ExtensionTag, which holds delivery.Epochs.
// A snapshot's tombstone deletes the share partition.
const (
	snapshotKey = 0
	updateKey   = 1
)

var errForeign = errors.New("not a record of a share coordinator")

// stored is a share partition, or an update of one.
type stored struct {
	delivery.Stored
	snapshots int32
	created   int64 // ms
}

func encodeKey(kind int16, k delivery.Key) []byte {
	w := wire.Writer{B: make([]byte, 0, 24+len(k.Group))}
	w.Int16(kind)
	w.String(false, k.Group)
	w.UUID(k.Topic)
	w.Int32(k.Partition)
	return w.B
}

func encodeValue(kind int16, s *stored, now int64) []byte {
	w := wire.Writer{B: make([]byte, 0, 52+20*len(s.Ranges))}
	w.Int16(0)
	w.Int32(s.snapshots)
	if kind == snapshotKey {
		w.Int32(s.StateEpoch)
	}
	w.Int32(s.LeaderEpoch)
	w.Int64(s.Start)
	if kind == snapshotKey {
		w.Int64(s.created)
		w.Int64(now)
	}

	w.Length(true, len(s.Ranges))
	for _, r := range s.Ranges {
		w.Int64(r.First)
		w.Int64(r.Last)
		w.Int8(int8(r.State))
		w.Int16(r.Deliveries)
		w.Tags(true)
	}

	w.Uvarint(uint32(1 + min(1, len(s.Epochs)))) // tagged fields
	w.B = append(w.B, 0, 4)                      // field 0, of 4 bytes
	w.Int32(s.Complete)
	if epochs := s.Epochs.Encode(); len(epochs) > 0 {
		w.Uvarint(wire.ExtensionTag)
		w.Uvarint(uint32(len(epochs)))
		w.B = append(w.B, epochs...)
	}
	return w.B
}

func decodeKey(b []byte) (kind int16, k delivery.Key, err error) {
	r := wire.NewReader(b)
	kind = r.Int16()
	k = delivery.Key{Group: string(r.String(false)), Topic: r.UUID(), Partition: r.Int32()}
	if r.Err() != nil || kind != snapshotKey && kind != updateKey {
		return kind, k, fmt.Errorf("%w: a key of kind %d and %d bytes", errForeign, kind, len(b))
	}
	return kind, k, nil
}

// decodeValue ignores the count of finished records, which follows from the ranges.
func decodeValue(kind int16, b []byte) (s stored, err error) {
	r := wire.NewReader(b)
	if v := r.Int16(); v != 0 {
		return s, fmt.Errorf("%w: value version %d", errForeign, v)
	}
	if s.snapshots = r.Int32(); kind == snapshotKey {
		s.StateEpoch = r.Int32()
	}
	if s.LeaderEpoch, s.Start = r.Int32(), r.Int64(); kind == snapshotKey {
		s.created = r.Int64()
		r.Int64()
	}
	for n := r.Array(true, 20); n > 0 && r.Err() == nil; n-- {
		s.Ranges = append(s.Ranges, delivery.Range{First: r.Int64(), Last: r.Int64(), State: delivery.State(r.Int8()), Deliveries: r.Int16()})
		r.Tags(true)
	}
	r.EachTag(func(tag uint32, value []byte) {
		if tag == wire.ExtensionTag {
			s.Epochs = delivery.DecodeEpochs(value)
		}
	})
	if r.Err() != nil || !wellFormed(s.Ranges) {
		return s, fmt.Errorf("%w: malformed value", errForeign)
	}
	return s, nil
}
