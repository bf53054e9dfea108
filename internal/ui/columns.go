package ui

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/url"
	"slices"
	"strings"
)

const (
	maxColumns = 32
	// These bound the fields that are offered as columns. A person can type the name of any other.
	maxOfferedFields = 200
	maxOfferedName   = 200
	// maxParsedBytes bounds the values whose fields are read, because parsing takes many times their size.
	maxParsedBytes = 8 << 20
)

// columns are fields of decoded values. As in a filter, a dot leads into an object, and into each
// object of an array.
type columns []string

// columns reads the query's list, in whose names "%" and "," are percent-encoded.
func (r *request) columns() (chosen columns, err error) {
	for encoded := range strings.FieldsFuncSeq(r.query.Get("columns"), func(c rune) bool { return c == ',' }) {
		name, err := url.PathUnescape(encoded)
		if err != nil {
			name = encoded // someone has typed the URL
		}
		chosen = append(chosen, name)
	}

	if len(chosen) > maxColumns {
		return nil, invalid("Choose at most %d columns.", maxColumns)
	}
	return chosen, nil
}

// cells returns the text of each column, which is nil if the value lacks the field.
func (c columns) cells(value []byte) [][]byte {
	if len(c) == 0 {
		return nil
	}
	if len(value) > maxParsedBytes {
		return slices.Repeat([][]byte{[]byte("(value too large)")}, len(c))
	}

	document := parseFields(value)
	cells := make([][]byte, len(c))
	for i, path := range c {
		field, found := fieldAt(document, path)
		if text, isText := field.(string); isText {
			cells[i] = append([]byte{}, text...)
		} else if found {
			cells[i] = compactJSON(field)
		}
	}
	return cells
}

// parseFields returns a value as JSON whose numbers keep their digits, or nil if it is none.
func parseFields(value []byte) (document any) {
	if len(value) > maxParsedBytes || !json.Valid(value) {
		return nil
	}

	decoder := json.NewDecoder(bytes.NewReader(value))
	decoder.UseNumber()
	_ = decoder.Decode(&document) // it is valid
	return document
}

// fieldAt returns the field at a path. For an array, it returns the fields of the elements that have it.
func fieldAt(document any, path string) (field any, found bool) {
	switch document := document.(type) {
	case []any:
		var fields []any
		for _, element := range document {
			if field, found := fieldAt(element, path); found {
				fields = append(fields, field)
			}
		}
		return fields, len(fields) > 0

	case map[string]any:
		if field, found := document[path]; found {
			return field, true
		}
		// A name may itself contain dots, as that of an Avro union's branch does.
		for i := range len(path) {
			if path[i] != '.' {
				continue
			}
			if field, found := fieldAt(document[path[:i]], path[i+1:]); found {
				return field, true
			}
		}
	}
	return nil, false
}

// compactJSON encodes a part of what parseFields returns. Unlike json.Marshal, it leaves "<" as it is.
func compactJSON(v any) []byte {
	var text bytes.Buffer
	encoder := json.NewEncoder(&text)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(v) // it has only JSON's types
	return bytes.TrimSuffix(text.Bytes(), []byte("\n"))
}

// fieldNames is the set of the paths that some values have.
type fieldNames map[string]bool

// add adds the paths of a document's innermost fields. The document is at path.
func (f fieldNames) add(path string, document any) {
	if len(f) >= maxOfferedFields || len(path) > maxOfferedName {
		return
	}

	switch document := document.(type) {
	case []any:
		for _, element := range document {
			f.add(path, element)
		}
	case map[string]any:
		if path != "" {
			path += "."
		}
		for _, name := range slices.Sorted(maps.Keys(document)) {
			f.add(path+name, document[name])
		}
	default:
		if path != "" {
			f[path] = true
		}
	}
}

// getFields returns the fields that the values on a page of a search have. It takes the query of getRecords.
func getFields(r *request) (any, error) {
	fields := fieldNames{}
	if _, err := r.searchPage(fields); err != nil {
		return nil, err
	}
	return array(slices.Sorted(maps.Keys(fields))), nil
}
