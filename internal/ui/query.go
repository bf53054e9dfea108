package ui

import (
	"cmp"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/protocol/wire"
)

const pageSize = 50

// integer returns a non-negative query parameter, or -1 if it is absent.
func (r *request) integer(name string) (int64, error) {
	text := r.query.Get(name)
	if text == "" {
		return -1, nil
	}
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return 0, invalid("%s=%s: expected a non-negative integer.", name, text)
	}
	return n, nil
}

// checkLengths rejects what no Kafka request can carry. A broker would close the connection, which looks like a fault of the network.
func checkLengths(texts ...string) error {
	for _, text := range texts {
		if len(text) > wire.MaxString {
			return invalid("%.20q… is too long. Kafka takes names and values of at most %d bytes.", text, wire.MaxString)
		}
	}
	return nil
}

// checkQueryLengths leaves out the parameters that can rightly be longer, and that are not sent to a broker.
func checkQueryLengths(query url.Values) error {
	for name, values := range query {
		staysHere := slices.Contains([]string{"cursor", "after", "filter", "columns"}, name)
		if err := checkLengths(values...); err != nil && !staysHere {
			return err
		}
	}
	return nil
}

// matches reports whether a name contains the search text, ignoring case. A text in double quotes is the whole name.
func (r *request) matches(name string) bool {
	text := strings.TrimSpace(r.query.Get("q"))
	return text == `"`+name+`"` || strings.Contains(strings.ToLower(name), strings.ToLower(text))
}

// sortColumn reads sort=COLUMN, or sort=-COLUMN for descending order.
func (r *request) sortColumn() (column string, descending bool) {
	return strings.CutPrefix(r.query.Get("sort"), "-")
}

// listing is one page of a table.
type listing[T any] struct {
	Rows    []T      `json:"rows"`
	Total   int      `json:"total"`
	Items   int      `json:"items,omitempty"` // what all rows stand for, if a row can stand for several
	Page    int      `json:"page"`            // from 1
	Pages   int      `json:"pages"`
	Warning *problem `json:"warning"` // why rows may be missing
}

// sortRows orders by the number that key gives for the requested column, then by name.
func sortRows[T any](r *request, rows []T, key func(row T, column string) (number int64, name string)) {
	column, descending := r.sortColumn()
	slices.SortStableFunc(rows, func(a, b T) int {
		if descending {
			a, b = b, a
		}
		numberA, nameA := key(a, column)
		numberB, nameB := key(b, column)
		return cmp.Or(cmp.Compare(numberA, numberB), strings.Compare(nameA, nameB))
	})
}

// paginate returns the requested page, or the nearest that exists.
func paginate[T any](r *request, rows []T) listing[T] {
	pages := max(1, (len(rows)+pageSize-1)/pageSize)
	page, _ := strconv.Atoi(r.query.Get("page"))
	page = min(max(page, 1), pages)
	return listing[T]{Rows: array(rows[(page-1)*pageSize : min(page*pageSize, len(rows))]), Total: len(rows), Page: page, Pages: pages}
}

// array makes a nil slice encode as [].
func array[T any](s []T) []T {
	if s == nil {
		return []T{}
	}
	return s
}
