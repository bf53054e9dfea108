package schema

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

type avroCodec struct{ root *avroType }

// avroType is a node of a schema with its references resolved, so it may be part of a cycle.
type avroType struct {
	kind     string      // a primitive type, record, enum, fixed, array, map or union
	name     string      // the full name, or else the kind; a union's branch goes by it
	source   *object     // nil for a union, and for a primitive type that is just a name
	imported bool        // whether a reference defines it
	complete bool        // false while its definition is being parsed
	aliases  []string    // full names
	outer    *avroType   // the record in whose definition a record is defined, or nil
	children []*avroType // the branches, or the one type of the elements
	fields   []avroField
	symbols  []string
	position map[string]int // of each field, symbol or branch, by its name
	size     int            // of a fixed type
	tagged   bool           // a union whose branches have to be named, because several are JSON objects

	logical          string // empty unless it is valid for the type
	precision, scale int
}

type avroField struct {
	name    string
	of      *avroType
	aliases []string
	source  *object
}

func (f avroField) fallback() (value any, ok bool) {
	return f.source.get("default"), f.source.has("default")
}

func (t *avroType) isObject() bool { return t.kind == "record" || t.kind == "map" }
func (t *avroType) isNamed() bool  { return t.kind == "record" || t.kind == "enum" || t.kind == "fixed" }

func isAvroPrimitive(name string) bool {
	switch name {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string":
		return true
	}
	return false
}

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func splitName(full string) (namespace, name string) {
	i := strings.LastIndexByte(full, '.')
	return full[:max(0, i)], full[i+1:]
}

// avroParser accepts what Java's parser accepts, except for a name used before its definition.
type avroParser struct {
	strict, importing bool
	names             map[string]*avroType
	records           []*avroType // of the schema itself
	record            *avroType   // whose fields are being parsed
	flaws             *flaws
}

// rejects reports whether a violation of the rules for new schemas is an error.
func (a *avroParser) rejects(key ...string) bool { return a.strict && !a.flaws.allow(key...) }

func (p *parsing) avro(text string) (*avroCodec, error) {
	a := &avroParser{names: map[string]*avroType{}, importing: true, flaws: &p.flaws}
	parse := func(text string) (*avroType, error) {
		tree, err := p.tree(withoutComments(text))
		if err != nil {
			return nil, err
		}
		return a.parse(tree, "")
	}
	for _, r := range p.references {
		if _, err := parse(r.text); err != nil {
			return nil, fmt.Errorf("reference %s: %w", r.name, err)
		}
	}
	a.strict, a.importing = p.strict, false
	root, err := parse(text)
	if err == nil && p.strict {
		err = a.checkDefaults()
	}
	return &avroCodec{root}, err
}

// withoutComments blanks the comments that Java's Avro allows, and keeps the line numbers.
func withoutComments(text string) string {
	if !strings.Contains(text, "/") {
		return text
	}

	out, quoted := []byte(text), false
	for i := 0; i < len(text); i++ {
		end := i
		switch rest := text[i:]; {
		case quoted && rest[0] == '\\':
			i++
		case rest[0] == '"':
			quoted = !quoted
		case !quoted && strings.HasPrefix(rest, "//"):
			end = len(text)
			if length := strings.IndexAny(rest, "\r\n"); length >= 0 {
				end = i + length
			}
		case !quoted && strings.HasPrefix(rest, "/*"):
			comment, _, closed := strings.Cut(rest[2:], "*/")
			if !closed {
				return string(out)
			}
			end += len(comment) + 4
		}

		for j := i; j < end; j++ {
			if i = j; out[j] != '\n' && out[j] != '\r' {
				out[j] = ' '
			}
		}
	}
	return string(out)
}

func (a *avroParser) parse(node any, namespace string) (*avroType, error) {
	switch node := node.(type) {
	case string:
		if isAvroPrimitive(node) {
			return &avroType{kind: node, name: node}, nil
		}
		return a.reference(node, namespace)
	case []any:
		return a.union(node, namespace)
	case *object:
		return a.definition(node, namespace)
	}
	return nil, fmt.Errorf("%s is not a type", brief(node))
}

// reference returns the type that a name refers to.
func (a *avroParser) reference(name, namespace string) (*avroType, error) {
	t := cmp.Or(a.names[fullName(name, namespace)], a.names[name])
	if t == nil {
		return nil, fmt.Errorf("unknown type %s", brief(name))
	}
	// Java falls back on the types without a namespace, but knows one only once it is complete.
	isFallback := namespace != "" && !strings.Contains(t.name, ".")
	if isFallback && !t.complete && a.rejects("enclosing", name, namespace) {
		return nil, fmt.Errorf("the enclosing record %s cannot be named within the namespace %s; give it a namespace",
			t.name, namespace)
	}
	return t, nil
}

