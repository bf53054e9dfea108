package group

import (
	"context"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// noteImpacts prints what a change does to some groups, and unless it is only a preview, how to undo it.
// moreTopics are those that the change affects even if a group has no offset in them.
//
// It fails nothing: a group whose offsets cannot be read may be just the one that needs the change.
func noteImpacts(c *cli.Call, admin cluster, names, moreTopics []string, impactOn func(groups.Progress, groups.Bounds) groups.Impact) {
	if c.Script || len(names) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()

	all := groups.FetchProgress(ctx, admin.kafka, names...)
	topics := slices.Clone(moreTopics)
	for _, progress := range all {
		topics = append(topics, progress.Topics()...)
	}
	bounds := groups.KnownBounds(ctx, admin.kafka, topics...)

	isPreview := c.DryRun() || c.Args.Has("reset-offsets") && !c.Args.Has("execute")
	for _, name := range cli.SortedKeys(all) {
		if err := all[name].Err; err != nil {
			c.Warnf("the old offsets of group '%s' cannot be shown: %s", name, cli.ErrorText(err))
			continue
		}

		impact := impactOn(all[name], bounds)
		if !isPreview {
			noteWayBack(c, impact, len(all) > 1)
		}
		movesNothing := impact.Skipped == 0 && impact.Repeated == 0
		if summary := impact.Summary(); summary != "" && !(isPreview && movesNothing) {
			c.Notef("%s", summary)
		}
	}
}

// noteWayBack prints the old offsets, and the commands that restore them.
func noteWayBack(c *cli.Call, impact groups.Impact, severalGroups bool) {
	if len(impact.Old) > 0 {
		c.Notef("The old offsets of group '%s':\n%s", impact.Group, strings.Join(impact.Rows(severalGroups), "\n"))
		c.Notef("To go back, save those rows as FILE and run: %s", c.Suggest(impact.RestoreCommand("FILE")...))
		if impact.IsShare {
			c.Notef("That does not restore which of the later records were acknowledged.")
		}
	}

	scopes := impact.Scopes()
	if len(scopes) == 0 {
		return
	}
	none := "Group '" + impact.Group + "' had no offset in " + strings.Join(scopes, " ") + "."

	// A share group can delete only the offsets of whole topics.
	if impact.IsDeletion || impact.IsShare {
		c.Notef("%s", none)
		return
	}
	command := []string{"consumer-groups", "delete-offsets", "--group", impact.Group}
	for _, scope := range scopes {
		command = append(command, "--topic", scope)
	}
	c.Notef("%s To go back there, run: %s", none, c.Suggest(command...))
}

// confirmReset shows the impact of a reset. A reset needs --execute and prints its way back, and a script
// may have a terminal, so it asks only about a probable mistake.
func confirmReset(c *cli.Call, admin cluster, resets []reset, areShareGroups bool) error {
	byGroup := offsetsByGroup(resets)
	names := cli.SortedKeys(byGroup)
	noteImpacts(c, admin, names, nil, func(before groups.Progress, bounds groups.Bounds) groups.Impact {
		before.IsShare = areShareGroups // a group without offsets does not show its type
		return groups.ResetImpact(before, byGroup[before.Group], bounds)
	})
	if c.Script || !c.Args.Has("execute") || len(resets) == 0 {
		return nil
	}

	var topics []string
	for _, r := range resets {
		topics = append(topics, r.Topic)
	}
	slices.Sort(topics)
	topics = slices.Compact(topics)

	mayHaveForgottenTopic := takesAnyType(c) && len(topics) > 1 && c.Args.Count("topic", "all-topics", "from-file") == 0
	if !mayHaveForgottenTopic && !c.HasCautions() {
		return nil
	}
	where := cli.Counted(len(resets), "partition") + " of " + cli.Named("topic", topics)
	return c.Confirm("This moves " + cli.Named("group", names) + " in " + where + ".")
}

// noteGroupDeletion shows the impact of deleting whole groups.
func noteGroupDeletion(c *cli.Call, admin cluster, names []string) {
	noteImpacts(c, admin, names, nil, func(before groups.Progress, bounds groups.Bounds) groups.Impact {
		return groups.DeletionImpact(before, bounds.Partitions(before, before.Topics()...), bounds)
	})
}

// noteTopicsDeletion shows the impact of deleting a group's offsets in whole topics.
func noteTopicsDeletion(c *cli.Call, admin cluster, group string, topics []string) {
	noteImpacts(c, admin, []string{group}, topics, func(before groups.Progress, bounds groups.Bounds) groups.Impact {
		return groups.DeletionImpact(before, bounds.Partitions(before, topics...), bounds)
	})
}

// noteOffsetsDeletion shows the impact of deleting a group's offsets in a set.
func noteOffsetsDeletion(c *cli.Call, admin cluster, group string, set kadm.TopicsSet) {
	noteImpacts(c, admin, []string{group}, nil, func(before groups.Progress, bounds groups.Bounds) groups.Impact {
		return groups.DeletionImpact(before, set, bounds)
	})
}
