package schema

import (
	"slices"
	"strconv"
)

// This file has the rules of jsonComparison for unevaluatedProperties and unevaluatedItems. Each
// applies to the members that no other schema of the same value has evaluated, and which schemas
// those are may depend on the value.

const (
	unevaluatedProperties = "unevaluatedProperties"
	unevaluatedItems      = "unevaluatedItems"
)

// inPlace is a schema that may apply to the same value as another, which contains it.
type inPlace struct {
	*object
	given  []any // what a value satisfies if the schema applies to it, including the schema
	failed []any // the conditions that it does not satisfy
}

// inPlaceSchemas returns a schema and all in it that may apply to the same value. Of a oneOf with
// a branch among chosen, it takes only that branch.
func (c *jsonComparison) inPlaceSchemas(of *jsonCodec, root any, chosen []*object) (found []inPlace) {
	var visit func(schema any, given, failed []any)
	visit = func(schema any, given, failed []any) {
		s, ok := schema.(*object)
		if !ok || !c.spend(1+len(given)/8) || slices.Contains(given, schema) {
			return
		}
		given = slices.Clip(append(slices.Clip(given), s))
		found = append(found, inPlace{s, given, failed})

		oneOf := s.list("oneOf")
		if i := slices.IndexFunc(oneOf, func(branch any) bool { return isAmong(branch, chosen) }); i >= 0 {
			oneOf = oneOf[i : i+1]
		}
		for _, child := range slices.Concat([]any{of.targets[s]}, s.list("allOf"), s.list("anyOf"), oneOf) {
			visit(child, given, failed)
		}
		if s.has("if") {
			visit(s.get("if"), given, failed)
			visit(s.get("then"), append(given, s.get("if")), failed)
			visit(s.get("else"), append(given, c.failing(s.child("if"))), append(slices.Clip(failed), s.get("if")))
		}
		for _, name := range s.child("dependentSchemas").names() {
			visit(s.child("dependentSchemas").get(name), append(given, c.having(name)), failed)
		}
	}
	visit(root, nil, nil)
	return found
}

func isAmong(schema any, parts []*object) bool {
	s, ok := schema.(*object)
	return ok && slices.Contains(parts, s)
}

// leftTo returns a schema's unevaluated keyword, or nil if no member is left to that.
func leftTo(s *object, keyword string) any {
	if evaluatesRest(s, keyword) {
		return nil
	}
	return s.get(keyword)
}

// closedBy narrows the value of a member by the writer's unevaluated keyword, and returns the
// alternatives. evaluators returns the schemas that a schema may apply to that member.
func (c *jsonComparison) closedBy(keyword string, w, value written, evaluators func(*object) []any) []written {
	i := slices.IndexFunc(w.parts, func(part *object) bool { return restricts(part.get(keyword)) })
	if i < 0 {
		return []written{value}
	}

	var alternatives []written
	for _, s := range c.reachable(w.parts[i], w, keyword) {
		for _, schema := range append(evaluators(s.object), leftTo(s.object, keyword)) {
			if schema != nil {
				alternatives = append(alternatives, c.narrowed(value, schema))
			}
		}
	}
	return alternatives
}

// evaluation is a set of members that one of the writer's schemas evaluates.
type evaluation struct {
	path   string
	values func() []written // what they may hold; nil if there are none
	// by reports whether a schema of the reader evaluates them too. It is nil for all remaining members.
	by func(reader *object) bool
}

func (c *jsonComparison) propertyEvaluations(s *object, w written) (list []evaluation) {
	for _, name := range s.child("properties").names() {
		declaresIt := func(r *object) bool {
			_, declared := c.propertySchemas(r, name)
			return declared
		}
		values := func() []written { return []written{c.writtenProperty(w, name)} }
		list = append(list, evaluation{"/properties/" + name, values, declaresIt})
	}

	patterns := s.child("patternProperties")
	for _, pattern := range patterns.names() {
		hasIt := func(r *object) bool { return r.child("patternProperties").has(pattern) }
		list = append(list, evaluation{"/patternProperties/" + pattern, c.valuesOf(patterns.get(pattern)), hasIt})
	}
	return append(list, evaluation{path: "/additionalProperties", values: c.valuesOf(s.get("additionalProperties"))})
}

func (c *jsonComparison) itemEvaluations(s *object, w written) (list []evaluation) {
	tuple, rest := itemSchemas(s)
	for i := range tuple {
		hasIt := func(r *object) bool { return itemSchema(r, i) != nil }
		values := func() []written { return c.writtenItem(w, i) }
		list = append(list, evaluation{"/items/" + strconv.Itoa(i), values, hasIt})
	}

	containsThem := func(r *object) bool {
		return r.has("contains") && len(c.compare(r.get("contains"), c.written(s.get("contains")), "#")) == 0
	}
	return append(list, evaluation{"/contains", c.valuesOf(s.get("contains")), containsThem}, evaluation{path: "/items", values: c.valuesOf(rest)})
}

