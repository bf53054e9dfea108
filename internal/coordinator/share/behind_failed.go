package share

import (
	"encoding/binary"
	"slices"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/replica/delivery"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// BehindFailed counts the finished records of a partition in which a failed one waits for its dead letter. That one
// holds the start offset back. A backup or a link copies only the start offset, so their copy delivers these again.
type BehindFailed struct {
	Finished int32
	// NoTopic means that the group has no dead-letter topic, so that only an operator can end the wait.
	NoTopic bool
}

func (s *stored) hasLetters() bool {
	return slices.ContainsFunc(s.Ranges, func(r delivery.Range) bool { return r.State == delivery.Archiving })
}

// behindFailed leaves NoTopic to the group's coordinator, which has its configs.
func (s *stored) behindFailed() BehindFailed {
	if !s.hasLetters() {
		return BehindFailed{}
	}
	return BehindFailed{Finished: s.Complete}
}

// AddTo sets wire.FinishedTag, unless no record is counted.
func (b BehindFailed) AddTo(tags *kmsg.Tags) {
	if b.Finished <= 0 {
		return
	}

	var noTopic byte
	if b.NoTopic {
		noTopic = 1
	}
	tags.Set(wire.FinishedTag, append(binary.BigEndian.AppendUint32(nil, uint32(b.Finished)), noTopic))
}

// BehindFailedIn reads wire.FinishedTag. Kafka and releases before 0.14.0 do not send it.
func BehindFailedIn(tags *kmsg.Tags) (b BehindFailed) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == wire.FinishedTag && len(value) >= 5 {
			b = BehindFailed{Finished: int32(binary.BigEndian.Uint32(value)), NoTopic: value[4] == 1}
		}
	})
	return b
}
