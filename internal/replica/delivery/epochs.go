package delivery

import (
	"encoding/binary"
	"math"
	"slices"
)

// Epoch is a leader epoch and its first offset.
type Epoch struct {
	Epoch int32
	Start int64
}

// Epochs is the end of a log's leader epoch cache, oldest first. It identifies the records
// that a state refers to, since a log that loses its tail uses their offsets again.
type Epochs []Epoch

const (
	// maxEpochs bounds the changes of leader that a group may miss and still be rewound exactly.
	maxEpochs = 1000
	epochSize = 12
)

// Divergence returns the first offset at which a later log may differ from that of e.
// Neither may be empty.
func (e Epochs) Divergence(later Epochs) int64 {
	common := e[0].Epoch - 1 // a later leader may still have the epochs that this one had deleted or tiered
	for _, mine := range e {
		if slices.ContainsFunc(later, func(other Epoch) bool { return other.Epoch == mine.Epoch }) {
			common = mine.Epoch
		}
	}
	// Nothing is known about the offsets before the first epoch, which retention has usually deleted.
	return max(min(e.endOf(common), later.endOf(common)), later[0].Start)
}

func (e Epochs) endOf(epoch int32) int64 {
	if i := slices.IndexFunc(e, func(next Epoch) bool { return next.Epoch > epoch }); i >= 0 {
		return e[i].Start
	}
	return math.MaxInt64
}

// Encode returns the value of a tagged field: epoch int32 | start int64, for each.
func (e Epochs) Encode() []byte {
	b := make([]byte, 0, epochSize*len(e))
	for _, entry := range e {
		b = binary.BigEndian.AppendUint32(b, uint32(entry.Epoch))
		b = binary.BigEndian.AppendUint64(b, uint64(entry.Start))
	}
	return b
}

// DecodeEpochs reverses Encode. It returns nil for a malformed value.
func DecodeEpochs(b []byte) (e Epochs) {
	if len(b)%epochSize != 0 || len(b) > maxEpochs*epochSize {
		return nil
	}
	for field := range slices.Chunk(b, epochSize) {
		entry := Epoch{int32(binary.BigEndian.Uint32(field)), int64(binary.BigEndian.Uint64(field[4:]))}
		if entry.Epoch < 0 || entry.Start < 0 {
			return nil
		}
		e = append(e, entry)
	}
	return e
}

// logEpochs returns the newest epochs of the partition's log.
func (p *Partition) logEpochs() (e Epochs) {
	for epoch, start := range p.Replica.Log().EpochStarts() {
		e = append(e, Epoch{epoch, start})
	}
	return e[max(0, len(e)-maxEpochs):]
}
