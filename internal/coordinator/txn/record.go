package txn

import (
	"errors"
	"fmt"

	"barnabas/internal/protocol/wire"
)

// A key is an int16 version, 0, and the transactional id. A value of version 0:
//
//	producer id int64 | epoch int16 | timeout ms int32 | state int8 |
//	partitions []{topic string | []int32}? | last update int64 | start int64
//
// partitions is null in state Empty; times are ms since 1970, start is -1
// without a transaction. Version 1 is the same, flexible, with the tagged fields
// below. Kafka 2.8 cannot read it, so it is written only where transactions v2 need a
// tag.
const (
	previousProducerTag = 0 // int64
	nextProducerTag     = 1 // int64
	clientVersionTag    = 2 // int16

	// lastEpochTag, an int16, is our own: Kafka 4.4 has no such field (KAFKA-20357), and skips unknown tags.
	lastEpochTag = 0x626e
)

// State is the state of a transactional id, numbered as in the log.
type State int8

// The states (kafka.coordinator.transaction.TransactionState). Dead and
// PrepareEpochFence are never written.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
	dead
	prepareEpochFence
)

var stateNames = [...]string{"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence"}

// String returns Kafka's name of the state.
func (s State) String() string {
	if s < 0 || int(s) >= len(stateNames) {
		return fmt.Sprintf("State(%d)", int8(s))
	}
	return stateNames[s]
}

// errForeign says that a record is not one of a transaction coordinator.
var errForeign = errors.New("not a record of a transaction coordinator")

// stored is what a record holds.
type stored struct {
	producer      int64
	epoch         int16
	timeout       int32 // ms
	state         State
	partitions    []wire.TopicPartition // in order
	update, start int64
	// bumped means that ending the transaction bumped the epoch (transactions v2).
	bumped bool
	// rotated means that this exhausted the epochs. other is then the next producer id
	// while the markers are written, and the previous one afterwards.
	rotated bool
	other   int64
	// renewed means, in state Empty, that the InitProducerId named the epoch that it replaced.
	renewed     bool
	renewedFrom int16
}

// retryEpoch returns the earlier epoch that an InitProducerId may still name, or noEpoch.
func (s *stored) retryEpoch() int16 {
	switch {
	case s.state == Empty && s.renewed:
		return s.renewedFrom
	case s.state == Empty || !s.bumped:
		return noEpoch
	case s.rotated && s.epoch == 0:
		return lastUsableEpoch
	}
	return s.epoch - 1
}

// decided reports whether the transaction's markers are being written.
func (s *stored) decided() bool { return s.state == PrepareCommit || s.state == PrepareAbort }

func keyOf(id string) []byte {
	w := wire.Writer{B: make([]byte, 0, 4+len(id))}
	w.Int16(0)
	w.String(false, id)
	return w.B
}

func decodeKey(b []byte) (string, error) {
	r := wire.NewReader(b)
	v := r.Int16()
	id := r.String(false)
	if r.Err() != nil || v != 0 {
		return "", fmt.Errorf("%w: a key of version %d, %d bytes", errForeign, v, len(b))
	}
	return string(id), nil
}

func valueOf(s *stored) []byte {
	var w wire.Writer
	flexible := s.tagCount() > 0
	if flexible {
		w.Int16(1)
	} else {
		w.Int16(0)
	}
	w.Int64(s.producer)
	w.Int16(s.epoch)
	w.Int32(s.timeout)
	w.Int8(int8(s.state))
	if s.state == Empty {
		w.Length(flexible, -1)
	} else {
		appendPartitions(&w, flexible, s.partitions)
	}
	w.Int64(s.update)
	w.Int64(s.start)
	if flexible {
		appendTags(&w, s)
	}
	return w.B
}

func appendPartitions(w *wire.Writer, flexible bool, partitions []wire.TopicPartition) {
	topics := 0
	for i, p := range partitions {
		if i == 0 || partitions[i-1].Topic != p.Topic {
			topics++
		}
	}
	w.Length(flexible, topics)
	for i := 0; i < len(partitions); {
		n := i
		for n < len(partitions) && partitions[n].Topic == partitions[i].Topic {
			n++
		}
		w.String(flexible, partitions[i].Topic)
		w.Length(flexible, n-i)
		for ; i < n; i++ {
			w.Int32(partitions[i].Partition)
		}
		w.Tags(flexible)
	}
}

func (s *stored) tagCount() (n uint32) {
	for _, present := range [...]bool{s.rotated, s.bumped, s.state == Empty && s.renewed} {
		if present {
			n++
		}
	}
	return n
}

func appendTags(w *wire.Writer, s *stored) {
	w.Uvarint(s.tagCount())
	if s.rotated {
		if s.decided() {
			w.Uvarint(nextProducerTag)
		} else {
			w.Uvarint(previousProducerTag)
		}
		w.Uvarint(8)
		w.Int64(s.other)
	}
	if s.bumped {
		w.Uvarint(clientVersionTag)
		w.Uvarint(2)
		w.Int16(2)
	}
	if s.state == Empty && s.renewed {
		w.Uvarint(lastEpochTag)
		w.Uvarint(2)
		w.Int16(s.renewedFrom)
	}
}

func (s *stored) readTags(r *wire.Reader) {
	r.EachTag(func(tag uint32, data []byte) {
		value := wire.NewReader(data)
		switch {
		case s.state == Ongoing: // Kafka 4 keeps the tags of the previous transaction
		case tag == nextProducerTag && s.decided(), tag == previousProducerTag && !s.decided():
			if id := value.Int64(); id >= 0 && id != s.producer && value.Err() == nil {
				s.rotated, s.other = true, id
			}
		case tag == clientVersionTag:
			s.bumped = value.Int16() >= 2
		case tag == lastEpochTag && len(data) == 2:
			s.renewedFrom = value.Int16()
			s.renewed = s.renewedFrom >= 0
		}
	})
}

func decodeValue(b []byte) (s stored, err error) {
	r := wire.NewReader(b)
	v := r.Int16()
	if v < 0 || v > 1 {
		return s, fmt.Errorf("%w: value version %d", errForeign, v)
	}
	flexible := v == 1
	s.producer, s.epoch, s.timeout, s.state = r.Int64(), r.Int16(), r.Int32(), State(r.Int8())
	for n := r.NullableArray(flexible, 6-4*int(v)); n > 0 && r.Err() == nil; n-- {
		topic := string(r.String(flexible))
		for n := r.Array(flexible, 4); n > 0 && r.Err() == nil; n-- {
			s.partitions = append(s.partitions, wire.TopicPartition{Topic: topic, Partition: r.Int32()})
		}
		r.Tags(flexible)
	}
	s.update, s.start = r.Int64(), r.Int64()
	if flexible {
		s.readTags(&r)
	}
	switch {
	case r.Err() != nil:
		return s, fmt.Errorf("%w: truncated value", errForeign)
	case s.state < Empty || s.state > prepareEpochFence:
		return s, fmt.Errorf("%w: state %d", errForeign, s.state)
	}
	return s, nil
}
