package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// shareTimeout bounds one step of share-groups by --timeout.
func shareTimeout(c *cli.Call) (context.Context, context.CancelFunc) {
	return context.WithTimeout(c.Context, shareStepTime(c))
}

func shareStepTime(c *cli.Call) time.Duration {
	millis, _ := cli.Atoi(c.Args.Text("timeout")) // the command has checked it
	return time.Duration(millis) * time.Millisecond
}

// deleteShareGroups checks the type of each group first: DeleteGroups takes any.
func deleteShareGroups(c *cli.Call, admin cluster, names []string) error {
	shares, incomplete := shareGroupsIn(c, admin, nil)
	if incomplete != nil && len(listedAmong(names, shares)) < len(names) { // a dead broker does not matter if all were found
		return incomplete
	}

	noteGroupDeletion(c, admin, listedAmong(names, shares))
	if err := c.Confirm("This deletes " + cli.Named("share group", names) + " and all offsets."); err != nil {
		return err
	}

	done, failed := []string{}, map[string]string{}
	for _, name := range names {
		if _, ok := shares[name]; !ok {
			failed[name] = "Group '" + name + "' is not a share group." + nearestGroup(c, admin, name)
			continue
		}
		ctx, cancel := shareTimeout(c)
		errs, err := deleteOrPreview(ctx, c, admin, name)
		cancel()
		if err = cmp.Or(err, errs[name]); err != nil {
			failed[name] = cli.ErrorText(err)
		} else {
			done = append(done, name)
		}
	}

	var err error
	quoted := "'" + strings.Join(done, "', '") + "'"
	printFailures(c, "share group", "", failed)
	switch {
	case c.DryRun():
		err = printPreview(c, "share group", done, failed)
	case c.JSON:
		err = c.PrintJSON(map[string]any{"deleted": done, "failed": failed})
	case len(failed) == 0:
		fmt.Fprintf(c.Out, "Deletion of requested share groups (%s) was successful.\n", quoted)
	case len(done) > 0:
		fmt.Fprintf(c.Out, "\nThese share groups were deleted successfully: %s\n", quoted)
	}

	if len(failed) > 0 {
		return cli.ErrReported
	}
	return err
}

func previewShareOffsets(c *cli.Call, admin cluster, group string, topics []string) error {
	g, err := describeShareGroup(c, admin, group)
	if err = cmp.Or(err, g.Unavailable); err != nil {
		return withNearestGroup(c, admin, group, err)
	}
	set := g.StartOffsets().Partitions()
	maps.DeleteFunc(set, func(topic string, _ map[int32]struct{}) bool { return !slices.Contains(topics, topic) })
	return printOffsetsPreview(c, group, set, g.StartOffsets())
}

func deleteShareOffsets(c *cli.Call, admin cluster, group string) error {
	topics := c.Args.All("topic")
	noteTopicsDeletion(c, admin, group, topics)
	if c.DryRun() {
		return previewShareOffsets(c, admin, group, topics)
	}
	if err := c.Confirm("This deletes the offsets that share group " + group + " has of " + cli.Named("topic", topics) + "."); err != nil {
		return err
	}

	ctx, cancel := shareTimeout(c)
	defer cancel()
	results, err := groups.DeleteShareOffsets(ctx, admin.kafka, group, topics)
	if err != nil {
		return err
	}

	statuses, rows := map[string]string{}, [][]string{{"TOPIC", "STATUS"}}
	for _, topic := range topics {
		statuses[topic] = "Successful"
		if failure := results[topic]; failure != nil {
			statuses[topic], err = "Error: "+cli.ErrorText(failure), cli.ErrReported
			c.Notef("The offsets of topic %s were not deleted: %s", topic, cli.ErrorText(failure))
		}
		rows = append(rows, []string{topic, statuses[topic]})
	}

	if c.JSON {
		return cmp.Or(c.PrintJSON(map[string]any{"topics": statuses}), err)
	}
	fmt.Fprintln(c.Out)
	c.PrintColumns(15, rows)
	return err
}

// resetShareOffsets plans all groups before it changes any.
func resetShareOffsets(c *cli.Call, admin cluster, names []string) (err error) {
	var rows []resetRow
	if c.Args.Has("from-file") {
		if rows, err = readFromFile(c); err != nil {
			return err
		}
		if err := checkResetGroups(c, rows, names); err != nil {
			return err
		}
	}
	var resets []reset
	for _, name := range names {
		list, err := planShareReset(c, admin, name, rows)
		if err != nil {
			return err
		}
		resets = append(resets, list...)
	}

	if err := confirmReset(c, admin, resets, true); err != nil {
		return err
	}
	if !c.Args.Has("execute") {
		notePreview(c)
	} else if err := executeShareReset(c, admin, resets); err != nil {
		return err
	}
	return printResets(c, resets, len(names) > 1)
}

func executeShareReset(c *cli.Call, admin cluster, resets []reset) error {
	return commitEach(c, admin, resets, func(group string, offsets kadm.Offsets) error {
		ctx, cancel := shareTimeout(c)
		defer cancel()
		return groups.CommitShare(ctx, admin.kafka, group, offsets)
	})
}

func planShareReset(c *cli.Call, admin cluster, name string, rows []resetRow) ([]reset, error) {
	g, err := describeShareGroup(c, admin, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = checkNewGroup(c, admin, name)
	}
	switch {
	case err != nil:
		return nil, err
	case len(g.Members) > 0:
		return nil, cli.Wrapf(kerr.NonEmptyGroup, "%v", activeGroupError(name, g.State))
	case c.Args.Has("from-file"):
		return resetsFromFile(c, admin, name, rows)
	case g.Unavailable != nil && (!c.Args.Has("topic") || c.Args.Count("to-current", "shift-by") > 0):
		return nil, g.Unavailable
	}
	return planScenario(c, admin, name, g.StartOffsets())
}
