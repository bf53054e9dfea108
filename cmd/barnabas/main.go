// Command barnabas is a broker compatible with Apache Kafka's protocol, log files and
// znodes, with an embedded ZooKeeper-protocol server.
//
// This package holds only options and wiring, one file for each subcommand. The
// implementations are in internal/broker, internal/zk/keeper and internal/tool.
package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"slices"
	"strings"

	"barnabas/internal/sys/journal"
	"barnabas/internal/tool/cli"

	"github.com/spf13/cobra"
)

// version is the release, which the Makefile reads here. The linker sets commit.
var version, commit = "0.14.0", ""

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

// root returns the program. Cobra only chooses the command and speaks the shells' protocol for
// completion. Each command is a cli.Command, which parses its own options.
func root() *cobra.Command {
	cmd := &cobra.Command{
		Use:           "barnabas",
		Short:         "A Kafka broker in one static binary, with its own ZooKeeper",
		SilenceUsage:  true,
		SilenceErrors: true,

		SuggestionsMinimumDistance: 2,

		DisableFlagParsing: true,
		Args:               cobra.ArbitraryArgs,
		RunE:               runWithoutCommand,
	}
	for _, c := range localCommands(cmd) {
		wrapped := toolCommand(c, false)
		if c.Name == "help" { // or cobra would add its own
			cmd.SetHelpCommand(wrapped)
		}
		cmd.AddCommand(wrapped)
	}
	addTools(cmd, os.Args)
	return cmd
}

// localCommands returns the commands that are no clients.
func localCommands(root *cobra.Command) []*cli.Command {
	return []*cli.Command{
		startCommand(), healthCommand(), checkConfigCommand(), zookeeperCommand(), importKRaftCommand(), rebuildMetadataCommand(),
		chartHookCommand(), installLinksCommand(), versionCommand(), completionCommand(root), helpCommand(root),
	}
}

// runWithoutCommand handles a command line whose words name no command.
func runWithoutCommand(root *cobra.Command, args []string) error {
	switch {
	case len(args) == 0, slices.Contains(args, "--help"), slices.Contains(args, "-h"):
		printOverview(root.OutOrStdout(), root)
	case args[0] == "--version", args[0] == "-v":
		printVersion(root.OutOrStdout())
	case strings.HasPrefix(args[0], "-"):
		option, _, _ := strings.Cut(args[0], "=")
		return cli.Terse("There is no option %s. See barnabas --help.", option)
	default:
		return unknownCommand(root, args)
	}
	return nil
}

func versionCommand() *cli.Command {
	return localCommand("version", "Print the version", cli.Action{Examples: []string{"barnabas version"}}, nil, func(c *cli.Call) error {
		if err := atMost(c, 0); err != nil {
			return err
		}
		printVersion(c.Out)
		return nil
	})
}

func printVersion(w io.Writer) {
	fmt.Fprintf(w, "barnabas version %s (answers as Apache Kafka 3.9.1 in ZooKeeper mode)\ncommit %s\n", version, revision())
}