// valuesOf returns evaluation.values for the members under a keyword, which may be absent.
func (c *jsonComparison) valuesOf(schema any) func() []written {
	if schema == nil {
		return nil
	}
	return func() []written { return []written{c.written(schema)} }
}

// evaluatesRest reports whether a schema leaves nothing to an unevaluated keyword.
func evaluatesRest(s *object, keyword string) bool {
	if keyword == unevaluatedProperties {
		return s.has("additionalProperties")
	}
	_, rest := itemSchemas(s)
	return rest != nil
}

// unevaluated requires that the writer has the keyword too. What the writer evaluates, the reader
// must evaluate or allow.
func (c *jsonComparison) unevaluated(r *object, w written, path, keyword, kind string) (found findings) {
	if !restricts(r.get(keyword)) || evaluatesRest(r, keyword) {
		return nil
	}

	onlyDeclared := keyword == unevaluatedProperties && c.ignoresUndeclared(w)
	if !onlyDeclared {
		found.add(path, kind, "the reader adds %q", keyword)
	}
	for _, part := range w.parts {
		if !part.has(keyword) {
			continue
		}
		if c.equivalent(r, part) {
			return nil
		}

		found = nil
		for _, s := range c.reachable(part, w, keyword) {
			reaching := c.narrowed(w, s.given...).without(s.failed...)
			found.merge(c.evaluatedAlike(r, s.object, reaching, path, keyword, onlyDeclared && c.mayDrop))
		}
		if len(found) == 0 {
			return nil
		}
	}
	return found
}

// evaluatedAlike checks the members that the writer's schema s evaluates in the values w.
// With onlyMaps it leaves out what the lenient policy may drop.
func (c *jsonComparison) evaluatedAlike(r, s *object, w written, path, keyword string, onlyMaps bool) (found findings) {
	if w.types == 0 || (onlyMaps && r.get(keyword) == false) {
		return nil
	}

	// One branch of each anyOf mostly suffices, and a large union has too many to compare each with each.
	if len(c.evaluatedBy(c.certainSchemas(r, w, path, false), s, w, path, keyword, onlyMaps)) == 0 {
		return nil
	}
	return c.evaluatedBy(c.certainSchemas(r, w, path, true), s, w, path, keyword, onlyMaps)
}

// evaluatedBy is evaluatedAlike for a result of certainSchemas.
func (c *jsonComparison) evaluatedBy(readers []*object, s *object, w written, path, keyword string, onlyMaps bool) (found findings) {
	takesAll := func(inner *object) bool { return inner.has(keyword) || evaluatesRest(inner, keyword) }
	if slices.ContainsFunc(readers[1:], takesAll) {
		return nil
	}

	evaluations := c.itemEvaluations
	if keyword == unevaluatedProperties {
		evaluations = c.propertyEvaluations
	}
	for _, e := range append(evaluations(s, w), evaluation{path: "/" + keyword, values: c.valuesOf(leftTo(s, keyword))}) {
		if e.values == nil || !c.spend(1+len(readers)/8) {
			continue
		}
		excused := e.by != nil && (onlyMaps || slices.ContainsFunc(readers, e.by))
		if excused {
			continue
		}

		// Properties to which the writer gives no schema are no map.
		if values := e.values(); !onlyMaps || !isOpen(values) {
			found.merge(c.compareEach(readers[0].get(keyword), values, path+e.path))
		}
	}
	return found
}

// certainSchemas returns a reader's schema, and then those in it that apply to all values of w.
// Without everyBranch it takes only one branch of an anyOf.
func (c *jsonComparison) certainSchemas(r *object, w written, path string, everyBranch bool) []*object {
	found := []*object{r}
	add := func(schemas ...any) {
		for _, schema := range schemas {
			if s, ok := schema.(*object); ok && !slices.Contains(found, s) {
				found = append(found, s)
			}
		}
	}

	decided := slices.DeleteFunc(slices.Clone(w.parts), func(part *object) bool {
		return !isAmong(part.get("if"), w.parts) && !isAmong(part.get("else"), w.parts) && !part.has("dependentSchemas")
	})
	for i := 0; i < len(found) && c.spend(1+len(decided)); i++ {
		s := found[i]
		add(c.reader.targets[s])
		add(s.list("allOf")...)
		for _, branch := range s.list("anyOf") {
			if everyBranch && len(c.compare(branch, w, path)) == 0 {
				add(branch)
			}
		}
		for _, keyword := range []string{"anyOf", "oneOf"} {
			if s.has(keyword) && len(c.anyBranch(s, keyword, w, path)) == 0 {
				add(s.list(keyword)[c.matched[s]])
			}
		}

		for _, part := range decided {
			if c.sameCondition(s, part) && isAmong(part.get("if"), w.parts) {
				add(s.get("if"), s.get("then"))
			}
			if c.sameCondition(s, part) && isAmong(part.get("else"), w.parts) {
				add(s.get("else"))
			}
			for _, name := range s.child("dependentSchemas").names() {
				if isAmong(part.child("dependentSchemas").get(name), w.parts) {
					add(s.child("dependentSchemas").get(name))
				}
			}
		}
	}
	return found
}
