package console

import (
	"maps"
	"slices"
	"strings"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

// readConsumeProperties returns the client properties of consume and their options for a group's member. It applies
// isolation.level to the query, and warns of the properties that have no effect.
func readConsumeProperties(c *cli.Call, query *records.Query) (props map[string]string, member []kgo.Opt, err error) {
	if props, err = readConsumerProperties(c, c.Args.Text("command-config"), nil); err != nil {
		return nil, nil, err
	}

	// consume has its own fetcher and its own rules for commits, so the other properties of a consumer do not apply.
	applied := append([]string{"isolation.level"}, memberProperties...)
	if strings.EqualFold(props["auto.offset.reset"], "earliest") { // which is where a new group starts
		applied = append(applied, "auto.offset.reset")
	}
	c.WarnIgnored(slices.Collect(maps.Keys(props)), applied)

	if level, isSet := props["isolation.level"]; isSet && !c.Args.Has("isolation-level") {
		choices := consumerChoices["isolation.level"]
		if !slices.Contains(choices, strings.ToLower(level)) {
			return nil, nil, cli.Terse("isolation.level takes %s, not %q.", cli.JoinOr(choices), level)
		}
		query.CommittedOnly = strings.EqualFold(level, "read_committed")
	}

	member, err = memberOptions(props)
	return props, member, err
}
