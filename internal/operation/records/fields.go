package records

import (
	"bytes"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"barnabas/internal/java/jackson"
)

// maxParsedBytes bounds the documents whose nested fields are read, because parsing takes many times their size.
const maxParsedBytes = 8 << 20

// Fields finds some fields in one JSON document after another. As in a filter, a dot in a path leads
// into an object, and into each object of an array.
type Fields struct {
	paths   []string
	found   [][]byte
	decoder jackson.Decoder
	// likeFilter is set by NewColumns.
	likeFilter bool
}

// NewFields returns the search for some paths.
func NewFields(paths ...string) *Fields {
	return &Fields{paths: paths, found: make([][]byte, len(paths))}
}

// NewColumns is NewFields for the names that a filter takes. A name matches in any case, unless a field has its
// exact spelling. For [Fields.InRecord], it may begin with "key." or "value.".
func NewColumns(names ...string) *Fields {
	f := NewFields(names...)
	f.likeFilter = true
	return f
}

// InRecord is In for a record's value. As in a filter, a field of the value comes before a prefix.
func (f *Fields) InRecord(r Record) [][]byte {
	value := Readable(r.DecodedValue, r.Value)
	found := f.In(value)
	for i, name := range f.paths {
		prefix, path, _ := strings.Cut(name, ".")
		switch {
		case found[i] != nil || !f.likeFilter || path == "":
		case strings.EqualFold(prefix, "key"):
			found[i] = NewColumns(path).In(Readable(r.DecodedKey, r.Key))[0]
		case strings.EqualFold(prefix, "value"):
			found[i] = NewColumns(path).In(value)[0]
		}
	}
	return found
}

// add returns the index of a further path.
func (f *Fields) add(path string) int {
	f.paths, f.found = append(f.paths, path), append(f.found, nil)
	return len(f.paths) - 1
}

// In returns the JSON at each path, which is nil if the document lacks it or is not JSON.
// The result is valid until the next call.
func (f *Fields) In(document []byte) [][]byte {
	clear(f.found)
	if len(f.paths) == 0 {
		return nil
	}

	// Most paths name a member of the outermost object, and one pass finds those without building a tree.
	f.decoder.Reset(document)
	kind := f.decoder.Peek()
	if kind == '{' && !f.readMembers() {
		clear(f.found)
		return f.found
	}

	var tree any
	for i, path := range f.paths {
		mayBeNested := kind == '[' || kind == '{' && strings.Contains(path, ".")
		switch {
		case f.found[i] != nil || !mayBeNested:
			continue
		case len(document) > maxParsedBytes:
			f.found[i] = []byte(`"(value too large)"`)
			continue
		case tree == nil:
			tree = ParseFields(document)
		}
		if field, found := f.fieldAt(tree, path); found {
			f.found[i] = compactJSON(field)
		}
	}
	return f.found
}

// readMembers reads the object at the decoder, and reports whether the document is valid.
func (f *Fields) readMembers() bool {
	for f.decoder.Skip(); f.decoder.More(); {
		name := FieldText(f.decoder.Value())
		value := f.decoder.Value()
		for i, path := range f.paths {
			if path == string(name) || f.likeFilter && f.found[i] == nil && strings.EqualFold(path, string(name)) {
				f.found[i] = value
			}
		}
	}
	return f.decoder.End() == nil
}

// FieldText returns a string without its quotes and escapes, and other JSON as it is.
func FieldText(field []byte) []byte {
	switch {
	case len(field) == 0 || field[0] != '"':
		return field
	case !slices.Contains(field, '\\'):
		return field[1 : len(field)-1]
	}
	var text string
	_ = json.Unmarshal(field, &text) // it has been parsed
	return []byte(text)
}

// ParseFields returns a value as JSON whose numbers keep their digits, or nil if it is none.
func ParseFields(value []byte) (document any) {
	if len(value) > maxParsedBytes || !json.Valid(value) {
		return nil
	}

	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	_ = decoder.Decode(&document) // it is valid
	return document
}

// fieldAt returns the field at a path. For an array, it returns the fields of the elements that have it.
func (f *Fields) fieldAt(document any, path string) (field any, found bool) {
	switch document := document.(type) {
	case []any:
		var fields []any
		for _, element := range document {
			if field, found := f.fieldAt(element, path); found {
				fields = append(fields, field)
			}
		}
		return fields, len(fields) > 0

	case map[string]any:
		if field, found := f.member(document, path); found {
			return field, true
		}
		// A name may itself contain dots, as that of an Avro union's branch does.
		for i := range len(path) {
			if path[i] != '.' {
				continue
			}
			outer, _ := f.member(document, path[:i])
			if field, found := f.fieldAt(outer, path[i+1:]); found {
				return field, true
			}
		}
	}
	return nil, false
}

// member returns the member of an object that a name stands for.
func (f *Fields) member(object map[string]any, name string) (field any, found bool) {
	if field, found := object[name]; found || !f.likeFilter {
		return field, found
	}
	for _, other := range slices.Sorted(maps.Keys(object)) {
		if strings.EqualFold(other, name) {
			return object[other], true
		}
	}
	return nil, false
}

// compactJSON encodes a part of what ParseFields returns. Unlike json.Marshal, it leaves "<" as it is.
func compactJSON(v any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // it has only JSON's types
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}