func (a *avroParser) union(branches []any, namespace string) (*avroType, error) {
	t, objects := &avroType{kind: "union", name: "union", position: map[string]int{}}, 0
	for i, node := range branches {
		branch, err := a.parse(node, namespace)
		if err != nil {
			return nil, err
		}
		if branch.kind == "union" {
			return nil, errors.New("a union contains a union")
		}
		if _, twice := t.position[branch.name]; twice {
			return nil, fmt.Errorf("a union contains %s twice", branch.name)
		}
		if branch.isObject() {
			objects++
		}
		t.children, t.position[branch.name] = append(t.children, branch), i
	}
	t.tagged = objects > 1
	return t, nil
}

func (a *avroParser) definition(o *object, namespace string) (*avroType, error) {
	kind := o.text("type")
	t := &avroType{kind: kind, name: kind, source: o}
	switch {
	case isAvroPrimitive(kind):
	case kind == "array" || kind == "map":
		key := elementsKey(kind)
		if !o.has(key) {
			return nil, fmt.Errorf("the type %s needs %q", kind, key)
		}
		child, err := a.parse(o.get(key), namespace)
		if err != nil {
			return nil, err
		}
		t.children = []*avroType{child}
	case kind == "record" || kind == "error" || kind == "enum" || kind == "fixed":
		if err := a.named(t, namespace); err != nil {
			return nil, err
		}
		t.complete = true
		if first := a.names[t.name]; first != t {
			if !first.complete || outline(first) != outline(t) {
				return nil, fmt.Errorf("%s has two different definitions", t.name)
			}
			return first, nil
		}
	case kind == "" && (!o.has("type") || a.rejects("nested type")):
		return nil, errors.New(`an object has no "type" that is a name`)
	default:
		return a.parse(o.get("type"), namespace)
	}

	t.setLogical()
	return t, nil
}

func elementsKey(kind string) string {
	if kind == "map" {
		return "values"
	}
	return "items"
}

func (a *avroParser) named(t *avroType, namespace string) error {
	o := t.source
	if t.kind == "error" {
		t.kind = "record"
	}
	if own, ok := o.get("namespace").(string); ok {
		namespace = own
	}

	if o.text("name") == "" {
		return fmt.Errorf(`the type %s needs a "name"`, t.kind)
	}
	if t.name = fullName(o.text("name"), namespace); len(t.name) > maxName {
		return errLongName
	}
	for part := range strings.SplitSeq(t.name, ".") {
		if err := a.checkName(part); err != nil {
			return fmt.Errorf("%s %s: %w", t.kind, t.name, err)
		}
	}
	if isAvroPrimitive(t.name) {
		return fmt.Errorf("%s is the name of a primitive type", t.name)
	}

	// A schema may replace a definition of its references, as clients that inline them do.
	if first := a.names[t.name]; first == nil || first.imported {
		a.names[t.name] = t
	}
	t.imported, t.position = a.importing, map[string]int{}
	namespace, _ = splitName(t.name)

	aliases, err := stringList(o, "aliases")
	for _, alias := range aliases {
		t.aliases = append(t.aliases, fullName(alias, namespace))
	}

	switch {
	case err != nil:
	case t.kind == "record":
		return a.fields(t, namespace)
	case t.kind == "enum":
		err = a.symbols(t)
	default:
		if t.size = wholeNumber(o.get("size")); t.size < 0 {
			err = errors.New(`"size" must be a whole number`)
		}
	}
	if err != nil {
		return fmt.Errorf("%s %s: %w", t.kind, t.name, err)
	}
	return nil
}

// wholeNumber returns -1 for anything but a whole number that fits 32 bits.
func wholeNumber(value any) int {
	text, _ := value.(json.Number)
	n, err := strconv.ParseInt(string(text), 10, 32)
	if err != nil {
		return -1
	}
	return int(max(n, -1))
}

func stringList(o *object, key string) (list []string, err error) {
	elements, isList := o.get(key).([]any)
	for _, element := range elements {
		if s, ok := element.(string); ok {
			list = append(list, s)
		}
	}
	if o.has(key) && (!isList || len(list) < len(elements)) {
		return nil, fmt.Errorf("%q must be an array of strings", key)
	}
	return list, nil
}

func (a *avroParser) checkName(name string) error {
	valid := name != ""
	for i, c := range name {
		valid = valid && (c == '_' || unicode.IsLetter(c) || (i > 0 && unicode.IsDigit(c)))
	}
	if !valid && a.rejects("name", name) {
		return fmt.Errorf("%s is not a name: a letter or _, then letters, digits and _", brief(name))
	}
	return nil
}

