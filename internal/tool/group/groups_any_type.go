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

// identify returns the type and state of a group, or an error if it does not exist.
func identify(c *cli.Call, admin cluster, name string) (g groups.Identity, err error) {
	err = onCoordinator(c, func() error {
		g, err = groups.Identify(c.Context, admin.kafka, name)
		return err
	})
	if errors.Is(err, kerr.GroupIDNotFound) {
		return g, missingGroup(c, admin, name)
	}
	return g, err
}

func missingGroup(c *cli.Call, admin cluster, name string) error {
	advice := nearestGroup(c, admin, name)
	if advice == "" && strings.Contains(name, ",") {
		advice = " A group's name may have commas, so for several groups repeat -g."
	}
	if c.Args.Has("describe") {
		advice += "\nThe brokers do not see a group that ZooKeeper coordinates. " + zookeeperAdvice(name)
	}
	return cli.Wrapf(kerr.GroupIDNotFound, "Group '%s' does not exist.%s", c.Escape(name), advice)
}

func describeAnyGroups(c *cli.Call, admin cluster) error {
	if !c.Args.Has("all-groups") {
		return describeEach(c, admin, c.Args.All("group"), describeAny)
	}

	listed, err := admin.listGroups(c.Context, c, nil)
	if err != nil {
		return err
	}
	names := listed.Groups()

	// Most groups are plain consumers, which need no requests of their own.
	reports := groups.DescribeConsumers(c.Context, admin.kafka, names...)
	if showsBacklog(c) {
		groups.AddBacklogs(c.Context, admin.kafka, reports)
	}
	described := map[string]description{}
	for _, r := range reports {
		described[r.Group] = consumerDescription(c, r, r.Kind())
	}

	return describeEach(c, admin, names, func(c *cli.Call, admin cluster, name string, kind groups.Kind) (description, error) {
		if d, found := described[name]; found {
			return d, nil
		}
		return describeAny(c, admin, name, kind)
	})
}

// describeAny is the describer that chooses among the others.
func describeAny(c *cli.Call, admin cluster, name string, _ groups.Kind) (description, error) {
	g, err := identify(c, admin, name)
	switch {
	case err != nil:
		return description{}, err
	case g.Type == groups.ShareType:
		return describeShare(c, admin, name, g.Kind)
	case g.Type == groups.StreamsType:
		return describeStreams(c, admin, name, g.Kind)
	case !g.Consumes():
		return describeMembers(c, admin, name, g.Kind, "its protocol, "+g.Protocol+", keeps no offsets in the group")
	}

	d, err := describeConsumers(c, admin, name, g.Kind)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		return describeMembers(c, admin, name, g.Kind, "this user may not describe all of its topics")
	}
	return d, err
}

// describeMembers describes a classic or consumer group without its offsets. why is a clause.
func describeMembers(c *cli.Call, admin cluster, name string, kind groups.Kind, why string) (description, error) {
	reports, err := groups.DescribeMembers(c.Context, admin.kafka, name)
	if err != nil {
		return description{}, err
	}

	r := reports[0]
	showsOffsets := c.Args.Count("members", "state") == 0
	if showsOffsets {
		c.Notef("No lag is shown for group '%s', because %s.", c.Escape(name), c.Escape(why))
	}
	show := func() error {
		printGroup(c, r)
		if showsOffsets && len(r.Members) > 0 {
			printMembers(c, r)
		}
		return nil
	}
	return description{consumerDocument{r, kind}, show}, nil
}

