package cli

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation/registries"
	"barnabas/internal/protocol/problem"
)

var profileOption = Option{
	Name: "profile", Arg: "name", Ours: true,
	Text: "Connect with the address and credentials that barnabas profile has saved.",
}

// Kafka's scripts have many names for the same few things.
var (
	// configAliases are the options for client properties in scripts that lack --command-config.
	configAliases = []string{"producer.config", "consumer.config", "admin.config"}
	serverOptions = []string{"bootstrap-server", "broker-list", "bootstrap-controller"}
	// pairOptions take name=value, and so can name servers too.
	pairOptions     = []string{"producer-property", "consumer-property", "command-property", "producer-props"}
	registryOptions = []string{"registry-url", "schema-registry"}
)

// sharedAliases are the other names that an option has in every command, unless they mean something else there.
var sharedAliases = map[string][]string{Bootstrap.Name: {"b", "brokers"}, "group": {"g"}, Yes.Name: {"y"}}

// AddSharedOptions gives a command what follows from its options: the letters and units that all
// commands share, and the connection options of a client.
func (c *Command) AddSharedOptions() {
	c.addConnectionOptions()
	if c.OwnArgs {
		return
	}

	c.Options = slices.Clone(c.Options)
	for i := range c.Options {
		o := &c.Options[i]
		for _, alias := range sharedAliases[o.Name] {
			if !c.hasOption(alias) {
				o.Aliases = append(slices.Clip(o.Aliases), alias)
			}
		}
		if strings.HasSuffix(o.Name, "-ms") {
			o.Unit = time.Millisecond
		}
	}
}

// addConnectionOptions gives a client command --profile, and --command-config if its script
// has another name for that. It leaves other commands unchanged.
func (c *Command) addConnectionOptions() {
	if !c.hasOption(CommandConfig.Name) {
		i := slices.IndexFunc(configAliases, c.hasOption)
		if i < 0 {
			return
		}
		c.configAlias = configAliases[i]
		alias := Option{Name: CommandConfig.Name, Arg: "file", Text: "The same as --" + c.configAlias + "."}
		c.Options = append(slices.Clip(c.Options), alias)
	}
	c.Options = append(slices.Clip(c.Options), profileOption)
}

func (c *Command) hasOption(name string) bool {
	_, ok := c.Option(name)
	return ok
}

// ResolveConnection rewrites --profile and --command-config into the options that the command
// reads. mayUseDefault is whether the command line may omit its server. Execute calls it, except
// for a command with OwnArgs.
func (c *Call) ResolveConnection(mayUseDefault bool) error {
	a, alias := c.Args, c.Command.configAlias
	if !c.Command.hasOption(profileOption.Name) {
		return nil
	}
	if err := a.Exclude(alias, CommandConfig.Name); err != nil {
		return err
	}
	name, err := c.selectProfile(mayUseDefault)
	if err != nil {
		return err
	}
	if name != "" {
		p, err := LoadProfile(name)
		if err != nil {
			return err
		}
		c.applyProfile(p)
	}
	if alias != "" && a.Has(CommandConfig.Name) {
		a.Set(alias, a.All(CommandConfig.Name)...)
	}
	return nil
}

// Connection returns how this call reaches its cluster, for the commands that it suggests.
func (c *Call) Connection() problem.Connection {
	if c.Profile != nil {
		return problem.Connection{Profile: c.Profile.Name}
	}
	file := c.Args.Text(CommandConfig.Name)
	properties, _ := ReadProperties(file) // the command has connected with them
	return problem.Connection{BootstrapServer: c.Servers(c.Args.Text("bootstrap-server"), properties), CommandConfig: file}
}

// suggest returns a command in quotes. Without the connection, it would ask another cluster.
func (c *Call) suggest(arguments string) string {
	return `"` + problem.Remedy{Command: strings.Fields(arguments)}.CommandLine(c.Connection()) + `"`
}

