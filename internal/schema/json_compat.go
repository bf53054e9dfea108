package schema

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// jsonTypes is a set of the types of JSON values.
type jsonTypes uint8

const (
	typeNull jsonTypes = 1 << iota
	typeBoolean
	typeInteger
	typeFraction // a number that is not an integer
	typeString
	typeArray
	typeObject
	typeNumber = typeInteger | typeFraction
	typeAny    = typeObject<<1 - 1
)

// typeNames is in the order of the bits of jsonTypes.
var typeNames = [...]string{"null", "boolean", "integer", "number", "string", "array", "object"}

func typeNamed(name any) jsonTypes {
	text, _ := name.(string)
	if i := slices.Index(typeNames[:], text); text == "number" {
		return typeNumber
	} else if i >= 0 {
		return 1 << i
	}
	return 0
}

func (t jsonTypes) String() string {
	if t == typeAny {
		return "any type"
	}
	var names []string
	for i, name := range typeNames {
		if bit := jsonTypes(1 << i); t&bit != 0 && (bit != typeInteger || t&typeFraction == 0) {
			names = append(names, name)
		}
	}
	return strings.Join(names, " or ")
}

func typeOfValue(value any) jsonTypes {
	switch value := value.(type) {
	case nil:
		return typeNull
	case bool:
		return typeBoolean
	case string:
		return typeString
	case json.Number:
		if d, _ := parseDecimal(string(value)); d.reduced().scale > 0 {
			return typeFraction
		}
		return typeInteger
	case []any:
		return typeArray
	}
	return typeObject
}

// declaredTypes returns the types that the keyword "type" allows.
func declaredTypes(s *object) jsonTypes {
	types := typeNamed(s.get("type"))
	for _, name := range s.list("type") {
		types |= typeNamed(name)
	}
	if types == 0 {
		return typeAny
	}
	return types
}

// allowedValues returns the values of "const" or "enum", or nil.
func allowedValues(s *object) []any {
	if s.has("const") {
		return []any{s.get("const")}
	}
	return s.list("enum")
}

// written describes the values that a writer may put in one place: those of some types that
// satisfy all of some schemas, and one branch of each choice.
type written struct {
	types    jsonTypes
	parts    []*object
	choices  [][]any
	excluded []*object // schemas that they do not satisfy, and which so evaluate no member
}

// key identifies w together with a schema.
func (w written) key(r *object) string {
	key := fmt.Appendf(nil, "%p %d", r, w.types)
	for _, part := range w.parts {
		key = fmt.Appendf(key, " %p", part)
	}
	for _, choice := range w.choices {
		key = fmt.Appendf(key, "|%p", choice)
	}
	for _, excluded := range w.excluded {
		key = fmt.Appendf(key, "!%p", excluded)
	}
	return string(key)
}

// jsonComparison decides whether the reader accepts every value that the writer does. That
// is undecidable in general, so it compares keyword by keyword, and reports what it cannot
// prove. As in Confluent's registry, oneOf counts as anyOf, and "format" is an annotation.
type jsonComparison struct {
	reader, writer *jsonCodec
	// results holds each comparison. One that is in progress has none yet, which ends a recursion.
	results    map[string]findings
	accepted   []string // the keys of the results without findings, in order
	patterns   map[string]*regexp.Regexp
	presence   map[string]*object   // see having
	conditions map[[2]*object]bool  // see sameCondition
	reached    map[string][]inPlace // see reachable
	// matched is the branch of each anyOf or oneOf that last accepted something. Two versions
	// mostly list their branches in the same order, so the search continues there.
	matched map[*object]int
	steps   *budget
	depth   int

	jsonRules
	withoutDrops *jsonComparison // the same without mayDrop, once it is needed
	exact        *jsonComparison // see exactly
}

// jsonRules select what a comparison assumes beyond what a validator does.
type jsonRules struct {
	lenient    bool // a writer writes only the properties that it declares
	mayDrop    bool // a reader ignores the properties that it does not declare
	noDefaults bool // a reader does not fill in the default of a required property
}

func compareJSON(reader, writer *jsonCodec, rules jsonRules, steps *budget) findings {
	// The rules below cannot prove of every schema that it reads its own data.
	if newJSONComparison(reader, writer, stepBudget("")).equivalent(reader.root, writer.root) {
		return nil
	}

	c := newJSONComparison(reader, writer, steps)
	c.jsonRules = rules
	return c.compare(reader.root, c.written(writer.root), "#")
}

