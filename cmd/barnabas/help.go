package main

import (
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
)

// tasks are the sections of --help.
var tasks = []struct{ title, commands string }{
	{"Daily work", "status why clients topics configs consume produce consumer-groups schemas users apply profile ui"},
	{"Run a broker", "init start check-config storage import-kraft health chart-hook zookeeper " +
		"server-start server-stop zookeeper-server-start zookeeper-server-stop"},
	{"Write and read records", "console-producer console-consumer console-share-consumer get-offsets delete-records"},
	{"Manage topics, groups and transactions", "export groups share-groups streams-groups consumer-offset-checker transactions"},
	{"Operate a cluster", "debug-bundle rebalance decommission protect mirror metadata-quorum reassign-partitions " +
		"leader-election preferred-replica-election log-dirs features cluster broker-api-versions zookeeper-shell"},
	{"Control access", "acls delegation-tokens"},
	{"Inspect and recover data", "backup restore rebuild-metadata dump-log check-log restore-records accept-loss acknowledge-loss replica-verification"},
	{"Measure", "producer-perf-test consumer-perf-test"},
}

// dailyExamples end the help, where they stay on the screen.
const dailyExamples = `
Examples:
  barnabas consume orders --last 10 --profile prod
  barnabas consume orders --since yesterday --until today --where 'status = failed' --profile prod
  barnabas why --group billing --profile prod
  barnabas consumer-groups reset-offsets billing --all-topics --rewind 90m --execute --profile prod
  barnabas topics delete orders --dry-run --profile prod
`

// synonyms are what users type for a command. They take precedence over similar names.
var synonyms = map[string]string{
	"producer": "produce", "consumer": "consume", "tail": "consume", "search": "consume", "lag": "why or consumer-groups",
	"queue": "console-share-consumer or share-groups", "queues": "console-share-consumer or share-groups",
}

// groupByTask sorts the commands into tasks. The others appear as additional commands.
func groupByTask(root *cobra.Command) {
	for _, task := range tasks {
		root.AddGroup(&cobra.Group{ID: task.title, Title: task.title + ":"})
		names := strings.Fields(task.commands)
		for _, c := range root.Commands() {
			if slices.Contains(names, c.Name()) {
				c.GroupID = task.title
			}
		}
	}
}

// addExamples appends dailyExamples to the help of the root command only.
func addExamples(root *cobra.Command) {
	help := root.HelpFunc()
	root.SetHelpFunc(func(cmd *cobra.Command, args []string) {
		help(cmd, args)
		if cmd == root {
			fmt.Fprint(cmd.OutOrStdout(), dailyExamples)
		}
	})
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "%s version %s\n", cmd.Root().Name(), cmd.Root().Version)
		},
	}
}
