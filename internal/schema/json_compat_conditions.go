package schema

import (
	"maps"
	"slices"
)

// This file has the rules of jsonComparison for if, then and else.

func (c *jsonComparison) sameCondition(reader, writer *object) bool {
	if !reader.has("if") || !writer.has("if") {
		return false
	}

	pair := [2]*object{reader, writer}
	if _, known := c.conditions[pair]; !known {
		c.conditions[pair] = c.equivalent(reader.get("if"), writer.get("if"))
	}
	return c.conditions[pair]
}

// cases splits w by the condition of one of its parts. For a nil part, both results are w.
func (c *jsonComparison) cases(w written, part *object) (then, otherwise written) {
	then = c.narrowed(w, part.get("then"), part.get("if"))
	otherwise = c.narrowed(w, part.get("else"), c.failing(part.child("if"))).without(part.get("if"))
	return then, otherwise
}

// condition compares each case with that of the writer's same "if".
func (c *jsonComparison) condition(r *object, w written, path string) (found findings) {
	for _, part := range w.parts {
		if !c.sameCondition(r, part) {
			continue
		}

		found = nil
		then, otherwise := c.cases(w, part)
		if !c.equivalent(r.get("then"), part.get("then")) {
			found.merge(c.compare(r.get("then"), then, path+"/then"))
		}
		if !c.equivalent(r.get("else"), part.get("else")) {
			found.merge(c.compare(r.get("else"), otherwise, path+"/else"))
		}
		if len(found) == 0 {
			return nil
		}
	}

	if found == nil && !c.meetsNewCondition(r, w) {
		found.add(path, "CONDITION_CHANGED", `the reader adds or changes "if"`)
	}
	return found
}

// meetsNewCondition reports whether each value satisfies the case that the reader's "if" selects for it.
func (c *jsonComparison) meetsNewCondition(r *object, w written) bool {
	// An "if" keeps its text when only a definition behind it changes.
	var former *object
	text := c.text(r.get("if"))
	if i := slices.IndexFunc(w.parts, func(part *object) bool { return part.has("if") && c.text(part.get("if")) == text }); i >= 0 {
		former = w.parts[i]
	}

	exact := c.exactly()
	matching := exact.narrowed(w, r.get("if"))
	still, newly := exact.cases(matching, former)
	meetsThen := exact.implies(still, r.get("then")) && (exact.implies(matching, former.get("if")) || exact.implies(newly, r.get("then")))

	meetsElse := func(w written) bool { return exact.implies(w, r.get("else")) || exact.implies(w, r.get("if")) }
	then, otherwise := c.cases(w, former)

	// The lenient policy also lets a definition behind the "if" gain an optional property.
	stillMatches := c.lenient && former != nil && len(c.compare(r.get("if"), then, "#")) == 0
	return meetsThen && (stillMatches || meetsElse(then)) && meetsElse(otherwise)
}

// implies reports whether all values of w are known to satisfy a schema.
func (c *jsonComparison) implies(w written, schema any) bool {
	if c.requiresImpossible(w) {
		w.types &^= typeObject
	}

	isIt := func(part *object) bool { return c.equivalent(schema, part) }
	return len(c.compare(schema, w, "#")) == 0 || slices.ContainsFunc(w.parts, isIt)
}

// exactly returns a comparison that excuses nothing, and takes the schemas of both versions on either side.
func (c *jsonComparison) exactly() *jsonComparison {
	if c.exact == nil {
		both := &jsonCodec{targets: maps.Clone(c.reader.targets)}
		maps.Copy(both.targets, c.writer.targets)
		c.spend(len(both.targets) / 8)

		c.exact = newJSONComparison(both, both, c.steps)
		c.exact.noDefaults = true
		c.exact.depth = c.depth
		c.exact.exact = c.exact
	}
	return c.exact
}
