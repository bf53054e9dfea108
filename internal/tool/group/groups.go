package group

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/tool/cli"
)

var groupTypes = []string{"classic", "consumer", "share", "streams"}

// GroupsCommand is kafka-groups (org.apache.kafka.tools.GroupsCommand).
func GroupsCommand() *cli.Command {
	return &cli.Command{
		Name: "groups", Script: "kafka-groups", Release: "4.4.0", Short: "List groups of all types",
		Purpose: "This tool helps to list groups of all types.",
		Example: []string{"barnabas groups --bootstrap-server localhost:9092 --list"},
		Options: []cli.Option{
			cli.Bootstrap, cli.CommandConfig,
			{Name: "consumer", Text: "Show only consumer groups, of either protocol, and those of standalone consumers."},
			{Name: "group-type", Arg: "String: type", Values: groupTypes, Text: "Show only groups of this type: classic, consumer, share or streams."},
			{Name: "list", Text: "List the groups."},
			{Name: "protocol", Arg: "String: protocol", Text: "Show only groups of this protocol type."},
			{Name: "share", Text: "Show only share groups."},
			{Name: "streams", Text: "Show only streams groups."},
		},
		Run: runGroups,
	}
}

func runGroups(c *cli.Call) error {
	a := c.Args
	if !a.Has("list") {
		return cli.Usage("Command must include exactly one action: --list.")
	}
	if err := a.Require("bootstrap-server"); err != nil {
		return err
	}
	for _, filter := range []string{"consumer", "share", "streams"} {
		if err := a.Exclude(filter, "consumer", "share", "streams", "group-type", "protocol"); err != nil {
			return err
		}
	}
	if a.Has("group-type") && !slices.Contains(groupTypes, strings.ToLower(a.Text("group-type"))) {
		return cli.Usage("--group-type must be a valid group type.")
	}
	return withCluster(c, func(admin cluster) error {
		listed, err := admin.ListGroups(c.Context)
		if err != nil {
			return err
		}
		groups, rows := []map[string]string{}, [][]string{{"GROUP", "TYPE", "PROTOCOL"}}
		for _, g := range listed.Sorted() {
			kind := strings.ToLower(cmp.Or(g.GroupType, "classic"))
			if a.Has("group-type") && !strings.EqualFold(a.Text("group-type"), kind) || a.Has("protocol") && a.Text("protocol") != g.ProtocolType ||
				a.Has("consumer") && g.ProtocolType != "consumer" && g.ProtocolType != "" || a.Has("share") && kind != "share" || a.Has("streams") && kind != "streams" {
				continue
			}
			kind = strings.ToUpper(kind[:1]) + kind[1:]
			groups = append(groups, map[string]string{"group": g.Group, "type": kind, "protocol": g.ProtocolType})
			rows = append(rows, []string{g.Group, kind, g.ProtocolType})
		}
		if c.JSON {
			return c.PrintJSON(map[string]any{"groups": groups})
		}
		c.PrintColumns(24, rows)
		return nil
	})
}
