package catalog

import (
	"cmp"
	"errors"
	"slices"

	"barnabas/internal/schema"
)

// Protobuf is stored as every release prints it, so that brokers of different releases agree on
// versions and GUIDs. This file has the spelling in which it is served (invariant 3).

// maxPortableGrowth bounds the length of definition.portable, as a multiple of the text's.
const maxPortableGrowth = 4

// served returns the text of responses, unless the definition is bracketed.
func (d *definition) served() string { return cmp.Or(d.repaired, d.text) }

// repair prepares a Protobuf schema that this registry has printed.
func (d *definition) repair() {
	if text := schema.RepairProtobuf(d.text); text != d.text {
		d.repaired = text
	}
	d.bracketed = schema.HasBracketedNames(d.text)

	// A copy of another cluster has the repaired text under the GUID of the stored one.
	if guid := d.withText(d.served()).digest(); guid != d.guid {
		d.twin = guid
	}
}

// withText returns the definition in another spelling, without a GUID.
func (d *definition) withText(text string) *definition {
	return &definition{format: d.format, text: text, references: d.references, metadata: d.metadata, rules: d.rules}
}

// servedText returns the text of responses. It parses a bracketed schema at the first request,
// because its imports may follow it in a compacted topic.
func (q *Request) servedText(v *version) string {
	text := v.served()
	switch cached := v.portable.Load(); {
	case !v.bracketed:
		return text
	case cached != nil:
		return *cached
	case q.Brief:
		q.MustParse = true
		return text
	}

	parsed, err := q.parseStored(v)
	if err == nil {
		if portable := parsed.Portable(); len(portable) <= maxPortableGrowth*len(v.text) {
			text = portable
		}
	}
	if _, invalid := errors.AsType[*Error](err); err == nil || invalid {
		v.portable.Store(&text)
	}
	return text
}

// holderOf returns the version whose id a new one shares in its context, or nil. The holder may
// have the served spelling, which a copy has stored.
func (q *Request) holderOf(v *version) *version {
	spellings := []string{v.text, v.served(), q.servedText(v)}
	for _, text := range slices.Compact(spellings) {
		wanted := v.withText(text)
		guid := wanted.digest()
		for _, other := range slices.Concat(q.guids[guid], q.twins[guid]) {
			holder := q.ids[other.contextID()][0] // invariant 2
			same := holder.equal(wanted) || holder.withText(holder.served()).equal(wanted)
			if same && contextOf(holder.Subject) == contextOf(v.Subject) {
				return holder
			}
		}
	}
	return nil
}
