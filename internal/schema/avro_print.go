package schema

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
)

// avroPrinter builds the JSON that Java's Schema.toString prints.
type avroPrinter struct {
	normalize bool
	defined   map[*avroType]bool
	outlined  *avroType // if not nil, the only type to define, and without documentation or aliases
}

func (c *avroCodec) print(normalize bool) string {
	p := avroPrinter{normalize: normalize, defined: map[*avroType]bool{}}
	return treeStyle{number: javaNumber}.print(p.tree(c.root, ""))
}

// outline is equal for two definitions of a name that Java allows in one schema.
func outline(t *avroType) string {
	p := avroPrinter{normalize: true, defined: map[*avroType]bool{}, outlined: t}
	return treeStyle{number: javaNumber}.print(p.tree(t, ""))
}

// relativeName returns the shortest name of a type within a namespace.
func relativeName(full, namespace string) string {
	if own, name := splitName(full); own == namespace && !isAvroPrimitive(name) {
		return name
	}
	return full
}

// tree returns the JSON value of t, with names relative to the enclosing namespace. Avro allows
// only one definition of a name, so a type that is already defined or imported is printed as its
// name. So is any named type other than p.outlined, if that is set. A primitive without properties
// is a bare string.
func (p avroPrinter) tree(t *avroType, namespace string) any {
	if t.kind == "union" {
		branches := []any{}
		for _, branch := range t.children {
			branches = append(branches, p.tree(branch, namespace))
		}
		return branches
	}

	elsewhere := t.imported || (p.outlined != nil && t != p.outlined && t.isNamed())
	if elsewhere || p.defined[t] {
		return relativeName(t.name, namespace)
	}

	o := new(object)
	o.set("type", t.kind)
	switch {
	case t.isNamed():
		namespace = p.define(o, t, namespace)
	case len(t.children) > 0:
		o.set(elementsKey(t.kind), p.tree(t.children[0], namespace))
	}

	reserved := []string{"type", "name", "namespace", "doc", "fields", "items", "values", "size", "symbols", "aliases"}
	if t.kind == "enum" {
		reserved = append(reserved, "default")
	}
	p.properties(o, t.source, reserved)

	var aliases []string
	for _, alias := range t.aliases {
		if namespace != "" && !strings.Contains(alias, ".") {
			alias = "." + alias
		}
		aliases = append(aliases, relativeName(alias, namespace))
	}
	if p.aliases(o, aliases); len(o.keys) == 1 {
		return t.kind
	}
	return o
}

// define adds the members of a named type, and returns its namespace.
func (p avroPrinter) define(o *object, t *avroType, enclosing string) string {
	p.defined[t] = true
	namespace, name := splitName(t.name)
	o.set("type", t.source.text("type"))
	if o.set("name", name); namespace != enclosing {
		o.set("namespace", namespace)
	}
	p.doc(o, t.source)
	switch t.kind {
	case "fixed":
		o.set("size", t.source.get("size"))
	case "enum":
		o.set("symbols", t.source.get("symbols"))
		if fallback, ok := t.source.get("default").(string); ok && p.outlined == nil {
			o.set("default", fallback)
		}
	default:
		fields := []any{}
		for _, f := range t.fields {
			fields = append(fields, p.field(f, namespace))
		}
		o.set("fields", fields)
	}
	return namespace
}

func (p avroPrinter) field(f avroField, namespace string) *object {
	o := new(object)
	o.set("name", f.name)
	o.set("type", p.tree(f.of, namespace))
	p.doc(o, f.source)
	if value, ok := f.fallback(); ok {
		if text, ok := value.(string); ok && (f.of.kind == "float" || f.of.kind == "double") {
			if n, err := strconv.ParseFloat(text, 64); err == nil && !math.IsNaN(n) && !math.IsInf(n, 0) {
				value = json.Number(strconv.FormatFloat(n, 'e', -1, 64))
			}
		}
		o.set("default", p.value(value))
	}
	if order := strings.ToLower(f.source.text("order")); order != "" && order != "ascending" {
		o.set("order", order)
	}
	p.aliases(o, f.aliases)
	p.properties(o, f.source, []string{"name", "type", "doc", "default", "order", "aliases"})
	return o
}

func (p avroPrinter) doc(to, from *object) {
	if text, ok := from.get("doc").(string); ok && p.outlined == nil {
		to.set("doc", text)
	}
}

func (p avroPrinter) ordered(names []string) []string {
	if p.normalize {
		return slices.Sorted(slices.Values(names))
	}
	return names
}

func (p avroPrinter) aliases(o *object, aliases []string) {
	var list []any
	seen := map[string]bool{}
	for _, alias := range p.ordered(aliases) {
		if !seen[alias] {
			list, seen[alias] = append(list, alias), true
		}
	}
	if list != nil && p.outlined == nil {
		o.set("aliases", list)
	}
}

func (p avroPrinter) properties(to, from *object, reserved []string) {
	for _, key := range p.ordered(from.names()) {
		if !slices.Contains(reserved, key) {
			to.set(key, p.value(from.get(key)))
		}
	}
}

// value copies a default or a property, with its members in order.
func (p avroPrinter) value(value any) any {
	switch value := value.(type) {
	case *object:
		o := new(object)
		p.properties(o, value, nil)
		return o
	case []any:
		list := make([]any, len(value))
		for i, element := range value {
			list[i] = p.value(element)
		}
		return list
	}
	return value
}

// javaNumber prints a number with a fraction or an exponent as Java's Double.toString does.
func javaNumber(n json.Number) string {
	f, err := n.Float64()
	if err != nil || !strings.ContainsAny(string(n), ".eE") {
		return string(n)
	}
	digits, exponent := strconv.FormatFloat(f, 'f', -1, 64), ""
	if size := math.Abs(f); size != 0 && (size < 1e-3 || size >= 1e7) {
		digits, exponent, _ = strings.Cut(strconv.FormatFloat(f, 'e', -1, 64), "e")
		power, _ := strconv.Atoi(exponent)
		exponent = "E" + strconv.Itoa(power)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + exponent
}
