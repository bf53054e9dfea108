package preflight

import (
	"strings"

	"barnabas/internal/config"
)

const (
	brokerFormatKey = "log.message.format.version"
	topicFormatKey  = "message.format.version"

	oldFormatRemedy = "before Kafka leads a partition that Barnabas has written to (docs/operate/migration/rolling.md#old-message-formats)"
)

// isOldFormat reports whether Kafka, on this configuration, would take a message format version to
// mean that a log has no v2 batch. It then sends our batches to old consumers without conversion.
func isOldFormat(c *config.Broker, version string) bool {
	ignored := c.IsSet(protocolKey) && c.IBP() >= config.V3_0IV0 // KIP-724
	if ignored || c.EmbeddedKeeper() {
		return false
	}
	version = strings.TrimSpace(version)
	return strings.HasPrefix(version, "0.") && !strings.HasPrefix(version, "0.11.")
}

func (r *Report) checkMessageFormat() {
	// Describe gives the value as it is written, although it has no effect here.
	for _, entry := range r.Config.Describe([]string{brokerFormatKey}) {
		if entry.Value != nil && isOldFormat(r.Config, *entry.Value) {
			r.Warnings = append(r.Warnings, Finding{Key: brokerFormatKey, Message: "with " + brokerFormatKey + "=" + *entry.Value +
				", Kafka does not convert Barnabas's batches, and consumers from before 0.11 fail on them. " +
				"Remove the property from every Kafka broker " + oldFormatRemedy})
		}
	}
}
