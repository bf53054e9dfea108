package config

import (
	"slices"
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

// checkStreams rejects the defaults of streams groups that contradict each other.
func (b *Broker) checkStreams(p *problems) {
	const (
		heartbeat   = "group.streams.heartbeat.interval.ms"
		session     = "group.streams.session.timeout.ms"
		standbys    = "group.streams.num.standby.replicas"
		maxStandbys = "group.streams.max.standby.replicas"
	)
	p.conflict(b.Int64(heartbeat) < b.Int64(session), heartbeat, heartbeat+" must be less than "+session)
	p.conflict(b.Int64(standbys) <= b.Int64(maxStandbys), standbys, standbys+" must be less than or equal to "+maxStandbys)
}
