package schema

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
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
	if err := json.Unmarshal([]byte(text), new(json.RawMessage)); err != nil {
		return nil, err
	}
	p := treeParser{rest: text, left: left}
	tree := p.value(0)
	return tree, p.err
}

// treeParser reads JSON that is known to be valid.
type treeParser struct {
	rest string
	left *budget
	err  error
}

func (p *treeParser) peek() byte {
	p.rest = strings.TrimLeft(p.rest, " \t\r\n,:")
	return p.rest[0]
}

// more reports whether an array or an object has another element, and otherwise leaves it.
func (p *treeParser) more() bool {
	if p.err != nil {
		return false
	}
	if c := p.peek(); c != ']' && c != '}' {
		return true
	}
	p.rest = p.rest[1:]
	return false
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

	switch p.peek() {
	case '"':
		return p.text()
	case '[':
		list := []any{}
		for p.rest = p.rest[1:]; p.more(); {
			list = append(list, p.value(depth+1))
		}
		return list
	case '{':
		o := new(object)
		for p.rest = p.rest[1:]; p.more(); {
			key := p.text()
			o.set(key, p.value(depth+1))
		}
		return o
	}

	end := strings.IndexAny(p.rest, " \t\r\n,]}")
	if end < 0 {
		end = len(p.rest)
	}
	token := p.rest[:end]
	switch p.rest = p.rest[end:]; token {
	case "null":
		return nil
	case "true", "false":
		return token == "true"
	}
	return json.Number(token)
}

func (p *treeParser) text() string {
	end := 1
	for ; p.rest[end] != '"'; end++ {
		if p.rest[end] == '\\' {
			end++
		}
	}
	quoted := p.rest[:end+1]
	if p.rest = p.rest[end+1:]; !strings.Contains(quoted, `\`) {
		return quoted[1:end]
	}
	var s string
	_ = json.Unmarshal([]byte(quoted), &s) // it is valid
	const replacement = "\ufffd"
	if n := strings.Count(s, replacement); n > 0 {
		if n > strings.Count(quoted, replacement)+strings.Count(strings.ToLower(quoted), `\ufffd`) {
			p.err = errors.New(`a string has a \u escape that is half of a surrogate pair`)
		}
	}
	return s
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
		return appendQuoted(out, v)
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
			out = s.append(append(appendQuoted(out, key), ':'), v.values[key])
		}
		return append(out, '}')
	}
	return fmt.Append(out, tree)
}

func appendQuoted(out []byte, s string) []byte {
	out = append(out, '"')
	for _, c := range []byte(s) {
		if i := strings.IndexByte("\"\\\b\t\n\f\r", c); i >= 0 {
			out = append(out, '\\', `"\btnfr`[i])
		} else if c < ' ' {
			out = fmt.Appendf(out, `\u%04X`, c)
		} else {
			out = append(out, c)
		}
	}
	return append(out, '"')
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
