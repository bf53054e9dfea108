package group

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"barnabas/internal/operation/groups"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
)

// listAllGroups is "groups list".
func listAllGroups(c *cli.Call) error {
	if err := checkListFilters(c.Args); err != nil {
		return err
	}

	return withCluster(c, func(admin cluster) error {
		listed, err := admin.listGroups(c.Context, c, func(g kadm.ListedGroup) bool { return isSelected(c.Args, g) })
		if err != nil {
			return err
		}

		if c.Args.Has("long") {
			return printLongList(c, admin, listed.Sorted())
		}
		return printShortList(c, listed.Sorted())
	})
}

func checkListFilters(a *cli.Args) error {
	if err := a.Require("list", "bootstrap-server"); err != nil {
		return err
	}
	for _, filter := range []string{"consumer", "share", "streams"} {
		if err := a.Exclude(filter, "consumer", "share", "streams", "group-type", "protocol"); err != nil {
			return err
		}
	}
	if a.Has("group-type") && !slices.Contains(groupTypes, strings.ToLower(a.Text("group-type"))) {
		return cli.Terse("--group-type takes %s, not %q.", cli.JoinOr(groupTypes), a.Text("group-type"))
	}
	return nil
}

// typeOf returns a group's type with a capital letter. Brokers that name no types have only classic groups.
func typeOf(g kadm.ListedGroup) string {
	kind := strings.ToLower(cmp.Or(g.GroupType, "classic"))
	return strings.ToUpper(kind[:1]) + kind[1:]
}

func isSelected(a *cli.Args, g kadm.ListedGroup) bool {
	switch {
	case a.Has("group-type") && !strings.EqualFold(a.Text("group-type"), typeOf(g)):
		return false
	case a.Has("protocol"):
		return a.Text("protocol") == g.ProtocolType
	case a.Has("consumer"):
		return groups.Kind{Protocol: g.ProtocolType}.Consumes()
	case a.Has("share"):
		return groups.IsShare(g)
	case a.Has("streams"):
		return groups.IsStreams(g)
	}
	return true
}

func printShortList(c *cli.Call, listed []kadm.ListedGroup) error {
	documents := []map[string]string{}
	rows := [][]string{{"GROUP", "TYPE", "PROTOCOL"}}
	for _, g := range listed {
		documents = append(documents, map[string]string{"group": g.Group, "type": typeOf(g), "protocol": g.ProtocolType})
		rows = append(rows, []string{g.Group, typeOf(g), g.ProtocolType})
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": documents})
	}
	c.PrintColumns(24, rows)
	return nil
}

func printLongList(c *cli.Call, admin cluster, listed []kadm.ListedGroup) error {
	var names []string
	for _, g := range listed {
		names = append(names, g.Group)
	}
	ctx, cancel := context.WithTimeout(c.Context, cli.RequestTimeout)
	defer cancel()
	lags := groups.TotalLags(ctx, admin.kafka, names...)

	documents := []map[string]any{}
	rows := [][]string{{"GROUP", "TYPE", "PROTOCOL", "STATE", "LAG"}}
	for _, g := range listed {
		var lag *int64
		if total, known := lags[g.Group]; known {
			lag = &total
		}
		documents = append(documents, map[string]any{"group": g.Group, "type": typeOf(g), "protocol": g.ProtocolType, "state": g.State, "lag": lag})
		rows = append(rows, []string{g.Group, typeOf(g), dash(g.ProtocolType), dash(g.State), dashNumber(lag)})
	}

	if c.JSON {
		return c.PrintJSON(map[string]any{"groups": documents})
	}
	c.PrintColumns(0, rows)
	return nil
}
