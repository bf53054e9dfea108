package config

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The properties that identify a single-node KRaft configuration.
var kraftDefinitions = []Definition{
	def("controller.listener.names", TypeString, null, anything, High, ReadOnly,
		"With process.roles: the controller's listeners, which are not opened."),
	def("controller.quorum.bootstrap.servers", TypeList, "", nonEmptyList, High, ReadOnly,
		"With process.roles and without voters: must name only this node."),
	def("controller.quorum.voters", TypeList, "", nonEmptyList, High, ReadOnly,
		"With process.roles: must name only this node."),
	def("process.roles", TypeList, "", oneOf("broker", "controller"), High, ReadOnly,
		"broker,controller selects a single-node KRaft configuration, which runs on the embedded ZooKeeper; other values are rejected."),
}

// KeeperSubdirectory holds the embedded ZooKeeper's data when it must be on the
// volume of the first log directory. No partition can have this name.
const KeeperSubdirectory = "barnabas.keeper"

// KRaftMigration tells the operator of a KRaft cluster how to proceed.
const KRaftMigration = "To migrate, start a new cluster on empty log.dirs and copy topics and offsets with MirrorMaker 2 (see docs/migration.md)"

const rebalanceProtocols = "group.coordinator.rebalance.protocols"

// ignoredByKRaft are the keys that Kafka ignores once process.roles is set.
var ignoredByKRaft = []string{"zookeeper.connect", "zookeeper.set.acl", "inter.broker.protocol.version", "reserved.broker.max.id", "broker.id.generation.enable"}

// KRaft reports whether the properties describe a single KRaft node, which the
// embedded ZooKeeper stands in for.
func (b *Broker) KRaft() bool { return trim(b.static["process.roles"]) != "" }

// adaptKRaft removes from the effective properties what only KRaft's controller
// would use, and returns the defaults that go with the rest.
func (b *Broker) adaptKRaft() (defaults map[string]string) {
	for _, key := range ignoredByKRaft {
		delete(b.set, key)
	}
	b.removeItems("listeners", b.isControllerListener)
	b.removeItems("advertised.listeners", b.isControllerListener)

	defaults = defaultsFor(b.set)
	defaults["broker.id.generation.enable"] = "false" // lifts the bound of reserved.broker.max.id
	defaults["keeper.listen"] = ""                    // nobody expects a ZooKeeper port
	for _, dirs := range []string{b.set["log.dirs"], b.set["log.dir"]} {
		if list := splitList(dirs); len(list) > 0 {
			defaults["keeper.dir"] = filepath.Join(list[0], KeeperSubdirectory)
			break
		}
	}
	return defaults
}

// removeItems removes items from the effective value of a list property.
func (b *Broker) removeItems(key string, unwanted func(item string) bool) {
	if text, ok := b.set[key]; ok {
		b.set[key] = strings.Join(slices.DeleteFunc(splitList(text), unwanted), ",")
	}
}

// isControllerListener takes a listener's name or its whole NAME://host:port.
func (b *Broker) isControllerListener(listener string) bool {
	name, _, _ := strings.Cut(strings.ToUpper(listener), "://")
	return slices.Contains(splitList(strings.ToUpper(b.static["controller.listener.names"])), name)
}

// checkKRaft accepts only a node that is a whole cluster. Any other would start
// a cluster of its own beside the one that it was meant to join.
func (b *Broker) checkKRaft(p *problems) {
	const names = "controller.listener.names"
	if !b.KRaft() {
		p.conflict(b.String(names) == "", names, names+" must not be set when not running in KRaft mode.")
		return
	}
	reject := func(key, found string) {
		p.add(Conflict, key, fmt.Sprintf("%s %s: Barnabas cannot join a KRaft cluster, and accepts only process.roles=broker,controller with a quorum of this node alone. %s",
			key, found, KRaftMigration))
	}
	roles, voters, bootstrap := b.List("process.roles"), b.List("controller.quorum.voters"), b.List("controller.quorum.bootstrap.servers")
	switch {
	case anyOf(p, "process.roles"):
	case !slices.Contains(roles, "broker") || !slices.Contains(roles, "controller"):
		reject("process.roles", "is "+strings.Join(roles, ","))
	case len(voters) > 1 || len(voters) == 1 && !strings.HasPrefix(voters[0], strconv.Itoa(int(b.id))+"@"):
		reject("controller.quorum.voters", fmt.Sprintf("names a node other than node.id %d", b.id))
	case len(voters) == 0 && len(bootstrap) == 0:
		reject("controller.quorum.voters", "is not set")
	case len(voters) == 0 && (len(bootstrap) > 1 || !b.isOwnController(bootstrap[0])):
		reject("controller.quorum.bootstrap.servers", "names an address that is not this node's controller listener (if it is, set controller.quorum.voters)")
	default:
		p.conflict(b.String(names) != "", names, names+" must be set together with process.roles")
	}
}

// isOwnController reports whether host:port has the port of a controller
// listener and a host by which the configuration or the system calls this node.
func (b *Broker) isOwnController(address string) bool {
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return false
	}
	hostname, _ := os.Hostname()
	ownPort, ownHost := false, host == "localhost" || host == hostname || net.ParseIP(host).IsLoopback()
	for _, item := range splitList(b.static["listeners"] + "," + b.static["advertised.listeners"]) {
		if m := endPoint.FindStringSubmatch(item); m != nil {
			ownHost = ownHost || strings.EqualFold(m[2], host)
			ownPort = ownPort || m[3] == port && b.isControllerListener(item)
		}
	}
	return ownHost && ownPort
}

func (b *Broker) noEffectOfKRaft(key string) string {
	switch {
	case (!b.KRaft() || !Known(key)) && strings.HasPrefix(key, "controller.quorum."):
		return kraftOnly
	case b.KRaft() && slices.Contains(ignoredByKRaft, key):
		return "Ignored when process.roles is set."
	case b.KRaft() && b.isControllerListener(listenerOf(key)):
		return "The controller listener is not opened."
	}
	return ""
}
