package configs

import (
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/config"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/zkadmin"
	"barnabas/internal/zk/zookeeper"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// ConfigsCommand is kafka-configs (kafka.admin.ConfigCommand).
func ConfigsCommand() *cli.Command {
	flag := func(name, text string) cli.Option { return cli.Option{Name: name, Text: text} }
	value := func(name, text string) cli.Option {
		return cli.Option{Name: name, Arg: "String", Text: text, Property: name == "add-config" || name == "delete-config"}
	}
	return &cli.Command{
		Name: "configs", Script: "kafka-configs", Short: "Show and change the configuration of topics, groups, brokers, clients, users and addresses",
		Purpose: "This tool helps to manipulate and describe entity config for a topic, client, user, broker, ip or client-metrics",
		Example: []string{
			"barnabas configs --bootstrap-server localhost:9092 --alter --topic orders --add-config retention.ms=3600000",
			"barnabas configs --bootstrap-server localhost:9092 --describe --topic orders",
			"barnabas configs alter orders --add-config retention.ms=86400000 --dry-run --profile prod",
		},
		Options: []cli.Option{
			value("add-config", "Key Value pairs of configs to add. Square brackets can be used to group values which contain commas: 'k1=v1,k2=[v1,v2,v2],k3=v3'. The following is a list of valid configurations: For entity-type 'topics':\n"+TopicKeys()),
			value("add-config-file", "Path to a properties file with configs to add. See add-config for a list of valid configurations."),
			flag("all", "List all configs for the given topic, broker, or broker-logger entity (includes static configuration when the entity type is brokers)"),
			flag("alter", "Alter the configuration for the entity."),
			{Name: "bootstrap-controller", Arg: "String: controller to connect to", Text: "The Kafka controllers to connect to."},
			{Name: "bootstrap-server", Arg: "String: server to connect to", Text: "The Kafka servers to connect to."},
			value("broker", "The broker's ID."),
			flag("broker-defaults", "The config defaults for all brokers."),
			value("broker-logger", "The broker's ID for its logger config."),
			value("client", "The client's ID."),
			flag("client-defaults", "The config defaults for all clients."),
			value("client-metrics", "The client metrics config resource name."),
			cli.CommandConfig,
			value("delete-config", "config keys to remove 'k1,k2'"),
			flag("describe", "List configs for the given entity."),
			flag("entity-default", "Default entity name for clients/users/brokers/ips (applies to corresponding entity type in command line)"),
			value("entity-name", "Name of entity (topic name/client id/user principal name/broker id/ip/client metrics/group id)"),
			{Name: "entity-type", Arg: "String", Text: "Type of entity (topics/clients/users/brokers/broker-loggers/ips/client-metrics/groups)", Values: entityTypes},
			flag("force", "Suppress console prompts"),
			{Name: "group", Arg: "String", Group: true, Text: "The group's ID."},
			value("ip", "The IP address."),
			flag("ip-defaults", "The config defaults for all IPs."),
			{Name: "topic", Arg: "String", Topic: true, Text: "The topic's name."},
			value("user", "The user's principal name."),
			flag("user-defaults", "The config defaults for all users."),
			{Name: "zk-tls-config-file", Arg: "String: ZooKeeper TLS configuration", Text: "Identifies the file where ZooKeeper client TLS connectivity properties are defined."},
			{Name: "zookeeper", Arg: "String: urls", Text: "DEPRECATED. The connection string for the zookeeper connection in the form host:port. Required when configuring SCRAM credentials for users or dynamic broker configs when the relevant broker(s) are down. (Otherwise in Kafka's script up to 2.8.)"},
			cli.DryRun, cli.Yes.OutsideScript(),
		},
		OperandFor:    configsOperand,
		DefaultAction: "describe",
		Run:           runConfigs,
	}
}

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

// checkConfigs is ConfigCommandOptions.checkArgs.
func checkConfigs(a *cli.Args, list []entity) error {
	if a.Count("alter", "describe") != 1 {
		return cli.Usage("Command must include exactly one action: --describe, --alter")
	}
	for _, rule := range [][]string{{"alter", "describe"}, {"describe", "alter", "add-config", "delete-config"}} {
		if err := a.Exclude(rule[0], rule[1:]...); err != nil {
			return err
		}
	}
	var kinds []string
	for _, e := range list {
		if slices.Contains(kinds, e.kind) {
			return cli.Terse("Duplicate entity type(s) specified: %s", e.kind)
		}
		kinds = append(kinds, e.kind)
	}
	if a.Count("bootstrap-server", "bootstrap-controller") > 0 && a.Has("zookeeper") {
		return cli.Terse("Only one of --bootstrap-server or --zookeeper must be specified")
	}
	for _, k := range kinds {
		if err := checkKind(a, k); err != nil {
			return err
		}
	}
	switch {
	case len(kinds) == 0:
		return cli.Terse("At least one entity type must be specified")
	case len(kinds) > 1 && !(len(kinds) == 2 && slices.Contains(kinds, "users") && slices.Contains(kinds, "clients")):
		return cli.Terse("Only 'users' and 'clients' entity types may be specified together")
	}
	specific := false
	for _, f := range append(slices.Clone(entityFlags), entityDefaults...) {
		specific = specific || a.Has(f[0])
	}
	if specific && a.Count("entity-name", "entity-type", "entity-default") > 0 {
		return cli.Terse("--entity-{type,name,default} should not be used in conjunction with specific entity flags")
	}
	switch a.Count("bootstrap-server", "bootstrap-controller", "zookeeper") {
	case 0:
		return cli.Terse("One of the required --bootstrap-server, --boostrap-controller, or --zookeeper arguments must be specified")
	case 1:
	default:
		return cli.Terse("Only one of --bootstrap-server, --boostrap-controller, and --zookeeper can be specified")
	}
	if a.Has("bootstrap-controller") {
		return cli.Terse("--bootstrap-controller is for KRaft; use --bootstrap-server")
	}
	for _, e := range list {
		if err := checkEntity(e); err != nil {
			return err
		}
	}
	return checkAction(a, list, kinds)
}

// checkKind rejects invalid entity types. With --zookeeper, the valid ones are those
// of Kafka 2.8.
func checkKind(a *cli.Args, kind string) error {
	old := []string{"topics", "clients", "users", "brokers", "ips"}
	allowed := entityTypes
	switch {
	case a.Has("zookeeper"):
		if slices.Contains(old, kind) {
			return nil
		}
		return cli.Terse("Invalid entity type %s, the entity type must be one of %s with the --zookeeper argument", kind, strings.Join(old, ","))
	case a.Count("bootstrap-server", "bootstrap-controller") == 0:
		allowed = []string{"users", "brokers"}
		if !slices.Contains(allowed, kind) {
			return cli.Terse("Invalid entity type %s, the entity type must be one of %s with a --zookeeper argument", kind, strings.Join(allowed, ", "))
		}
	case !slices.Contains(allowed, kind):
		allowed = allowed[:slices.Index(allowed, "groups")] // the message of Kafka 3.9
		return cli.Terse("Invalid entity type %s, the entity type must be one of %s with a --bootstrap-server or --bootstrap-controller argument", kind, strings.Join(allowed, ", "))
	}
	return nil
}

func checkEntity(e entity) error {
	if e.all && !slices.Contains([]string{"clients", "users", "brokers", "ips"}, e.kind) {
		return cli.Terse("--entity-default must not be specified with --entity-type %s", e.kind)
	}
	if !e.given || e.all {
		return nil
	}
	switch e.kind {
	case "brokers", "broker-loggers":
		if _, err := cli.Atoi(e.name); err != nil {
			return cli.Terse("The entity name for %s must be a valid integer broker id, but it is: %s", e.kind, e.name)
		}
	case "ips":
		if net.ParseIP(e.name) == nil {
			if _, err := net.LookupHost(e.name); err != nil {
				return cli.Terse("The entity name for ips must be a valid IP or resolvable host, but it is: %s", e.name)
			}
		}
	}
	return nil
}

func checkAction(a *cli.Args, list []entity, kinds []string) error {
	named, defaulted := false, false
	for _, e := range list {
		named = named || e.given && !e.all
		defaulted = defaulted || e.all
	}
	if a.Has("describe") {
		if slices.Contains(kinds, "broker-loggers") && !named {
			return cli.Terse("an entity name must be specified with --describe of %s", strings.Join(kinds, ","))
		}
		return nil
	}
	switch kinds[0] {
	case "users", "clients", "brokers", "ips":
		if !named && !defaulted {
			return cli.Terse("an entity-name or default entity must be specified with --alter of users, clients, brokers or ips")
		}
	default:
		if !named {
			return cli.Terse("an entity name must be specified with --alter of %s", strings.Join(kinds, ","))
		}
	}
	if a.Has("add-config") && a.Has("add-config-file") {
		return cli.Terse("Only one of --add-config or --add-config-file must be specified")
	}
	if a.Count("add-config", "add-config-file", "delete-config") == 0 {
		return cli.Terse("At least one of --add-config, --add-config-file, or --delete-config must be specified with --alter")
	}
	return nil
}

func runConfigs(c *cli.Call) error {
	// Kafka's check would blame the entity type.
	if !c.Script && c.Args.Has("alter") && c.Args.Count("bootstrap-server", "bootstrap-controller", "zookeeper") == 0 {
		return cli.Terse("--bootstrap-server must be specified")
	}
	if c.Args.Has("force") {
		c.Args.Set("yes")
	}
	c.WarnOfRepeats("topic", "add-config", "add-config-file", "delete-config")
	list := entitiesOf(c)
	if err := checkConfigs(c.Args, list); err != nil {
		return err
	}
	err := withAdminOrOld(c, list, func(_ *kadm.Client, client *kgo.Client) error {
		if c.Args.Has("describe") {
			return describeConfigs(c, client, list)
		}
		return alterConfigs(c, client, list)
	})
	switch err.(type) {
	case nil, *cli.UsageError:
		return err
	}
	if err == cli.ErrReported || c.JSON {
		return err
	}
	fmt.Fprintf(c.Err, "Error while executing config command with args '%s'\n%s\n", withoutSecrets(c.RawArgs), cli.ErrorText(err))
	c.Hint(err)
	return cli.ErrReported
}

// secretValue matches everything from the value of a secret config to the end of an
// argument, because a malformed argument does not show where that value ends.
var secretValue = regexp.MustCompile(`(?is)((?:password|jaas|scram|secret|\.key\b)[^=]*=).*`)

// withoutSecrets returns the command line for an error message.
func withoutSecrets(args []string) string {
	shown := make([]string, len(args))
	for i, arg := range args {
		shown[i] = secretValue.ReplaceAllString(arg, "$1[hidden]")
	}
	return strings.Join(shown, " ")
}

func withAdminOrOld(c *cli.Call, list []entity, f func(*kadm.Client, *kgo.Client) error) error {
	if c.Args.Has("zookeeper") {
		return zkadmin.WithSession(c, func(ctx context.Context, zk *zookeeper.Client) error { return configsOld(ctx, c, zk, list) })
	}
	return c.WithAdmin(f)
}

// changes reads --add-config, --add-config-file and --delete-config.
func changes(c *cli.Call) (add map[string]string, remove []string, err error) {
	add = map[string]string{}
	if file := c.Args.Text("add-config-file"); file != "" {
		if add, err = cli.ReadLiteralProperties(file); err != nil { // the broker resolves references
			return nil, nil, err
		}
		for name, value := range add {
			add[name] = strings.TrimSpace(value)
		}
	}
	if c.Args.Has("add-config") {
		if add, err = parseConfigs(c.Args.Text("add-config")); err != nil {
			return nil, nil, err
		}
	}
	for _, key := range []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate"} {
		if rate, err := strconv.ParseFloat(add[key], 64); err == nil && rate <= 0 {
			fmt.Fprintf(c.Err, "Warning: Barnabas brokers ignore %s=%s, because a quota must be positive. Block a client with an ACL; remove a quota with --delete-config.\n", key, add[key])
		}
	}
	if s := c.Args.Text("delete-config"); s != "" {
		for key := range strings.SplitSeq(s, ",") {
			remove = append(remove, strings.TrimSpace(key))
		}
	}
	return add, remove, nil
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
			return nil, cli.Terse("requirement failed: Invalid entity config: all configs to be added must be in the format \"key=val\".")
		}
		props[strings.TrimSpace(key)] = strings.TrimSpace(strings.NewReplacer("[", "", "]", "").Replace(value))
	}
	return props, nil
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

// known reports whether a quota or credential key may be set for a kind.
func known(kind config.EntityKind, key string) bool {
	return slices.ContainsFunc(config.EntityDefinitions(kind), func(d *config.Definition) bool { return d.Name == key })
}

// TopicKeys returns the names of the topic configs, one on each line.
func TopicKeys() string {
	var b strings.Builder
	for i, d := range config.TopicDefinitions() {
		if i > 0 {
			b.WriteByte('\n')
		}
		b.WriteString(d.Name)
	}
	return b.String()
}
