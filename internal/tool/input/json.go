package input

import (
	"bytes"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/java/jackson"
	"barnabas/internal/tool/cli"
)

// maxWarnings bounds the unknown field names that are reported.
const maxWarnings = 10

// Document is a JSON file with valid syntax. Its values record their first
// problem here and return zero values from then on, so check Err before using any.
type Document struct {
	Warnings []error // about ignored fields

	file    string
	data    []byte
	err     error
	ignored []string
}

// Value is a part of a Document, or a field that an object lacks.
type Value struct {
	doc        *Document
	name       string
	start, end int // end is 0 for an absent field, whose start is its object's
}

// ReadJSON reads a file that holds one JSON value.
func ReadJSON(file string) (*Document, error) {
	data, err := read(file)
	if err != nil {
		return nil, err
	}
	return parseJSON(file, data)
}

func parseJSON(file string, data []byte) (*Document, error) {
	d := &Document{file: file, data: data}
	in := jackson.NewDecoder(data)
	for in.Skip(); in.Depth() > 0 && in.Err() == nil; in.Skip() {
		if in.Depth() > MaxDepth {
			return nil, d.errorAt(in.Offset()-1, "nested deeper than the limit of %d levels", MaxDepth)
		}
	}

	syntax := in.End()
	if syntax == nil {
		return d, nil
	}
	if r, size := utf8.DecodeRune(data[syntax.Offset:]); size > 1 { // it may be invisible, or look like ASCII
		return nil, d.errorAt(syntax.Offset, "invalid JSON: invalid character %#U", r)
	}
	return nil, d.errorAt(syntax.Offset, "invalid JSON: %v", syntax.Cause)
}

// Err returns the first problem that a Value found.
func (d *Document) Err() error { return d.err }

// Root returns the top-level value.
func (d *Document) Root() Value { return Value{doc: d}.next(jackson.NewDecoder(d.data), "document") }

func (d *Document) errorAt(offset int, format string, args ...any) error {
	before := d.data[:offset]
	column := utf8.RuneCount(before[bytes.LastIndexByte(before, '\n')+1:]) + 1
	return &Error{d.file, bytes.Count(before, []byte("\n")) + 1, column, fmt.Sprintf(format, args...)}
}

// enter returns a decoder that is inside an array or an object.
func (v Value) enter() *jackson.Decoder {
	in := jackson.NewDecoder(v.raw())
	in.Skip()
	return in
}

// next consumes a part of v, from a decoder that began at v's start.
func (v Value) next(in *jackson.Decoder, name string) Value {
	length := len(in.Value())
	end := v.start + in.Offset()
	return Value{v.doc, name, end - length, end}
}

// Fail records a problem at the value's position.
func (v Value) Fail(format string, args ...any) {
	if v.doc.err == nil {
		v.doc.err = v.doc.errorAt(v.start, format, args...)
	}
}

func (v Value) raw() []byte { return v.doc.data[v.start:v.end] }

// Present reports whether an optional field exists and is not null.
func (v Value) Present() bool { return v.end > 0 && string(v.raw()) != "null" }

// expect reports whether the value begins with one of these bytes.
func (v Value) expect(first, kind string) bool {
	if v.end == 0 {
		v.Fail("field %q is missing", v.name)
	} else if strings.IndexByte(first, v.doc.data[v.start]) < 0 {
		line, _, _ := bytes.Cut(v.raw(), []byte("\n"))
		v.Fail("%q must be %s, found %.40s", v.name, kind, line)
	}
	return v.doc.err == nil
}

func (v Value) unquote() string {
	text, _ := jackson.Unquote(v.raw()) // U+FFFD matches no name
	return string(text)
}

// Text returns a non-empty string without surrounding whitespace.
func (v Value) Text() string {
	if !v.expect(`"`, "a string") {
		return ""
	}
	s := trim(v.unquote())
	if s == "" {
		v.Fail("%q is empty", v.name)
	}
	return s
}

// Int returns an integer within bounds. It may be written in quotes.
func (v Value) Int(least, most int64) int64 {
	if !v.expect(`"-0123456789`, "an integer") {
		return 0
	}
	text := string(v.raw())
	if text[0] == '"' {
		text = trim(v.unquote())
	}
	n, err := integer(v.name, text, least, most)
	if err != nil {
		v.Fail("%v", err)
	}
	return n
}

// Items iterates over an array, up to the first problem.
func (v Value) Items() iter.Seq[Value] {
	return func(yield func(Value) bool) {
		if !v.expect("[", "an array") {
			return
		}
		name := v.name + "[]"
		for in := v.enter(); in.More(); {
			if !yield(v.next(in, name)) || v.doc.err != nil {
				return
			}
		}
	}
}

// Fields returns an object's fields in the order of names, which are lower case.
// A repeated field and a misspelled one are problems; any other unknown field is
// ignored, as by Kafka, with a warning.
func (v Value) Fields(names ...string) []Value {
	d, fields := v.doc, make([]Value, len(names))
	for i, name := range names {
		fields[i] = Value{doc: d, name: name, start: v.start}
	}
	if !v.expect("{", "an object") {
		return fields
	}
	for in := v.enter(); d.err == nil && in.More(); {
		key := v.next(in, "")
		name := strings.ToLower(key.unquote())
		value := v.next(in, name)
		switch i := slices.Index(names, name); {
		case i < 0:
			key.unknownField(name, names)
		case fields[i].end > 0:
			key.Fail("field %q appears twice", name)
		default:
			fields[i] = value
		}
	}
	return fields
}

func (v Value) unknownField(name string, known []string) {
	d := v.doc
	if near := cli.Nearest(name, known); near != "" {
		v.Fail("unknown field %q; did you mean %q?", name, near)
	} else if len(d.ignored) < maxWarnings && !slices.Contains(d.ignored, name) {
		d.ignored = append(d.ignored, name)
		d.Warnings = append(d.Warnings, d.errorAt(v.start, "ignoring unknown field %.40q", name))
	}
}
