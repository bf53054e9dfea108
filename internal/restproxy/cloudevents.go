package restproxy

import (
	"maps"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"barnabas/internal/protocol/record"
)

// cloudEventsHeaders stands for the attributes of a CloudEvent in binary mode, whose names vary. There
// is no other wildcard, because senders put credentials into headers of all kinds.
const cloudEventsHeaders = "ce-*"

var quotedPair = regexp.MustCompile(`\\(.)`)

// cloudEventsAttributes converts the headers of CloudEvents' HTTP binding to those of its Kafka binding.
func cloudEventsAttributes(sent http.Header) (headers []record.Header) {
	for _, name := range slices.Sorted(maps.Keys(sent)) {
		attribute, ok := strings.CutPrefix(strings.ToLower(name), "ce-")
		if !ok {
			continue
		}
		for _, value := range sent[name] {
			headers = append(headers, record.Header{Key: "ce_" + attribute, Value: append([]byte{}, decodeAttribute(value)...)})
		}
	}
	return headers
}

// decodeAttribute removes the quotes and the percent-encoding of the HTTP binding. Some senders do not
// encode, and never retry, so a value such as "100%" stays as it is.
func decodeAttribute(value string) string {
	if len(value) >= 2 && value[0] == '"' && value[len(value)-1] == '"' {
		value = quotedPair.ReplaceAllString(value[1:len(value)-1], "$1")
	}
	if decoded, err := url.PathUnescape(value); err == nil && utf8.ValidString(decoded) {
		return decoded
	}
	return value
}
