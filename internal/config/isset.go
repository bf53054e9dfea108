package config

// IsSet reports whether a property is configured, as opposed to having its default.
func (b *Broker) IsSet(key string) bool {
	_, ok := b.set[b.definition(key).Name]
	return ok
}
