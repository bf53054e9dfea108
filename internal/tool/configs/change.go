package configs

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/operation/configs"
	"barnabas/internal/operation/topics"
	"barnabas/internal/operation/units"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// Change is what a command line sets and removes.
type Change struct {
	set    map[string]string // with the units converted
	remove []string
	// warnings are about the values themselves, whichever entity gets them.
	warnings []string
}

// NewChange returns the change of a kind of entity, from the values as they were typed.
func NewChange(c *cli.Call, kind string, typed map[string]string, remove []string) (Change, error) {
	set, err := ConvertUnits(c, kind, typed)
	// Only a bare number can have been meant in another unit.
	return Change{set: set, remove: remove, warnings: topics.SuspectUnits(typed)}, err
}

// ErrNoValue is the usage error for a config without =. It does not quote the text, which may be a password.
var ErrNoValue = cli.Usage("Write each config as name=value.")

var laterKey = regexp.MustCompile(`, *([\w.]+)=`)

// ParsePairs reads arguments that each have one name=value, for a kind of entity.
func ParsePairs(c *cli.Call, kind string, pairs []string) (map[string]string, error) {
	values := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, ErrNoValue
		}
		for _, m := range laterKey.FindAllStringSubmatch(value, -1) {
			if !c.Script && units.FindDefinition(kind, m[1]) != nil {
				return nil, cli.Terse("A comma does not separate configs here. Give %s=VALUE its own -c.", m[1])
			}
		}
		values[strings.TrimSpace(name)] = strings.TrimSpace(value)
	}
	return values, nil
}

// readChange reads --add-config, --add-config-file, --config and --delete-config.
func readChange(c *cli.Call, kind string) (Change, error) {
	typed, err := readAdditions(c, kind)
	if err != nil {
		return Change{}, err
	}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"} {
		if rate, err := strconv.ParseFloat(typed[key], 64); err == nil && rate <= 0 {
			fmt.Fprintf(c.Err, "Warning: Barnabas brokers ignore %s=%s, because a quota must be positive. Block a client with an ACL; remove a quota with --delete-config.\n", key, typed[key])
		}
	}

	var remove []string
	if s := c.Args.Text("delete-config"); s != "" {
		for key := range strings.SplitSeq(s, ",") {
			remove = append(remove, strings.TrimSpace(key))
		}
	}
	return NewChange(c, kind, typed, remove)
}

func readAdditions(c *cli.Call, kind string) (map[string]string, error) {
	typed, err := cli.ReadLiteralProperties(c.Args.Text("add-config-file")) // the broker resolves references
	if err != nil {
		return nil, err
	}
	for name, value := range typed {
		typed[name] = strings.TrimSpace(value)
	}

	listed, err := parseConfigs(c.Args.Text("add-config"))
	if err != nil {
		return nil, err
	}
	maps.Copy(typed, listed)

	pairs, err := ParsePairs(c, kind, c.Args.All("config"))
	for name, value := range pairs {
		// A single pair needs no brackets, but people know them from --add-config.
		if strings.HasPrefix(value, "[") && strings.HasSuffix(value, "]") {
			value = value[1 : len(value)-1]
		}
		typed[name] = value
	}
	return typed, err
}

// parseConfigs reads k1=v1,k2=[v1,v2],k3=v3.
func parseConfigs(s string) (map[string]string, error) {
	props := map[string]string{}
	var parts []string
	depth, start := 0, 0
	for i := 0; i <= len(s); i++ {
		if i == len(s) || s[i] == ',' && depth == 0 {
			parts = append(parts, s[start:i])
			start = i + 1
			continue
		}
		switch s[i] {
		case '[':
			depth++
		case ']':
			depth--
		}
	}
	for _, part := range parts {
		if strings.TrimSpace(part) == "" {
			continue
		}
		key, value, ok := strings.Cut(part, "=")
		if !ok {
			return nil, cli.Terse("Write each config as name=value, and a value with commas in brackets, as in cleanup.policy=[compact,delete].")
		}
		props[strings.TrimSpace(key)] = strings.TrimSpace(strings.NewReplacer("[", "", "]", "").Replace(value))
	}
	return props, nil
}

// alteration is a change as it applies to one topic, group or broker.
type alteration struct {
	entity
	topics.ConfigChange
}

// planAlterations reads the current configs of some entities, and asks once about all that is suspect.
// A key to remove must be set for at least one of them.
func planAlterations(c *cli.Call, client *kgo.Client, list []entity, change Change) (plan []alteration, err error) {
	var removed []string
	for e, result := range fetchConfigs(c, client, list) {
		if errors.Is(result.err, kerr.InvalidConfig) {
			result = fetchAroundLongValues(c, client, e, change)
		}
		if result.err != nil {
			return nil, result.err
		}
		current := result.configs
		remove := slices.DeleteFunc(slices.Clone(change.remove), func(key string) bool {
			return !slices.ContainsFunc(current, func(k kadm.Config) bool { return k.Key == key && e.overrides(k) })
		})
		removed = append(removed, remove...)
		plan = append(plan, alteration{e, topics.ConfigChange{Current: current, Set: change.set, Remove: remove}})
	}

	if err := missing(change.remove, func(key string) bool { return slices.Contains(removed, key) }); err != nil {
		return nil, err
	}
	if list[0].kind == "topics" {
		SuggestTopicKeys(c, change.set)
		segments := SegmentWarner{Call: c, Client: client}
		schemas := SchemaWarner{Call: c, Client: client}
		for _, one := range plan {
			segments.Check(one.name, one.ConfigChange)
			schemas.Check(one.name, one.ConfigChange)
		}
	}

	warnings := slices.Clone(change.warnings)
	for _, one := range plan {
		warnings = append(warnings, one.findWarnings(c, client)...)
	}
	if len(warnings) > 0 {
		WarnOfUnread(c, client, recordDeletion(plan))
	}
	return plan, Caution(c, warnings)
}

func (a alteration) send(c *cli.Call, client *kgo.Client, validateOnly bool) error {
	return configs.Alter(c.Context, client, a.resource(), configs.Change{Set: a.Set, Remove: a.Remove}, validateOnly)
}

// AlterTopics changes the configs of some topics, with the warnings of "configs alter", and prints the results.
func AlterTopics(c *cli.Call, client *kgo.Client, names []string, change Change) error {
	var list []entity
	for _, name := range names {
		list = append(list, entity{kind: "topics", name: name, given: true})
	}
	plan, err := planAlterations(c, client, list, change)
	if err != nil {
		return err
	}
	plan = slices.DeleteFunc(plan, func(a alteration) bool { return len(a.Set)+len(a.Remove) == 0 })

	// A value may be valid for one topic and not for the next, which would leave the change half made.
	for _, one := range plan {
		if err := one.send(c, client, true); err != nil {
			return cli.Wrapf(err, "Topic %s cannot take this change, so nothing was changed: %s", one.name, cli.ErrorText(err))
		}
	}
	if c.DryRun() {
		for _, one := range plan {
			PreviewChanges(c, "topic "+one.name, one.Set, one.Remove)
		}
		return c.EndDryRun(nil)
	}

	altered := []string{}
	for _, one := range plan {
		if err := one.send(c, client, false); err != nil {
			return cli.Wrapf(err, "Changing topic %s failed, after %d of %d topics: %s", one.name, len(altered), len(plan), cli.ErrorText(err))
		}
		altered = append(altered, one.name)
		c.Printf("Updated config for topic %s.\n", one.name)
	}
	if c.JSON {
		return c.PrintJSON(map[string]any{"altered": altered})
	}
	return nil
}
