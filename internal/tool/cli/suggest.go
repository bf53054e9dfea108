package cli

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
)

// Suggest returns a command of barnabas for the cluster of this call, as a line for a shell.
func (c *Call) Suggest(arguments ...string) string {
	return problem.Remedy{Command: arguments}.CommandLine(c.clusterInUse())
}

var (
	// unnamedCluster is how code that does not know the user's connection writes it in a command.
	unnamedCluster = regexp.MustCompile("(barnabas [^\n\"`]*?)--bootstrap-server HOST:PORT")
	// addressLike matches an argument that has a port, or another tool's property for the brokers.
	addressLike = regexp.MustCompile(`:\d{4,5}\b|(brokers|bootstrap\.servers|broker\.list)=`)
	// connectionLike matches the options with which other tools choose a cluster.
	connectionLike = regexp.MustCompile(`^-[XFb]|^--.*(bootstrap|broker|server|host|cluster|context|profile|config|url)`)
)

// NameCluster returns a text whose commands have the connection of this call in place of
// "--bootstrap-server HOST:PORT". Errors, notes and warnings get that by themselves.
func (c *Call) NameCluster(text string) string {
	return unnamedCluster.ReplaceAllStringFunc(text, func(command string) string {
		return unnamedCluster.FindStringSubmatch(command)[1] + c.clusterInUse().Options()
	})
}

// clusterInUse is Connection for a command line that may have been rejected before its connection was
// resolved. If it names no cluster, that is the one that the user's reading commands get.
func (c *Call) clusterInUse() problem.Connection {
	unknown := problem.Connection{BootstrapServer: "HOST:PORT"}
	if c.serverOmitted && c.Args.Count(registryOptions...) > 0 { // the default cluster may have another registry
		return unknown
	}
	if c.Profile != nil || c.serverOmitted {
		return c.Connection()
	}

	named := problem.Connection{BootstrapServer: c.typed(Bootstrap.Name), CommandConfig: c.typed(CommandConfig.Name)}
	switch {
	case named.BootstrapServer != "":
		return named
	case c.Args != nil && c.Args.Has(Bootstrap.Name):
		return c.Connection()
	case c.typed(profileOption.Name) != "":
		return problem.Connection{Profile: c.typed(profileOption.Name)}
	case named.CommandConfig != "":
		properties, _ := ReadProperties(named.CommandConfig) // errors only make the advice less specific
		named.BootstrapServer = cmp.Or(properties["bootstrap.servers"], "HOST:PORT")
		return named
	case c.Script || c.Args == nil || !c.Command.hasDefaultCluster() || c.typed("zookeeper") != "" || len(c.namedServers()) > 0:
		return unknown
	case c.mayNameOtherCluster():
		return unknown
	}
	return defaultCluster()
}

// mayNameOtherCluster reports whether a rejected command line seems to name a cluster in a form that
// the command lacks, such as rpk's -X brokers=HOST. Its author then did not mean the default one.
func (c *Call) mayNameOtherCluster() bool {
	return slices.ContainsFunc(c.RawArgs, func(word string) bool {
		spelling, _, _ := strings.Cut(word, "=")
		name := strings.TrimLeft(spelling, "-")
		isUnknownOption := name != spelling && !c.Command.hasOption(name)
		resemblesOurs := Nearest(name, []string{profileOption.Name}) != ""
		return addressLike.MatchString(word) || isUnknownOption && (resemblesOurs || connectionLike.MatchString(spelling))
	})
}

// defaultCluster returns the cluster of a reading command that names none.
func defaultCluster() problem.Connection {
	if profile, _ := DefaultProfile(); profile != "" && strings.TrimSpace(os.Getenv(ServerVariable)) == "" {
		return problem.Connection{Profile: profile}
	}
	return problem.Connection{BootstrapServer: FallbackServer()}
}

// typed returns the last value of an option on the command line, or "". Args lacks all that follows a mistake.
func (c *Call) typed(name string) (value string) {
	for i, word := range c.RawArgs {
		spelling, attached, isAttached := strings.Cut(word, "=")
		option, _ := c.Command.Option(strings.TrimLeft(spelling, "-"))
		switch {
		case !strings.HasPrefix(word, "-") || option.Name != name:
		case isAttached:
			value = attached
		case i+1 < len(c.RawArgs):
			value = c.RawArgs[i+1]
		}
	}
	return value
}

// suggestCommas returns the error for several topics after an action that takes one list of them, or
// nil if a surplus word may have been meant as something else, such as an option.
func (c *Command) suggestCommas(a *Args, action *Action, surplus []string) error {
	if !a.Positional("topic") || !strings.Contains(action.Operands, "[,") {
		return nil
	}
	for i, word := range surplus {
		if !topicname.IsLegal(word) || c.optionSpelledBy(surplus[i:]) != "" {
			return nil
		}
	}

	command := []string{c.Name, action.Word, strings.Join(slices.Concat(a.All("topic"), surplus), ",")}
	if a.Has(DryRun.Name) {
		command = append(command, "--dry-run")
	}
	line := problem.Remedy{Command: command}.CommandLine(problem.Connection{BootstrapServer: "HOST:PORT"})
	return Terse("Unexpected argument %q. Several topics need commas between them. For example: %s", surplus[0], line)
}
