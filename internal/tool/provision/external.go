package provision

import (
	"fmt"
	"io"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/java/properties"
)

const (
	externalListener = "EXTERNAL"
	externalPage     = "docs/operate/outside.md"

	clientPrefix   = "listener.name.client."
	externalPrefix = "listener.name.external."
	keyStoreKey    = "ssl.keystore.location"
)

// listenerKeys are the properties that name every listener.
var listenerKeys = []string{"listeners", "advertised.listeners", "listener.security.protocol.map"}

// parseExternal reads HOST:PORT. No other port moves with that one, so it may be any.
func parseExternal(text string) (address, error) {
	host, portText, err := net.SplitHostPort(strings.TrimSpace(text))
	if err != nil {
		return address{}, fmt.Errorf("%q is not HOST:PORT", text)
	}
	port, err := strconv.ParseUint(portText, 10, 16)
	if err != nil || port == 0 {
		return address{}, fmt.Errorf("the port of %q must be between 1 and 65535", text)
	}

	a, err := parseAddress(host)
	a.Port = int(port)
	return a, err
}

func (n node) hasExternal() bool { return n.External != address{} }

func (c *cluster) hasExternal() bool { return slices.ContainsFunc(c.Nodes, node.hasExternal) }

// setExternal gives the nodes their outside addresses, which are in the order of nodes, or else
// of the ids. With none, it only checks that no new node lacks one (invariant 8).
func (c *cluster) setExternal(nodes, external []address) error {
	if len(nodes) == 0 {
		nodes = c.addresses()
	}

	if len(external) > 0 && len(external) != len(nodes) {
		return fmt.Errorf("--external needs one HOST:PORT for each node, in this order: %s", joinAddresses(nodes))
	}
	for i, a := range external {
		if slices.Contains(external[:i], a) {
			return fmt.Errorf("--external lists %s twice: clients must reach each node, so each needs a name or a port of its own", a.hostPort())
		}
		c.Nodes[c.find(nodes[i])].External = a
	}
	if !c.hasExternal() {
		return nil
	}

	for _, n := range c.Nodes {
		if !n.hasExternal() {
			return fmt.Errorf("%s needs an outside address, as the other nodes have: give --external with one HOST:PORT for each node, in this order: %s",
				n.address, joinAddresses(nodes))
		}
		if err := c.checkLeadsOnlyTo(n); err != nil {
			return err
		}
	}

	c.Version = externalStateVersion
	return c.checkNodes()
}

// checkLeadsOnlyTo rejects an outside address that is another listener's, such as the node's own client address.
func (c *cluster) checkLeadsOnlyTo(n node) error {
	for _, other := range c.Nodes {
		for _, port := range other.ports() {
			isOwnListener := other.ID == n.ID && port == externalPort
			if !isOwnListener && other.at(port) == n.External.hostPort() {
				return fmt.Errorf("%s cannot be the outside address of node %d, because node %d has another listener there: it must lead to %s",
					n.External.hostPort(), n.ID, other.ID, n.at(externalPort))
			}
		}
	}
	return nil
}

// externalProperties is a paragraph for the end of a server.properties. It is no part of
// serverProperties, whose lines [carryOver] compares by position.
func externalProperties() string {
	var t text
	t.section("Clients outside the cluster's network use EXTERNAL. It has the certificate and the users of CLIENT.")
	t.setClientStores(externalPrefix)
	return "\n" + t.String()
}

// newServerProperties returns the whole file of a node.
func (c *cluster) newServerProperties(n node) string {
	file := c.serverProperties(n)
	if n.hasExternal() {
		file += externalProperties()
	}
	return file + fsyncProperties(c.fsyncTopics())
}

// putExternal completes the existing server.properties of a node whose outside address is new. It
// follows [plan.putProperties], which has changed the listener lines unless they were edited.
func (p *plan) putExternal(n node) error {
	name := filepath.Join(n.directory(), serverFile)
	if err := p.putMissing(name, externalPrefix+keyStoreKey, clientKeyFile, externalProperties()); err != nil {
		return err
	}
	actual, err := p.readProperties(name)
	if err != nil {
		return err
	}

	// A listener that is only half there keeps the node from starting, or shows another certificate.
	var edited []string
	generated, _ := properties.Parse(p.after.newServerProperties(n))
	for _, entry := range generated {
		isListenerLine := slices.Contains(listenerKeys, entry.Key) ||
			strings.HasPrefix(entry.Key, clientPrefix) || strings.HasPrefix(entry.Key, externalPrefix)
		if isListenerLine && strings.TrimSpace(actual[entry.Key]) != entry.Value {
			edited = append(edited, entry.Key+"="+entry.Value)
		}
	}
	if len(edited) > 0 {
		return fmt.Errorf("nothing was changed, because the listeners in %s have been edited. Set these lines there, and try again:\n  %s",
			p.dir.join(name), strings.Join(edited, "\n  "))
	}

	p.nameClientOnlySettings(name, actual)
	return nil
}

// nameClientOnlySettings reports what the operator has added to CLIENT alone, since it may restrict who gets in.
func (p *plan) nameClientOnlySettings(name string, actual map[string]string) {
	var missing []string
	for _, key := range slices.Sorted(maps.Keys(actual)) {
		setting, ofClient := strings.CutPrefix(key, clientPrefix)
		if _, set := actual[externalPrefix+setting]; ofClient && !set {
			missing = append(missing, externalPrefix+setting)
		}
	}

	if len(missing) > 0 {
		const format = "%s has settings for CLIENT that do not apply to outside clients.\n" +
			"Before you restart the node, set those that they need yourself:\n  %s"
		p.byHand = append(p.byHand, fmt.Sprintf(format, p.dir.join(name), strings.Join(missing, "\n  ")))
	}
}

// reportExternal prints the routes that this run has added or changed.
func (p *plan) reportExternal(w io.Writer) {
	var routes []string
	for _, n := range p.after.Nodes {
		old, existed := p.previous(n)
		isNew := !existed || old.address != n.address || old.External != n.External
		if isNew && n.hasExternal() {
			routes = append(routes, fmt.Sprintf("  %s to %s\n", n.External.hostPort(), n.at(externalPort)))
		}
	}
	if len(routes) == 0 {
		return
	}

	fmt.Fprintf(w, "\nFor outside clients, forward these addresses without terminating TLS (%s):\n%s", externalPage, strings.Join(routes, ""))
	fmt.Fprintf(w, "\"barnabas users create --external\" writes the settings of such a client.\n")
}
