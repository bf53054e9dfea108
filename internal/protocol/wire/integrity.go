package wire

import (
	"encoding/json"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// VerifyingTag is an empty tagged field on a partition of a LeaderAndIsr response. The
// replicas that a reassignment removes must stay until the first remaining one has verified its log.
const VerifyingTag = ExtensionTag + 17

// IntegrityTag is a tagged field of DescribeLogDirs. It is empty in a request, and holds an
// Integrity as JSON on each directory of the response.
const IntegrityTag = ExtensionTag + 18

// Integrity describes the damage, repairs and scrubbing of a log directory.
type Integrity struct {
	Damaged       int      `json:"damaged"`                  // replicas that await repair
	DamagedTopics []string `json:"damaged_topics,omitempty"` // theirs, sorted
	Repairs       int64    `json:"repairs"`                  // since startup, without accepted losses
	LostOffsets   int64    `json:"lost_offsets"`             // dropped by accept-loss since startup
	// ScrubAgeMs is the time since the last complete scrub, or -1.
	ScrubAgeMs int64 `json:"scrub_age_ms"`
	// TierProblem is the broker's problem with tiered storage, the same on each directory.
	TierProblem string `json:"tier_problem,omitempty"`
	// StuckLetters is the broker's topics whose dead letters cannot be written, the same on each directory.
	StuckLetters []string `json:"stuck_dead_letters,omitempty"`
}

// AddDamaged counts a damaged replica of a topic.
func (i *Integrity) AddDamaged(topic string) {
	i.Damaged++
	if at, listed := slices.BinarySearch(i.DamagedTopics, topic); !listed {
		i.DamagedTopics = slices.Insert(i.DamagedTopics, at, topic)
	}
}

// HasTag reports whether a tagged field is present.
func HasTag(tags *kmsg.Tags, want uint32) (found bool) {
	tags.Each(func(tag uint32, _ []byte) { found = found || tag == want })
	return found
}

// Encode returns the value of an IntegrityTag field.
func (i Integrity) Encode() []byte {
	value, _ := json.Marshal(i) // of integers and strings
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
