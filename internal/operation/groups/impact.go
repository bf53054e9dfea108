package groups

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Impact is what a reset or a deletion of offsets does to one group, with what it takes to undo it.
// The commands and the UI show it before they make the change.
//
// A caller gets the group's offsets from [FetchProgress] and the bounds of their topics from
// [KnownBounds], and passes both to [ResetImpact] or [DeletionImpact].
type Impact struct {
	Group      string
	IsShare    bool
	IsDeletion bool
	// Old are the offsets that are replaced or deleted, in order.
	Old []kadm.Offset
	// WithoutOffset are the affected partitions that have no offset, in order.
	WithoutOffset []wire.TopicPartition
	// Skipped and Repeated count the records in the partitions of Old, by their offsets. After a deletion
	// only one of them applies, as the group starts at the end or at the beginning, and they are Unknown
	// while a partition is unavailable.
	Skipped, Repeated int64

	// splitsTopic is set if a deletion takes only some of the offsets in a topic. Brokers do not tell
	// which partitions were added, nor which offsets are stored.
	splitsTopic bool
}

// ResetImpact returns the impact of giving a group new offsets.
func ResetImpact(before Progress, after kadm.Offsets, bounds Bounds) Impact {
	impact := Impact{Group: before.Group, IsShare: before.IsShare}
	for _, next := range after.Sorted() {
		old, exists := impact.add(before, next.Topic, next.Partition)
		if !exists {
			continue
		}

		// Records that retention has deleted are lost to the group without this reset too.
		if within, err := bounds.Clamp(next.Topic, next.Partition, old); err == nil {
			old = within.Offset
		}
		impact.Skipped += max(0, next.At-old)
		impact.Repeated += max(0, old-next.At)
	}
	return impact
}

// DeletionImpact returns the impact of deleting a group's offsets in a set. For whole topics, or for the
// whole group, [Bounds.Partitions] gives the set.
func DeletionImpact(before Progress, set kadm.TopicsSet, bounds Bounds) Impact {
	impact := Impact{Group: before.Group, IsShare: before.IsShare, IsDeletion: true}
	isCounted := true
	for _, t := range set.Sorted() {
		keepsSome := keepsOffset(before, t.Topic, set)
		for _, p := range slices.Sorted(slices.Values(t.Partitions)) {
			old, exists := impact.add(before, t.Topic, p)
			if !exists {
				continue
			}

			impact.splitsTopic = impact.splitsTopic || keepsSome

			within, err := bounds.Clamp(t.Topic, p, old)
			if err != nil {
				isCounted = false
				continue
			}
			impact.Skipped += bounds.ends[t.Topic][p].Offset - within.Offset
			impact.Repeated += within.Offset - bounds.starts[t.Topic][p].Offset
		}
	}

	if !isCounted {
		impact.Skipped = Unknown
		impact.Repeated = Unknown
	}
	return impact
}

// keepsOffset reports whether a group has an offset in a partition of a topic that is not in a set.
func keepsOffset(before Progress, topic string, set kadm.TopicsSet) bool {
	for p, o := range before.Offsets[topic] {
		if o.At >= 0 && !set.Lookup(topic, p) {
			return true
		}
	}
	return false
}

// add records an affected partition, and returns its offset if it has one.
func (i *Impact) add(before Progress, topic string, partition int32) (old int64, exists bool) {
	old, exists = before.offset(topic, partition)
	if exists {
		i.Old = append(i.Old, kadm.Offset{Topic: topic, Partition: partition, At: old})
	} else {
		i.WithoutOffset = append(i.WithoutOffset, wire.TopicPartition{Topic: topic, Partition: partition})
	}
	return old, exists
}

// Rows returns the old offsets as the lines of a file for --from-file. A file for several groups needs withGroup.
func (i Impact) Rows(withGroup bool) (rows []string) {
	for _, o := range i.Old {
		row := fmt.Sprintf("%s,%d,%d", o.Topic, o.Partition, o.At)
		if withGroup {
			row = QuoteField(i.Group) + "," + row
		}
		rows = append(rows, row)
	}
	return rows
}

// QuoteField returns a group's name as a field of CSV.
func QuoteField(name string) string {
	if !strings.ContainsAny(name, ",\"\n") {
		return name
	}
	return `"` + strings.ReplaceAll(name, `"`, `""`) + `"`
}

// Scopes returns WithoutOffset as values of --topic, such as "orders:0,2".
func (i Impact) Scopes() (scopes []string) {
	for n, tp := range i.WithoutOffset {
		if n > 0 && i.WithoutOffset[n-1].Topic == tp.Topic {
			scopes[len(scopes)-1] += fmt.Sprintf(",%d", tp.Partition)
		} else {
			scopes = append(scopes, fmt.Sprintf("%s:%d", tp.Topic, tp.Partition))
		}
	}
	return scopes
}

// RestoreCommand returns the arguments of barnabas that put back the Rows in a file. They also work
// once the group is deleted.
func (i Impact) RestoreCommand(file string) []string {
	command := "consumer-groups"
	if i.IsShare {
		command = "share-groups"
	}
	return []string{command, "reset-offsets", "--group", i.Group, "--from-file", file, "--execute"}
}

// Summary says how many records the group skips or repeats. It is "" if the group has no offset to count from.
func (i Impact) Summary() string {
	setting := "auto.offset.reset"
	if i.IsShare {
		setting = "share.auto.offset.reset"
	}
	exception := ""
	if i.splitsTopic {
		exception = " Partitions that were added after its first commit stay at offset 0 if they have no commit and are not named."
	}

	switch {
	case len(i.Old) == 0:
		return ""
	case !i.IsDeletion:
		return fmt.Sprintf("With the new offsets, group '%s' skips %s and repeats %s.", i.Group, countRecords(i.Skipped), countRecords(i.Repeated))
	case i.Skipped == Unknown:
		const format = "Without these offsets, group '%s' starts where %s says. A partition is unavailable, so it is unknown how many records it skips or repeats."
		return fmt.Sprintf(format, i.Group, setting) + exception
	}
	const format = "Without these offsets, group '%s' skips %s if its %s is latest, and repeats %s if it is earliest."
	return fmt.Sprintf(format, i.Group, countRecords(i.Skipped), setting, countRecords(i.Repeated)) + exception
}

func countRecords(n int64) string {
	if n == 1 {
		return "1 record"
	}
	return fmt.Sprintf("%d records", n)
}
