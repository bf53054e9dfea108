package config

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"barnabas/internal/java/properties"
	"barnabas/internal/sys/spelling"
)

// Status is what the broker does with a property that is set.
type Status int8

// The statuses of properties.
const (
	Applied  Status = iota
	NoEffect        // validated, described and reported, but never used
	Rejected        // asks for something that would be unsafe to ignore
)

// rejectedKeys name features that this broker lacks and that decide access or
// where data is stored.
var rejectedKeys = []string{
	"alter.config.policy.class.name", "create.topic.policy.class.name", "ssl.engine.factory.class",
	"zookeeper.metadata.migration.enable",
}

// Status returns what the broker does with the property.
func (d *Definition) Status() Status {
	switch {
	case d.Unused && slices.Contains(rejectedKeys, d.Name):
		return Rejected
	case d.Unused:
		return NoEffect
	}
	return Applied
}

// Known reports whether a broker key has a definition, with or without a
// listener or mechanism prefix.
func Known(key string) bool { return scopedDefinition(key) != nil }

// foreignKeys are the prefixes of properties that Kafka 3.9 does not define but
// that are common in real files, with the reason why they have no effect.
var foreignKeys = []struct {
	reason   string
	prefixes []string
}{
	{"Specific to Confluent Platform.", []string{"confluent.", "kafka.rest."}},
	{"Configures a Java metrics reporter.", []string{"cruise.control.", "kafka.csv.metrics.", "kafka.ganglia.", "kafka.timeline.", "kafka.http.metrics.", "external.kafka.", "metrics.jmx."}},
	{"Tunes Kafka's implementation of share groups.", []string{"share.", "group.share."}},
	{"Tunes a part of Kafka 4 that works differently here.", []string{
		"add.partitions.to.txn.", "controller.quorum.fetch.", "group.coordinator.background.", "group.coordinator.cached.",
	}},
	{"Voters are added with barnabas metadata-quorum add-controller --bootstrap-server HOST:PORT.", []string{"controller.quorum.auto.join.enable"}},
	{"The memory limit bounds what a batch may decompress to.", []string{"max.decompressed.message.bytes"}},
	{"Two-phase commit is not supported.", []string{"transaction.two.phase.commit.enable"}},
	{builtInTier, []string{"follower.fetch.last.tiered.", "log.remote.", "remote.list.offsets.", "remote.log.manager.follower.",
		"rlmm.config.", "rsm.config."}},
	{noJavaClasses, []string{"sasl.oauthbearer.jwt."}},
	{"OAuth is configured as in Kafka 3.9.", []string{"sasl.oauthbearer.assertion."}},
	{noJavaClasses, []string{"group.streams.topology.description."}},
	{"Removed from Kafka before 3.0.", []string{"controller.message.queue.size", "log.cleanup.interval.mins", "replica.lag.max.messages", "zookeeper.sync.time.ms"}},
}

// noEffect returns why a legitimate key changes nothing in this configuration,
// or "".
func (b *Broker) noEffect(key string) string {
	if reason := cmp.Or(b.noEffectOfKRaft(key), b.noEffectOfLegacy(key)); reason != "" {
		return reason
	}
	switch d := brokerDefinition(key); {
	case d == nil && strings.HasPrefix(key, "rsm.config.") && suggestion(key) != "":
		return "" // a typo, and not another property of a plugin
	case d == nil:
	case d.Status() == NoEffect:
		return d.Doc
	case strings.HasPrefix(key, "keeper.") && !b.EmbeddedKeeper():
		return "The embedded ZooKeeper does not run when zookeeper.connect is set."
	case strings.HasPrefix(key, "rsm.config.") && !b.Bool(TierEnable):
		return TierEnable + " is not set."
	case key == "log.dir" && b.Has("log.dirs"):
		return "log.dirs takes precedence."
	case key == RollByRetentionKey && b.Bool(RollByRetentionKey) && b.segmentKeySet() != "":
		return b.segmentKeySet() + " is set, which decides when segments are rolled."
	default:
		return ""
	}
	for _, f := range foreignKeys {
		if hasAnyPrefix(key, f.prefixes) {
			return f.reason
		}
	}
	return ""
}

func hasAnyPrefix(s string, prefixes []string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(s, prefix) })
}

// listenerOf returns the listener name in a key's prefix as written, or "".
func listenerOf(key string) string {
	if base, ok := listenerKey(key); ok {
		return key[len(listenerPrefix) : len(key)-len(base)-1]
	}
	return ""
}

func (b *Broker) hasListenerPrefix(key string) bool {
	return b.KRaft() && b.isControllerListener(listenerOf(key)) && listenerOf(key) == strings.ToLower(listenerOf(key)) ||
		slices.ContainsFunc(b.listeners, func(l Listener) bool { return strings.ToLower(l.Name) == listenerOf(key) })
}

