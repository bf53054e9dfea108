package ui

import (
	"maps"
	"net/url"
	"slices"
	"strings"

	"barnabas/internal/operation/records"
)

const (
	maxColumns = 32
	// These bound the fields that are offered as columns. A person can type the name of any other.
	maxOfferedFields = 200
	maxOfferedName   = 200
)

// columns are the names of fields in decoded records, as records.NewColumns takes them.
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

// fieldNames is the set of the paths that a record has.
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

// fieldsOf returns the names under which a record's fields are offered as columns.
func fieldsOf(r records.Record) []string {
	fields := fieldNames{}
	fields.add("", records.ParseFields(records.Readable(r.DecodedValue, r.Value)))
	for _, name := range []string{"key", "value"} {
		if fields[name] { // by itself, that name would show the whole key or value of a record that lacks the field
			delete(fields, name)
			fields["value."+name] = true
		}
	}

	fields.add("key", records.ParseFields(records.Readable(r.DecodedKey, r.Key)))
	delete(fields, "key") // a key that has no fields
	return slices.Sorted(maps.Keys(fields))
}
