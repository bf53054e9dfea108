package cli

import (
	"cmp"
	"fmt"
	"os"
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

// supplyConnection applies a profile, and supplies an omitted server except to Kafka's scripts.
func (c *Call) supplyConnection() error {
	a := c.Args
	mayOmit := c.Command.mayOmitCluster(a)
	if err := c.ResolveConnection(mayOmit); err != nil {
		return err
	}
	if len(c.serverOptionValues()) > 0 || c.bypassesBrokers() {
		return nil
	}

	if servers := c.serversInFile(); servers != "" {
		a.Set("bootstrap-server", servers)
	} else if mayOmit {
		c.serverOmitted = true
		a.Set("bootstrap-server", FallbackServer())
	}
	return nil
}

// serversInFile returns the bootstrap.servers of --command-config, unless the command line has another address. Whoever
// types that file has named its cluster, as with --profile.
func (c *Call) serversInFile() string {
	file := c.Args.Text(CommandConfig.Name)
	if file == "" || !c.Command.hasDefaultCluster() || len(c.namedServers()) > 0 || c.Args.Count(registryOptions...) > 0 {
		return ""
	}
	if info, err := os.Stat(file); err == nil && !info.Mode().IsRegular() { // a pipe can be read only once
		return ""
	}

	properties, _ := ReadProperties(file) // the command reports that, or else askForCluster does
	return properties["bootstrap.servers"]
}

// Servers returns the servers of the command line, unless it has omitted them and the
// client properties name some.
func (c *Call) Servers(servers string, props map[string]string) string {
	if c.serverOmitted {
		return cmp.Or(props["bootstrap.servers"], servers)
	}
	return servers
}

// describeDefaultCluster says where a command line went that named no cluster, or returns "".
// A forgotten --profile otherwise looks like a cluster that is down, or that has lost a topic.
func (c *Call) describeDefaultCluster(isConnectionError bool) string {
	if c.Profile != nil && c.profileOmitted {
		return fmt.Sprintf("No cluster was named, so the command used the default profile %s, at %s.", c.Profile.Name, c.Profile.Servers())
	}
	if !c.serverOmitted || c.hasClientConfig() {
		return ""
	}

	used := fmt.Sprintf("No cluster was named, so the command used %s and no profile.", FallbackServer())
	if saved, _ := ProfileNames(); len(saved) > 0 { // they only make the advice more specific
		return fmt.Sprintf("%s For another cluster, add --profile with %s.", used, JoinOr(saved))
	}
	if isConnectionError {
		return used + " For another cluster, add -b HOST:PORT or --profile NAME."
	}
	return ""
}

// RequireNamedCluster is for an action that has found out only from the cluster that it is about to change something there.
func (c *Call) RequireNamedCluster() error {
	if c.serverOmitted || c.profileOmitted {
		return Terse("%s", c.askForCluster())
	}
	return nil
}
