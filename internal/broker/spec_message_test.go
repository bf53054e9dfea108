//go:build interop

package broker_test

import (
	"fmt"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
)

// message holds the values of a struct by Kafka's names. A value is nil for null, or a bool, int64,
// float64, string (also for bytes), wire.UUID, list or message.
type message map[string]any

type list []any

func (m message) int(name string) int64 { return m[name].(int64) }

// each returns the elements of an array of structs.
func (m message) each(name string) (all []message) {
	for _, element := range m[name].(list) {
		all = append(all, element.(message))
	}
	return all
}

// layout is one version of a spec.
type layout struct {
	*spec
	version int16
}

func (l layout) String() string { return fmt.Sprintf("%s v%d", l.Name, l.version) }

func (l layout) flexible() bool { return l.FlexibleVersions.has(l.version) }

// present returns the fields that the version has.
func (l layout) present(fields []*field) (has []*field) {
	for _, f := range fields {
		if f.Versions.has(l.version) {
			has = append(has, f)
		}
	}
	return has
}

// defaultOf returns the value that Kafka gives a field that a message lacks.
func (l layout) defaultOf(f *field) any {
	text := ""
	if f.Default != nil {
		text = fmt.Sprint(f.Default)
	}
	if number, ok := f.Default.(float64); ok {
		text = strconv.FormatFloat(number, 'f', -1, 64)
	}

	switch {
	case text == "null":
		return nil
	case strings.HasPrefix(f.Type, "[]"):
		return list{}
	case f.Fields != nil:
		return l.completeStruct(f.Fields, nil)
	case strings.Contains(f.Type, "int"):
		n, _ := strconv.ParseInt(text, 0, 64) // 0 without a default
		return n
	case f.Type == "float64":
		n, _ := strconv.ParseFloat(text, 64)
		return n
	case f.Type == "bool":
		return text == "true"
	case f.Type == "uuid":
		return wire.UUID{}
	}
	return text
}

// complete fits a handwritten message to the version: it drops the fields of other versions,
// adds defaults, and accepts an int for an int64.
func (l layout) complete(m message) message { return l.completeStruct(l.Fields, m) }

func (l layout) completeStruct(fields []*field, m message) message {
	whole := message{}
	for _, f := range l.present(fields) {
		if value, given := m[f.Name]; given {
			whole[f.Name] = l.completeValue(f, value)
		} else {
			whole[f.Name] = l.defaultOf(f)
		}
	}
	return whole
}

func (l layout) completeValue(f *field, value any) any {
	switch value := value.(type) {
	case int:
		return int64(value)
	case message:
		return l.completeStruct(f.Fields, value)
	case list:
		all := list{}
		for _, element := range value {
			all = append(all, l.completeValue(f, element))
		}
		return all
	}
	return value
}

// generate returns a message in which no two fields have the same value, no field is null or
// at its default, and each array has two elements. Booleans are false.
func (l layout) generate() message { return (&generator{layout: l}).newStruct(l.Fields) }

// variants returns what generate does, and then a message for each field that has a special
// value, with that field alone changed: a true boolean, an omitted tagged field, or a null.
func (l layout) variants() []message {
	plain := &generator{layout: l, specials: map[*field]bool{}}
	all := []message{plain.newStruct(l.Fields)}
	for f := range plain.specials {
		all = append(all, (&generator{layout: l, special: f}).newStruct(l.Fields))
	}
	return all
}

type generator struct {
	layout
	count    int64
	special  *field
	specials map[*field]bool // optional; collects the fields that can be special
}

func (g *generator) newStruct(fields []*field) message {
	m := message{}
	for _, f := range g.present(fields) {
		isBool, isTagged := f.Type == "bool", f.TaggedVersions.has(g.version)
		if g.specials != nil && (isBool || isTagged || f.NullableVersions.has(g.version)) {
			g.specials[f] = true
		}

		switch {
		case f != g.special:
			m[f.Name] = g.newValue(f)
		case isBool:
			m[f.Name] = true
		case isTagged:
			m[f.Name] = g.defaultOf(f)
		default:
			m[f.Name] = nil
		}
	}
	return m
}

func (g *generator) newValue(f *field) any {
	if element, isArray := f.element(); isArray {
		return list{g.newValue(element), g.newValue(element)}
	}
	if f.Fields != nil {
		return g.newStruct(f.Fields)
	}

	// The high bytes of a number are set too, so that a shifted or narrowed one shows.
	g.count++
	switch f.Type {
	case "bool":
		return false
	case "int8":
		return 2 + g.count%125
	case "int16", "uint16":
		return 0x1100 + g.count
	case "int32":
		return 0x21222300 + g.count
	case "int64":
		return 0x3132333435363700 + g.count
	case "float64":
		return 0.5 + float64(g.count)
	case "uuid":
		return wire.UUID([]byte(fmt.Sprintf("uuid%012d", g.count)))
	}
	return fmt.Sprint(f.Name, "-", g.count)
}