func newJSONComparison(reader, writer *jsonCodec, steps *budget) *jsonComparison {
	return &jsonComparison{reader: reader, writer: writer, steps: steps,
		results: map[string]findings{}, patterns: map[string]*regexp.Regexp{}, matched: map[*object]int{},
		presence: map[string]*object{}, conditions: map[[2]*object]bool{}, reached: map[string][]inPlace{}}
}

// spend reports whether the budget allows more work.
func (c *jsonComparison) spend(steps int) bool { return c.steps.spend(steps) == nil }

func (c *jsonComparison) written(schemas ...any) written {
	return c.narrowed(written{types: typeAny}, schemas...)
}

// narrowed adds schemas to w, with those that they include by $ref and allOf.
func (c *jsonComparison) narrowed(w written, schemas ...any) written {
	w.parts, w.choices = slices.Clip(w.parts), slices.Clip(w.choices)
	schemas = slices.Clip(schemas)
	for i := 0; i < len(schemas) && c.spend(1+len(w.parts)/8); i++ {
		s, ok := schemas[i].(*object)
		if schemas[i] == false {
			w.types = 0
		}
		if !ok || slices.Contains(w.parts, s) {
			continue
		}
		w.parts, w.types = append(w.parts, s), w.types&declaredTypes(s)
		if values := allowedValues(s); values != nil && c.spend(len(values)/8) {
			var types jsonTypes
			for _, value := range values {
				types |= typeOfValue(value)
			}
			w.types &= types
		}
		for _, keyword := range []string{"anyOf", "oneOf"} {
			if branches := s.list(keyword); branches != nil {
				w.choices = append(w.choices, branches)
			}
		}
		schemas = append(append(schemas, c.writer.targets[s]), s.list("allOf")...)
	}
	return w
}

// compare returns why a schema of the reader rejects something that is written.
func (c *jsonComparison) compare(reader any, w written, path string) (found findings) {
	r, ok := reader.(*object)
	if reader == false && w.types != 0 {
		found.add(path, "TYPE_NARROWED", "the reader allows no value, and the writer allows %s", w.types)
	}
	if !ok || w.types == 0 || !c.spend(2+len(w.parts)+len(w.choices)) {
		return found
	}

	key := w.key(r)
	if found, begun := c.results[key]; begun {
		return found
	}

	if c.depth++; c.depth > 5*maxJSONDepth {
		c.spend(maxSteps)
	}

	// The pair counts as accepted while it is being compared, which ends the recursion of a schema that refers to
	// itself.
	before := len(c.accepted)
	c.results[key] = nil
	found = c.alternatives(r, w, path[:min(len(path), maxName)])
	c.results[key] = found
	if c.depth--; len(found) == 0 {
		c.accepted = append(c.accepted, key)
		return nil
	}

	// What was accepted meanwhile may have assumed that this would be.
	for _, key := range c.accepted[before:] {
		delete(c.results, key)
	}
	c.accepted = c.accepted[:before]
	return found
}

// alternatives splits what is written into its choices and types, unless the reader accepts
// it as a whole.
func (c *jsonComparison) alternatives(r *object, w written, path string) (found findings) {
	hasBranches := r.has("anyOf") || r.has("oneOf")
	if !hasBranches || len(w.choices) == 0 {
		if found = c.keywords(r, w, path); len(found) == 0 {
			return nil
		}
	}
	if len(w.choices) > 0 {
		return c.eachBranch(r, w, path)
	}

	several := w.types&(w.types-1) != 0 && w.types != typeNumber
	if several && hasBranches {
		all := w.types
		found = nil
		for _, one := range []jsonTypes{typeNull, typeBoolean, typeNumber, typeString, typeArray, typeObject} {
			w.types = all & one
			found.merge(c.compare(r, w, path))
		}
	}
	return found
}

