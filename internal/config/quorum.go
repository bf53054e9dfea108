package config

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/sys/loopback"
)

// Voter is an entry of controller.quorum.voters.
type Voter struct {
	ID   int32
	Addr string // host:port of its controller listener
}

// Quorum is a KRaft node's view of the voters. It is immutable.
type Quorum struct {
	Voters    []Voter  // empty if Bootstrap stands in for them
	Bootstrap []string // host:port

	// Nodes connect to the first controller listener, which has this name and protocol.
	ListenerName string
	Protocol     Protocol
	Mechanism    string // of SASL

	Listeners  []Listener // the controller listeners to bind; none on a broker-only node
	Advertised string     // host:port by which the others reach this voter, if it is configured
	// Closed is why a sole voter that is also a broker opens no controller listener.
	Closed string
}

// Quorum returns nil unless process.roles is set.
func (b *Broker) Quorum() *Quorum { return b.quorum }

// Addresses returns host:port of the configured voters.
func (q *Quorum) Addresses() []string {
	addresses := slices.Clone(q.Bootstrap)
	for _, v := range q.Voters {
		addresses = append(addresses, v.Addr)
	}
	return addresses
}

// String returns the voters as they are configured.
func (q *Quorum) String() string {
	items := slices.Clone(q.Bootstrap)
	for _, v := range q.Voters {
		items = append(items, fmt.Sprintf("%d@%s", v.ID, v.Addr))
	}
	return strings.Join(items, ",")
}

