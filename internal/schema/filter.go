package schema

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/big"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Filter selects records by their decoded text or by their fields. One goroutine uses it.
type Filter struct {
	text         []byte
	matchCase    bool
	alternatives [][]condition // all conditions of one must hold
	note         string
	tested       bool                 // a record has been compared with the conditions
	unseen       map[string]condition // by field: those that no record has had so far
}

// condition compares the fields at a path with a literal.
type condition struct {
	field    string
	path     []string
	operator string
	literal  string
	quoted   bool
}

// NewFilter parses a filter. A record matches if it contains the text. If the text has
// the form `amount > 100 and key.region = "eu"`, a record also matches if its fields
// meet the conditions. "and" binds more tightly than "or".
func NewFilter(text string, matchCase bool) *Filter {
	f := &Filter{matchCase: matchCase, unseen: map[string]condition{}}
	f.text = f.fold([]byte(text))
	next := regexp.MustCompile(`^\s*([\pL\pN_$@.-]+)\s*(==|!=|>=|<=|=|>|<)\s*("[^"]*"|'[^']*'|[^\s"'<>=][^\s"']*)(?:\s+(?i:and|&&|(or|\|\|))\s|\s*$)`)
	var all []condition
	for text != "" {
		m := next.FindStringSubmatch(text)
		if m == nil {
			f.alternatives = nil
			break
		}
		c := condition{field: m[1], path: strings.Split(m[1], "."), operator: m[2], literal: m[3]}
		if c.quoted = strings.ContainsAny(c.literal, `"'`); c.quoted {
			c.literal = c.literal[1 : len(c.literal)-1]
		}
		f.unseen[c.field] = c
		if all, text = append(all, c), text[len(m[0]):]; m[4] != "" || text == "" {
			f.alternatives, all = append(f.alternatives, all), nil
		}
	}
	return f
}

// HasConditions reports whether the text was understood as conditions.
func (f *Filter) HasConditions() bool { return len(f.alternatives) > 0 }

// Note explains a condition that could not be applied to a record so far, or is empty.
func (f *Filter) Note() string { return f.note }

// UnknownFields returns the fields of the conditions that no record has had so far.
func (f *Filter) UnknownFields() []string {
	if !f.tested {
		return nil
	}
	return slices.Sorted(maps.Keys(f.unseen))
}

func (f *Filter) fold(text []byte) []byte {
	if f.matchCase {
		return text
	}
	return bytes.ToLower(text)
}

// Contains reports whether data contains the filter's text. JSON counts with its escapes
// resolved too.
func (f *Filter) Contains(data []byte) bool {
	if bytes.Contains(data, f.text) || !f.matchCase && bytes.Contains(f.fold(data), f.text) {
		return true
	}
	if bytes.IndexByte(data, '\\') < 0 || len(data) > maxOutput {
		return false
	}
	for tokens := json.NewDecoder(bytes.NewReader(data)); ; {
		token, err := tokens.Token()
		if err != nil {
			return false
		}
		if s, ok := token.(string); ok && bytes.Contains(f.fold([]byte(s)), f.text) {
			return true
		}
	}
}

// Matches reports whether a record with this decoded key and value is selected.
func (f *Filter) Matches(key, value []byte) bool {
	if f.Contains(value) || f.Contains(key) {
		clear(f.unseen) // it was meant as text, such as level=error in a log
		return true
	}
	if len(f.alternatives) == 0 {
		return false
	}
	fields := parseValue(value)
	record := map[string]any{"key": parseKey(key), "value": fields}
	fails := func(c condition) bool { return !f.holds(c, fields, c.path) && !f.holds(c, record, c.path) }
	f.tested = true
	for _, c := range f.unseen {
		fails(c) // only to look for its field, since the evaluation below may stop before it
	}
	return slices.ContainsFunc(f.alternatives, func(all []condition) bool { return !slices.ContainsFunc(all, fails) })
}

// parseKey is parseValue, except that bare digits are a string: the key 1234 is not the key 01234.
func parseKey(data []byte) any {
	v := parseValue(data)
	if digits, ok := v.(json.Number); ok {
		return string(digits)
	}
	return v
}

