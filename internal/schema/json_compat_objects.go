package schema

import (
	"cmp"
	"slices"
)

// This file has the rules of jsonComparison for objects.

// propertySchemas returns the schemas that s itself applies to a property. declared is false
// if that is only its schema for additional properties.
func (c *jsonComparison) propertySchemas(s *object, name string) (schemas []any, declared bool) {
	if own := s.child("properties").get(name); own != nil {
		schemas = append(schemas, own)
	}
	patterns := s.child("patternProperties")
	for _, pattern := range patterns.names() {
		if c.matches(pattern, name) {
			schemas = append(schemas, patterns.get(pattern))
		}
	}
	if schemas == nil {
		return []any{s.get("additionalProperties")}, false
	}
	return schemas, true
}

func (c *jsonComparison) objects(r *object, w written, path string) (found findings) {
	found.merge(c.limit(r, w, path, "minProperties", "MIN_PROPERTIES"))
	found.merge(c.limit(r, w, path, "maxProperties", "MAX_PROPERTIES"))
	found.merge(c.required(r, w, path))
	names := slices.Clone(r.child("properties").names())
	for _, part := range w.parts {
		names = append(names, part.child("properties").names()...)
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if c.spend(1 + len(w.parts)) {
			found.merge(c.property(r, w, name, path+"/properties/"+name))
		}
	}
	found.merge(c.otherProperties(r, w, path))
	if restricts(r.get("propertyNames")) {
		var schemas []any
		for _, part := range w.parts {
			schemas = append(schemas, part.get("propertyNames"))
		}
		found.merge(c.compare(r.get("propertyNames"), c.narrowed(written{types: typeString}, schemas...),
			path+"/propertyNames"))
	}
	found.merge(c.unevaluated(r, w, path, unevaluatedProperties, "UNEVALUATED_PROPERTIES_ADDED"))
	return found
}

// ignoresUndeclared reports whether the policy excuses a property that only one side declares.
// While the writer has a choice left, one of its branches may still declare the property.
func (c *jsonComparison) ignoresUndeclared(w written) bool { return c.lenient && len(w.choices) == 0 }

func (c *jsonComparison) property(r *object, w written, name, path string) (found findings) {
	var schemas []any
	inWriter := false
	for _, part := range w.parts {
		own, declared := c.propertySchemas(part, name)
		schemas, inWriter = append(schemas, own...), inWriter || declared
	}
	values := []written{c.written(schemas...)}
	readers, inReader := c.propertySchemas(r, name)

	switch {
	case inWriter && !inReader && c.ignoresUndeclared(w) && c.mayDrop:
		return nil
	case !inWriter && c.ignoresUndeclared(w):
		values = c.declaredByConditions(w, values[0], name)
	case !inWriter:
		values = c.closedBy(unevaluatedProperties, w, values[0], func(s *object) []any {
			own, _ := c.propertySchemas(s, name)
			return own
		})
	}

	for _, reader := range readers {
		switch reasons := c.compareEach(reader, values, path); {
		case len(reasons) == 0:
		case !inReader && reader == false:
			found.add(path, "PROPERTY_REMOVED_FROM_CLOSED_CONTENT_MODEL",
				"the writer has this property, and the reader forbids it")
		case !inWriter && isOpen(values):
			found.add(path, "PROPERTY_ADDED_TO_OPEN_CONTENT_MODEL",
				`the reader restricts this property, in which the writer allows anything for lack of "additionalProperties": false`)
		default:
			found.merge(reasons)
		}
	}
	return found
}

// declaredByConditions returns the alternatives of a property that the writer declares only under
// conditions, while none of those is being compared.
func (c *jsonComparison) declaredByConditions(w, value written, name string) (alternatives []written) {
	for _, part := range w.parts {
		cases := []any{part.get("then"), part.get("else")}
		if isAmong(cases[0], w.parts) || isAmong(cases[1], w.parts) {
			return nil // the other conditions mostly describe other kinds of records
		}
		for _, s := range c.written(cases...).parts {
			own := s.child("properties").get(name)
			if own == nil {
				continue
			}
			if then, otherwise := c.cases(w, part); slices.Contains(then.parts, s) || !c.requiresImpossible(otherwise) {
				alternatives = append(alternatives, c.narrowed(value, own))
			}
		}
	}
	return alternatives
}

// noPattern stands for the names that no pattern matches. JSON has no such key.
const noPattern = "\xff"

