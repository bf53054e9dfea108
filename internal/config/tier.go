package config

import (
	"fmt"
	"slices"
	"strings"
)

// The broker's properties of tiered storage.
var tierDefinitions = append(storeDefinitions("rsm.config."),
	def("log.local.retention.bytes", TypeLong, "-2", atLeast(-2), Medium, ClusterWide, localBytesDoc),
	def("log.local.retention.ms", TypeLong, "-2", atLeast(-2), Medium, ClusterWide, localMsDoc),
	def("remote.fetch.max.wait.ms", TypeInt, "500", atLeast(1), Medium, ClusterWide,
		"How long a fetch with a shorter wait of its own waits for a download."),
	def("remote.log.delete.grace.ms", TypeLong, "3600000", atLeast(0), Low, ReadOnly,
		"How long a deleted topic's objects are kept, and how often leaders look for missing and abandoned ones.").ours(),
	def("remote.log.manager.copy.max.bytes.per.second", TypeLong, "9223372036854775807", atLeast(1), Medium, ClusterWide,
		"Limits a broker's uploads."),
	def("remote.log.manager.fetch.max.bytes.per.second", TypeLong, "9223372036854775807", atLeast(1), Medium, ClusterWide,
		"Limits a broker's downloads for consumers."),
	def("remote.log.manager.task.interval.ms", TypeLong, "30000", atLeast(1), Low, ReadOnly,
		"Interval between a tiered partition's retention checks. The uploads of a backlog are spread over at most this time."),
	def("remote.log.manager.thread.pool.size", TypeInt, "10", atLeast(1), Medium, ReadOnly,
		"How many segments a broker uploads or verifies at once. One partition uploads up to half as many."),
	def("remote.log.reader.cache.bytes", TypeLong, "268435456", atLeast(16<<20), Medium, ReadOnly,
		"Memory for remote records, at most an eighth of the memory limit.").ours(),
	def("remote.log.reader.max.pending.tasks", TypeInt, "100", atLeast(1), Medium, ReadOnly,
		"How many downloads may be queued."),
	def("remote.log.reader.threads", TypeInt, "10", atLeast(1), Medium, ReadOnly, "How many downloads run at once."),
	def(TierTakeover, TypeString, "", anything, Low, ClusterWide,
		"The id, from barnabas status, with which a moved or restored cluster takes over its remote store and backup.").ours(),
	def(TierEnable, TypeBoolean, "false", anything, Medium, ReadOnly,
		"Lets topics keep records in the store that rsm.config.* names."),
)

// TierEnable is the broker property that enables tiered storage.
const TierEnable = "remote.log.storage.system.enable"

// TierTakeover is the broker property that names the last heartbeat of another copy of the cluster, or
// the token of a broker whose disks may be a copy.
const TierTakeover = "remote.log.storage.takeover"

const (
	localBytesDoc = "How much of a tiered partition stays on disk; -2 means retention.bytes."
	localMsDoc    = "How long records of a tiered partition stay on disk; -2 means retention.ms."

	inheritRetention = -2
)

// Tiered reports whether a topic's overrides enable tiered storage.
func Tiered(overrides map[string]string) bool {
	return strings.EqualFold(trim(overrides["remote.storage.enable"]), "true")
}

// DeletesRemote reports whether a topic's overrides give up its remote records. An invalid value does not.
func DeletesRemote(overrides map[string]string) bool {
	enable, set := overrides["remote.storage.enable"]
	off := !set || strings.EqualFold(trim(enable), "false")
	return off && strings.EqualFold(trim(overrides["remote.log.delete.on.disable"]), "true")
}

// localRetention resolves the local counterpart of retention.ms or retention.bytes.
func localRetention(v map[string]value, key string) int64 {
	if local := v["local."+key].(int64); local != inheritRetention {
		return local
	}
	return v[key].(int64)
}

// checkTier checks the broker's properties. Package bucket checks those of the store.
func (b *Broker) checkTier(p *problems) {
	if !b.Bool(TierEnable) {
		return
	}
	p.conflict(b.ibp >= V2_8IV1, TierEnable, TierEnable+" requires inter.broker.protocol.version 2.8 or later")
	p.conflict(!strings.EqualFold(trim(b.static["rsm.config.encryption.enabled"]), "true"), "rsm.config.encryption.enabled",
		"rsm.config.encryption.enabled: brokers do not encrypt objects; remove it and use the bucket's encryption")
}

// checkTieredTopic applies Kafka's rules, with its messages. Without tiered storage they are those of
// ZooKeeper mode, so that a rollback stays possible.
func (b *Broker) checkTieredTopic(p *problems, v map[string]value) {
	if !b.Bool(TierEnable) {
		p.conflict(v["remote.storage.enable"] == false, "remote.storage.enable",
			"Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.")
		for _, key := range []string{"remote.log.copy.disable", "remote.log.delete.on.disable"} {
			p.conflict(v[key] == false, key,
				"It is invalid to set `remote.log.delete.on.disable` or `remote.log.copy.disable` under Zookeeper's mode.")
		}
		return
	}
	if v["remote.storage.enable"] == false {
		return
	}
	p.conflict(!slices.Contains(v["cleanup.policy"].([]string), "compact"), "cleanup.policy",
		"Remote log storage is unsupported for the compacted topics")
	for _, key := range []string{"retention.bytes", "retention.ms"} {
		total, local := v[key].(int64), localRetention(v, key)
		invalid := fmt.Sprintf("Invalid value %d for configuration local.%s: Value must not be", local, key)
		switch {
		case total >= 0 && local == -1:
			p.add(Conflict, "local."+key, fmt.Sprintf("%s -1 as %s value is set as %d.", invalid, key, total))
		case total >= 0 && local > total:
			p.add(Conflict, "local."+key, fmt.Sprintf("%s more than %s property value: %d", invalid, key, total))
		case local != total && v["remote.log.copy.disable"] == true:
			p.add(Conflict, "local."+key, fmt.Sprintf(
				"With remote.log.copy.disable=true, local.%s must be -2 or equal to %[1]s.", key))
		}
	}
}
