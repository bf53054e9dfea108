package schema

import (
	"encoding/json"
	"fmt"
	"slices"
	"unicode/utf8"

	"barnabas/internal/java/jackson"
)

// object is a JSON object that keeps the order of its members, as registries do. The other
// values of a tree are nil, bool, json.Number, string and []any.
type object struct {
	keys   []string
	values map[string]any
}

// get returns nil for a member that is missing, also of a nil object.
func (o *object) get(key string) any {
	if o == nil {
		return nil
	}
	return o.values[key]
}

func (o *object) has(key string) bool {
	if o == nil {
		return false
	}
	_, ok := o.values[key]
	return ok
}

func (o *object) names() []string {
	if o == nil {
		return nil
	}
	return o.keys
}

func (o *object) text(key string) string {
	s, _ := o.get(key).(string)
	return s
}

func (o *object) list(key string) []any {
	list, _ := o.get(key).([]any)
	return list
}

func (o *object) child(key string) *object {
	child, _ := o.get(key).(*object)
	return child
}

func (o *object) set(key string, value any) {
	if o.values == nil {
		o.values = map[string]any{}
	}
	if !o.has(key) {
		o.keys = append(o.keys, key)
	}
	o.values[key] = value
}

// parseTree parses one JSON value. It charges the values to left before it allocates them.
func parseTree(text string, left *budget) (any, error) {
	if !utf8.ValidString(text) {
		return nil, errNotUTF8
	}
	data := []byte(text)
	if err := json.Unmarshal(data, new(json.RawMessage)); err != nil {
		return nil, err
	}
	p := treeParser{left: left}
	p.in.Reset(data)
	tree := p.value(0)
	return tree, p.err
}

// treeParser reads JSON that is known to be valid.
type treeParser struct {
	in   jackson.Decoder
	left *budget
	err  error
}

// value consumes the next JSON value and returns it as nil, bool, string, json.Number, []any or
// *object. The input is known to be valid, so it fails only if the nesting is too deep or the
// budget is spent. It then sets p.err, and the result is incomplete.
func (p *treeParser) value(depth int) any {
	switch {
	case p.err != nil:
	case depth > maxJSONDepth:
		p.err = fmt.Errorf("its JSON is nested deeper than %d levels", maxJSONDepth)
	default:
		p.err = p.left.spend(1)
	}
	if p.err != nil {
		return nil
	}

	switch kind := p.in.Peek(); kind {
	case '"':
		return p.text()
	case '0':
		return json.Number(p.in.Value())
	case 't', 'f':
		p.in.Skip()
		return kind == 't'
	case '[':
		list := []any{}
		for p.in.Skip(); p.err == nil && p.in.More(); {
			list = append(list, p.value(depth+1))
		}
		return list
	case '{':
		o := new(object)
		for p.in.Skip(); p.err == nil && p.in.More(); {
			key := p.text()
			o.set(key, p.value(depth+1))
		}
		return o
	}
	p.in.Skip() // null
	return nil
}

func (p *treeParser) text() string {
	text, err := jackson.Unquote(p.in.Value())
	if err != nil {
		p.err = fmt.Errorf(`a string has a \u escape that is %w`, err)
	}
	return string(text)
}

// treeStyle prints a tree without spaces, and escapes what Java's Jackson escapes.
type treeStyle struct {
	sorted bool                     // whether members are ordered by name
	number func(json.Number) string // optional
}

func (s treeStyle) print(tree any) string { return string(s.append(nil, tree)) }

func (s treeStyle) append(out []byte, tree any) []byte {
	switch v := tree.(type) {
	case nil:
		return append(out, "null"...)
	case string:
		return jackson.AppendQuote(out, v)
	case json.Number:
		if s.number != nil {
			return append(out, s.number(v)...)
		}
	case []any:
		out = append(out, '[')
		for i, element := range v {
			if i > 0 {
				out = append(out, ',')
			}
			out = s.append(out, element)
		}
		return append(out, ']')
	case *object:
		keys := v.keys
		if s.sorted {
			keys = slices.Sorted(slices.Values(keys))
		}
		out = append(out, '{')
		for i, key := range keys {
			if i > 0 {
				out = append(out, ',')
			}
			out = s.append(append(jackson.AppendQuote(out, key), ':'), v.values[key])
		}
		return append(out, '}')
	}
	return fmt.Append(out, tree)
}

// brief returns the start of a value, for an error message.
func brief(tree any) string {
	switch v := tree.(type) {
	case *object:
		return "an object"
	case []any:
		return "an array"
	case string:
		return fmt.Sprintf("%.60q", v)
	case json.Number:
		return fmt.Sprintf("%.60s", string(v))
	}
	return treeStyle{}.print(tree)
}
