package configs

import "barnabas/internal/tool/cli"

// ConfigsCommand is kafka-configs (kafka.admin.ConfigCommand).
func ConfigsCommand() *cli.Command {
	const howToRemove = "To return a config to its default: barnabas configs alter TOPIC --delete-config NAME --bootstrap-server HOST:PORT"
	const howToLimit = `A quota is a config: "barnabas configs set --user NAME producer_byte_rate=5MiB --bootstrap-server HOST:PORT".`
	return &cli.Command{
		Name: "configs", Script: "kafka-configs", Short: "Show and change the configs of topics, brokers and groups, and quotas",
		Long: "A name after the action is that of a topic, or of an entity of the one --entity-type. \"barnabas configs orders\" describes that topic. " +
			"Users, clients and addresses have quotas, and users also SCRAM credentials. A user and a client together name that client of that user. " +
			"docs/reference/configuration.md lists the keys.\n\n" +
			"Under the name barnabas, a config that is a time takes a value such as 30s, 90m, 12h or 7d, and one that is a size takes B, KiB, MiB, GiB or TiB. " +
			"The command sends the number in the unit of that config, and rejects a value that is no whole number of it. " +
			"It also rejects 10G, 10GB, months and years, which are ambiguous.",
		Actions: configActions,
		Options: configOptions,
		Instead: map[string]string{
			"unset": howToRemove, "delete": howToRemove, "remove": howToRemove, "rm": howToRemove, "reset": howToRemove,
			"list": "To show the configs of all topics: barnabas configs describe --entity-type topics",

			"--quota": howToLimit, "--producer-byte-rate": howToLimit, "--consumer-byte-rate": howToLimit,
		},
		IgnoresArguments: true,
		Run:              runConfigs,
	}
}

// rareEntityOptions are the ways to name an entity, or to reach it, that the help of an action only lists.
var rareEntityOptions = []string{
	"user-defaults", "client-defaults", "ip", "ip-defaults", "topic", "entity-name", "entity-default", "broker-logger", "client-metrics",
	"zookeeper", "zk-tls-config-file", "bootstrap-controller",
}

var configActions = []cli.Action{
	{
		Word: "describe", Aliases: []string{"get"}, Default: true, Summary: "Show the configs that are set for a topic, or for another entity.",
		Operands: "[TOPIC]", OperandFor: configsOperand, Effect: cli.Reads,
		Options: []string{"all", "broker", "broker-defaults", "group", "user", "client", "entity-type"},
		Rare:    rareEntityOptions,
		Examples: []string{
			"barnabas configs describe orders",
			"barnabas configs describe --broker 1 --all",
			"barnabas configs describe --entity-type users",
		},
	},
	{
		Word: "alter", Aliases: []string{"set"}, Summary: "Set or remove configs of a topic, or of another entity.",
		Details: "Times and sizes may have a unit, as in 7d and 10GiB. docs/reference/configuration.md lists the keys. " +
			"If a change may delete records, it warns, and asks on a terminal.",
		Operands: "[TOPIC] [NAME=VALUE...]", OperandFor: configsOperand, Pairs: "config",
		Options: []string{"delete-config", "add-config-file", "broker", "broker-defaults", "group", "user", "client", "dry-run", "yes"},
		Rare:    append([]string{"add-config", "entity-type", "force"}, rareEntityOptions...),
		Examples: []string{
			"barnabas configs set orders retention.ms=7d retention.bytes=10GiB -b localhost:9092",
			"barnabas configs alter orders --delete-config retention.bytes --profile prod",
			"barnabas configs set --user billing producer_byte_rate=5MiB --profile prod",
			"barnabas configs set --broker-defaults log.retention.ms=14d --dry-run",
		},
	},
}

var configOptions = []cli.Option{
	cli.Bootstrap, cli.CommandConfig, cli.DryRun, cli.Yes.OutsideScript(),
	{Name: "force", Text: "Never ask before a change."},
	{Name: "bootstrap-controller", Arg: "host:port", Text: "This is rejected, since only KRaft has such an address."},
	{Name: "zookeeper", Arg: "host:port",
		Text: "Read and write this ZooKeeper in place of asking a broker. It stores credentials and passwords before any broker runs."},
	{Name: "zk-tls-config-file", Arg: "file", Text: "Properties with the zookeeper.ssl.* settings for --zookeeper."},

	{Name: "describe", Text: "Show the configs that are set for the entity."},
	{Name: "all", Text: "Also show the configs that it inherits, and the defaults."},
	{Name: "alter", Text: "Set or remove configs of the entity."},
	cli.Option{Name: "config", Aliases: []string{"c"}, Arg: "name=value", Property: true,
		Text: "Set one config, whose value may have commas. Repeat the option for more."}.OutsideScript(),
	{Name: "add-config", Arg: "name=value,...", Property: true,
		Text: "Set these configs. A value with commas needs brackets, as in cleanup.policy=[compact,delete]. See docs/reference/configuration.md."},
	{Name: "add-config-file", Aliases: []string{"f"}, Arg: "file", Text: "Set the configs of this properties file."},
	{Name: "delete-config", Arg: "name,...", Property: true, Text: "Return these configs to their defaults."},

	{Name: "topic", Arg: "topic", Topic: true, Text: "Select this topic."},
	{Name: "group", Arg: "group", Group: true, Text: "Select this group."},
	{Name: "broker", Arg: "id", Text: "Select this broker."},
	{Name: "broker-defaults", Text: "Select what applies to every broker."},
	{Name: "broker-logger", Arg: "id", Text: "Select the log levels of this broker."},
	{Name: "user", Arg: "name", Text: "Select the quotas and credentials of this user."},
	{Name: "user-defaults", Text: "Select the quotas of users that have none of their own."},
	{Name: "client", Arg: "id", Text: "Select the quotas of this client.id."},
	{Name: "client-defaults", Text: "Select the quotas of clients that have none of their own."},
	{Name: "ip", Arg: "address", Text: "Select the connection quota of this address."},
	{Name: "ip-defaults", Text: "Select the connection quota of addresses that have none of their own."},
	{Name: "client-metrics", Arg: "name", Text: "Select a subscription to client metrics. Such configs cannot be shown or changed."},
	{Name: "entity-type", Arg: "type", Values: entityTypes, Text: "Select by type: topics, groups, brokers, broker-loggers, users, clients or ips."},
	{Name: "entity-name", Arg: "name", Text: "Select this entity of --entity-type. With two types, the names follow in the same order."},
	{Name: "entity-default", Text: "Select the default of --entity-type, in place of a name."},
}
