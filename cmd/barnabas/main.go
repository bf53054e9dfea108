// Command barnabas is a broker compatible with Apache Kafka's protocol, log files and
// znodes, with an embedded ZooKeeper-protocol server.
//
// This package holds only flags and wiring, one file for each subcommand. The
// implementations are in internal/broker, internal/zk/keeper and internal/tool.
package main

import (
	"errors"
	"fmt"
	"os"
	"runtime/debug"

	"barnabas/internal/sys/journal"
	"barnabas/internal/tool/cli"

	"github.com/spf13/cobra"
)

// version is the release, which the Makefile reads here. The linker sets commit.
var version, commit = "0.12.0", ""

// revision returns the commit, also for a plain "go build" in a clone.
func revision() string {
	if commit != "" {
		return commit
	}
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, s := range info.Settings {
			if s.Key == "vcs.revision" {
				return fmt.Sprintf("%.7s", s.Value)
			}
		}
	}
	return "unknown"
}

// errReported ends the program with status 1 when the reason is printed already.
var errReported = errors.New("reported")

func main() {
	err := root().Execute()
	flushLog()
	if err != nil {
		if errors.As(err, new(*cli.UsageError)) {
			journal.PrintError(os.Stderr, err.Error())
		} else if !errors.Is(err, errReported) {
			journal.PrintError(os.Stderr, "barnabas: "+err.Error())
		}
		os.Exit(1)
	}
}

func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "barnabas",
		Short:         "A Kafka broker in one static binary, with its own ZooKeeper",
		Version:       version + " (answers as Apache Kafka 3.9.1 in ZooKeeper mode)\ncommit " + revision(),
		SilenceUsage:  true,
		SilenceErrors: true,

		SuggestionsMinimumDistance: 2,

		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() }, // so that Args is checked
	}
	cmd.SetFlagErrorFunc(func(on *cobra.Command, err error) error {
		if args := on.Flags().Args(); on == cmd && len(args) > 0 { // the flag is of a command that is misspelt
			return unknownCommand(cmd, args)
		}
		return flagError(on, err)
	})
	cmd.AddCommand(startCommand(), healthCommand(), checkConfigCommand(), zookeeperCommand(), versionCommand())
	cmd.AddCommand(importKRaftCommand(), chartHookCommand(), rebuildMetadataCommand())
	addTools(cmd, os.Args)
	setHelp(cmd)
	return cmd
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  atMost(0),
		Run: func(cmd *cobra.Command, _ []string) {
			fmt.Fprintf(cmd.OutOrStdout(), "%s version %s\n", cmd.Root().Name(), cmd.Root().Version)
		},
	}
}
