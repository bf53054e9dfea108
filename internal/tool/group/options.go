package group

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/tool/cli"
)

// The options that several commands have.
var (
	groupOption   = cli.Option{Name: "group", Arg: "name", Group: true, Text: "The group. It may be repeated."}
	executeOption = cli.Option{Name: "execute", Text: "Make the reset. Without it, the new offsets are only shown."}
	exportOption  = cli.Option{Name: "export", Page: "groups", Text: "Print the new offsets as CSV, which --from-file reads."}
	totalsOption  = cli.Option{Name: "totals", Ours: true, Text: "Add the lag of each topic and of the group."}
	dryRunOption  = cli.Option{Name: "dry-run", Text: cli.DryRun.Text}

	byDurationOption = cli.Option{
		Name: "by-duration", Page: "groups", Arg: "duration",
		Text: "Move, in either direction, to the first record of this last period, such as PT1H30M. Under the name barnabas, 90m and 7d work too.",
	}
	shiftByOption = cli.Option{Name: "shift-by", Page: "groups", Arg: "count", Text: "Add this to each offset. A negative number moves back."}
	rewindOption  = cli.Option{
		Name: "rewind", Page: "groups", Arg: "time", Text: "Move back to this long ago, such as 90m, or to a time. It never moves an offset forward.",
	}.OutsideScript()

	// targetOptions are the targets of a reset that all of Kafka's scripts have.
	targetOptions = []cli.Option{
		{Name: "to-earliest", Page: "groups", Text: "Move to the oldest record, so that the group reads everything again."},
		{Name: "to-latest", Page: "groups", Text: "Move to the end, so that the group skips all that it has not read."},
		{Name: "to-offset", Page: "groups", Arg: "offset", Text: "Move to this offset, or to the nearest one that the partition has."},
		{Name: "to-datetime", Page: "groups", Arg: "time", Text: "Move to the first record since a time, such as 2026-01-02T12:00:00.000, which is in UTC. " +
			"Under the name barnabas, a date or an age such as 90m works too."},
		{Name: "to-current", Page: "groups", Text: "Keep the offsets. With --export, that saves them."},
		{Name: "from-file", Page: "groups", Arg: "file", Text: "Take the new offsets from rows of topic,partition,offset. A first column may name the group. - is standard input."},
	}
)

// The names of the options that the help of a reset describes, and of those that it only names.
var (
	usualTargets = []string{"to-earliest", "rewind", "to-latest", "to-offset"}
	rareTargets  = []string{"to-datetime", "by-duration", "from-file", "to-current", "export", "dry-run"}
)

var (
	groupActions = []string{"list", "describe", "delete", "reset-offsets", "delete-offsets"}
	resetWays    = []string{"to-offset", "shift-by", "to-datetime", "by-duration", "to-earliest", "to-latest", "to-current", "from-file"}
)

const resetDetails = "Stop the group's members first. Without --execute it only shows the new offsets; with it, the cluster must be named. " +
	"It then prints the old offsets first."

func timeoutOption(millis, text string) cli.Option {
	return cli.Option{Name: "timeout", Arg: "ms", Unit: time.Millisecond, Default: millis, Text: text}
}

// resetEffect lets the preview of a reset use the default cluster.
func resetEffect(a *cli.Args) cli.Effect {
	if a.Has("execute") {
		return cli.Changes
	}
	return cli.Reads
}

// notePreview says how to make the reset that a command line only shows.
func notePreview(c *cli.Call) {
	if c.Script {
		fmt.Fprintln(c.Err, onlyPreview)
		return
	}

	// The command line's Args have the default cluster by now.
	typed, _ := c.Command.Parse(c.RawArgs) // it has been parsed before
	switch connection := c.Connection(); {
	case typed.Count("bootstrap-server", "profile") > 0:
		c.Notef(onlyPreview)
	case connection.Profile != "":
		c.Notef("%s To apply this, add: --execute --profile %s", onlyPreview, problem.Quote(connection.Profile))
	default:
		c.Notef("%s To apply this, add: --execute -b %s", onlyPreview, problem.Quote(connection.BootstrapServer))
	}
}

const onlyPreview = "Nothing is changed without --execute."

// checkOneOf returns a usage error unless exactly one of some options was given. what is a noun for them.
func checkOneOf(a *cli.Args, what string, options ...string) error {
	if a.Count(options...) == 0 {
		return cli.Usage("Name %s with %s.", what, joinOptions(options))
	}
	return checkAtMostOne(a, options...)
}

func checkAtMostOne(a *cli.Args, options ...string) error {
	for _, option := range options {
		if err := a.Exclude(option, options...); err != nil {
			return err
		}
	}
	return nil
}

func joinOptions(names []string) string {
	return cli.JoinOr(strings.Fields("--" + strings.Join(names, " --")))
}

func checkAction(a *cli.Args) error { return checkOneOf(a, "an action", groupActions...) }

func checkGroupNamed(a *cli.Args) error {
	if a.Count("group", "all-groups") == 0 {
		return cli.Usage("Name a group, or give --all-groups.")
	}
	return a.Exclude("group", "all-groups")
}

// checkView checks the options that choose the table of describe.
func checkView(a *cli.Args) error {
	if a.Text("state") != "" {
		return cli.Usage("With describe, --state takes no value.")
	}
	return checkAtMostOne(a, "members", "offsets", "state", "topology")
}

// checkTarget returns a usage error unless a reset has one of the command's targets.
func checkTarget(c *cli.Call) error {
	targets := slices.DeleteFunc(slices.Concat(usualTargets, []string{"shift-by", "to-datetime", "by-duration", "to-current", "from-file"}),
		func(name string) bool {
			_, exists := c.Command.Option(name)
			return !exists
		})
	return checkOneOf(c.Args, "the new offsets", targets...)
}

func badStates(given string, known []string) error {
	return cli.Terse("--state takes a list of %s, not %q.", cli.JoinOr(known), given)
}