// parseValue returns data as JSON, or else as a string.
func parseValue(data []byte) (v any) {
	if data == nil || len(data) > maxOutput {
		return nil
	}
	if !json.Valid(data) {
		return string(data)
	}
	d := json.NewDecoder(bytes.NewReader(data))
	d.UseNumber()
	_ = d.Decode(&v) // it is valid
	return v
}

// holds reports whether a field at path meets a condition. One element of an array suffices.
func (f *Filter) holds(c condition, v any, path []string) bool {
	if len(path) == 0 {
		delete(f.unseen, c.field)
	}

	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return f.holds(c, element, path) })
	case map[string]any:
		for name, branch := range v {
			if len(path) == 0 && len(v) == 1 && isAvroPrimitive(name) { // a named branch of a union
				return f.holds(c, branch, nil)
			}
		}
		if len(path) == 0 {
			return c.operator == "!="
		}
		for name, field := range v {
			n := min(1+strings.Count(name, "."), len(path)) // a name may contain dots
			if start := strings.Join(path[:n], "."); (name == start || !f.matchCase && strings.EqualFold(name, start)) && f.holds(c, field, path[n:]) {
				return true
			}
		}
		return false
	}

	if len(path) > 0 {
		return false
	}
	order, ordered := f.compare(v, c)
	switch c.operator {
	case "!=":
		return !ordered || order != 0
	case ">":
		return ordered && order > 0
	case ">=":
		return ordered && order >= 0
	case "<":
		return ordered && order < 0
	case "<=":
		return ordered && order <= 0
	}
	return ordered && order == 0
}

// compare orders a field and a literal: as numbers if the field is one; as times if both are; else as text.
// A string of digits is ordered as a number, because Protobuf's JSON has its 64-bit integers in strings.
// But it equals only the same text: the postal code 01234 is not 1234.
func (f *Filter) compare(v any, c condition) (order int, ordered bool) {
	var text string
	switch v := v.(type) {
	case nil:
		return 0, c.literal == "null" && !c.quoted
	case bool:
		text = strconv.FormatBool(v)
	case json.Number:
		text = string(v)
	case string:
		text = v
	}

	field, fieldIsNumber := number(text)
	literal, literalIsNumber := number(c.literal)
	_, typed := v.(json.Number)
	orders := strings.ContainsAny(c.operator, "<>")
	switch {
	case literalIsNumber && (typed || orders && !c.quoted):
		if !fieldIsNumber {
			return 0, false
		}
		return field.Cmp(literal), true
	case typed || (fieldIsNumber && orders && !c.quoted):
		if c.literal != "null" {
			f.note = fmt.Sprintf("%s is a number, and %s is not. Write a number without separators or a unit, such as 1000 or 12.5.",
				strings.Join(c.path, "."), c.literal)
		}
		return 0, false
	}

	if at, ok := timestamp(c.literal); ok {
		if other, ok := timestamp(text); ok {
			return other.Compare(at), true
		}
	}

	// A date stands for its whole day. With ">" it remains the day's first moment.
	if len(c.literal) == len(time.DateOnly) && c.operator != ">" {
		if _, ok := timestamp(text); ok {
			text = text[:len(time.DateOnly)]
		}
	}
	return bytes.Compare(f.fold([]byte(text)), f.fold([]byte(c.literal))), true
}

func timestamp(text string) (time.Time, bool) {
	const layout = time.DateOnly + "T" + time.TimeOnly
	if len(text) < len(layout)-len(":05") || text[4] != '-' {
		return time.Time{}, false
	}
	if strings.HasSuffix(text, "]") { // Java's ZonedDateTime adds the zone's name to its offset
		text, _, _ = strings.Cut(text, "[")
	}
	at, err := parseTime(layout, text, true)
	if err != nil {
		at, err = parseTime(strings.TrimSuffix(layout, ":05"), text, true)
	}
	return at, err == nil
}

// number parses a decimal number with more precision than a 64-bit id needs.
func number(text string) (*big.Float, bool) {
	if len(text) > 64 {
		return nil, false
	}
	n, _, err := big.ParseFloat(text, 10, 192, big.ToNearestEven)
	return n, err == nil && !n.IsInf()
}
