package group

import (
	"context"
	"slices"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// deleteOrPreview is the only way in which a command deletes a group, so that a dry run deletes none.
func deleteOrPreview(ctx context.Context, c *cli.Call, admin cluster, names ...string) (failed map[string]error, err error) {
	if c.DryRun() {
		return groups.PreviewDelete(ctx, admin.kafka, names...)
	}
	return groups.Delete(ctx, admin.kafka, names...)
}

// listedAmong returns those of some names that a listing has.
func listedAmong(names []string, listed kadm.ListedGroups) []string {
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool {
		_, isListed := listed[name]
		return !isListed
	})
}

// warnOfReplayGroups warns of the groups that look unused, but hold the progress of a queue's replays.
func warnOfReplayGroups(c *cli.Call, admin cluster, names []string) {
	if c.Script {
		return
	}
	for _, name := range names {
		if queue := groups.ReplayedQueue(c.Context, admin.kafka, name); queue != "" {
			c.Warnf("group %s holds the progress of the replays of share group %s. Without it, the next replay sends the earlier dead letters again.",
				c.Escape(name), c.Escape(queue))
		}
	}
}

// printPreview prints the dry run of a deletion.
func printPreview(c *cli.Call, noun string, names []string, failed map[string]string) error {
	for _, name := range names {
		c.Would("delete %s %s and its offsets", noun, c.Escape(name))
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"dryRun": true, "wouldDelete": append([]string{}, names...), "failed": failed})
	}
	return nil
}

// printOffsetsPreview prints the dry run of --delete-offsets. It lists the offsets of a set that exist.
func printOffsetsPreview(c *cli.Call, group string, set kadm.TopicsSet, committed kadm.OffsetResponses) error {
	offsets := []map[string]any{}
	for _, o := range committed.Sorted() {
		if o.At >= 0 && set.Lookup(o.Topic, o.Partition) {
			c.Would("delete offset %d of group %s for %s-%d", o.At, c.Escape(group), o.Topic, o.Partition)
			offsets = append(offsets, map[string]any{"topic": o.Topic, "partition": o.Partition, "offset": o.At})
		}
	}
	if len(offsets) == 0 {
		c.Would("delete nothing, since group %s has no such offsets", c.Escape(group))
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"dryRun": true, "group": group, "wouldDelete": offsets})
	}
	return nil
}

// printFailures lists the groups that were not deleted. Kafka's scripts do so on standard output.
func printFailures(c *cli.Call, noun, prefix string, failed map[string]string) {
	if c.Script && len(failed) > 0 {
		c.Printf("\nError: Deletion of some %ss failed:\n", noun)
	}
	for _, name := range cli.SortedKeys(failed) {
		if c.Script {
			c.Printf("* Group '%s' could not be deleted due to: %s%s\n", name, prefix, failed[name])
		}
		c.Notef("Group '%s' could not be deleted: %s", name, failed[name])
	}
}
