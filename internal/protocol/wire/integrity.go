package wire

import (
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// VerifyingTag is an empty tagged field on a partition of a LeaderAndIsr response. The
// replicas that a reassignment removes must stay until this one has verified its log.
const VerifyingTag = ExtensionTag + 17

// IntegrityTag is a tagged field of DescribeLogDirs. It is empty in a request, and holds an
// Integrity as JSON on each directory of the response.
const IntegrityTag = ExtensionTag + 18

// Integrity describes the damage, repairs and scrubbing of a log directory.
type Integrity struct {
	Damaged      int    `json:"damaged"`                 // replicas that await repair
	DamagedTopic string `json:"damaged_topic,omitempty"` // that of one of them
	Repairs      int64  `json:"repairs"`                 // since startup
	LostOffsets  int64  `json:"lost_offsets"`            // dropped by accept-loss since startup
	// ScrubAgeMs is the time since the last complete scrub, or -1.
	ScrubAgeMs int64 `json:"scrub_age_ms"`
}

// HasTag reports whether a tagged field is present.
func HasTag(tags *kmsg.Tags, want uint32) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == want })
	return found
}

// Encode returns the value of an IntegrityTag field.
func (i Integrity) Encode() []byte {
	value, _ := json.Marshal(i) // of integers
	return value
}

// IntegrityIn returns the Integrity among the tagged fields of a directory, or nil.
func IntegrityIn(tags *kmsg.Tags) (found *Integrity) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == IntegrityTag && json.Unmarshal(value, &found) != nil {
			found = nil
		}
	})
	return found
}
