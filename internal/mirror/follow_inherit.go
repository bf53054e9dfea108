package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/mirror/plan"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/command"
)

// Each cluster knows which ACLs and configs its links have written. A takeover combines what both know, so
// that a copy which has gone out of date does not come back and undo an operator's change (invariant 11).

// copiedACLsCommand takes a cluster's id, and returns the hashes of the ACLs that links have copied from it.
const copiedACLsCommand = "mirror.acls"

func (a *Agent) serveCopiedACLs(_ context.Context, cluster string) ([]uint64, error) {
	return a.state().ACLsFrom(cluster, true), nil
}

// inheritACLs gives a link the Allows that finished links from its source own, and that still exist here. In
// RevokedACLs it records the ACLs that the source has copied from here and that were removed here since, so that
// the link does not copy such an Allow back (invariant 11). It does nothing without an authorizer.
func (m *Manager) inheritACLs(ctx context.Context, link *state.LinkNode, source Source) error {
	cluster, live := source.(Cluster)
	if !live || m.o.Broker.Authorizer == nil {
		return nil
	}
	here, err := listACLs(ctx, m.o.Broker.Local)
	if err != nil {
		return fmt.Errorf("reading this cluster's ACLs: %w", err)
	}
	link.CopiedACLs = here.Allows(m.state().ACLsFrom(link.Cluster, false))
	var copiedThere []uint64
	err = command.Call(ctx, cluster.Request, copiedACLsCommand, m.o.Broker.ClusterID, &copiedThere)
	recordsNone := errors.Is(err, command.ErrUnsupported) // the source is Kafka
	if err != nil && !recordsNone && link.ACLs {
		return fmt.Errorf("asking the source which ACLs it has copied: %w", err)
	}
	link.RevokedACLs = slices.DeleteFunc(copiedThere, func(hash uint64) bool {
		_, exists := here[hash]
		return exists
	})
	return nil
}

// nextOverrides returns the topic's overrides once it follows a source with these configs, and the pins among them.
func (t takeover) nextOverrides(broker *config.Broker, source SourceConfigs) (overrides, pins map[string]string) {
	source.Values, _ = source.Translated() // the sync reports what these two leave out
	source.Values, _ = plan.UsableConfigs(broker, source.Values)
	overrides, history := plan.FollowConfigs(broker, state.TopicNode{ConfigHistory: t.history}, t.overrides, source)
	return overrides, history.Pins
}

// warnOfConfigs names the configs that a takeover is about to change, since nothing keeps their old values.
func (m *Manager) warnOfConfigs(ctx context.Context, source Source, topics map[string]takeover) (warnings []string) {
	if len(topics) == 0 {
		return nil
	}

	broker := m.o.Broker.Config.Load()
	read, err := source.Configs(ctx, slices.Sorted(maps.Keys(topics)))
	if err != nil {
		warnings = append(warnings, "the source's configs may replace those of some topics, and could not be compared: "+err.Error())
	}

	for _, name := range slices.Sorted(maps.Keys(read)) {
		t := topics[name]
		next, pins := t.nextOverrides(broker, read[name])
		before := plan.EffectiveConfigs(broker, t.overrides)
		after := plan.EffectiveConfigs(broker, next)

		// A pin is an override that only stands for a default, so one that changes no value needs no warning.
		var changes []string
		for _, key := range slices.Sorted(maps.Keys(next)) {
			_, wasSet := t.overrides[key]
			_, pinned := pins[key]
			if before[key] != after[key] {
				changes = append(changes, fmt.Sprintf("%s from %s to %s", key, cmp.Or(before[key], "the default"), after[key]))
			} else if !wasSet && !pinned {
				changes = append(changes, fmt.Sprintf("%s from the default to the override %s", key, after[key]))
			}
		}
		if len(changes) > 0 {
			warnings = append(warnings, fmt.Sprintf("to follow the source, topic %s changes %s", name, strings.Join(changes, ", ")))
		}

		unlimited := func(configs map[string]string) bool { return configs["retention.ms"] == "-1" }
		if unlimited(after) && !unlimited(before) && !unlimited(read[name].Values) {
			warnings = append(warnings, fmt.Sprintf("the cleanup policies of topic %s differ, so it gets unlimited retention here "+
				"to keep what either would; `mirror resume --follow-deletions --topics %[1]s` gives it the source's configs", name))
		}
	}
	return warnings
}
