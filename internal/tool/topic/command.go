package topic

import (
	"cmp"
	"slices"
	"strings"

	"barnabas/internal/schema"
	"barnabas/internal/tool/cli"
	"barnabas/internal/tool/rebalance"
)

// TopicsCommand is kafka-topics (org.apache.kafka.tools.TopicCommand).
func TopicsCommand() *cli.Command {
	return &cli.Command{
		Name: "topics", Script: "kafka-topics", Short: "Create, list, describe, change, empty and delete topics",
		Long: "In \"barnabas topics delete orders.v1 --profile NAME\", a legal topic name after the action means exactly that topic, also in a " +
			"comma-separated list. Anything else is a regular expression. --topic is read likewise, except that list and describe always take it for one. " +
			"create and delete-key never take a pattern.\n\n" +
			"alter --config changes every selected topic, but an internal topic only if it is named in full. The brokers check the change " +
			"for all topics before the first one gets it. Under the name of Kafka's script, changing configs needs --zookeeper.\n\n" +
			"alter --replication-factor adds or removes replicas, of internal topics too, and waits until that is done. " +
			"\"barnabas rebalance cancel --profile NAME\" stops it.",
		Actions:          topicActions,
		Options:          topicOptions,
		Instead:          topicAdvice,
		IgnoresArguments: true,
		Run:              runTopics,
	}
}

const (
	howToConfigure = "To change a config: barnabas topics alter TOPIC -c NAME=VALUE --bootstrap-server HOST:PORT"
	howToGrow      = "To add partitions, give the new total: barnabas topics alter TOPIC -p COUNT --bootstrap-server HOST:PORT"
	howToEmpty     = "To delete the records and keep the topic: barnabas topics empty TOPIC --bootstrap-server HOST:PORT"
	repeatConfig   = "Use -c, once for each config. " + howToConfigure
	howToFilter    = "To select by name, use --topic with a regular expression, such as --topic 'ord.*'."
	howToSeeSizes  = "To see each topic's partitions, retention and size: barnabas topics list -l"
	howToCompact   = "Use -c cleanup.policy=compact."
	howToCount     = "To see where each partition ends: barnabas get-offsets --topic TOPIC"
	usePartitions  = "Use -p. " + howToGrow
)

// topicAdvice is for what the users of other tools type.
var topicAdvice = map[string]string{
	"config":         howToConfigure,
	"alter-config":   howToConfigure,
	"add-partitions": howToGrow,
	"purge":          howToEmpty,
	"truncate":       howToEmpty,
	"consume":        "To read records: barnabas consume TOPIC --bootstrap-server HOST:PORT",
	"produce":        "To write records: barnabas produce TOPIC --bootstrap-server HOST:PORT",
	"remove":         "To delete a topic: barnabas topics delete TOPIC --bootstrap-server HOST:PORT",
	"show":           "To show a topic: barnabas topics describe TOPIC",
	"rename":         "A topic keeps its name. Create another, and copy the records with consume --raw -o json and produce --input json.",
	"search":         "To search records: barnabas consume TOPIC --where TEXT --bootstrap-server HOST:PORT",
	"size":           howToSeeSizes,
	"offsets":        howToCount,
	"count":          howToCount,

	"--add-config": repeatConfig,
	"--set":        repeatConfig,
	"--retention":  "Use -c retention.ms=7d. For an existing topic: barnabas topics alter TOPIC -c retention.ms=7d --bootstrap-server HOST:PORT",
	"--num":        usePartitions,
	"-n":           usePartitions,
	"--replicas":   "Use -r COUNT.",
	"--force":      "To skip the question, use -y.",
	"--rf":         "Use -r COUNT.",
	"--min-isr":    "Use -c min.insync.replicas=COUNT.",
	"--name":       "Put the name after the action, without an option.",

	"--compact":        howToCompact,
	"--compacted":      howToCompact,
	"--cleanup-policy": "Use -c cleanup.policy=compact, or delete.",
	"--filter":         howToFilter,
	"--pattern":        howToFilter,
	"--regex":          howToFilter,
	"--size":           howToSeeSizes,
	"--verbose":        howToSeeSizes,
	"-v":               howToSeeSizes,
	"--internal":       "Leave it out: list and describe include internal topics, unless you give --exclude-internal.",
	"--sort-by":        "Use --sort name, size or partitions.",
}

