package schema

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

type avroCodec struct {
	schema *avro.Schema
	root   *avroType
}

// avroType is a node of a schema with its references resolved, so it may be part of a cycle.
type avroType struct {
	*avro.SchemaNode
	name     string      // in a union: the full name, or else the type
	logical  string      // empty unless it is valid for the type
	children []*avroType // the fields, the branches, or the one type of the elements
	tagged   bool        // a union whose branches have to be named, because several are JSON objects
}

func (t *avroType) isObject() bool { return t.Type == "record" || t.Type == "error" || t.Type == "map" }

func parseAvro(text string, references []document) (*avroCodec, error) {
	parse := func(edit func(string) string) (*avro.Schema, error) {
		var cache avro.SchemaCache
		for _, r := range references {
			if _, err := cache.Parse(edit(r.text), avro.WithLaxNames(avro.JavaNaming)); err != nil {
				return nil, fmt.Errorf("reference %s: %w", r.name, err)
			}
		}
		return cache.Parse(edit(text), avro.WithLaxNames(avro.JavaNaming))
	}
	schema, err := parse(func(text string) string { return text })
	if err != nil {
		var again error
		if schema, again = parse(withoutInvalidAttributes); again != nil {
			return nil, err
		}
	}
	named, tree := avroNames{}, schema.Root()
	named.define(tree)
	root, err := named.link(tree, "")
	return &avroCodec{schema, root}, err
}

// avroNames are the records, enums and fixed types of a schema, by their full names.
type avroNames map[string]*avroType

func fullName(name, namespace string) string {
	if namespace == "" || strings.Contains(name, ".") {
		return strings.TrimPrefix(name, ".")
	}
	return namespace + "." + name
}

func isNamed(n *avro.SchemaNode) bool {
	return n.Type == "record" || n.Type == "error" || n.Type == "enum" || n.Type == "fixed"
}

func childrenOf(n *avro.SchemaNode) (children []*avro.SchemaNode) {
	switch n.Type {
	case "array":
		return []*avro.SchemaNode{n.Items}
	case "map":
		return []*avro.SchemaNode{n.Values}
	case "union":
		for i := range n.Branches {
			children = append(children, &n.Branches[i])
		}
	case "record", "error":
		for i := range n.Fields {
			children = append(children, &n.Fields[i].Type)
		}
	}
	return children
}

func (names avroNames) define(n *avro.SchemaNode) {
	if name := fullName(n.Name, n.Namespace); isNamed(n) {
		names[name] = &avroType{SchemaNode: n, name: name}
	}
	for _, child := range childrenOf(n) {
		names.define(child)
	}
}

func (names avroNames) link(n *avro.SchemaNode, namespace string) (*avroType, error) {
	t := &avroType{SchemaNode: n, name: n.Type}
	switch n.Type {
	case "null", "boolean", "int", "long", "float", "double", "bytes", "string", "array", "map", "union":
	case "record", "error", "enum", "fixed":
		t = names[fullName(n.Name, n.Namespace)]
		t.children, namespace = nil, t.name[:max(0, strings.LastIndexByte(t.name, '.'))]
	default:
		if t = cmp.Or(names[fullName(n.Type, namespace)], names[n.Type]); t == nil {
			return nil, fmt.Errorf("unknown type %q", n.Type)
		}
		return t, nil
	}
	if n.OkLogicalType() {
		t.logical = n.LogicalType
	}
	for _, child := range childrenOf(n) {
		linked, err := names.link(child, namespace)
		if err != nil {
			return nil, err
		}
		t.children = append(t.children, linked)
	}
	first := slices.IndexFunc(t.children, (*avroType).isObject)
	t.tagged = t.Type == "union" && slices.ContainsFunc(t.children[first+1:], (*avroType).isObject)
	return t, nil
}

