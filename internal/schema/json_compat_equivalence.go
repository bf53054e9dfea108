package schema

import (
	"maps"
	"slices"
)

// jsonEquivalence decides whether a reader's schema and a writer's state the same rules. It
// follows references and ignores annotations.
type jsonEquivalence struct {
	*jsonComparison
	// assumed has the pairs that are equivalent unless the whole comparison fails.
	assumed map[[2]*object]bool
}

func (c *jsonComparison) equivalent(reader, writer any) bool {
	return jsonEquivalence{c, map[[2]*object]bool{}}.schemas(reader, writer)
}

// keywordKind is what the value of a keyword holds.
type keywordKind int8

const (
	annotation keywordKind = iota // nothing that validation uses
	holdsData
	holdsReference
	holdsSchemas // one, or a list
	holdsNamedSchemas
)

func kindOf(keyword string) keywordKind {
	switch keyword {
	case "type", "enum", "const", "required", "dependentRequired", "pattern", "multipleOf", "uniqueItems",
		"minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum", "minLength", "maxLength",
		"minItems", "maxItems", "minProperties", "maxProperties", "minContains", "maxContains":
		return holdsData
	case "$ref", "$dynamicRef", "$recursiveRef":
		return holdsReference
	case "allOf", "anyOf", "oneOf", "not", "if", "then", "else", "items", "prefixItems", "additionalItems", "contains",
		"unevaluatedItems", "additionalProperties", "unevaluatedProperties", "propertyNames":
		return holdsSchemas
	case "properties", "patternProperties", "dependencies", "dependentSchemas":
		return holdsNamedSchemas
	}
	return annotation
}

// rulesOf returns the keywords of a schema that are not annotations, sorted.
func rulesOf(schema any) []string {
	s, _ := schema.(*object)
	rules := slices.DeleteFunc(slices.Clone(s.names()), func(keyword string) bool { return kindOf(keyword) == annotation })
	slices.Sort(rules)
	return rules
}

// restricts reports whether a schema can reject anything.
func restricts(schema any) bool { return schema == false || len(rulesOf(schema)) > 0 }

// behindReferences replaces a schema that is only a reference by its target.
func (c *jsonCodec) behindReferences(schema any) any {
	for range maxDepth {
		s, _ := schema.(*object)
		if c.targets[s] == nil || len(rulesOf(s)) > 1 {
			break
		}
		schema = c.targets[s]
	}
	return schema
}

func (e jsonEquivalence) schemas(reader, writer any) bool {
	readerList, readerIsList := reader.([]any)
	writerList, writerIsList := writer.([]any)
	if readerIsList || writerIsList {
		return readerIsList == writerIsList && slices.EqualFunc(readerList, writerList, e.schemas)
	}
	if name, isName := reader.(string); isName { // in a list of "dependencies"
		return writer == name
	}

	reader = e.reader.behindReferences(reader)
	writer = e.writer.behindReferences(writer)
	if reader == false || writer == false {
		return reader == writer
	}

	r, _ := reader.(*object)
	w, _ := writer.(*object)
	if e.assumed[[2]*object{r, w}] {
		return true
	}
	e.assumed[[2]*object{r, w}] = true

	if !e.spend(1 + (len(r.names())+len(w.names()))/8) {
		return false
	}
	rules := rulesOf(r)
	differs := func(keyword string) bool { return !e.keyword(keyword, r, w) }
	return slices.Equal(rules, rulesOf(w)) && !slices.ContainsFunc(rules, differs)
}

func (e jsonEquivalence) keyword(keyword string, r, w *object) bool {
	switch kind := kindOf(keyword); {
	case kind == holdsSchemas:
		return e.schemas(r.get(keyword), w.get(keyword))
	case kind == holdsNamedSchemas && r.child(keyword) != nil && w.child(keyword) != nil:
		return maps.EqualFunc(r.child(keyword).values, w.child(keyword).values, e.schemas)
	case kind == holdsReference && e.reader.targets[r] != nil:
		return e.schemas(e.reader.targets[r], e.writer.targets[w])
	}
	return e.text(r.get(keyword)) == e.text(w.get(keyword))
}