var topicActions = []cli.Action{
	{
		Word: "create", Aliases: []string{"add"}, Summary: "Create topics.",
		Operands: "TOPIC...", Operand: "topic", Several: true, Effect: cli.Adds,
		Options: []string{"partitions", "replication-factor", "config", "if-not-exists", "dry-run"},
		Rare:    []string{"replica-assignment", "zookeeper"},
		Texts: map[string]string{
			"partitions":         "How many partitions each topic gets. The default is the brokers' num.partitions.",
			"replication-factor": "How many brokers keep each partition. The default is the brokers' default.replication.factor.",
		},
		Examples: []string{
			"barnabas topics create orders -p 3",
			"barnabas topics create invoices refunds -r 1 -c retention.ms=7d -c retention.bytes=10GiB",
			"barnabas topics create customers -c cleanup.policy=compact --if-not-exists",
		},
	},
	{
		Word: "list", Summary: "Print the names of the topics, and with -l their partitions, retention and size.", Effect: cli.Reads,
		Options:  []string{"long", "sort", "topic", "exclude-internal"},
		Rare:     []string{"zookeeper"},
		Texts:    map[string]string{"topic": "Print only the names that this regular expression matches."},
		Examples: []string{"barnabas topics list", "barnabas topics list -l --sort size", "barnabas topics list --topic 'ord.*' -o json"},
	},
	{
		Word: "describe", Aliases: []string{"get", "info"}, Summary: "Show the configs, leaders and replicas of topics.",
		Details:  "Without a name, it shows all topics. Several filters of partitions add to each other.",
		Operands: "[TOPIC...]", Operand: "topic", Several: true, Effect: cli.Reads,
		Options:  slices.Concat(partitionFilters, []string{"topics-with-overrides", "exclude-internal"}),
		Rare:     []string{"topic-id", "if-exists", "partition-size-limit-per-response", "zookeeper"},
		Examples: []string{"barnabas topics describe orders invoices", "barnabas topics describe --under-replicated-partitions"},
	},
	{
		Word: "alter", Aliases: []string{"set", "update"}, Summary: "Change the configs, partitions or replicas of a topic.",
		Details: "One command line changes only one of the three. A comma-separated list or a regular expression selects several topics. " +
			"If a new config may delete records, it warns, and asks on a terminal.",
		Operands: "TOPIC", Operand: "topic", Pairs: "config",
		Options: []string{"config", "delete-config", "partitions", "replication-factor", "dry-run", "yes"},
		Rare:    []string{"replica-assignment", "throttle", "if-exists", "zookeeper"},
		Texts: map[string]string{
			"partitions": "The new total of partitions, which can only grow. Keys then go to other partitions than before. " +
				"It names the groups that may skip the first records of the new ones.",
			"replication-factor": "The new number of replicas. The command waits until they are in place.",
		},
		Examples: []string{
			"barnabas topics alter orders -c retention.ms=30d -b localhost:9092",
			"barnabas topics alter orders --delete-config retention.ms --profile prod",
			"barnabas topics alter orders -p 6 --profile prod",
		},
	},
	{
		Word: "empty", Summary: "Delete all records of a topic, and keep the topic.",
		Details:  "The configs stay, and new records continue at the log end offset. It asks first on a terminal.",
		Operands: "TOPIC[,TOPIC...]", Operand: "topic",
		Options:  []string{"if-exists", "dry-run", "yes"},
		Rare:     []string{"without-backup"},
		Examples: []string{"barnabas topics empty orders --profile prod"},
	},
	{
		Word: "delete", Summary: "Delete topics with all their records.",
		Details:  "It asks first on a terminal. What is no legal topic name is read as a regular expression.",
		Operands: "TOPIC[,TOPIC...]", Operand: "topic",
		Options: []string{"if-exists", "dry-run", "yes"},
		Rare:    []string{"without-backup", "zookeeper"},
		Examples: []string{
			"barnabas topics delete invoices,refunds -b localhost:9092",
			"barnabas topics delete 'ord.*' --dry-run",
			"barnabas topics delete orders --profile prod",
		},
	},
	{
		Word: "delete-key", Summary: "Delete the records of one key from a compacted topic.",
		Details: "It reads the whole topic, asks on a terminal, and writes a tombstone into each partition that holds the key. " +
			"It then says when the old values leave the disks and the backup. A key with a schema is given as consume prints it.",
		Operands: "TOPIC KEY", Operand: "topic", Second: "key",
		Options:  []string{"key-format", "if-exists", "dry-run", "yes"},
		Rare:     []string{"key"},
		Texts:    map[string]string{"if-exists": "Succeed even if no record has the key."},
		Examples: []string{"barnabas topics delete-key customers 42 --if-exists --profile prod"},
	},
}

