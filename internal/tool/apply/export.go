package apply

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/declare"
	"barnabas/internal/declare/spec"
	"barnabas/internal/tool/cli"
)

// ExportCommand prints a file for the apply command. Kafka has no counterpart.
func ExportCommand() *cli.Command {
	return &cli.Command{
		Name: "export", Short: "Print topics, users, ACLs, quotas and schemas as a file for apply",
		Actions: []cli.Action{{
			Details: "The YAML leaves out passwords and other secrets, internal topics and replication throttles. " +
				"If the command cannot read a section, it prints nothing and fails. It works with Apache Kafka too.",
			Effect:   cli.Reads,
			Options:  []string{"only"},
			Examples: []string{"barnabas export > cluster.yaml", "barnabas export --only topics,schemas"},
		}},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "only", Arg: "sections", Values: declare.Sections,
				Text: "The sections to print, separated by commas: " + strings.Join(declare.Sections, ", ") + "."},
		},
		Run: runExport,
	}
}

func runExport(c *cli.Call) error {
	if len(c.Args.Rest) > 0 {
		return cli.Usage("Unexpected argument %q. The file goes to standard output.", c.Args.Rest[0])
	}
	sections := declare.Sections
	if c.Args.Has("only") {
		sections = strings.Split(strings.Join(c.Args.All("only"), ","), ",")
	}
	for _, section := range sections {
		if !slices.Contains(declare.Sections, section) {
			return cli.Terse("Unknown section %q: expected %s.", section, strings.Join(declare.Sections, ", "))
		}
	}

	if err := c.Args.Require("bootstrap-server"); err != nil {
		return err
	}
	target, err := connectTarget(c)
	if err != nil {
		return err
	}
	defer target.kafka.Close()

	exported, err := declare.Export(c.Context, target.cluster(), sections)
	if err != nil {
		return cli.Wrapf(err, "%v", err)
	}

	if slices.Contains(sections, "topics") || slices.Contains(sections, "schemas") { // a subject has its topic's ACLs
		warnOfHiddenTopics(c, target)
	}
	for _, note := range exported.Notes {
		fmt.Fprintf(c.Err, "Note: %s\n", note)
	}

	if c.JSON {
		return c.PrintJSON(spec.Document(exported))
	}
	return spec.Write(c.Out, exported)
}

// warnOfHiddenTopics does not fail the command, because the owner of some topics may export those.
func warnOfHiddenTopics(c *cli.Call, target *applyTarget) {
	switch hidden, err := target.hidesTopics(c.Context); {
	case err != nil:
		c.Warnf("the export leaves out any topics and schemas that this principal may not describe, "+
			"and could not check whether there are some: %v", err)
	case hidden:
		c.Warnf("this principal may not describe some topics, so the export leaves out those and their schemas. " +
			"A complete export needs Describe and DescribeConfigs on all topics.")
	}
}
