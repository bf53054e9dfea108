package mirror

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"barnabas/internal/mirror/compare"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"
)

// checkLocalTails rejects a takeover in which a tiered topic agrees with its source only below its local
// records, since records that are only remote cannot be set aside. If it is safe to delete the topic and copy it
// again, the error lists the steps. The check also fails if a leader of a tiered topic does not respond.
func (m *Manager) checkLocalTails(ctx context.Context, link state.LinkNode, source Source, topics map[string]takeover) error {
	var tiered []namedTopic
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if local := m.o.Broker.Metadata.Topic(name); local != nil && compare.IsTiered(topics[name].overrides) {
			tiered = append(tiered, namedTopic{name, state.TopicID(local.ID)})
		}
	}

	leaders := m.bounds(ctx, tiered)
	var rejected []compare.CopyAgain
	var partitions []wire.TopicPartition
	var names []string
	for _, t := range tiered {
		again := compare.CopyAgain{Link: link.Link, Topic: t.Name, Purpose: "To follow the source"}
		all := m.partitionsOf(t.Name, state.TopicNode{ID: t.ID})
		isRemote := false
		for _, tp := range all {
			r, reported := leaders[tp]
			if !reported {
				return fmt.Errorf("%s has no leader here, or it does not respond; try again", tp)
			}
			agreed := topics[t.Name].agreed[tp.Partition]
			isRemote = isRemote || (r.HasRemote && agreed < r.Start)
			if agreed < r.End {
				again.Unshared = append(again.Unshared, compare.Tail{Partition: tp.Partition, From: max(agreed, r.Oldest)})
			}
		}

		if isRemote {
			rejected = append(rejected, again)
			partitions = append(partitions, all...)
			names = append(names, t.Name)
		}
	}
	if len(rejected) == 0 {
		return nil
	}

	// The steps would not save what is written after this, and this may be the wrong cluster.
	if err := m.checkNoWrites(ctx, tiered); err != nil {
		return err
	}

	text := fmt.Sprintf("the command changed nothing: records that the source lacks are only in tiered storage here, "+
		"where they cannot be set aside (%s). To keep such a topic as it is, leave it out of --topics", joinSome(names))
	if err := checkDeletable(ctx, source, partitions, leaders); err != nil {
		return fmt.Errorf("%s. It cannot be copied again now, because %v", text, err)
	}
	configs, err := source.Configs(ctx, names)
	if err != nil {
		return fmt.Errorf("%s. It cannot be copied again now, because the source's configs cannot be read: %v", text, err)
	}

	for i, again := range rejected {
		// Restoring the present overrides would undo a retention that was extended at the source.
		rejected[i].Configs, _ = topics[again.Topic].nextOverrides(m.o.Broker.Config.Load(), configs[again.Topic])
	}

	text += ". If the clients use the source, copy it again:"
	running := m.state().Links[link.Name].ID == link.ID
	for i, step := range compare.StepsToFollow(rejected, running) {
		// The mirror command adds the options with which it was called.
		text += fmt.Sprintf("\n  %d. %s\n       %s", i+1, step.Text, step.CommandLine(problem.Connection{}))
	}
	return errors.New(text)
}

// checkDeletable returns an error if deleting these partitions here could lose records even though their
// tails are saved first. That is so if the source lacks their oldest records, or if an open transaction would
// hide records from the consumer that saves them.
func checkDeletable(ctx context.Context, source Source, partitions []wire.TopicPartition, leaders plan.Reports) error {
	cluster, live := source.(Cluster)
	if !live {
		return errors.New("the source is no cluster")
	}
	starts, err := cluster.Starts(ctx, partitions)
	if err != nil {
		return fmt.Errorf("the source's log start offsets cannot be read: %w", err)
	}
	for _, tp := range partitions {
		r := leaders[tp]
		if r.OpenTransaction {
			return fmt.Errorf("an open transaction in %s would hide records from a consumer; try again after its timeout", tp)
		}
		if r.Oldest < starts[tp] {
			return fmt.Errorf("only this cluster has the records of %s below offset %d; "+
				"if nobody needs them, remove them with `barnabas delete-records`, and try again", tp, starts[tp])
		}
	}
	return nil
}
