package configs

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"slices"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// configsOperand makes a name that of a topic, or of an entity of the one --entity-type.
func configsOperand(a *cli.Args) string {
	for _, f := range slices.Concat(entityFlags, entityDefaults) {
		if a.Has(f[0]) {
			return ""
		}
	}
	switch {
	case a.Count("entity-name", "entity-default") > 0 || len(a.All("entity-type")) > 1:
		return ""
	case a.Has("entity-type"):
		return "entity-name"
	}
	return "topic"
}

var entityTypes = []string{"topics", "clients", "users", "brokers", "ips", "broker-loggers", "client-metrics", "groups"}

// entityFlags are the options that name an entity and its type at once, in
// Kafka's order; entityDefaults those that name the default of a type.
var (
	entityFlags = [][2]string{{"topic", "topics"}, {"client", "clients"}, {"user", "users"}, {"broker", "brokers"}, {"broker-logger", "broker-loggers"},
		{"ip", "ips"}, {"client-metrics", "client-metrics"}, {"group", "groups"}}
	entityDefaults = [][2]string{{"client-defaults", "clients"}, {"user-defaults", "users"}, {"broker-defaults", "brokers"}, {"ip-defaults", "ips"}}
)

// entity is the subject of a config. given is false if only its type is named.
type entity struct {
	kind  string
	name  string
	given bool // a name, or the default
	all   bool // the default
}

func entitiesOf(c *cli.Call) (list []entity) {
	a := c.Args
	kinds := slices.Clone(a.All("entity-type"))
	var names []entity
	// names and defaults belong to the types in the order of the command line
	at := 0
	for _, arg := range c.RawArgs {
		switch {
		case arg == "--entity-name" || strings.HasPrefix(arg, "--entity-name="):
			if at < len(a.All("entity-name")) {
				names = append(names, entity{name: a.All("entity-name")[at], given: true})
				at++
			}
		case arg == "--entity-default":
			names = append(names, entity{given: true, all: true})
		}
	}
	if a.Positional("entity-name") {
		names = append(names, entity{name: a.Text("entity-name"), given: true})
	}

	for i, kind := range kinds {
		e := entity{kind: kind}
		if i < len(names) {
			e = names[i]
			e.kind = kind
		}
		list = append(list, e)
	}

	for _, f := range entityFlags {
		if a.Has(f[0]) {
			list = append(list, entity{f[1], a.Text(f[0]), true, false})
		}
	}
	for _, f := range entityDefaults {
		if a.Has(f[0]) {
			list = append(list, entity{f[1], "", true, true})
		}
	}
	return list
}

// checkConfigs rejects the options that do not fit together.
func checkConfigs(c *cli.Call, list []entity) error {
	a := c.Args
	if a.Count("alter", "describe") != 1 {
		return cli.Usage("Choose one action: --describe or --alter.")
	}
	err := cmp.Or(
		a.Exclude("describe", "add-config", "delete-config", "config"),
		a.Exclude("zookeeper", "bootstrap-server", "bootstrap-controller"),
	)
	switch {
	case err != nil:
		return err
	case a.Has("bootstrap-controller"):
		return cli.Terse("--bootstrap-controller is for KRaft. Use --bootstrap-server.")
	case !a.Has("zookeeper") && !a.Has("bootstrap-server"):
		return a.Require("bootstrap-server")
	}

	if err := checkKinds(a, list); err != nil {
		return err
	}
	for _, e := range list {
		if err := checkEntity(e); err != nil {
			return err
		}
	}
	return checkAction(c, list)
}

// checkKinds checks the types of the entities. With --zookeeper, the valid ones are those of Kafka 2.8.
func checkKinds(a *cli.Args, list []entity) error {
	allowed, where := entityTypes, ""
	if a.Has("zookeeper") {
		allowed, where = []string{"topics", "clients", "users", "brokers", "ips"}, " with --zookeeper"
	}
	var kinds []string
	for _, e := range list {
		if !slices.Contains(allowed, e.kind) {
			return cli.Terse("There is no entity type %q%s. Choose %s.", e.kind, where, cli.JoinOr(allowed))
		}
		if slices.Contains(kinds, e.kind) {
			return cli.Usage("The entity type %s is given twice.", e.kind)
		}
		kinds = append(kinds, e.kind)
	}

	isClientOfUser := len(kinds) == 2 && slices.Contains(kinds, "users") && slices.Contains(kinds, "clients")
	switch {
	case len(kinds) == 0:
		return cli.Usage("Name a topic or another entity.")
	case len(kinds) > 1 && !isClientOfUser:
		return cli.Usage("Name one entity, or a user with a client, not %s.", strings.Join(kinds, " and "))
	}

	for _, f := range slices.Concat(entityFlags, entityDefaults) {
		if err := a.Exclude(f[0], "entity-type", "entity-name", "entity-default"); err != nil {
			return err
		}
	}
	return nil
}