// partitionFilters are the options that limit describe to some partitions.
var partitionFilters = []string{"under-replicated-partitions", "under-min-isr-partitions", "at-min-isr-partitions", "unavailable-partitions"}

var topicOptions = []cli.Option{
	cli.Bootstrap, cli.CommandConfig, rebalance.ThrottleOption, cli.Yes, cli.DryRun, withoutBackup,
	{Name: "zookeeper", Arg: "host:port", Text: "Read and write this ZooKeeper in place of asking a broker, as Kafka's script did up to 2.8."},

	{Name: "create", Text: "Create the topic."},
	{Name: "list", Text: "Print the names of the topics."},
	{Name: "describe", Text: "Show the configs, leaders and replicas of the topics."},
	{Name: "alter", Text: "Change the configs, partitions or replicas of the topics."},
	{Name: "empty", Ours: true, Text: "Delete all records of the topics, and keep the topics."},
	{Name: "delete", Text: "Delete the topics with all their records."},
	cli.Option{Name: "delete-key", Text: "Delete the records of one key from a compacted topic."}.OutsideScript(),

	cli.Option{Name: "key", Arg: "key", Text: "The key to delete. It may also follow the topic."}.OutsideScript(),
	cli.Option{Name: "key-format", Arg: "format", Values: schema.Formats,
		Text: "How the key is stored, if it has no schema: as text, as an integer of 8 bytes, as a uuid of 16, or as the bytes of hex digits."}.OutsideScript(),
	{Name: "topic", Arg: "topic", Topic: true,
		Text: "The name of the new topic. For the other actions it is a regular expression, in which a comma separates alternatives. " +
			"For a change or a deletion, a legal topic name is only that name."},
	{Name: "topic-id", Arg: "id", Text: "Describe the topic that has this id."},
	{Name: "exclude-internal", Text: "Leave out the brokers' own topics, such as __consumer_offsets."},
	cli.Option{Name: "long", Aliases: []string{"l"},
		Text: "Add the partitions, the replicas, the retention and the size of one copy. A dash stands for what is denied or unavailable."}.OutsideScript(),
	cli.Option{Name: "sort", Arg: "column", Default: "name", Values: sortColumns,
		Text: "Order the list by name, or by size or partitions with the largest first."}.OutsideScript(),
	{Name: "if-exists", Text: "Succeed even if there is no such topic."},
	{Name: "if-not-exists", Text: "Succeed even if the topic is there already, and leave it as it is."},

	{Name: "partitions", Aliases: []string{"p"}, Arg: "count",
		Text: "How many partitions the topic has afterward. A new topic defaults to the brokers' num.partitions."},
	{Name: "replication-factor", Aliases: []string{"r"}, Arg: "count",
		Text: "How many brokers keep each partition. A new topic defaults to the brokers' default.replication.factor."},
	{Name: "replica-assignment", Arg: "ids",
		Text: "Place the replicas yourself: 1:2,2:3 puts partition 0 on brokers 1 and 2, and partition 1 on 2 and 3. " +
			"When a topic grows, list its existing partitions too."},
	{Name: "config", Aliases: []string{"c"}, Arg: "name=value", Property: true,
		Text: "Set a topic config, and repeat the option for more. The barnabas command takes units, as in retention.ms=7d " +
			"and retention.bytes=10GiB. See docs/reference/configuration.md."},
	{Name: "delete-config", Arg: "name", Property: true, Text: "Return a config to the brokers' default. Repeat the option for more."},

	{Name: "under-replicated-partitions", Text: "Show the partitions that have a replica out of sync."},
	{Name: "under-min-isr-partitions", Text: "Show those with fewer in-sync replicas than min.insync.replicas."},
	{Name: "at-min-isr-partitions", Text: "Show those with exactly min.insync.replicas in sync."},
	{Name: "unavailable-partitions", Text: "Show those without a live leader."},
	{Name: "topics-with-overrides", Text: "Show the topics whose configs differ from the built-in defaults, without their partitions."},
	{Name: "partition-size-limit-per-response", Arg: "count", Text: "This has no effect. It is accepted for existing scripts."},
}

// checkTopics rejects the options that do not fit together.
func checkTopics(c *cli.Call) error {
	a := c.Args
	actions := slices.DeleteFunc(c.Command.ActionWords(), func(word string) bool { return !a.Has(word) })
	if len(actions) != 1 {
		return cli.Usage("Choose one action: --create, --list, --describe, --alter, --empty or --delete.")
	}
	action := actions[0]

	if a.Has("zookeeper") {
		if err := checkTopicsOld(a); err != nil {
			return err
		}
	} else if err := a.Require("bootstrap-server"); err != nil {
		return err
	}

	if err := checkSelection(c, action); err != nil {
		return err
	}
	if action == "alter" && !a.Has("zookeeper") {
		if err := checkAlter(c); err != nil {
			return err
		}
	}
	return checkOptionsOfAction(a, action)
}