// member adds the name of a field or a symbol to its type.
func (a *avroParser) member(t *avroType, name string) error {
	if _, twice := t.position[name]; twice {
		return fmt.Errorf("%s occurs twice", brief(name))
	}
	t.position[name] = len(t.position)
	return a.checkName(name)
}

func (a *avroParser) symbols(t *avroType) (err error) {
	if !t.source.has("symbols") {
		return errors.New(`it needs "symbols"`)
	}
	if t.symbols, err = stringList(t.source, "symbols"); err != nil {
		return err
	}
	for _, symbol := range t.symbols {
		if err := a.member(t, symbol); err != nil {
			return err
		}
	}
	fallback, ok := t.source.get("default").(string)
	if ok && !slices.Contains(t.symbols, fallback) && a.rejects("symbol", t.name, fallback) {
		return fmt.Errorf("its default %s is not one of its symbols", brief(fallback))
	}
	return nil
}

func (a *avroParser) fields(t *avroType, namespace string) error {
	list, ok := t.source.get("fields").([]any)
	if !ok {
		return fmt.Errorf(`record %s needs an array of "fields"`, t.name)
	}

	if !a.importing {
		a.records = append(a.records, t)
	}
	t.outer = a.record
	a.record = t
	defer func() { a.record = t.outer }()

	for _, node := range list {
		o, _ := node.(*object)
		f := avroField{name: o.text("name"), source: o}
		if f.name == "" || !o.has("type") {
			return fmt.Errorf(`record %s: each field needs a "name" and a "type"`, t.name)
		}

		err := a.member(t, f.name)
		if err == nil {
			f.aliases, err = stringList(o, "aliases")
		}
		orders := []string{"ascending", "descending", "ignore"}
		order := strings.ToLower(o.text("order"))
		if o.has("order") && !slices.Contains(orders, order) && a.rejects("order", t.name, f.name, order) {
			err = errors.New(`"order" must be ascending, descending or ignore`)
		}
		if err == nil {
			f.of, err = a.parse(o.get("type"), namespace)
		}
		if err != nil {
			return inField(f.name, err)
		}
		t.fields = append(t.fields, f)
	}
	return nil
}

// fieldError is an error within a field of a schema or of a value.
type fieldError struct {
	path []string // from the inside out
	err  error
}

func inField(name string, err error) error {
	if inner, ok := err.(*fieldError); ok {
		inner.path = append(inner.path, name)
		return inner
	}
	return &fieldError{[]string{name}, err}
}

func (e *fieldError) Error() string {
	var path strings.Builder
	for _, name := range slices.Backward(e.path) {
		fmt.Fprintf(&path, ".%.100s", name)
	}
	return fmt.Sprintf("field %.300s: %v", path.String()[1:], e.err)
}

// setLogical ignores an invalid logical type, as the specification asks.
func (t *avroType) setLogical() {
	logical, valid := t.source.text("logicalType"), false
	switch logical {
	case "date", "time-millis":
		valid = t.kind == "int"
	case "time-micros", "timestamp-millis", "timestamp-micros", "timestamp-nanos",
		"local-timestamp-millis", "local-timestamp-micros", "local-timestamp-nanos":
		valid = t.kind == "long"
	case "uuid":
		valid = t.kind == "fixed" && t.size == 16
	case "big-decimal":
		valid = t.kind == "bytes"
	case "decimal":
		if t.precision = wholeNumber(t.source.get("precision")); t.source.has("scale") {
			t.scale = wholeNumber(t.source.get("scale"))
		}
		fits := t.kind == "fixed" && float64(t.precision) <= (8*float64(t.size)-1)*math.Log10(2)
		valid = (t.kind == "bytes" || fits) && t.scale >= 0 && t.precision >= max(1, t.scale)
	}
	if valid {
		t.logical = logical
	}
}

// valueIn returns the field's value in a record, or else its default.
func (f avroField) valueIn(record *object) (value any, ok bool) {
	if record.has(f.name) {
		return record.get(f.name), true
	}
	return f.fallback()
}

// bits returns the width of a numeric type.
func (t *avroType) bits() int {
	if t.kind == "int" || t.kind == "float" {
		return 32
	}
	return 64
}

// String describes the type in a message.
func (t *avroType) String() string {
	switch {
	case t.logical == "decimal":
		return fmt.Sprintf("decimal(%d,%d)", t.precision, t.scale)
	case t.logical != "":
		return t.name + " (" + t.logical + ")"
	case t.isNamed():
		return t.kind + " " + t.name
	case t.kind != "union":
		return t.name
	}
	var names []string
	for _, branch := range t.children[:min(len(t.children), 10)] {
		names = append(names, branch.name)
	}
	if len(t.children) > len(names) {
		names = append(names, "...")
	}
	return "union [" + strings.Join(names, ", ") + "]"
}