func resetAnyGroup(c *cli.Call, admin cluster) error {
	name := c.Args.Text("group")
	var rows []resetRow
	if c.Args.Has("from-file") {
		var err error
		if rows, err = readFromFile(c); err != nil {
			return err
		}
		if err := checkResetGroups(c, rows, []string{name}); err != nil {
			return err
		}
	}

	g, err := identify(c, admin, name)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound) && c.Args.Count("topic", "from-file") > 0:
		// The first offsets of a group decide its type.
		return cli.Wrapf(err, "%v To create it with offsets, use the reset-offsets of consumer-groups or share-groups.", err)
	case err != nil:
		return err
	case g.Type == groups.ClassicType && !g.Consumes():
		return cli.Errorf("Group '%s' has no offsets to reset: its protocol, %s, keeps none in the group.", c.Escape(name), c.Escape(g.Protocol))
	case groups.IsActive(g.State):
		return cli.Wrapf(kerr.NonEmptyGroup, "%v", activeGroupError(name, g.State))
	}

	resets, err := planAnyReset(c, admin, name, g.Type, rows)
	if err != nil {
		return err
	}
	if err := confirmReset(c, admin, resets, g.Type == groups.ShareType); err != nil {
		return err
	}

	switch {
	case !c.Args.Has("execute"):
		defer notePreview(c)
	case g.Type == groups.ShareType:
		err = executeShareReset(c, admin, resets)
	default:
		err = executeReset(c, admin, resets)
	}
	if err != nil {
		return err
	}
	return printResets(c, resets, false)
}

func planAnyReset(c *cli.Call, admin cluster, name, groupType string, rows []resetRow) ([]reset, error) {
	a := c.Args
	switch groupType {
	case groups.ShareType:
		return planShareReset(c, admin, name, rows)
	case groups.StreamsType:
		if a.Has("topic") {
			a.Set("input-topic", a.All("topic")...)
		}
		resets, _, err := streamsTool{c, admin}.planReset(name, rows) // no option here selects internal topics
		return resets, err
	}
	return planReset(c, admin, name, rows)
}

// takesAnyType reports whether the command is "groups". Its reset needs no option for its scope, and
// no script has fixed the form of its output.
func takesAnyType(c *cli.Call) bool { return c.Command.Name == "groups" }

// defaultScope returns the partitions of a reset that names no topic, given those that have an offset.
func defaultScope(c *cli.Call, admin cluster, withOffset kadm.TopicsSet) (kadm.TopicsSet, error) {
	isRelative := c.Args.Count("shift-by", "rewind", "to-current") > 0
	switch {
	case len(withOffset) == 0:
		return nil, cli.Usage("Group '%s' has no offsets in a topic that you may see, so name one with --topic.", c.Escape(c.Args.Text("group")))
	case isRelative || c.Args.Has("all-topics"):
		return withOffset, nil
	}

	// A partition that was left out would keep its backlog after --to-latest.
	return namedPartitions(c, admin, withOffset.Topics())
}

func deleteAnyGroups(c *cli.Call, admin cluster) error {
	var names []string
	failed := map[string]string{}
	var failure error
	for _, name := range slices.Compact(slices.Sorted(slices.Values(c.Args.All("group")))) {
		g, err := identify(c, admin, name)
		if err == nil && groups.IsActive(g.State) {
			err = cli.Wrapf(kerr.NonEmptyGroup, "It has members.")
		}
		switch {
		case err == nil:
			names = append(names, name)
		case !errors.As(err, new(*kerr.Error)): // no broker has responded
			return err
		default:
			failure = err
			failed[name] = cli.ErrorText(err)
		}
	}

	done := []string{}
	if len(names) > 0 {
		warnOfReplayGroups(c, admin, names)
		noteGroupDeletion(c, admin, names)
		if err := c.Confirm("This deletes " + cli.Named("group", names) + " and all offsets."); err != nil {
			return err
		}
		errs, err := deleteOrPreview(c.Context, c, admin, names...)
		if err != nil {
			return err
		}
		for _, name := range names {
			if errs[name] == nil {
				done = append(done, name)
				continue
			}
			failure = errs[name]
			failed[name] = cli.ErrorText(failure)
		}
	}

	err := printDeletedGroups(c, done, failed)
	if failure != nil {
		c.Hint(failure)
		return cmp.Or(err, cli.ErrReported)
	}
	return err
}

func printDeletedGroups(c *cli.Call, done []string, failed map[string]string) error {
	printFailures(c, "group", "", failed)
	switch {
	case c.DryRun():
		return printPreview(c, "group", done, failed)
	case c.JSON:
		return c.PrintJSON(map[string]any{"deleted": done, "failed": failed})
	}

	for _, name := range done {
		c.Printf("Deleted group %s.\n", c.Escape(name))
	}
	return nil
}
