package restproxy

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"barnabas/internal/protocol/record"
)

// recordParameters say what to store, so ignoring one would store something else than its sender wants.
var recordParameters = []string{"key", "header", "partition"}

// parseQuery returns those of the recordParameters that a route takes, and rejects the others. It
// ignores any further parameter, even a malformed one: some senders add their own, and never retry.
func (s *Server) parseQuery(r *http.Request, taken ...string) (url.Values, error) {
	query := url.Values{}
	var ignored []string
	for pair := range strings.SplitSeq(r.URL.RawQuery, "&") {
		name, value, _ := strings.Cut(pair, "=")
		if unescaped, err := url.QueryUnescape(name); err == nil {
			name = unescaped
		}

		switch {
		case slices.Contains(taken, name):
			parsed, err := url.ParseQuery(pair)
			if err != nil {
				return nil, fail(http.StatusBadRequest, "The parameter %s is invalid: %v", name, err)
			}
			query.Add(name, parsed.Get(name))
		case slices.Contains(recordParameters, name):
			return nil, fail(http.StatusBadRequest, "This route does not take the parameter %s. /raw, /lines and /array take key and header; "+
				"/topics/TOPIC has key, headers and partition in each record.", name)
		case strings.Trim(value, "=") != "":
			// A name without a value may itself be a secret, also one that ends in the padding of base64.
			ignored = append(ignored, name)
		}
	}

	s.warnIgnored(r, "REST proxy ignored unknown URL parameters", ignored)
	return query, nil
}

// warnIgnored logs names from a URL, by which an operator finds a misspelled one.
func (s *Server) warnIgnored(r *http.Request, message string, names []string) {
	const maxNames = 10
	if len(names) == 0 {
		return
	}
	suppressed, ok := s.ignoredLines.Allow(message, time.Now())
	if !ok {
		return
	}

	slices.Sort(names)
	names = slices.Compact(names)
	listed := fmt.Sprintf("%.40s", names[:min(len(names), maxNames)])
	s.logger.Warn(message, "names", listed, "topic", r.PathValue("topic"), "remote", r.RemoteAddr, "suppressed", suppressed)
}

// templateOf returns what the records of a request to /raw, /lines or /array share: all but their values.
// isWholeBody means that the body is one record, which the request's Content-Type then describes.
func (s *Server) templateOf(r *http.Request, isWholeBody bool) (entry, error) {
	query, err := s.parseQuery(r, "key", "header")
	if err != nil {
		return entry{}, err
	}

	falseWildcards := slices.DeleteFunc(slices.Clone(query["header"]), func(name string) bool {
		return !strings.Contains(name, "*") || isCloudEvents(name)
	})
	s.warnIgnored(r, "REST proxy took a header's name literally; the only wildcard is "+cloudEventsHeaders, falseWildcards)

	e, err := newTemplate(query, r.Header)
	if err != nil || !slices.ContainsFunc(query["header"], isCloudEvents) {
		return e, err
	}
	e.headers = append(e.headers, cloudEventsAttributes(r.Header)...)

	// The Kafka binding has the event's datacontenttype here, and its readers tell the two modes apart by it.
	isStored := slices.ContainsFunc(e.headers, func(h record.Header) bool { return h.Key == "content-type" })
	if contentType := r.Header.Get("Content-Type"); isWholeBody && contentType != "" && !isStored {
		e.headers = append(e.headers, record.Header{Key: "content-type", Value: []byte(contentType)})
	}
	return e, nil
}

// newTemplate takes the key, and the headers that are named singly.
func newTemplate(query url.Values, sent http.Header) (entry, error) {
	e := entry{partition: anyPartition, timestamp: record.NoTimestamp}
	switch keys := query["key"]; len(keys) {
	case 0:
	case 1:
		e.key = append([]byte{}, keys[0]...)
	default:
		return e, fail(http.StatusBadRequest, "The parameter key appears twice.")
	}

	// Each name counts once, or a short URL could copy one long header thousands of times.
	seen := map[string]bool{}
	for _, name := range query["header"] {
		lower := strings.ToLower(name)
		switch {
		case lower == "authorization" || lower == "proxy-authorization" || lower == "cookie":
			return e, fail(http.StatusUnprocessableEntity, "The header %s holds credentials, and is never stored.", name)
		case name == "" || strings.ContainsAny(name, ", :"):
			return e, fail(http.StatusBadRequest, "%.60q is not the name of a header. Repeat header=NAME for each.", name)
		case seen[lower] || isCloudEvents(name):
			continue
		}

		seen[lower] = true
		for _, value := range sent.Values(name) {
			e.headers = append(e.headers, record.Header{Key: name, Value: append([]byte{}, value...)})
		}
	}
	return e, nil
}

func isCloudEvents(name string) bool { return strings.EqualFold(name, cloudEventsHeaders) }
