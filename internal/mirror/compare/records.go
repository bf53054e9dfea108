package compare

import (
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/cut"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// records compares the beginnings of the logs. A link only appends, so it never fills in older records. It
// lists the topics that may lack such records, and the source's groups that have yet to read them.
func (c *comparison) records() {
	lacking := map[wire.TopicPartition]int64{}
	for _, name := range c.following {
		if !slices.Contains(c.Source.Deleted, name) {
			c.recordsOf(name, lacking)
		}
	}

	moves := c.moveSteps(lacking)
	for key, o := range c.Source.Offsets {
		if below, lacks := lacking[key.TopicPartition]; lacks && o.Offset < below {
			reason := "it has yet to read older records that only the source has, and skips them in this cluster"
			if o.Offset >= c.Source.Starts[key.TopicPartition].Here {
				reason = "it has yet to read offsets that this cluster may lack"
			}
			c.add(state.Omission{Kind: state.OmittedGroup, Name: key.Group, Effect: state.NeedsRecords, Topics: []string{key.Topic},
				Reason: reason, Steps: moves[groupTopic{key.Group, key.Topic}]})
		}
	}
}

// recordsOf lists a topic if it lacks, or may lack, older records of the source, or has stopped with
// plan.TailIsRemote. It adds the steps to copy the topic again only if deleting it here is safe (invariant
// 3). In lacking, it notes the offset below which each partition lacks records, or may.
func (c *comparison) recordsOf(name string, lacking map[wire.TopicPartition]int64) {
	t := c.State.Topics[name]
	again := CopyAgain{Link: c.Link.Link, Topic: name, Configs: c.ownOverrides(name)}
	_, awaited := c.Source.Awaited[name] // otherwise the link would not create it again
	deletable := awaited && c.Here.TopicConfigs.Known

	var missing int64
	var unknown, remoteTail, hasOlder, mayHaveGap bool
	for index := range c.Here.Topics[name].Partitions {
		tp := wire.TopicPartition{Topic: name, Partition: index}
		r, reported := c.Here.Reports[tp]
		starts, known := c.Source.Starts[tp]
		switch {
		case r.StopReason == plan.TailIsRemote:
			remoteTail = true
			again.Unshared = append(again.Unshared, Tail{Partition: index})
			deletable = deletable && known && !r.OpenTransaction // which would hide records from the step that saves them
		case !known || !r.Copying: // it may have records of its own
			deletable = false
		}

		switch {
		case !known:
			unknown = unknown || !reported || r.Start != 0 // no log begins before offset 0
		case starts.Here < starts.Source:
			// A plain copy is about to delete those records anyway.
			hasOlder = hasOlder || t.KeepsHistory() || r.Stopped
		case starts.Here > starts.Source && !c.isPurged(tp, starts.Here):
			lacking[tp] = starts.Here
			missing += starts.Here - starts.Source
		}

		if below := t.GapsBelow[index]; below > max(r.Start, starts.Source) {
			lacking[tp] = max(lacking[tp], below)
			mayHaveGap = true
		}
	}

	o := state.Omission{Kind: state.OmittedTopic, Name: name, Topics: []string{name}}
	switch {
	case missing > 0:
		o.Effect = state.LacksRecords
		o.Reason = "the source has older records, which this cluster lacks"
		again.Purpose = fmt.Sprintf("If this cluster needs the %d older offsets", missing)
		if t.WasTakenOver() { // it was writable here, so this cluster has deleted them
			o.Steps = []state.Step{keepLogsStep(name, missing)}
			again.Purpose = fmt.Sprintf("If instead this cluster needs the %d older offsets", missing)
		}
		again.Warning = "Records that were purged here on purpose then return. "
		if c.Link.FollowsCuts() { // a cut is complete only with the records that its groups have yet to read
			again.Purpose += ", or their lack keeps the whole link from getting a recovery point (see `mirror status`)"
		}
	case remoteTail:
		o.Reason = plan.TailIsRemote
		again.Purpose = "To follow the source"
	case mayHaveGap:
		o.Effect = state.LacksRecords
		o.Reason = "the source's topic was replaced, and may again have records that it had deleted before they were copied"
		again.Purpose = "To be sure of all records"
	case unknown:
		o.Unknown = true
		o.Reason = "the source may have older records, since not all log start offsets are known"
	default:
		return
	}

	if hasOlder && !o.Unknown {
		o.Reason += "; it cannot be copied again, because the source lacks older records that it has here"
	} else if deletable {
		o.Steps = append(o.Steps, again.Steps()...)
	}
	c.add(o)
}

// isPurged reports whether the records below an offset are of a repartition topic of Kafka Streams, whose
// application has processed them at the source. The copy does not need those.
func (c *comparison) isPurged(tp wire.TopicPartition, below int64) bool {
	return cut.IsPurge(tp.Topic, below, func(group string) (int64, bool) {
		o, exists := c.Source.Offsets[plan.GroupPartition{Group: group, TopicPartition: tp}]
		return o.Offset, exists
	})
}

// ownOverrides returns the overrides that a new copy of a topic would not get from the source. It leaves out what a
// link has written: set by hand, that would pass for an operator's choice, and undo the source's newer value at a failback.
func (c *comparison) ownOverrides(name string) map[string]string {
	own := maps.Clone(c.Here.TopicConfigs.Value[name])
	t := c.State.Topics[name]
	maps.DeleteFunc(own, func(key, value string) bool {
		return t.Configs[key] == value || t.Written[key] == value || t.Pins[key] == value
	})
	return own
}
