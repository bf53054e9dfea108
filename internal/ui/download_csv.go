package ui

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"barnabas/internal/operation/records"
)

// csvFormat writes decoded records as in RFC 4180, for a spreadsheet.
type csvFormat struct{ columns columns }

// head returns the row of titles. Without the byte order mark, Excel does not read the file as UTF-8.
func (f *csvFormat) head() string {
	head := bytes.NewBufferString("\uFEFFpartition,offset,timestamp,key")
	for _, title := range f.columnTitles() {
		writeCell(head, []byte(title))
	}
	return head.String() + ",value,headers\r\n"
}

// columnTitles names a field such as "key" as a filter would, "value.key". A program that reads the
// file by its titles would otherwise lose one of two columns.
func (f *csvFormat) columnTitles() (titles []string) {
	fixed := []string{"partition", "offset", "timestamp", "key", "value", "headers"}
	for _, title := range f.columns {
		for slices.Contains(fixed, title) || slices.Contains(titles, title) {
			title = "value." + title
		}
		titles = append(titles, title)
	}
	return titles
}

func (f *csvFormat) write(w *bytes.Buffer, r records.Record) {
	fmt.Fprintf(w, "%d,%d,", r.Partition, r.Offset)
	if r.HasTimestamp() {
		w.WriteString(r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z"))
	}

	value := records.Readable(r.DecodedValue, r.Value)
	writeCell(w, records.Readable(r.DecodedKey, r.Key))
	for _, cell := range f.columns.cells(value) {
		writeCell(w, cell)
	}
	writeCell(w, value)

	var headers []byte
	for i, h := range r.Headers {
		if i > 0 {
			headers = append(headers, '\n')
		}
		headers = fmt.Appendf(headers, "%s: %s", printable([]byte(h.Key)), printable(h.Value))
	}
	writeCell(w, headers)
	w.WriteString("\r\n")
}

// writeCell appends a comma and a cell. Null is an empty cell, and empty text is a pair of quotes.
func writeCell(w *bytes.Buffer, data []byte) {
	w.WriteByte(',')
	if data == nil {
		return
	}

	text := printable(data)
	w.WriteByte('"')
	if isFormula(text) {
		w.WriteByte('\'') // quotes alone do not keep a spreadsheet from running it
	}
	w.Write(bytes.ReplaceAll(text, []byte(`"`), []byte(`""`)))
	w.WriteByte('"')
}

// printable returns binary data in hexadecimal, as the page shows it.
func printable(data []byte) []byte {
	if isBinary(data) {
		return hex.AppendEncode([]byte("hex "), data)
	}
	return data
}

var negativeNumber = regexp.MustCompile(`^-\d+(\.\d+)?([eE][-+]?\d+)?$`)

// isFormula reports whether a spreadsheet may run a cell. Some trim spaces first, and some take the
// full-width signs of East Asian keyboards too.
func isFormula(text []byte) bool {
	trimmed := bytes.TrimLeftFunc(text, func(c rune) bool { return unicode.IsSpace(c) || c == '\uFEFF' })
	first, _ := utf8.DecodeRune(trimmed)
	return strings.ContainsRune("=+-@＝＋－＠", first) && !negativeNumber.Match(text)
}