// keywords checks that the keywords of the reader's schema r accept every value that w describes,
// and returns the incompatibilities. If the writer allows a type that the reader does not, that is
// the only finding. The keywords of one type are checked only if the writer can produce that type.
func (c *jsonComparison) keywords(r *object, w written, path string) (found findings) {
	if types := declaredTypes(r); w.types&^types != 0 {
		kind := "TYPE_CHANGED"
		if w.types&types != 0 {
			kind = "TYPE_NARROWED"
		}
		found.add(path, kind, "the reader allows %s, and the writer %s", types, w.types)
		return found
	}

	if target, resolved := c.reader.targets[r]; resolved {
		found.merge(c.compare(target, w, path))
	} else if r.has("$ref") {
		found.merge(c.unchanged(r, w, path, "REFERENCE_CHANGED", "$ref"))
	}
	for _, part := range r.list("allOf") {
		found.merge(c.compare(part, w, path))
	}
	for _, keyword := range []string{"anyOf", "oneOf"} {
		if r.has(keyword) {
			found.merge(c.anyBranch(r, keyword, w, path))
		}
	}

	found.merge(c.values(r.list("enum"), w, path))
	if r.has("const") {
		found.merge(c.values([]any{r.get("const")}, w, path))
	}
	found.merge(c.negation(r, w, path))
	if r.has("if") {
		found.merge(c.condition(r, w, path))
	}

	if w.types&typeString != 0 {
		found.merge(c.strings(r, w, path))
	}
	if w.types&typeNumber != 0 {
		found.merge(c.numbers(r, w, path))
	}
	if w.types&typeArray != 0 {
		found.merge(c.arrays(r, w, path))
	}
	if w.types&typeObject != 0 {
		found.merge(c.objects(r, w, path))
	}
	return found
}

// text returns a form that is equal for equal values.
func (c *jsonComparison) text(value any) string {
	text := treeStyle{sorted: true, number: func(n json.Number) string {
		d, _ := parseDecimal(string(n))
		return fmt.Sprint(d.reduced())
	}}.print(value)
	c.spend(1 + len(text)/64)
	return text
}

// values checks a list of the only values that the reader allows, or nil.
func (c *jsonComparison) values(only []any, w written, path string) (found findings) {
	if only == nil {
		return nil
	}
	allowed := map[string]bool{}
	for _, value := range only {
		allowed[c.text(value)] = true
	}

	var lists [][]any
	for _, part := range w.parts {
		if values := part.list("enum"); values != nil {
			lists = append(lists, values)
		}
		if part.has("const") {
			lists = append(lists, []any{part.get("const")})
		}
	}
	if w.types&^(typeNull|typeBoolean) == 0 {
		lists = append(lists, []any{nil, true, false})
	}

	if len(lists) == 0 {
		found.add(path, "ENUM_ARRAY_NARROWED", "the reader allows only certain values, and the writer any")
		return found
	}

	// The writer allows only what all of its lists have.
	var missing []string
	listed := map[string]int{}
	for i, values := range lists {
		missing = nil
		for _, value := range values {
			if text := c.text(value); typeOfValue(value)&w.types != 0 && !allowed[text] && listed[text] == i {
				listed[text]++
				missing = append(missing, brief(value))
			}
		}
		if missing == nil {
			return nil
		}
	}
	found.add(path, "ENUM_ARRAY_NARROWED", "the reader does not allow the writer's %s", strings.Join(missing, ", "))
	return found
}

// negation requires that the writer excludes at least what the reader excludes.
func (c *jsonComparison) negation(r *object, w written, path string) (found findings) {
	if !r.has("not") {
		return nil
	}
	same := func(part *object) bool { return part.has("not") && c.equivalent(r.get("not"), part.get("not")) }
	if slices.ContainsFunc(w.parts, same) {
		return nil
	}

	reverse := newJSONComparison(c.writer, c.reader, c.steps)
	reverse.noDefaults = true
	reverse.depth = c.depth
	excluded := reverse.written(r.get("not"))
	if excluded.types &= w.types; excluded.types == 0 {
		return nil
	}
	for _, part := range w.parts {
		if part.has("not") && len(reverse.compare(part.get("not"), excluded, path)) == 0 {
			return nil
		}
	}
	found.add(path, "NOT_TYPE_EXTENDED", `the reader's "not" excludes values that the writer allows`)
	return found
}

// unchanged compares a keyword that holds no schema and has no finer rule: the writer must have the same.
func (c *jsonComparison) unchanged(r *object, w written, path, kind, keyword string) (found findings) {
	same := func(part *object) bool { return c.text(part.get(keyword)) == c.text(r.get(keyword)) }
	if !slices.ContainsFunc(w.parts, same) {
		found.add(path, kind, "the reader adds or changes %q", keyword)
	}
	return found
}