// writtenUnder returns the alternatives of what the writer may put under the names of a pattern.
// If the reader r lacks that pattern, the names that its own patterns match are left out.
func (c *jsonComparison) writtenUnder(r *object, w written, pattern string) []written {
	readers := r.child("patternProperties")
	evaluators := func(s *object) []any {
		patterns := s.child("patternProperties")
		if patterns.has(pattern) {
			return []any{patterns.get(pattern)}
		}

		// The names and patterns of the parts are compared one by one, unlike those of conditional schemas.
		conditional := !slices.Contains(w.parts, s)
		schemas := []any{s.get("additionalProperties")}
		for _, other := range patterns.names() {
			if readers.has(other) && !readers.has(pattern) {
				continue
			}
			if c.overlap(pattern, other) || (conditional && pattern == noPattern) {
				schemas = append(schemas, patterns.get(other))
			}
		}
		for _, name := range s.child("properties").names() {
			if conditional && !r.child("properties").has(name) && (pattern == noPattern || c.matches(pattern, name)) {
				schemas = append(schemas, s.child("properties").get(name))
			}
		}
		return schemas
	}

	combinations := []written{c.written()}
	for _, part := range w.parts {
		var next []written
		for _, schema := range evaluators(part) {
			for i := 0; i < len(combinations) && c.spend(1); i++ {
				next = append(next, c.narrowed(combinations[i], schema))
			}
		}
		combinations = next
	}

	var alternatives []written
	for _, value := range combinations {
		alternatives = append(alternatives, c.closedBy(unevaluatedProperties, w, value, evaluators)...)
	}
	return alternatives
}

// otherProperties compares the properties that neither schema names.
func (c *jsonComparison) otherProperties(r *object, w written, path string) (found findings) {
	compare := func(reader any, pattern, path string) findings {
		if !restricts(reader) {
			return nil
		}
		values := c.writtenUnder(r, w, pattern)
		if c.ignoresUndeclared(w) {
			// Where both give such properties a schema they are a map, whose values count under any policy.
			dropped := reader == false && c.mayDrop
			values = slices.DeleteFunc(values, func(value written) bool { return dropped || len(value.parts) == 0 })
		}
		return c.compareEach(reader, values, path)
	}

	own, rest := r.child("patternProperties"), r.get("additionalProperties")
	patterns := slices.Clone(own.names())
	for _, part := range w.parts {
		patterns = append(patterns, part.child("patternProperties").names()...)
	}
	for _, pattern := range patterns {
		found.merge(compare(cmp.Or(own.get(pattern), rest), pattern, path+"/patternProperties/"+pattern))
	}

	reasons := compare(rest, noPattern, path+"/additionalProperties")
	if rest == false && len(reasons) > 0 {
		found.add(path, "ADDITIONAL_PROPERTIES_REMOVED",
			"the reader allows no additional properties, and the writer does")
	} else {
		found.merge(reasons)
	}
	return found
}

// required checks "required" and the dependencies of any draft.
func (c *jsonComparison) required(r *object, w written, path string) (found findings) {
	// requires reports whether the writer requires a property, perhaps only beside another.
	requires := func(name any, beside string) bool {
		return slices.ContainsFunc(w.parts, func(part *object) bool {
			lists := [][]any{part.list("required"), part.child("dependencies").list(beside),
				part.child("dependentRequired").list(beside)}
			return slices.ContainsFunc(lists, func(list []any) bool {
				return c.spend(1+len(list)/256) && slices.ContainsFunc(list, func(other any) bool {
					text, ok := other.(string)
					return ok && text == name
				})
			})
		})
	}
	for _, name := range r.list("required") {
		text, _ := name.(string)
		switch where := path + "/properties/" + text; {
		case requires(name, ""):
		case !r.child("properties").child(text).has("default"):
			found.add(where, "REQUIRED_ATTRIBUTE_ADDED", "the reader requires it and gives no default, and the writer may omit it")
		case c.noDefaults:
			found.add(where, "REQUIRED_ATTRIBUTE_WITH_DEFAULT_ADDED",
				"the reader requires it, the writer may omit it, and most validators fill in no default")
		}
	}

	for _, keyword := range []string{"dependencies", "dependentRequired", "dependentSchemas"} {
		for _, name := range r.child(keyword).names() {
			where := path + "/" + keyword + "/" + name
			for _, needed := range r.child(keyword).list(name) {
				if needed != name && !requires(needed, name) {
					found.add(where, "DEPENDENCY_ARRAY_EXTENDED",
						"the reader requires %s beside it, and the writer does not", brief(needed))
				}
			}
			var own []any
			for _, part := range w.parts {
				own = append(own, part.child("dependencies").get(name), part.child("dependentSchemas").get(name))
			}
			beside := c.narrowed(w, own...)
			if beside.types &= typeObject; beside.types == 0 {
				beside = c.written(own...) // no object satisfies them, but Confluent's registry compares them
			}
			found.merge(c.compare(r.child(keyword).get(name), beside, where))
		}
	}
	return found
}