// checkSelection checks the names of the topics.
func checkSelection(c *cli.Call, action string) error {
	a := c.Args
	switch {
	case action == "describe" && a.Has("if-exists") && a.Count("topic", "topic-id") == 0:
		return cli.Usage("--if-exists needs the name or the id of a topic.")
	case action == "list" || action == "describe":
	case c.Script:
		return a.Require("topic")
	case !a.Has("topic"):
		return cli.Usage("The name of the topic is missing.")
	case action != "create" && a.Text("topic") == "":
		// An empty pattern matches every topic, and an unset shell variable produces one.
		return cli.Usage("The name of the topic is empty.")
	}

	names := severalNames(a)
	if slices.Contains(names, "") {
		return cli.Usage("One of the names is empty.")
	}
	if action == "create" && names != nil {
		return checkNewNames(c, names)
	}
	return nil
}

// checkNewNames rejects a word among several names that was meant as an option. The other topics
// would be created without it.
func checkNewNames(c *cli.Call, names []string) error {
	for _, name := range names {
		if key, _, isPair := strings.Cut(name, "="); isPair {
			return cli.Terse("A config needs its option, as in -c %s=VALUE.", key)
		}
	}

	// "output" and "config" are likely names of topics, and "dry-run" is not.
	return c.RejectMistypedOptions(slices.DeleteFunc(slices.Clone(names[1:]), func(name string) bool {
		_, isOption := c.Command.Option(name)
		return isOption && !strings.Contains(name, "-")
	}))
}

// checkAlter allows one kind of change, because the brokers cannot make two of them as one step.
func checkAlter(c *cli.Call) error {
	a := c.Args
	changesConfigs := a.Count("config", "delete-config") > 0
	switch {
	case changesConfigs && c.Script:
		return cli.Terse("This script changes configs only with --zookeeper. Use kafka-configs --alter, or \"barnabas topics alter\".")
	case changesConfigs && a.Count("partitions", "replication-factor", "replica-assignment") > 0,
		a.Has("partitions") && a.Has("replication-factor"):
		return cli.Terse("Change the configs, the partitions and the replicas in separate commands, since one could fail after another has taken effect.")
	case changesConfigs || a.Has("replication-factor"):
		return nil
	case c.Script || a.Has("replica-assignment"):
		return a.Require("partitions")
	case !a.Has("partitions"):
		return cli.Usage("Say what to change, with -c, --delete-config, -p or -r.")
	}
	return nil
}

func checkOptionsOfAction(a *cli.Args, action string) error {
	mayMoveReplicas := action == "alter" && a.Count("zookeeper", "partitions", "config", "delete-config") == 0
	if a.Has("throttle") && !mayMoveReplicas {
		return cli.Usage("--throttle is only for a change of the replication factor.")
	}
	if action == "alter" {
		if err := a.Exclude("replication-factor", "zookeeper", "replica-assignment"); err != nil {
			return err
		}
	}
	if action == "create" {
		if err := a.Exclude("replica-assignment", "partitions", "replication-factor"); err != nil {
			return err
		}
	}

	return cmp.Or(
		a.OnlyWith(action, []string{"create", "alter"}, "config", "partitions", "replication-factor", "replica-assignment"),
		a.OnlyWith(action, []string{"alter"}, "delete-config"),
		a.OnlyWith(action, []string{"describe"}, append(slices.Clone(partitionFilters), "topics-with-overrides")...),
		a.Exclude("topics-with-overrides", partitionFilters...),
		a.OnlyWith(action, []string{"describe", "alter", "empty", "delete", "delete-key"}, "if-exists"),
		a.OnlyWith(action, []string{"empty", "delete"}, "without-backup"),
		a.OnlyWith(action, []string{"delete-key"}, "key", "key-format"),
		a.OnlyWith(action, []string{"create"}, "if-not-exists"),
		a.OnlyWith(action, []string{"list"}, "long", "sort"),
		a.Exclude("long", "zookeeper"),
		a.Exclude("sort", "zookeeper"),
		checkSortColumn(a),
		a.OnlyWith(action, []string{"list", "describe"}, "exclude-internal"),
	)
}
