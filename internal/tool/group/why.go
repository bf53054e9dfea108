package group

import (
	"cmp"

	"barnabas/internal/operation/groups"
	"barnabas/internal/operation/records"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// ExtendWhy gives the command "why", which explains topics, the options that explain a group's lag.
func ExtendWhy(why *cli.Command) *cli.Command {
	why.Short = "Explain why a topic is stuck, or why a group lags"
	why.Long += "\nWith --group it explains a consumer or streams group's lag from two samples: no members, a rebalance, " +
		"a stuck partition and its owner, an open transaction, offsets that retention has passed, or consumers that are " +
		"slower than their producers."
	why.Example = append(why.Example, "barnabas why --group billing")
	why.Options = append(why.Options,
		cli.Option{Name: "group", Arg: "String: group", Group: true, Text: "The group whose lag to explain."},
		cli.Option{Name: "interval", Arg: "duration", Default: groups.SampleInterval.String(),
			Text: "With --group, the time between the samples. It must be longer than that between the group's commits."},
	)
	explainTopic := why.Run
	why.Run = func(c *cli.Call) error {
		if c.Args.Count("group", "interval") == 0 {
			return explainTopic(c)
		}
		return explainLag(c)
	}
	return why
}

func explainLag(c *cli.Call) error {
	a := c.Args
	name, err := a.One("group")
	if err = cmp.Or(err, a.Require("group")); err != nil {
		return err
	}
	if a.Has("topic") || len(a.Rest) > 0 {
		return cli.Usage("Name either a topic or a group.")
	}
	interval, err := timespec.Duration(a.Text("interval"))
	if err != nil {
		return cli.Usage("--interval: %v", err)
	}
	if interval == 0 {
		return cli.Usage("--interval must be above zero.")
	}
	props, err := cli.ReadProperties(a.Text("command-config"))
	if err != nil {
		return err
	}
	k, err := c.Connect(a.Text("bootstrap-server"), props, records.ClientOptions()...)
	if err != nil {
		return err
	}
	defer k.Close()
	if c.Screen {
		c.Notef("Watching the group for up to %v.", interval)
	}
	describe := func() (r groups.Report, err error) {
		err = onCoordinator(c, func() error {
			r, err = groups.DescribeAny(c.Context, k, name)
			return err
		})
		return r, err
	}
	e, err := groups.Explain(c.Context, k, records.Reader{Client: k}.Fetch, describe, interval)
	if err != nil {
		return withNearestGroup(c, cluster{kadm.NewClient(k), k}, name, err)
	}
	if c.JSON {
		return c.PrintJSON(e)
	}
	c.Printf("%s\n", c.Escape(e.Summary))
	for _, reason := range e.Reasons {
		c.Printf("%s\n", c.Escape(reason.Text))
	}
	return nil
}
