package tool

import (
	"slices"

	"barnabas/internal/tool/cli"
)

// actions has, by command, the options that may also be written as a word.
var actions = map[string][]string{
	"acls":                {"add", "list", "remove"},
	"backup":              {"list", "now", "status", "verify"},
	"configs":             {"alter", "describe"},
	"consumer-groups":     {"delete", "delete-offsets", "describe", "list", "reset-offsets"},
	"decommission":        {"cancel", "execute"},
	"delegation-tokens":   {"create", "describe", "expire", "renew"},
	"groups":              {"list"},
	"log-dirs":            {"describe"},
	"protect":             {"execute"},
	"reassign-partitions": {"cancel", "execute", "generate", "list", "verify"},
	"rebalance":           {"cancel", "execute"},
	"restore":             {"resume-retention"},
	"schemas":             {"accept-loss", "check", "copy", "delete", "describe", "list", "register"},
	"streams-groups":      {"delete", "delete-offsets", "describe", "list", "reset-offsets"},
	"share-groups":        {"create", "delete", "delete-offsets", "describe", "list", "replay", "reset-offsets"},
	"topics":              {"alter", "create", "delete", "describe", "empty", "list"},
}

// operands has, by command, the option whose value may be a positional argument.
var operands = map[string]string{
	"console-consumer":        "topic",
	"console-producer":        "topic",
	"console-share-consumer":  "topic",
	"consume":                 "topic",
	"consumer-groups":         "group",
	"consumer-offset-checker": "group",
	"consumer-perf-test":      "topic",
	"decommission":            "broker",
	"get-offsets":             "topic",
	"produce":                 "topic",
	"share-groups":            "group",
	"streams-groups":          "group",
	"topics":                  "topic",
}

// ignoresArguments lists the commands that accept positional arguments without reading them, as
// most of Kafka's scripts do.
var ignoresArguments = []string{
	"accept-loss", "acknowledge-loss", "broker-api-versions", "configs", "console-consumer", "console-producer",
	"console-share-consumer", "consumer-groups", "consumer-offset-checker", "consumer-perf-test", "debug-bundle",
	"delegation-tokens", "delete-records", "get-offsets", "groups", "leader-election", "log-dirs",
	"preferred-replica-election", "reassign-partitions", "replica-verification", "server-stop", "share-groups",
	"streams-groups", "topics", "zookeeper-server-stop",
}

// onlyReads has, for the commands that accept a surplus argument, whether a command line changes nothing.
var onlyReads = map[string]func(*cli.Args) bool{
	"acls":                    withOption("list"),
	"broker-api-versions":     always,
	"configs":                 withOption("describe"),
	"console-consumer":        func(a *cli.Args) bool { return a.Count("group", "delete-consumer-offsets") == 0 },
	"consumer-groups":         withOption("list", "describe"),
	"consumer-offset-checker": always,
	"consumer-perf-test":      func(a *cli.Args) bool { return !a.Has("group") },
	"debug-bundle":            always,
	"delegation-tokens":       withOption("describe"),
	"dump-log":                always,
	"get-offsets":             always,
	"groups":                  always,
	"log-dirs":                always,
	"reassign-partitions":     withOption("list", "generate"),
	"replica-verification":    always,
	"share-groups":            withOption("list", "describe"),
	"streams-groups":          withOption("list", "describe"),
	"topics":                  withOption("list", "describe"),
	"why":                     always,
}

// omitsServer has, by command, whether a command line only reads, creates or produces.
// Any other must name its cluster.
var omitsServer = map[string]func(*cli.Args) bool{
	"acls":                   withOption("list"),
	"apply":                  withOption("dry-run"),
	"backup":                 always,
	"broker-api-versions":    always,
	"cluster":                withAction("cluster-id", "list-endpoints", "api-versions"),
	"configs":                withOption("describe"),
	"console-consumer":       always,
	"console-producer":       always,
	"console-share-consumer": always,
	"consume":                always,
	"consumer-perf-test":     always,
	"consumer-groups":        withOption("list", "describe"),
	"debug-bundle":           always,
	"decommission":           previews,
	"delegation-tokens":      withOption("describe", "create"),
	"export":                 always,
	"features":               withAction("describe"),
	"get-offsets":            always,
	"groups":                 always,
	"log-dirs":               always,
	"metadata-quorum":        withAction("describe"),
	"mirror":                 func(a *cli.Args) bool { return withAction("status", "create")(a) && !a.Has("reverse") },
	"produce":                always,
	"protect":                func(a *cli.Args) bool { return !a.Has("execute") },
	"reassign-partitions":    withOption("list", "generate"),
	"rebalance":              previews,
	"schemas":                func(a *cli.Args) bool { return !a.Has("delete") },
	"streams-groups":         withOption("list", "describe"),
	"share-groups":           withOption("list", "describe", "create", "replay"),
	"status":                 always,
	"topics":                 withOption("list", "describe", "create"),
	"transactions":           withAction("list", "describe", "describe-producers", "find-hanging"),
	"users": func(a *cli.Args) bool {
		return len(a.Rest) > 0 && (a.Rest[0] == "list" || a.Rest[0] == "describe" || a.Rest[0] == "create")
	},
	"why":     always,
	"clients": always,
}

func always(*cli.Args) bool { return true }

func previews(a *cli.Args) bool { return a.Count("execute", "cancel") == 0 }

func withOption(names ...string) func(*cli.Args) bool {
	return func(a *cli.Args) bool { return a.Count(names...) > 0 }
}

func withAction(names ...string) func(*cli.Args) bool {
	return func(a *cli.Args) bool { return len(a.Rest) == 1 && slices.Contains(names, a.Rest[0]) }
}
