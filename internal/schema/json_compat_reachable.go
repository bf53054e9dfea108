package schema

import "slices"

// This file decides which of a writer's conditional schemas no record can reach, so that what they
// evaluate is not compared. In doubt a schema counts as reachable.

// having returns a schema for the objects that have a property. Results are cached by its address.
func (c *jsonComparison) having(name string) *object {
	if c.presence[name] == nil {
		s := new(object)
		s.set("type", "object")
		s.set("required", []any{name})
		c.presence[name] = s
	}
	return c.presence[name]
}

// failing returns a schema that each value satisfies which fails a condition, or nil.
func (c *jsonComparison) failing(condition *object) any {
	names := condition.child("properties").names()
	if len(names) == 1 && len(rulesOf(condition)) == 1 {
		return c.having(names[0])
	}
	return nil
}

// without leaves out of w the values that satisfy one of some schemas of the writer.
func (w written) without(schemas ...any) written {
	for _, schema := range schemas {
		if s, ok := schema.(*object); ok && !slices.Contains(w.excluded, s) {
			w.excluded = append(slices.Clip(w.excluded), s)
		}
	}
	return w
}

// rulesOut reports whether the values w are known to take another branch than s.
func (w written) rulesOut(s inPlace) bool {
	return slices.ContainsFunc(s.given, func(given any) bool { return isAmong(given, w.excluded) }) ||
		slices.ContainsFunc(s.failed, func(failed any) bool { return isAmong(failed, w.parts) })
}

// reachable returns the schemas in a part of w that may evaluate members for a keyword.
func (c *jsonComparison) reachable(part *object, w written, keyword string) []inPlace {
	key := w.key(part) + keyword
	if _, known := c.reached[key]; !known {
		c.reached[key] = slices.Clone(slices.DeleteFunc(c.inPlaceSchemas(c.writer, part, w.parts), func(s inPlace) bool {
			return !evaluatesMembers(s.object) || !c.mayApply(s, w, keyword)
		}))
	}
	c.spend(1 + len(c.reached[key])/8)
	return c.reached[key]
}

func evaluatesMembers(s *object) bool {
	return slices.ContainsFunc([]string{"properties", "patternProperties", "additionalProperties", unevaluatedProperties,
		"prefixItems", "items", "contains", unevaluatedItems}, s.has)
}

// mayApply reports whether a schema of the writer can apply to one of the values w that have
// members for a keyword.
func (c *jsonComparison) mayApply(s inPlace, w written, keyword string) bool {
	if w.rulesOut(s) {
		return false
	}

	conditional := !slices.Contains(w.parts, s.object)
	if conditional {
		w = c.narrowed(w, s.given...).without(s.failed...)
	}
	types := c.typesWithMembers(w)
	if keyword == unevaluatedItems {
		return types&typeArray != 0
	}
	return types&typeObject != 0 && (!conditional || !c.requiresImpossible(w))
}

// typesWithMembers returns the types that the conditions of w leave, without objects if those must be empty.
func (c *jsonComparison) typesWithMembers(w written) jsonTypes {
	types := w.types
	for _, part := range w.parts {
		if part.has("if") && part.has("else") {
			types &= c.written(part.get("if"), part.get("then")).types | c.written(part.get("else")).types
		}
		if part.has("propertyNames") && c.written(part.get("propertyNames")).types&typeString == 0 {
			types &^= typeObject
		}
	}
	return types
}

// requiresImpossible reports whether w requires a property in which it allows no value.
func (c *jsonComparison) requiresImpossible(w written) bool {
	for _, part := range w.parts {
		for _, required := range part.list("required") {
			name, ok := required.(string)
			if !ok {
				continue
			}
			value := c.writtenProperty(w, name)
			if c.isEmpty(value) || (len(value.parts) == 0 && c.forbidsAsUnevaluated(w, name)) {
				return true
			}
		}
	}
	return false
}

// forbidsAsUnevaluated reports whether w is closed, and nothing in it can evaluate a property.
func (c *jsonComparison) forbidsAsUnevaluated(w written, name string) bool {
	i := slices.IndexFunc(w.parts, func(part *object) bool { return part.get(unevaluatedProperties) == false })
	if i < 0 {
		return false
	}

	allows := func(schema any) bool { return schema != nil && schema != false }
	return !slices.ContainsFunc(c.inPlaceSchemas(c.writer, w.parts[i], w.parts), func(s inPlace) bool {
		own, _ := c.propertySchemas(s.object, name)
		return !w.rulesOut(s) && slices.ContainsFunc(append(own, s.get(unevaluatedProperties)), allows)
	})
}

// writtenProperty returns what all parts of w allow in a property.
func (c *jsonComparison) writtenProperty(w written, name string) written {
	var schemas []any
	for _, part := range w.parts {
		own, _ := c.propertySchemas(part, name)
		schemas = append(schemas, own...)
	}
	return c.written(schemas...)
}

// isEmpty reports whether the parts of w have no type or no constant in common.
func (c *jsonComparison) isEmpty(w written) bool {
	var common map[string]bool
	for _, part := range w.parts {
		if allowedValues(part) == nil {
			continue
		}

		remaining := map[string]bool{}
		for _, value := range allowedValues(part) {
			if text := c.text(value); common == nil || common[text] {
				remaining[text] = true
			}
		}
		common = remaining
	}
	return w.types == 0 || (common != nil && len(common) == 0)
}