// perListener reports whether a property is read with a listener prefix.
func perListener(name string) bool {
	return hasAnyPrefix(name, []string{"ssl.", "sasl.", "principal."}) || name == "connections.max.reauth.ms" || slices.Contains(clusterListenerKeys, name)
}

// misplaced returns a warning for a key that nothing will read, or "".
func (b *Broker) misplaced(key string) string {
	d, listener := brokerDefinition(key), listenerOf(key)
	mechanism, base := mechanismKey(key)
	switch {
	case listener != "" && len(b.listeners) > 0 && !b.hasListenerPrefix(key):
		return fmt.Sprintf("%s has no effect: the prefix must name a listener in lower case (%s)", key, strings.ToLower(strings.Join(listenerNames(b.listeners), ", ")))
	case mechanism != "" && !slices.Contains(saslMechanisms, mechanism):
		return key + " has no effect: the prefix must name a SASL mechanism in lower case"
	case mechanism != "", properties.IsProviderKey(key):
		return ""
	case base == "sasl.jaas.config":
		return key + " has no effect without the mechanism's name: write listener.name.LISTENER.MECHANISM.sasl.jaas.config, both in lower case"
	case d == nil && topicTable.get(key) != nil:
		if brokerKey := topicTable.get(key).BrokerKey; brokerKey != "" {
			return key + " is a topic property and has no effect here; the broker default is " + brokerKey
		}
		return key + " is a topic property and has no effect here"
	case d == nil:
		return fmt.Sprintf(UnknownProperty+" %.200s has no effect%s", key, suggestion(key))
	case listener != "" && !perListener(d.Name):
		return key + " has no effect: " + d.Name + " cannot be set per listener"
	}
	return ""
}

var (
	inlineComment       = regexp.MustCompile(`\s#`)
	misspelledSuperUser = lazyRegexp(`(^|;)\s*(user|USER):|[^;\s]\s*[,\s]\s*User:`)
)

// suspicious returns a warning for a static value that is valid but may not do
// what its author expects, or "".
func (b *Broker) suspicious(key, text string) string {
	switch d := brokerDefinition(key); {
	case d == nil:
	case d.DynamicOnly:
		return key + " has no effect as a static property: set it with configs --alter"
	case slices.Contains(legacyListenerKeys, key):
		return key + " is applied as by Kafka 2.8, while Kafka 3.0 and later ignore it; prefer listeners and advertised.listeners"
	case key == "super.users" && misspelledSuperUser().MatchString(text):
		return key + `: principals begin with "User:" (case-sensitive) and are separated by semicolons; anything else matches no client`
	case key == "authorizer.class.name" && text != "" && len(b.SuperUsers()) == 0 && !b.Bool("allow.everyone.if.no.acl.found"):
		return "super.users is not set, so brokers and administrators are denied unless stored ACLs allow them"
	case properties.HasReference(text) && trim(b.static[key]) == text:
		return key + " contains ${...}, which is used literally because config.providers is not set"
	case !d.Sensitive() && inlineComment.MatchString(text):
		return key + `: "#" starts a comment only at the beginning of a line; here it is part of the value`
	case !d.Sensitive() && len(text) > 1 && strings.ContainsAny(text[:1], `"'`) && text[0] == text[len(text)-1]:
		return key + ": the quotes are part of the value"
	}
	return ""
}

// DynamicNoEffect returns the dynamic properties that change nothing, each with
// the reason.
func (b *Broker) DynamicNoEffect() []Warning {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(b.perBroker)), maps.Keys(b.clusterWide))
	slices.Sort(keys)
	var found []Warning
	for _, key := range slices.Compact(keys) {
		if reason := cmp.Or(b.noEffect(key), b.misplaced(key)); reason != "" && !strings.HasPrefix(key, ThrottleMarkerPrefix) {
			found = append(found, Warning{Key: key, Text: reason})
		}
	}
	return found
}

// suggestion names the key that was most likely meant.
func suggestion(key string) string {
	key = strings.ToLower(key)
	best, distance := "", len(key)/4+1
	for _, d := range brokerTable.sorted {
		if max(len(key)-len(d.Name), len(d.Name)-len(key)) >= distance {
			continue
		}
		if n := spelling.Distance(key, d.Name); n < distance {
			best, distance = d.Name, n
		}
	}
	if best == "" {
		return ""
	}
	return "; did you mean " + best + "?"
}

// resemblesConnect reports whether key is a likely misspelling of
// zookeeper.connect. A prefix such as "//" disables a line on purpose.
func resemblesConnect(key string) bool {
	key = strings.ToLower(key)
	return strings.HasPrefix(key, "z") && len(key) <= len("zookeeper.connection") && spelling.Distance(key, "zookeeper.connect") <= 3
}

// UnknownProperty begins the warning about a key that is no property.
const UnknownProperty = "unknown property"
