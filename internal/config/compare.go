package config

// ValueChange is the text of a property in two configurations. It is empty for a null value, and
// for a sensitive one.
type ValueChange struct {
	Old, New  string
	Sensitive bool
}

// ChangesFrom returns the known properties whose effective values differ from those of an earlier
// configuration. Unlike Describe, it covers those that Kafka lacks, and compares secrets.
func (b *Broker) ChangesFrom(old *Broker) map[string]ValueChange {
	changes := map[string]ValueChange{}
	compare := func(name string) {
		d := brokerDefinition(name)
		change := ValueChange{Old: old.effectiveText(name), New: b.effectiveText(name)}
		if d == nil || change.Old == change.New {
			return
		}

		if d.Sensitive() || !IsSafeToShow(name, change.Old) || !IsSafeToShow(name, change.New) {
			change = ValueChange{Sensitive: true}
		}
		changes[name] = change
	}

	for _, d := range brokerTable.sorted {
		compare(d.Name)
	}

	// These include the names with a listener's prefix.
	for _, c := range []*Broker{old, b} {
		for name := range c.set {
			compare(name)
		}
	}
	return changes
}

func (b *Broker) effectiveText(name string) string {
	if text := b.brokerValue(name); text != nil {
		return *text
	}
	return ""
}
