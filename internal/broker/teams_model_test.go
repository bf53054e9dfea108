package broker

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
)

// This file restates the limits of teams from the manual. It shares no code with the broker.

const mib = 1 << 20

type modelTopic struct {
	factors []int // by partition
	configs map[string]string
}

// teamModel is a cluster's topics and limits. The topics' slices and maps are replaced, and never changed.
type teamModel struct {
	topics map[string]modelTopic
	limits map[string]int64 // by key, such as team.a.min.replicas
}

func (m teamModel) clone() teamModel { return teamModel{maps.Clone(m.topics), maps.Clone(m.limits)} }

func modelTeamOf(topic string) string {
	for _, team := range []string{"a", "b"} {
		if strings.HasPrefix(topic, team+".") || strings.HasPrefix(topic, "dlq."+team+".") {
			return team
		}
	}
	return "default"
}

// number returns a config's value, where -1 is infinite.
func (t modelTopic) number(key, fallback string) float64 {
	n, _ := strconv.ParseFloat(cmp.Or(t.configs[key], fallback), 64)
	if n < 0 {
		return math.Inf(1)
	}
	return n
}

// topicMeasures are what the limits bound. A topic that does not exist, or escapes a limit, measures 0.
type topicMeasures struct {
	partitions, retentionMs, bytes float64
	lacksRetentionBytes            bool
}

func (t modelTopic) measure(name string) topicMeasures {
	m := topicMeasures{partitions: float64(len(t.factors))}
	escapes := strings.Contains(t.configs["cleanup.policy"], "compact") || strings.HasSuffix(name, "-repartition") ||
		t.configs["errors.deadletterqueue.group.enable"] == "true"
	if escapes || m.partitions == 0 {
		return m
	}

	m.retentionMs = t.number("retention.ms", "604800000")
	if m.lacksRetentionBytes = math.IsInf(t.number("retention.bytes", "-1"), 1); m.lacksRetentionBytes {
		return m
	}
	for _, factor := range t.factors {
		m.bytes += float64(factor) * (t.number("retention.bytes", "-1") + t.segmentBytes())
	}
	return m
}

func (t modelTopic) segmentBytes() float64 { return t.number("segment.bytes", strconv.Itoa(2*mib)) }

// totals sums the topics of a team, but for one.
func (m teamModel) totals(team, except string) (partitions, bytes float64) {
	for name, t := range m.topics {
		if name != except && modelTeamOf(name) == team {
			partitions += t.measure(name).partitions
			bytes += t.measure(name).bytes
		}
	}
	return partitions, bytes
}

// brokenBy returns the limits that a topic's change would take it or its team further beyond.
func (m teamModel) brokenBy(name string, next modelTopic) (broken []string) {
	team := modelTeamOf(name)
	prefix := "team." + team + "."
	if team == "default" && !slices.ContainsFunc(slices.Collect(maps.Keys(m.limits)), func(k string) bool { return strings.HasPrefix(k, prefix) }) {
		return nil
	}
	check := func(property string, isBroken func(limit float64) bool) {
		if limit, isSet := m.limits[prefix+property]; isSet && isBroken(float64(limit)) {
			broken = append(broken, property)
		}
	}

	old, exists := m.topics[name]
	before, after := old.measure(name), next.measure(name)
	otherPartitions, otherBytes := m.totals(team, name)

	check("min.replicas", func(limit float64) bool {
		for p, factor := range next.factors {
			if float64(factor) < limit && (!exists || p < len(old.factors) && factor < old.factors[p]) {
				return true
			}
		}
		return false
	})
	grows := after.partitions > before.partitions
	check("max.partitions", func(limit float64) bool { return grows && after.partitions > limit })
	check("max.retention.ms", func(limit float64) bool { return after.retentionMs > max(before.retentionMs, limit) })
	check("max.total.partitions", func(limit float64) bool { return grows && otherPartitions+after.partitions > limit })
	check("max.total.bytes", func(limit float64) bool {
		if after.lacksRetentionBytes {
			return grows || !before.lacksRetentionBytes
		}
		return !before.lacksRetentionBytes && after.bytes > before.bytes && otherBytes+after.bytes > limit
	})
	if next.segmentBytes() < mib && (!exists || next.segmentBytes() < old.segmentBytes()) {
		broken = append(broken, "segment.bytes")
	}
	return broken
}
