package cli

import (
	"cmp"
	"os"
	"slices"
	"strings"
)

// The bootstrap server of a command line that may omit it is that of the client
// properties, else the value of ServerVariable, else the default profile's, else DefaultServer.
const (
	ServerVariable = "BARNABAS_BOOTSTRAP_SERVER"
	DefaultServer  = "localhost:9092"
)

// FallbackServer returns the value of ServerVariable, or else DefaultServer.
func FallbackServer() string {
	return cmp.Or(strings.TrimSpace(os.Getenv(ServerVariable)), DefaultServer)
}

// applyWords turns an action word into its option, and a name into the operand. Kafka's scripts have
// no such words.
func (c *Call) applyWords() error {
	if c.Script {
		return nil
	}
	a, command := c.Args, c.Command
	hasActionWord := command.takeActionWord(a)
	onlyName := len(a.Rest) == 1 && a.Count(command.Actions...) == 0
	if onlyName && command.DefaultAction != "" && command.operand(a, true) != "" {
		a.Set(command.DefaultAction)
	}
	if err := c.rejectPastedOptions(a.Rest); err != nil {
		return err
	}

	if operand := command.operand(a, hasActionWord); operand != "" && len(a.Rest) > 0 {
		a.Set(operand, a.Rest[0])
		a.positional = operand
		a.Rest = a.Rest[1:]
	}
	if hasActionWord && len(a.Rest) > 0 {
		return Usage("Unexpected argument %q: a value follows its option, as in the examples.", a.Rest[0])
	}
	if command.IgnoresArguments {
		if err := c.RejectMistypedOptions(a.Rest); err != nil {
			return err
		}
		for _, word := range a.Rest {
			// What follows = may be a password whose option was forgotten.
			if name, _, ok := strings.Cut(word, "="); ok {
				word = name + "=..."
			}
			c.Warnf("the argument %q is ignored.%s", word, DidYouMean(word, command.Actions))
		}
	}
	return nil
}

// takeActionWord turns the first positional argument into an option if it is the only action.
func (c *Command) takeActionWord(a *Args) bool {
	if len(a.Rest) == 0 || !slices.Contains(c.Actions, a.Rest[0]) || a.Count(c.Actions...) > 0 {
		return false
	}
	a.Set(a.Rest[0])
	a.Rest = a.Rest[1:]
	return true
}

// selectors are the options that select what a command works on, in place of its operand.
var selectors = []string{"all-groups", "include", "whitelist", "blacklist", "topic-id", "topic-partitions"}

// operand returns the option whose value the next positional argument is, or "".
func (c *Command) operand(a *Args, hasActionWord bool) string {
	name := c.Operand
	if c.OperandFor != nil {
		name = c.OperandFor(a)
	}
	// Without an action, the word is more likely a misspelled one. Commands with --execute preview by default.
	lacksAction := len(c.Actions) > 0 && a.Count(c.Actions...) == 0 && !slices.Contains(c.Actions, "execute")
	switch {
	case a.Has(name) || a.Has("list"):
		return ""
	case !hasActionWord && (lacksAction || a.Count(selectors...) > 0):
		return ""
	}
	return name
}

// supplyConnection applies a profile, and supplies an omitted server except to Kafka's scripts.
func (c *Call) supplyConnection() error {
	a := c.Args
	mayOmit := !c.Script && c.Command.OmitsServer != nil && c.Command.OmitsServer(a)
	if err := c.ResolveConnection(mayOmit); err != nil {
		return err
	}
	if mayOmit && len(c.serverOptionValues()) == 0 && !c.bypassesBrokers() {
		c.serverOmitted = true
		a.Set("bootstrap-server", FallbackServer())
	}
	return nil
}

// Servers returns the servers of the command line, unless it has omitted them and the
// client properties name some.
func (c *Call) Servers(servers string, props map[string]string) string {
	if c.serverOmitted {
		return cmp.Or(props["bootstrap.servers"], servers)
	}
	return servers
}
