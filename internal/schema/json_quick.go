package schema

import (
	"bytes"
	"encoding/json"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// The validating library needs a record as a tree, and reflects on each value. This file accepts most valid
// records from their text instead. It never gives the verdict "invalid": for that, and for any keyword that it lacks,
// the library runs. It has only keywords that fail if a part fails, so that a doubt cannot turn into a success,
// as it would under "not".

const (
	maxQuickDepth    = 256
	maxQuickRequired = 64 // one bit for each
	// quickPasses is how often a record's bytes may be read. Each level of nesting reads them again.
	quickPasses = 64
)

// jsonKinds is a set of the kinds of JSON values.
type jsonKinds uint8

const (
	nullKind jsonKinds = 1 << iota
	booleanKind
	integerKind
	fractionKind
	stringKind
	arrayKind
	objectKind
	anyKind = objectKind<<1 - 1
)

var kindsByType = map[string]jsonKinds{
	"null": nullKind, "boolean": booleanKind, "integer": integerKind, "number": integerKind | fractionKind,
	"string": stringKind, "array": arrayKind, "object": objectKind,
}

// assertions are all keywords that can fail a value, in lower case, because the library ignores their case.
var assertions = strings.Fields(strings.ToLower(`$ref $dynamicRef $recursiveRef type enum const allOf anyOf oneOf not if then else
	multipleOf minimum maximum exclusiveMinimum exclusiveMaximum minLength maxLength pattern
	items prefixItems additionalItems unevaluatedItems contains minContains maxContains minItems maxItems uniqueItems
	properties patternProperties additionalProperties unevaluatedProperties propertyNames required
	minProperties maxProperties dependencies dependentRequired dependentSchemas`))

// quickSchema is immutable once it is compiled. Its zero value accepts nothing.
type quickSchema struct {
	kinds jsonKinds
	all   []*quickSchema
	some  [][]*quickSchema
	enums []map[any]bool // of nil, bool, float64 and string

	bounded                        bool
	minimum, maximum, above, below float64

	minLength, maxLength float64
	pattern              *regexp.Regexp
	patternSize          int

	items              *quickSchema // nil accepts all
	minItems, maxItems float64

	members    map[string]quickMember
	additional *quickSchema // nil accepts all
	required   uint64
}

type quickMember struct {
	schema *quickSchema // nil if it is only required
	bit    uint64       // in required, or 0
}

type quickCompiler struct {
	codec        *jsonCodec
	patternSizes map[string]int
	compiled     map[*object]*quickSchema
	patterns     map[string]*regexp.Regexp
}

// compileQuick needs a schema that the library has compiled.
func (c *jsonCodec) compileQuick(patternSizes map[string]int) *quickSchema {
	root, _ := c.root.(*object)
	if draft := root.text("$schema"); draft != "" && libraryDraft(draft) == "" {
		return &quickSchema{}
	}

	q := quickCompiler{c, patternSizes, map[*object]*quickSchema{}, map[string]*regexp.Regexp{}}
	return q.compile(c.root)
}

func (q quickCompiler) compile(node any) *quickSchema {
	source, isObject := node.(*object)
	if !isObject && node != true {
		return &quickSchema{}
	}
	if s := q.compiled[source]; s != nil {
		return s
	}

	none := math.Inf(1)
	s := &quickSchema{kinds: anyKind, minimum: -none, maximum: none, above: -none, below: none, maxLength: none, maxItems: none}
	q.compiled[source] = s
	for _, keyword := range source.names() {
		if checkKeyword(keyword, source.get(keyword)) != "" || !q.addKeyword(s, source, keyword) {
			s.kinds = 0
		}
	}
	return s
}

func (q quickCompiler) compileAll(nodes []any) (schemas []*quickSchema) {
	for _, node := range nodes {
		schemas = append(schemas, q.compile(node))
	}
	return schemas
}

// addKeyword reports whether s now accepts only what the keyword does.
func (q quickCompiler) addKeyword(s *quickSchema, source *object, keyword string) bool {
	value := source.get(keyword)
	if limit := s.limit(keyword); limit != nil {
		text, _ := value.(json.Number) // draft 4's exclusive bounds are booleans
		n, err := text.Float64()
		*limit = n
		return err == nil
	}

	switch keyword {
	case "$ref":
		s.all = append(s.all, q.compile(q.codec.targets[source]))
	case "allOf":
		s.all = append(s.all, q.compileAll(source.list(keyword))...)
	case "anyOf", "oneOf":
		s.some = append(s.some, q.compileAll(source.list(keyword)))
		return keyword == "anyOf" || q.differInKind(source.list(keyword))
	case "type":
		s.kinds &= declaredKinds(source)
	case "enum":
		s.enums = append(s.enums, scalarSet(source.list(keyword)))
	case "const":
		s.enums = append(s.enums, scalarSet([]any{value}))
	case "pattern":
		return q.addPattern(s, source.text(keyword))
	case "items":
		s.items = q.compile(value) // a tuple is no schema, and so accepts nothing
	case "additionalProperties":
		s.additional = q.compile(value)
	case "properties":
		properties := source.child(keyword)
		for _, name := range properties.names() {
			s.setMember(name, quickMember{q.compile(properties.get(name)), s.members[name].bit})
		}
	case "required":
		return s.require(source.list(keyword))
	default:
		return !slices.Contains(assertions, strings.ToLower(keyword))
	}
	return true
}

// limit returns the field for a keyword whose value is a number, or nil.
func (s *quickSchema) limit(keyword string) *float64 {
	switch keyword {
	case "minLength":
		return &s.minLength
	case "maxLength":
		return &s.maxLength
	case "minItems":
		return &s.minItems
	case "maxItems":
		return &s.maxItems
	}

	bounds := map[string]*float64{"minimum": &s.minimum, "maximum": &s.maximum, "exclusiveMinimum": &s.above, "exclusiveMaximum": &s.below}
	s.bounded = s.bounded || bounds[keyword] != nil
	return bounds[keyword]
}

func (q quickCompiler) addPattern(s *quickSchema, pattern string) bool {
	size, isRE2 := q.patternSizes[pattern]
	if isRE2 && q.patterns[pattern] == nil {
		q.patterns[pattern], _ = regexp.Compile(pattern)
	}

	s.pattern, s.patternSize = q.patterns[pattern], size
	return s.pattern != nil
}

func (s *quickSchema) setMember(name string, m quickMember) {
	if s.members == nil {
		s.members = map[string]quickMember{}
	}
	s.members[name] = m
}

func (s *quickSchema) require(names []any) bool {
	if len(names) > maxQuickRequired {
		return false
	}

	for i, name := range names {
		m := s.members[name.(string)]
		m.bit |= 1 << i
		s.required |= 1 << i
		s.setMember(name.(string), m)
	}
	return true
}

// declaredKinds returns what the keyword "type" of a schema admits.
func declaredKinds(s *object) (kinds jsonKinds) {
	if !s.has("type") {
		return anyKind
	}

	for _, name := range append([]any{s.get("type")}, s.list("type")...) {
		text, _ := name.(string)
		kinds |= kindsByType[text]
	}
	return kinds
}

// differInKind reports whether no value can fit two branches, as with an optional field. Then oneOf equals anyOf.
func (q quickCompiler) differInKind(branches []any) bool {
	var seen jsonKinds
	for _, branch := range branches {
		s, _ := branch.(*object)
		if s.has("$ref") { // draft 7 ignores a type beside it
			s, _ = q.codec.targets[s].(*object)
		}

		kinds := declaredKinds(s)
		if s.has("$ref") || kinds == 0 || kinds&seen != 0 {
			return false
		}
		seen |= kinds
	}
	return true
}

// scalarSet leaves out arrays and objects. Numbers are floats, as for the library.
func scalarSet(values []any) map[any]bool {
	set := map[any]bool{}
	for _, value := range values {
		switch value := value.(type) {
		case nil, bool, string:
			set[value] = true
		case json.Number:
			if n, err := value.Float64(); err == nil {
				set[n] = true
			}
		}
	}
	return set
}

// accepts reports whether a record is certain to be valid.
func (s *quickSchema) accepts(text []byte) bool {
	return s.acceptsWithin(text, min(quickPasses*(len(text)+64), maxQuoting))
}

// acceptsWithin reads at most the given number of bytes.
func (s *quickSchema) acceptsWithin(text []byte, reading int) bool {
	// Such an escape may be half of a surrogate pair, which parseTree rejects.
	if bytes.Contains(text, []byte(`\ud`)) || bytes.Contains(text, []byte(`\uD`)) {
		return false
	}
	if s.kinds == 0 || !utf8.Valid(text) || !json.Valid(text) {
		return false
	}

	r := quickRun{bytesLeft: reading, matchingLeft: maxMatching}
	return r.fits(s, bytes.TrimSpace(text), 0)
}

// quickRun bounds the work on one record.
type quickRun struct{ bytesLeft, matchingLeft int }

// fits takes the text of exactly one valid JSON value.
func (r *quickRun) fits(s *quickSchema, value []byte, depth int) bool {
	if s == nil {
		return true
	}
	r.bytesLeft -= len(value) + 8
	if r.bytesLeft < 0 || depth > maxQuickDepth || !r.fitsOwnKeywords(s, value, depth) {
		return false
	}

	for _, part := range s.all {
		if !r.fits(part, value, depth+1) {
			return false
		}
	}
	for _, branches := range s.some {
		if !slices.ContainsFunc(branches, func(branch *quickSchema) bool { return r.fits(branch, value, depth+1) }) {
			return false
		}
	}
	return true
}

func (r *quickRun) fitsOwnKeywords(s *quickSchema, value []byte, depth int) bool {
	switch value[0] {
	case '{':
		return s.kinds&objectKind != 0 && s.enums == nil && r.fitsObject(s, value, depth)
	case '[':
		return s.kinds&arrayKind != 0 && s.enums == nil && r.fitsArray(s, value, depth)
	case '"':
		return s.kinds&stringKind != 0 && r.fitsString(s, value)
	case 'n':
		return s.kinds&nullKind != 0 && s.lists(nil)
	case 't', 'f':
		return s.kinds&booleanKind != 0 && s.lists(value[0] == 't')
	}

	n, err := strconv.ParseFloat(string(value), 64)
	kind := fractionKind
	if n == math.Trunc(n) {
		kind = integerKind
	}
	inBounds := !s.bounded || n >= s.minimum && n <= s.maximum && n > s.above && n < s.below
	return err == nil && s.kinds&kind != 0 && inBounds && s.lists(n)
}

func (s *quickSchema) lists(value any) bool {
	for _, set := range s.enums {
		if !set[value] {
			return false
		}
	}
	return true
}

func (r *quickRun) fitsString(s *quickSchema, quoted []byte) bool {
	if s.pattern == nil && s.enums == nil && s.minLength == 0 && math.IsInf(s.maxLength, 1) {
		return true
	}

	text := unquote(quoted)
	if length := float64(utf8.RuneCount(text)); length < s.minLength || length > s.maxLength {
		return false
	}
	if s.enums != nil && !s.lists(string(text)) {
		return false
	}

	r.matchingLeft -= s.patternSize * len(text)
	return s.pattern == nil || r.matchingLeft >= 0 && s.pattern.Match(text)
}

func (r *quickRun) fitsArray(s *quickSchema, array []byte, depth int) bool {
	count := 0.0
	for element, rest := nextValue(array[1:]); element != nil; element, rest = nextValue(rest) {
		if !r.fits(s.items, element, depth+1) {
			return false
		}
		count++
	}
	return count >= s.minItems && count <= s.maxItems
}

// fitsObject checks each value of a repeated name, and so also the last, which the library takes.
func (r *quickRun) fitsObject(s *quickSchema, object []byte, depth int) bool {
	var present uint64
	for name, rest := nextValue(object[1:]); name != nil; name, rest = nextValue(rest) {
		var value []byte
		value, rest = nextValue(rest)

		m := s.members[string(unquote(name))]
		if m.schema == nil {
			m.schema = s.additional
		}
		if !r.fits(m.schema, value, depth+1) {
			return false
		}
		present |= m.bit
	}
	return present == s.required
}

// nextValue returns the next element, name or member of a valid array or object, or nil at its end.
func nextValue(text []byte) (value, rest []byte) {
	start := 0
	for c := text[0]; c <= ' ' || c == ',' || c == ':'; c = text[start] {
		start++
	}

	open := 0
	for at := start; ; at++ {
		switch c := text[at]; {
		case c == '"':
			for at++; text[at] != '"'; at++ {
				if text[at] == '\\' {
					at++
				}
			}
		case c == '{' || c == '[':
			open++
		case open > 0 && (c == '}' || c == ']'):
			open--
		case open == 0 && at == start && (c == '}' || c == ']'):
			return nil, nil
		case open == 0 && (c <= ' ' || c == ',' || c == ':' || c == '}' || c == ']'):
			return text[start:at], text[at:]
		}
	}
}

// unquote takes a valid JSON string, and copies it only if it has an escape.
func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}

	var text string
	_ = json.Unmarshal(quoted, &text)
	return []byte(text)
}
