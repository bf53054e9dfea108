package catalog

// budgetProperty is the broker property that Request.MaxBytes comes from.
const budgetProperty = "schema.registry.max.bytes"

// The memory that the parts of a catalog take beside their strings, with their index entries.
const (
	versionBytes    = 300
	definitionBytes = 300
	referenceBytes  = 100
	entryBytes      = 64 // of a map or a list of strings
	settingsBytes   = 400
)

// Bytes estimates the memory of the versions, configs and modes.
func (c *Catalog) Bytes() int64 { return c.bytes }

// bytes leaves out the definition, which versions may share.
func (v *version) bytes() int64 {
	return int64(versionBytes + len(v.Subject) + referenceBytes*len(v.references))
}

func (d *definition) bytes() int64 {
	n := definitionBytes + len(d.text) + len(d.repaired) + len(d.rules)
	if d.bracketed {
		n += maxPortableGrowth * len(d.text)
	}
	for _, r := range d.references {
		n += len(r.Name) + len(r.Subject)
	}
	if m := d.metadata; m != nil {
		for name, value := range m.Properties {
			n += entryBytes + len(name) + len(value)
		}
		for path, tags := range m.Tags {
			n += entryBytes + len(path)
			for _, tag := range tags {
				n += entryBytes + len(tag)
			}
		}
	}
	return int64(n)
}

// growth returns the memory that a version takes beside the others. It must not be in the catalog.
func (c *Catalog) growth(v *version) int64 {
	if same := c.guids[v.guid]; len(same) > 0 && same[0].equal(v.definition) {
		return v.bytes()
	}
	return v.bytes() + v.definition.bytes()
}

// configBytes returns 0 for a config that does not exist.
func configBytes(scope string, config Config) int64 {
	if config == nil {
		return 0
	}
	n := settingsBytes + len(scope)
	for name, value := range config {
		if name != "subject" { // only its record has that
			n += entryBytes + len(name) + len(value)
		}
	}
	return int64(n)
}

// modeBytes returns 0 for a mode that does not exist.
func modeBytes(scope, mode string) int64 {
	if mode == "" {
		return 0
	}
	return int64(entryBytes + len(scope))
}

// checkBudget rejects a change after which the catalog would take too much memory (invariant 6).
func (q *Request) checkBudget(growth int64) error {
	if growth <= 0 || q.MaxBytes == 0 || q.bytes+growth <= q.MaxBytes {
		return nil
	}
	return Errorf(NotPermitted, "The schema registry is full: it holds %d bytes, this adds %d, and %s is %d. "+
		"Delete unused versions permanently, or raise that limit and the brokers' memory",
		q.bytes, growth, budgetProperty, q.MaxBytes)
}

// checkSettingsBudget is checkBudget for the config or mode of a scope. Those of the registry and
// of existing subjects may be what an operator must change in order to delete, so small ones pass.
func (q *Request) checkSettingsBudget(scope string, before, after int64) error {
	const small = 2048
	if after <= small && (isTopLevel(scope) || len(q.subjects[scope]) > 0) {
		return nil
	}
	return q.checkBudget(after - before)
}
