package ui

import (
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
)

// columns are the paths of fields in decoded values, as records.Fields takes them.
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
