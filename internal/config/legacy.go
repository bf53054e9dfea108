package config

import (
	"cmp"
	"net"
	"slices"
	"strconv"
	"strings"
)

// The properties that Kafka 3.0 removed and that files written for 2.x still
// have. The ports are strings because an unused one need not be valid.
var legacyDefinitions = []Definition{
	def("advertised.host.name", TypeString, null, anything, Low, ReadOnly,
		"Advertised host of the PLAINTEXT listener when advertised.listeners is unset.").legacy(),
	def("advertised.port", TypeString, null, anything, Low, ReadOnly,
		"Advertised port of the PLAINTEXT listener when advertised.listeners is unset.").legacy(),
	def("host.name", TypeString, null, anything, Low, ReadOnly,
		"Address to bind when listeners is unset.").legacy(),
	def("port", TypeString, null, anything, Low, ReadOnly,
		"Port to bind when listeners is unset.").legacy(),
	def("quota.consumer.default", TypeLong, "9223372036854775807", atLeast(1), Low, ReadOnly,
		"Fetch quota in bytes per second for each client id that has no stored quota.").legacy(),
	def("quota.producer.default", TypeLong, "9223372036854775807", atLeast(1), Low, ReadOnly,
		"Produce quota in bytes per second for each client id that has no stored quota.").legacy(),
}

var legacyListenerKeys = []string{"host.name", "port", "advertised.host.name", "advertised.port"}

// applyLegacyListeners derives the defaults of listeners and advertised.listeners
// from the four keys that preceded them, and records which keys it used.
func (b *Broker) applyLegacyListeners(p *problems) {
	first := func(keys ...string) string {
		for _, key := range keys {
			text := trim(b.set[key])
			if text == "" {
				continue
			}
			if _, err := strconv.ParseUint(text, 10, 16); err != nil && strings.HasSuffix(key, "port") {
				p.conflict(anyOf(p, key), key, "Invalid value "+text+" for configuration "+key+": Not a port number")
				return ""
			}
			b.legacyUsed = append(b.legacyUsed, key)
			return strings.Trim(text, "[]")
		}
		return ""
	}

	// plaintext replaces the parts of a matched endpoint that are given.
	plaintext := func(match []string, host, port string) string {
		return "PLAINTEXT://" + net.JoinHostPort(cmp.Or(host, match[2]), cmp.Or(port, match[3]))
	}

	listeners, set := b.set["listeners"]
	if !set {
		listeners = plaintext(endPoint.FindStringSubmatch(b.defaults["listeners"]), first("host.name"), first("port"))
		b.defaults["listeners"] = listeners
	}

	if _, set := b.set["advertised.listeners"]; set || trim(b.set["advertised.host.name"]+b.set["advertised.port"]) == "" {
		return
	}
	var advertised []string
	for _, item := range splitList(listeners) {
		switch m := endPoint.FindStringSubmatch(item); {
		case m == nil:
			return // reported when listeners is parsed
		case strings.EqualFold(m[1], "PLAINTEXT"):
			advertised = append(advertised, plaintext(m, first("advertised.host.name", "host.name"), first("advertised.port", "port")))
		case m[2] != "0.0.0.0": // Kafka 2.8 would not advertise it, but 3.x does
			advertised = append(advertised, item)
		}
	}

	if len(b.legacyUsed) > 0 {
		b.defaults["advertised.listeners"] = strings.Join(advertised, ",")
	}
}

func (b *Broker) noEffectOfLegacy(key string) string {
	if slices.Contains(legacyListenerKeys, key) && !slices.Contains(b.legacyUsed, key) {
		return "listeners and advertised.listeners take precedence."
	}
	return ""
}
