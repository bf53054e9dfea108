package config

import (
	"fmt"
	"path/filepath"
	"slices"
)

// The properties of replica placement and balancing.
var balanceDefinitions = []Definition{
	def("balance.auto.enable", TypeBoolean, "false", anything, High, ClusterWide,
		"Whether the controller fills new brokers, rebuilds the replicas of dead brokers, relieves full disks and restores rack spread by itself.").ours(),
	def("balance.auto.grace.ms", TypeLong, "900000", between(0, 1e12), Medium, ClusterWide,
		"How long a broker may be missing before the automatic mode rebuilds its replicas elsewhere.").ours(),
	def("balance.disk.limit.percent", TypeInt, "80", between(10, 100), Medium, ClusterWide,
		"How full a disk may be before new logs avoid it and balancing relieves it.").ours(),
	def("balance.throttle.bytes.per.second", TypeLong, "33554432", atLeast(1), Medium, ClusterWide,
		"Rate at which a broker sends, and receives, the replicas that the controller moves. A replication throttle that is already set takes precedence.").ours(),
	def(cordonKey, TypeList, "", anything, Medium, PerBroker,
		"Log directories that receive no new replicas, or * for all (KIP-1066). Existing replicas keep working.").ours(),
}

// ThrottleMarkerPrefix begins the dynamic keys that mark a throttle as temporary.
const ThrottleMarkerPrefix = "balance.owned."

// ThrottleMarker returns the key that marks a value of a throttle's rate.
func ThrottleMarker(key, rate string) string { return ThrottleMarkerPrefix + key + "." + rate }

// ThrottleIsMarked reports whether the rate in effect was set by the balancer or one of its commands.
// Such a rate limits only the backlog of a move. Any other has Kafka's meaning.
func (b *Broker) ThrottleIsMarked(key string) bool {
	rate, set := b.clusterWide[key]
	_, overridden := b.perBroker[key]
	if !set || overridden {
		return false
	}
	_, marked := b.clusterWide[ThrottleMarker(key, rate)]
	return marked
}

const cordonKey = "cordoned.log.dirs"

// Cordoned reports whether cordoned.log.dirs includes a log directory.
func (b *Broker) Cordoned(dir string) bool {
	return slices.ContainsFunc(b.List(cordonKey), func(entry string) bool { return entry == "*" || sameDir(entry, dir) })
}

func sameDir(a, b string) bool {
	x, errA := filepath.Abs(a)
	y, errB := filepath.Abs(b)
	return errA == nil && errB == nil && x == y
}

func (b *Broker) checkCordon(p *problems) {
	list := b.List(cordonKey)
	for _, entry := range list {
		known := slices.ContainsFunc(b.LogDirs(), func(dir string) bool { return sameDir(entry, dir) })
		p.conflict(known || entry == "*" && len(list) == 1, cordonKey,
			fmt.Sprintf("%s must be * or list directories of log.dirs, which does not have %q", cordonKey, entry))
	}
}
