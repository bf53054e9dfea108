package config

import (
	"slices"
	"strings"
	"time"
)

// Streams reports whether streams groups (KIP-1071) are enabled.
func (b *Broker) Streams() bool { return slices.Contains(b.List(rebalanceProtocols), "streams") }

// StreamsGroup is the part of a [Group] that applies to a streams group.
type StreamsGroup struct {
	Session, Heartbeat    time.Duration
	InitialDelay          time.Duration
	AssignmentInterval    time.Duration
	TaskOffsetInterval    time.Duration
	AcceptableRecoveryLag int64
	Standbys              int
	RackAwareTags         []string
}

func streamsGroup(v map[string]value) StreamsGroup {
	millis := func(key string) time.Duration { return time.Duration(v[key].(int64)) * time.Millisecond }
	tags, _ := v["streams.rack.aware.assignment.tags"].([]string)
	return StreamsGroup{
		Session:               millis("streams.session.timeout.ms"),
		Heartbeat:             millis("streams.heartbeat.interval.ms"),
		InitialDelay:          millis("streams.initial.rebalance.delay.ms"),
		AssignmentInterval:    millis("streams.assignment.interval.ms"),
		TaskOffsetInterval:    millis("streams.task.offset.interval.ms"),
		AcceptableRecoveryLag: v["streams.acceptable.recovery.lag"].(int64),
		Standbys:              int(v["streams.num.standby.replicas"].(int64)),
		RackAwareTags:         tags,
	}
}

// orStreams adds the streams protocol to those of Kafka 3.9, and keeps Kafka's error message.
func orStreams(protocols Validator) Validator {
	check := protocols.fn
	protocols.fn = func(x value) string {
		if x == "streams" {
			return ""
		}
		return check(x)
	}
	return protocols
}

// formerlyIgnored are the prefixes of the properties that release 0.4.0 accepted with any value.
var formerlyIgnored = []string{"group.streams.", "group.consumer.min.assignment.", "group.consumer.max.assignment."}

// toleratedMistake returns what is wrong with the value of such a property, or "". It gets a
// warning and the default, because an upgrade must not stop a broker that ran before.
func toleratedMistake(key, text string) string {
	d := brokerTable.get(key)
	if d == nil || !slices.ContainsFunc(formerlyIgnored, func(prefix string) bool { return strings.HasPrefix(key, prefix) }) {
		return ""
	}
	_, reason := d.parse(text)
	return reason
}

// dropStreamsConflicts removes the streams properties that contradict another, so that their
// defaults apply, and returns the reason for each. The values in set must be valid on their own.
func dropStreamsConflicts(set map[string]string) map[string]string {
	const (
		heartbeat   = "group.streams.heartbeat.interval.ms"
		session     = "group.streams.session.timeout.ms"
		standbys    = "group.streams.num.standby.replicas"
		maxStandbys = "group.streams.max.standby.replicas"
	)

	number := func(key string) int64 {
		d := brokerTable.get(key)
		text, ok := set[key]
		if !ok {
			text = d.Default
		}
		v, _ := d.parse(text)
		n, _ := v.(int64)
		return n
	}

	reasons := map[string]string{}
	drop := func(key, reason string) {
		delete(set, key)
		reasons[key] = reason
	}

	if number(heartbeat) >= number(session) {
		drop(heartbeat, "it must be less than "+session)
	}
	if number(heartbeat) >= number(session) { // even the default interval is too long
		drop(session, "it must be greater than "+heartbeat)
	}
	if number(standbys) > number(maxStandbys) {
		drop(standbys, "it must be less than or equal to "+maxStandbys)
	}
	return reasons
}