// withoutInvalidAttributes removes what registries accept, the library rejects, and no
// payload depends on: invalid decimal types, and defaults that are not plainly valid.
func withoutInvalidAttributes(text string) string {
	tree, err := parseTree([]byte(text))
	if err != nil {
		return text
	}
	var visit func(node any)
	visit = func(node any) {
		list, _ := node.([]any)
		for _, element := range list {
			visit(element)
		}
		object, ok := node.(map[string]any)
		if !ok {
			return
		}
		if !plainDefault(object["type"], object["default"]) {
			delete(object, "default")
		}
		number := func(key string) float64 {
			text, _ := object[key].(json.Number)
			n, _ := text.Float64() // 0 if it is missing
			return n
		}
		precision, scale := number("precision"), number("scale")
		if object["logicalType"] == "decimal" && (precision < max(1, scale) || scale < 0 || object["type"] == "fixed" && precision > (8*number("size")-1)*math.Log10(2)) {
			delete(object, "logicalType")
		}
		for _, key := range []string{"type", "fields", "items", "values"} {
			visit(object[key])
		}
	}
	visit(tree)
	edited, _ := json.Marshal(tree) // it was JSON
	return string(edited)
}

func plainDefault(of, value any) bool {
	if union, ok := of.([]any); ok && len(union) > 0 {
		of = union[0]
	}
	if object, ok := of.(map[string]any); ok {
		of = object["type"]
	}
	switch value := value.(type) {
	case bool:
		return of == "boolean"
	case string:
		return of == "string"
	case json.Number:
		n, err := value.Int64()
		return of == "float" || of == "double" || err == nil && (of == "long" || of == "int" && n == int64(int32(n)))
	case []any:
		return of == "array" && len(value) == 0
	case map[string]any:
		return of == "map" && len(value) == 0
	}
	return of == "null"
}

func (c *avroCodec) encode(text []byte, _ []int) ([]byte, error) {
	tree, err := parseTree(text)
	if err != nil {
		return nil, err
	}
	if text, err = json.Marshal(c.root.underlying(tree)); err != nil {
		return nil, err
	}
	// Tagged, so that the value keeps the branch that the text chose.
	var value any
	if err := c.schema.DecodeJSON(text, &value, avro.RejectUnknownKeys(), avro.TaggedUnions()); err != nil {
		return nil, err
	}
	return c.schema.Encode(value)
}

// underlying replaces the dates, times and UUIDs in a JSON value with their form in Avro's JSON.
func (t *avroType) underlying(value any) any {
	switch value := value.(type) {
	case string:
		if raw, ok := t.parseLogical(value); ok {
			return raw
		}
		if t.Type != "union" || slices.ContainsFunc(t.children, func(b *avroType) bool { return b.Type == "string" }) {
			break
		}
		for _, branch := range t.children {
			if raw, ok := branch.parseLogical(value); ok {
				return map[string]any{branch.name: raw}
			}
		}
	case []any:
		for _, child := range t.children {
			if t.Type == "union" && child.Type == "array" {
				return child.underlying(value)
			}
		}
		for i := 0; t.Type == "array" && i < len(value); i++ {
			value[i] = t.children[0].underlying(value[i])
		}
	case map[string]any:
		t.underlyingFields(value)
	}
	return value
}

func (t *avroType) underlyingFields(object map[string]any) {
	switch t.Type {
	case "map":
		for key, value := range object {
			object[key] = t.children[0].underlying(value)
		}
	case "record", "error":
		for i, field := range t.Fields {
			if value, ok := object[field.Name]; ok {
				object[field.Name] = t.children[i].underlying(value)
			}
		}
	case "union":
		for _, branch := range t.children {
			if value, ok := object[branch.name]; ok && len(object) == 1 {
				object[branch.name] = branch.underlying(value)
				return
			}
		}
		if i := slices.IndexFunc(t.children, (*avroType).isObject); i >= 0 && !t.tagged {
			t.children[i].underlyingFields(object)
		}
	}
}
