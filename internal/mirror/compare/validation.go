package compare

import (
	"barnabas/internal/config"
	"barnabas/internal/mirror/state"
	"barnabas/internal/protocol/wire"
)

// validation lists the topics that will reject records for their schemas, unless the source's are copied here.
// The link's own records are not validated, so nothing else shows that before the producers move.
func (c *comparison) validation() {
	mirrored := c.copiedBySomeLink(wire.SchemasTopic) && c.Source.Skipped[wire.SchemasTopic] != ExistsHere
	if mirrored || c.Here.SchemaCopy.Begun {
		return
	}

	for _, name := range c.following {
		overrides := c.Here.TopicConfigs.Value[name]
		if !config.AsksForValidation(overrides) {
			continue
		}

		t, _ := c.Broker.Topic(overrides) // it is usable despite an error
		if t.Schemas != nil && !t.Schemas.WarnOnly {
			c.add(state.Omission{Kind: state.OmittedTopic, Name: name, Topics: []string{name},
				Reason: "it validates schemas, and the source's are not copied. Once it is writable, it rejects the records whose schemas this cluster lacks"})
		}
	}
}
