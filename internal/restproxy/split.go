package restproxy

import (
	"bytes"
	"iter"
	"net/http"
	"unicode/utf8"

	"barnabas/internal/java/jackson"
)

// splitter decodes a body that has only values, as log shippers send it.
type splitter struct {
	template entry                   // what every record has besides its value
	admit    func(bytes int64) error // precedes each allocation that the body's length does not bound
}

// decodeLines returns a record for each line that is not blank.
func (s splitter) decodeLines(body []byte) ([]entry, error) {
	lines := func(yield func([]byte) bool) {
		for line := range bytes.SplitSeq(withoutBOM(body), []byte("\n")) {
			isBlank := len(bytes.TrimLeft(line, " \t\r")) == 0
			if !isBlank && !yield(bytes.TrimSuffix(line, []byte("\r"))) {
				return
			}
		}
	}
	return s.entriesOf(lines, len(body))
}

// decodeArray returns a record for each element of a JSON array. null stays text: as a tombstone, it
// would delete the key that all the records share.
func (s splitter) decodeArray(body []byte) ([]entry, error) {
	text := withoutBOM(body)
	in := jackson.NewDecoder(text)
	elements := func(yield func([]byte) bool) {
		in.Reset(text)
		for in.Skip(); in.More(); {
			if !yield(in.Value()) {
				return
			}
		}
	}

	var entries []entry
	var err error
	if in.Peek() == '[' {
		entries, err = s.entriesOf(elements, len(body))
	} else {
		in.Value() // a syntax error comes first
		err = fail(http.StatusUnprocessableEntity, "The body is not a JSON array. /topics/TOPIC/raw takes any body.")
	}
	if syntax := in.End(); syntax != nil {
		return nil, fail(http.StatusBadRequest, "invalid JSON: %v. /topics/TOPIC/lines takes one value on each line.", syntax)
	}

	for i := range entries {
		if !utf8.Valid(entries[i].value) {
			return nil, fail(http.StatusUnprocessableEntity, "invalid UTF-8; /topics/TOPIC/lines takes any bytes").ofRecord(i)
		}
		entries[i].value = jackson.Compact(entries[i].value)
	}
	return entries, err
}

// entriesOf applies the limits of a request as if each record had brought its own key and headers.
// Otherwise a long key and a body of short lines would write gigabytes.
func (s splitter) entriesOf(values iter.Seq[[]byte], bodyBytes int) ([]entry, error) {
	var count int64
	for range values {
		count++
	}
	shared := len(s.template.key)
	for _, h := range s.template.headers {
		shared += len(h.Key) + len(h.Value)
	}
	repeated, headers := count*int64(shared), count*int64(len(s.template.headers))

	switch {
	case count > maxRecords:
		return nil, tooManyRecords(count)
	case headers > maxHeaders:
		return nil, errTooManyHeaders
	case int64(bodyBytes)+repeated > maxBodyBytes:
		return nil, fail(http.StatusRequestEntityTooLarge, "With the key and headers of each of its %d records, the request is larger than %d MiB.",
			count, maxBodyBytes>>20)
	}
	if err := s.admit(count*recordCost + headers*headerCost + repeated); err != nil {
		return nil, err
	}

	entries := make([]entry, 0, count)
	for value := range values {
		e := s.template
		e.value = value
		entries = append(entries, e)
	}
	return entries, nil
}
