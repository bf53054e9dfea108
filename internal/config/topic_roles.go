package config

import "slices"

// Copy says how a mirror link copies a topic property. A backup keeps every override.
type Copy int8

// The ways to copy a property. Every topic property names one.
const (
	// CopyNever is for what each cluster decides for itself, such as throttles and tiering.
	CopyNever Copy = iota + 1
	// CopyOverride copies the property if the source's topic sets it.
	CopyOverride
	// CopyEffective also copies the source's default, since another one could delete or reject records.
	CopyEffective
)

// Cleanup is the part of log cleanup that a topic property governs, or 0 for none.
type Cleanup int8

// The parts of log cleanup.
const (
	CleanupPolicy  Cleanup = iota + 1 // chooses between the next two
	Retention                         // applies under the policy delete
	Compaction                        // applies under the policy compact
	LocalRetention                    // removes only the local copy of tiered records
)

// BoundsRecords reports whether a topic property is a time or size of which a higher value keeps more records.
func (d *Definition) BoundsRecords() bool {
	return d.Type == TypeLong && (d.Governs == Retention || d.Governs == Compaction)
}

// TopicKeys returns the sorted names of the topic properties that are wanted.
func TopicKeys(wanted func(*Definition) bool) (keys []string) {
	for _, d := range topicTable.sorted {
		if wanted(d) {
			keys = append(keys, d.Name)
		}
	}
	return keys
}

// KeysGoverning returns the sorted names of the topic properties that govern some parts of cleanup.
func KeysGoverning(parts ...Cleanup) []string {
	return TopicKeys(func(d *Definition) bool { return slices.Contains(parts, d.Governs) })
}