// kindsWithDefault are the entity types that have a default entity.
var kindsWithDefault = []string{"clients", "users", "brokers", "ips"}

func checkEntity(e entity) error {
	if e.all && !slices.Contains(kindsWithDefault, e.kind) {
		return cli.Usage("The entity type %s has no default entity.", e.kind)
	}
	if !e.given || e.all {
		return nil
	}
	switch e.kind {
	case "brokers", "broker-loggers":
		if _, err := cli.Atoi(e.name); err != nil {
			return cli.Terse("A broker is named by its id, such as 1, not by %q.", e.name)
		}
	case "ips":
		if net.ParseIP(e.name) == nil {
			if _, err := net.LookupHost(e.name); err != nil {
				return cli.Terse("%q is no IP address, and no host of that name was found.", e.name)
			}
		}
	}
	return nil
}

func checkAction(c *cli.Call, list []entity) error {
	a, kind := c.Args, list[0].kind
	isNamed := slices.ContainsFunc(list, func(e entity) bool { return e.given })
	needsName := a.Has("alter") || kind == "broker-loggers"
	switch {
	case needsName && !isNamed && slices.Contains(kindsWithDefault, kind):
		return cli.Terse("Say which of the %s, with --entity-name NAME or --entity-default.", kind)
	case needsName && !isNamed:
		return cli.Terse("Say which of the %s, with --entity-name NAME.", kind)
	case a.Has("describe"):
		return nil
	case a.Count("add-config", "add-config-file", "delete-config", "config") > 0:
		return a.Exclude("add-config", "add-config-file")
	case c.Script:
		return cli.Usage("Say what to change, with --add-config, --add-config-file or --delete-config.")
	}
	return cli.Usage("Name the topic or entity, and then what to change.")
}

func runConfigs(c *cli.Call) error {
	if c.Args.Has("force") {
		c.Args.Set("yes")
	}
	c.WarnOfRepeats("topic", "add-config", "add-config-file", "delete-config")
	list := entitiesOf(c)
	if err := checkConfigs(c, list); err != nil {
		return err
	}

	if c.Args.Has("zookeeper") {
		return zkadmin.WithSession(c, func(ctx context.Context, zk *zookeeper.Client) error { return configsOld(ctx, c, zk, list) })
	}
	return c.WithAdmin(func(_ *kadm.Client, client *kgo.Client) error {
		switch {
		case c.Args.Has("describe"):
			return describeConfigs(c, client, list)
		case c.Args.Has("alter"):
			return alterConfigs(c, client, list)
		}
		return cli.ErrUnhandledAction
	})
}

func updated(c *cli.Call, e entity) error {
	if c.JSON {
		return c.PrintJSON(map[string]any{"updated": e.kind, "name": e.name, "default": e.all})
	}
	if e.all {
		fmt.Fprintf(c.Out, "Completed updating default config for %s in the cluster.\n", e.kind)
	} else {
		fmt.Fprintf(c.Out, "Completed updating config for %s %s.\n", strings.TrimSuffix(e.kind, "s"), e.name)
	}
	return nil
}

// sourceNames are ConfigEntry.ConfigSource by number.
var sourceNames = map[int8]string{
	1: "DYNAMIC_TOPIC_CONFIG", 2: "DYNAMIC_BROKER_CONFIG", 3: "DYNAMIC_DEFAULT_BROKER_CONFIG", 4: "STATIC_BROKER_CONFIG", 5: "DEFAULT_CONFIG",
	6: "DYNAMIC_BROKER_LOGGER_CONFIG", 7: "DYNAMIC_CLIENT_METRICS_CONFIG", 8: "DYNAMIC_GROUP_CONFIG",
}

// quotaNames returns the keys that may be set for a kind.
func quotaNames(kind config.EntityKind) (names []string) {
	for _, d := range config.EntityDefinitions(kind) {
		names = append(names, d.Name)
	}
	return names
}