// strayVoter returns a property name of the form id@host. It is the rest of a voter list that
// was broken across lines, and without it the node could found a cluster of its own.
func (b *Broker) strayVoter() (first string) {
	for name := range b.static {
		id, _, ok := strings.Cut(strings.TrimPrefix(name, ","), "@")
		if _, err := strconv.ParseUint(id, 10, 31); ok && err == nil && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

// isSoleVoter reports whether the configured quorum is this node alone.
func (b *Broker) isSoleVoter() bool {
	voters, bootstrap := splitList(b.static[quorumVoters]), splitList(b.static[quorumBootstrap])
	switch {
	case !b.hasRole("controller"):
		return false
	case len(voters) == 0:
		return len(bootstrap) == 1 && b.isOwnController(bootstrap[0])
	}
	id, err := strconv.Atoi(cmp.Or(trim(b.static["node.id"]), "0"))
	return err == nil && len(voters) == 1 && strings.HasPrefix(voters[0], strconv.Itoa(id)+"@")
}

// isBeyondVoters reports whether the node has both roles, but can be neither a voter nor a
// learner, like the fourth pod of a StatefulSet. With a single voter it is taken for a typo.
func (b *Broker) isBeyondVoters() bool {
	voters, id := splitList(b.static[quorumVoters]), parseNodeID(b.static["node.id"])
	listed := slices.ContainsFunc(voters, func(v string) bool {
		text, _, _ := strings.Cut(v, "@")
		return parseNodeID(text) == id || parseNodeID(text) < 0
	})
	if len(voters) < 2 || id < 0 || listed || !b.hasRole("broker") {
		return false
	}
	return !slices.ContainsFunc(splitList(b.static["listeners"]+","+b.static["advertised.listeners"]), func(item string) bool {
		m := endPoint.FindStringSubmatch(item)
		return m != nil && b.isControllerListener(item) && m[2] != "" && !net.ParseIP(m[2]).IsUnspecified()
	})
}

// parseNodeID returns -1 for an invalid id.
func parseNodeID(text string) int64 {
	id, err := strconv.ParseInt(trim(text), 10, 32)
	if err != nil {
		return -1
	}
	return id
}

// isOwnController reports whether host:port has the port of a controller
// listener and a host by which the configuration or the system calls this node.
func (b *Broker) isOwnController(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	hostname, _ := os.Hostname()
	ownPort, ownHost := false, loopback.IsHost(host) || host == hostname
	for _, item := range splitList(b.static["listeners"] + "," + b.static["advertised.listeners"]) {
		if m := endPoint.FindStringSubmatch(item); m != nil {
			ownHost = ownHost || strings.EqualFold(m[2], host)
			ownPort = ownPort || m[3] == port && b.isControllerListener(item)
		}
	}
	return ownHost && ownPort
}

// deriveSoleVoter never fails: releases accepted these files without reading their
// controller listener. What would be an error or a new exposure keeps it closed.
func (b *Broker) deriveSoleVoter() {
	var p problems
	q := b.deriveQuorum(&p)
	unauthenticated := slices.ContainsFunc(q.Listeners, func(l Listener) bool { return !b.Authenticates(l) })
	exposed := slices.ContainsFunc(q.Listeners, b.Exposes)
	const remedy = "; to let other nodes join, give it SASL or client certificates, or set " + AllowUnauthenticated + "=true"
	switch {
	case len(p.list) > 0:
		q.Closed = p.list[0].Text
	case len(q.Listeners) == 0:
		q.Closed = "listeners does not have it"
	case b.Bool(AllowUnauthenticated):
	case unauthenticated && b.RestrictsClients():
		q.Closed = "it has no authentication, while clients are authenticated or authorized" + remedy
	case exposed && !slices.ContainsFunc(b.listeners, func(l Listener) bool { return !loopback.IsHost(l.Host) }):
		q.Closed = "it has no authentication and is reachable from other hosts, which the client listeners are not" + remedy
	}
	if b.quorum = q; q.Closed != "" {
		q.Listeners = nil
	}
}

// Authenticates reports whether a listener admits only clients with credentials.
func (b *Broker) Authenticates(l Listener) bool {
	return l.usesSASL() || b.ClientAuth(l) == "required"
}

// Exposes reports whether a listener admits anyone from other hosts.
func (b *Broker) Exposes(l Listener) bool { return !b.Authenticates(l) && !loopback.IsHost(l.Host) }

// RestrictsClients reports whether there is an authorizer or a client listener
// with authentication.
func (b *Broker) RestrictsClients() bool {
	return b.HasAuthorizer() || slices.ContainsFunc(b.listeners, b.Authenticates)
}

// checkControllerLogin rejects a controller listener through which anyone could lift the restrictions of
// clients. A sole voter does not need that listener, and keeps it closed instead.
func (b *Broker) checkControllerLogin(p *problems) {
	if b.OwnsKeeper() || !b.RestrictsClients() || b.Bool(AllowUnauthenticated) {
		return
	}
	for _, l := range b.controllerListenersWithoutLogin() {
		p.add(Conflict, controllerListeners, fmt.Sprintf("the controller listener %s has no authentication, although clients are "+
			"authenticated or authorized, so whoever reaches its port can change ACLs and passwords. To start all the same, set %s=true. "+
			"Then secure it as in docs/operate/scaling/quorum.md#changing-the-controller-listener, since a change in place splits a running quorum",
			l.Name, AllowUnauthenticated))
	}
}

// controllerListenersWithoutLogin returns those that this node opens or connects to.
func (b *Broker) controllerListenersWithoutLogin() []Listener {
	q := b.quorum
	if q == nil {
		return nil
	}

	listeners := slices.Clone(q.Listeners)
	if b.BrokerOnly() && q.Protocol != SSL { // only a voter knows whether it requires certificates
		listeners = []Listener{{Name: q.ListenerName, Protocol: q.Protocol}}
	}
	return slices.DeleteFunc(listeners, b.Authenticates)
}

func (b *Broker) deriveQuorum(p *problems) *Quorum {
	names := splitList(strings.ToUpper(b.String(controllerListeners)))
	q := &Quorum{ListenerName: names[0], Mechanism: b.String(controllerMechanism)}
	b.parseVoters(p, q)

	protocols := map[string]Protocol{}
	for _, name := range names {
		// As in Kafka, an unmapped name is plaintext only where nothing else is secured.
		protocol, mapped := b.protocols[name]
		secured := slices.ContainsFunc(b.listeners, func(l Listener) bool { return l.Protocol != Plaintext })
		p.conflict(mapped || !secured && !b.IsSet("listener.security.protocol.map"), controllerListeners,
			fmt.Sprintf("Controller listener with name %s defined in controller.listener.names not found in listener.security.protocol.map", name))
		protocols[name] = protocol
	}
	q.Protocol = protocols[q.ListenerName]
	p.conflict(b.ControllerOnly() || !slices.Contains(names, b.interBroker), controllerListeners,
		"controller.listener.names must not contain the inter-broker listener "+b.interBroker)

	if !b.hasRole("controller") {
		return q
	}

	controllers := func(key string, bind bool) []Listener {
		items := slices.DeleteFunc(splitList(b.static[key]), func(item string) bool { return !b.isControllerListener(item) })
		return parseListeners(p, key, strings.Join(items, ","), protocols, bind)
	}
	q.Listeners = controllers("listeners", true)
	for _, l := range slices.Concat(q.Listeners, controllers("advertised.listeners", false)) {
		if l.Name == q.ListenerName && l.Host != "" && !net.ParseIP(l.Host).IsUnspecified() {
			q.Advertised = l.Address()
		}
	}

	// The voter list overrides the listeners, because it holds the address that the other nodes dial.
	if i := slices.IndexFunc(q.Voters, func(v Voter) bool { return v.ID == b.id }); i >= 0 {
		q.Advertised = q.Voters[i].Addr
	} else if q.Advertised == "" && len(q.Voters) > 0 && !anyOf(p, quorumVoters) {
		p.add(Conflict, quorumVoters, fmt.Sprintf("%s does not list node.id %d, although process.roles has controller: "+
			"list this node, or give its controller listener in advertised.listeners to join as a learner", quorumVoters, b.id))
	}

	if !b.OwnsKeeper() {
		b.checkControllerListeners(p, q)
	}
	return q
}

func (b *Broker) checkControllerListeners(p *problems, q *Quorum) {
	if !slices.Contains(listenerNames(q.Listeners), q.ListenerName) && !anyOf(p, "listeners") {
		p.add(Conflict, "listeners", fmt.Sprintf("listeners must have the controller listener when process.roles has controller, such as %s://:9093", q.ListenerName))
	}
	// Behind a load balancer each node could reach only itself, and form a quorum of its own.
	p.conflict(len(q.Bootstrap) != 1 || b.isSoleVoter(), quorumBootstrap,
		quorumBootstrap+" has one address, which is not this node's controller listener: list every voter, or set "+quorumVoters)
	for _, l := range q.Listeners {
		for _, other := range b.listeners {
			p.conflict(l.Port != other.Port || l.Port == 0 || differentFamilies(l.Host, other.Host), "listeners",
				fmt.Sprintf("Each listener must have a different port: %s and %s", other, l))
		}
	}
}

func (b *Broker) parseVoters(p *problems, q *Quorum) {
	for _, item := range b.List(quorumVoters) {
		text, address, _ := strings.Cut(item, "@")
		id, err := strconv.ParseInt(text, 10, 32)
		v := Voter{int32(id), peerAddress(address)}
		switch {
		case err != nil || id < 0 || v.Addr == "":
			p.add(Conflict, quorumVoters, fmt.Sprintf("%s: %q is not id@host:port", quorumVoters, item))
		case slices.ContainsFunc(q.Voters, func(o Voter) bool { return o.ID == v.ID }):
			p.add(Conflict, quorumVoters, fmt.Sprintf("%s lists the id %d twice", quorumVoters, id))
		case slices.ContainsFunc(q.Voters, func(o Voter) bool { return o.Addr == v.Addr }):
			p.add(Conflict, quorumVoters, fmt.Sprintf("%s lists the address %s twice", quorumVoters, v.Addr))
		default:
			q.Voters = append(q.Voters, v)
		}
	}
	if len(b.List(quorumVoters)) > 0 {
		p.conflict(!b.BrokerOnly() || !slices.ContainsFunc(q.Voters, func(v Voter) bool { return v.ID == b.id }), quorumVoters,
			fmt.Sprintf("%s lists node.id %d, although process.roles does not have controller: choose another node.id, or add the role", quorumVoters, b.id))
		return
	}
	for _, item := range b.List(quorumBootstrap) {
		if address := peerAddress(item); address == "" {
			p.add(Conflict, quorumBootstrap, fmt.Sprintf("%s: %q is not host:port", quorumBootstrap, item))
		} else if !slices.Contains(q.Bootstrap, address) {
			q.Bootstrap = append(q.Bootstrap, address)
		}
	}
}

// peerAddress returns host:port of [NAME://]host:port, or "" if it is malformed.
func peerAddress(text string) string {
	if !strings.Contains(text, "://") {
		text = "://" + text
	}
	m := endPoint.FindStringSubmatch(text)
	if m == nil {
		return ""
	}
	if port, err := strconv.ParseUint(m[3], 10, 16); err != nil || port == 0 {
		return ""
	}
	return net.JoinHostPort(m[2], m[3])
}

// ForQuorum returns a view whose [Broker.Listeners] are the controller listeners,
// and which has no inter-broker listener.
func (b *Broker) ForQuorum() *Broker {
	c := *b
	c.listeners, c.advertised, c.interBroker, c.controlPlane = b.quorum.Listeners, nil, "", ""
	return &c
}
