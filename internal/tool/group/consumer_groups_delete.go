package group

import (
	"cmp"
	"errors"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

func deleteGroups(c *cli.Call, admin cluster) error {
	names, err := groupNames(c, admin)
	if err != nil {
		return err
	}

	warnOfReplayGroups(c, admin, names)
	noteGroupDeletion(c, admin, names)
	if err := c.Confirm("This deletes " + cli.Named("group", names) + " and all offsets."); err != nil {
		return err
	}

	errs, err := deleteOrPreview(c.Context, c, admin, names...)
	if err != nil {
		return err
	}

	done := []string{}
	var quoted []string
	var failure error // an absent group is none
	failed := map[string]string{}
	for _, name := range names {
		err := errs[name]
		if err == nil {
			done = append(done, name)
			quoted = append(quoted, "'"+name+"'")
			continue
		}
		failed[name] = c.Cause(withNearestGroup(c, admin, name, err))
		if !errors.Is(err, kerr.GroupIDNotFound) {
			failure = err
		}
	}

	printFailures(c, "consumer group", executionException, failed)
	switch {
	case c.DryRun():
		err = printPreview(c, "group", done, failed)
	case c.JSON:
		err = c.PrintJSON(map[string]any{"deleted": done, "failed": failed})
	case len(failed) == 0:
		c.Printf("Deletion of requested consumer groups (%s) was successful.\n", strings.Join(quoted, ", "))
	case len(done) > 0:
		c.Printf("\nThese consumer groups were deleted successfully: %s\n", strings.Join(quoted, ", "))
	}

	if failure == nil || c.Script {
		return err
	}
	c.Hint(failure)
	return cli.ErrReported
}

// deletedOffset is a row of --delete-offsets.
type deletedOffset struct {
	Topic     string `json:"topic"`
	Partition string `json:"partition"`
	Status    string `json:"status"`
}

const successful = "Successful"

func offsetStatus(c *cli.Call, err error) string {
	switch {
	case err == nil:
		return successful
	case c.Script:
		return "Error: :" + cli.WithClass(err)
	}
	return "Error: " + cli.ErrorText(err)
}

func deleteOffsets(c *cli.Call, admin cluster) error {
	group := c.Args.Text("group")
	if len(c.Args.All("group")) > 1 {
		c.Warnf("--delete-offsets takes one group, and applies only to %s.", group)
	}
	set := kadm.TopicsSet{}
	results := []deletedOffset{}
	for _, spec := range c.Args.All("topic") {
		named, err := namedPartitions(c, admin, []string{spec})
		if errors.Is(err, kerr.UnknownTopicOrPartition) {
			c.Warnf("%v", err)
			results = append(results, deletedOffset{spec, "Not Provided", offsetStatus(c, err)})
		} else if err != nil {
			return err
		}
		set.Merge(named)
	}

	noteOffsetsDeletion(c, admin, group, set)
	if c.DryRun() {
		committed, err := groups.FetchCommitted(c.Context, admin.kafka, group)
		if err != nil {
			return err
		}
		return printOffsetsPreview(c, group, set, committed)
	}
	if err := c.Confirm("This deletes offsets of group " + group + "."); err != nil {
		return err
	}
	done, groupErr := groups.DeleteOffsets(c.Context, admin.kafka, group, set)
	switch {
	case groupErr == nil, c.Script && c.JSON:
	case c.Script && errors.Is(groupErr, kerr.NonEmptyGroup):
		return cli.Errorf("%s", cli.WithClass(groupErr))
	case !c.Script && errors.Is(groupErr, kerr.GroupIDNotFound):
		c.Warnf("group %q does not exist.%s", group, nearestGroup(c, admin, group))
	default:
		return groupErr
	}
	var failure error // an absent group or partition is none
	for _, t := range set.Sorted() {
		for _, p := range t.Partitions {
			err := done[t.Topic][p]
			if err != nil && !errors.Is(err, kerr.UnknownTopicOrPartition) {
				failure = cli.Wrapf(err, "The offset of %s-%d was not deleted: %s", t.Topic, p, cli.ErrorText(err))
			}
			results = append(results, deletedOffset{t.Topic, cli.Itoa(p), offsetStatus(c, cmp.Or(groupErr, err))})
		}
	}
	if err := printDeletedOffsets(c, group, results, len(set) > 0); err != nil {
		return err
	}
	return c.Fail(failure)
}

func printDeletedOffsets(c *cli.Call, group string, results []deletedOffset, hasTopic bool) error {
	switch {
	case c.JSON:
		return c.PrintJSON(map[string]any{"group": group, "offsets": results})
	case !slices.ContainsFunc(results, func(r deletedOffset) bool { return r.Status != successful }):
		c.Printf("Request succeed for deleting offsets with topic %s group %s\n", strings.Join(c.Args.All("topic"), ", "), group)
	case c.Script && !hasTopic:
		c.Printf("\nError: '%s' does not exist.\n", group)
	case c.Script:
		c.Printf("\nError: Encounter some partition level error, see the follow-up details:\n")
	}
	c.Printf("\n%-30s %-15s %-15s", "TOPIC", "PARTITION", "STATUS")
	for _, r := range results {
		c.Printf("\n%-30s %-15s %-15s", r.Topic, r.Partition, r.Status)
	}
	c.Printf("\n")
	return nil
}