// selectProfile returns the name of the profile to apply, or "".
func (c *Call) selectProfile(mayUseDefault bool) (string, error) {
	a := c.Args
	if !a.Has("profile") {
		named := len(c.namedServers()) > 0 || a.Count(registryOptions...) > 0 || c.bypassesBrokers()
		overridden := named || c.hasClientConfig() || strings.TrimSpace(os.Getenv(ServerVariable)) != ""
		if c.Script || !mayUseDefault || overridden {
			return "", nil
		}
		c.profileOmitted = true
		return DefaultProfile()
	}
	name, err := a.One("profile")
	delete(a.values, "profile") // some commands reject every option that their action does not list
	switch {
	case err != nil:
		return "", err
	case c.Script:
		return "", Terse("Kafka's script has no option --profile. \"barnabas %s\" has it.", c.Command.Name)
	case name == "":
		return "", Terse("--profile is empty.")
	case c.bypassesBrokers():
		return "", Terse("--profile connects to brokers, so it cannot be used together with a ZooKeeper address.")
	}
	return name, nil
}

// applyProfile supplies what the command line omits. The credentials go only to the profile's own addresses.
func (c *Call) applyProfile(p *Profile) {
	a := c.Args
	named := c.namedServers()
	if len(c.serverOptionValues()) == 0 {
		option := "bootstrap-server"
		if !c.Command.hasOption(option) && c.Command.hasOption("broker-list") {
			option = "broker-list"
		}
		a.Set(option, cmp.Or(strings.Join(named, ","), p.Servers()))
	}
	if c.hasClientConfig() {
		return
	}
	if foreign := c.foreignAddress(p, named); foreign != "" {
		fmt.Fprintf(c.Err, "Warning: %s is not an address of profile %s, so its credentials are not used.\n", foreign, p.Name)
		return
	}
	a.Set(CommandConfig.Name, p.File)
	c.Profile = p
}

// foreignAddress returns an address on the command line that the profile does not have, or "".
func (c *Call) foreignAddress(p *Profile, servers []string) string {
	for _, list := range servers {
		if !p.hasServers(list) {
			return list
		}
	}
	own := strings.Split(p.Properties[registries.Prefix+"url"], ",")
	for _, option := range registryOptions {
		for _, url := range c.Args.All(option) {
			if !slices.Contains(own, url) {
				return "--" + option // the URL may hold a password
			}
		}
	}
	return ""
}

// serverOptionValues returns each list of servers that an option of its own gives.
func (c *Call) serverOptionValues() (lists []string) {
	for _, option := range serverOptions {
		for _, list := range c.Args.All(option) {
			// In kafka-log-dirs and kafka-reassign-partitions, --broker-list has ids.
			if option != "broker-list" || !areIDs(list) {
				lists = append(lists, list)
			}
		}
	}
	return lists
}

// namedServers returns each list of servers on the command line, also among its properties.
func (c *Call) namedServers() []string {
	lists := c.serverOptionValues()
	for _, option := range pairOptions {
		for _, pair := range c.Args.All(option) {
			name, value, _ := strings.Cut(pair, "=")
			if strings.TrimSpace(name) == "bootstrap.servers" {
				lists = append(lists, value)
			}
		}
	}
	return lists
}

// hasClientConfig reports whether the command line names a file of client properties.
func (c *Call) hasClientConfig() bool {
	config, _ := c.Command.Option("config") // a file in kafka-cluster, but a property in kafka-topics
	if c.Args.Has("config") && !config.Property {
		return true
	}
	return c.Args.Count(CommandConfig.Name, "consumer-config")+c.Args.Count(configAliases...) > 0
}

// bypassesBrokers reports whether the command line works through ZooKeeper in place of the brokers.
// The UI, which has no script, reads ZooKeeper in addition to them.
func (c *Call) bypassesBrokers() bool {
	return c.Args.Has("authorizer-properties") || c.Args.Has("zookeeper") && c.Command.Script != ""
}

// lacksCluster reports whether a client's command line neither names a cluster nor has a default one.
func (c *Call) lacksCluster() bool {
	if c.Args == nil || !c.Command.hasOption(profileOption.Name) {
		return false
	}
	return len(c.namedServers()) == 0 && !c.bypassesBrokers()
}
