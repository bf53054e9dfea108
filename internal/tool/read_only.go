package tool

import (
	"slices"

	"barnabas/internal/tool/cli"
)

// readOnly has, by command, whether a command line changes nothing in the cluster.
var readOnly = map[string]func(*cli.Args) bool{
	"acls":                withOption("list"),
	"broker-api-versions": always,
	"cluster":             withAction("cluster-id"),
	"configs":             withOption("describe"),
	"console-consumer":    func(a *cli.Args) bool { return a.Count("group", "consumer-property", "consumer.config") == 0 }, // a group commits
	"consumer-groups":     withOption("list", "describe"),
	"decommission":        previews,
	"delegation-tokens":   withOption("describe"),
	"features":            withAction("describe"),
	"get-offsets":         always,
	"groups":              always,
	"log-dirs":            always,
	"metadata-quorum":     withAction("describe"),
	"reassign-partitions": withOption("list", "generate"),
	"rebalance":           previews,
	"share-groups":        withOption("list", "describe"),
	"status":              always,
	"topics":              withOption("list", "describe"),
	"transactions":        withAction("list", "describe", "describe-producers", "find-hanging"),
}

func always(*cli.Args) bool { return true }

func previews(a *cli.Args) bool { return a.Count("execute", "cancel") == 0 }

func withOption(names ...string) func(*cli.Args) bool {
	return func(a *cli.Args) bool { return a.Count(names...) > 0 }
}

func withAction(names ...string) func(*cli.Args) bool {
	return func(a *cli.Args) bool { return len(a.Rest) == 1 && slices.Contains(names, a.Rest[0]) }
}
