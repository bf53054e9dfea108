package api

import (
	"fmt"
	"slices"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// Bodies up to inspectAbove are decoded without inspection. None has room for a string that is too long.
	inspectAbove = 16 << 10
	// decodeSlack is how much a decoded request may exceed the memory that was
	// charged for it, so that Expansion need not cover every unusual request.
	decodeSlack = 4 << 20
)

// inspect returns the body to decode into r. If it is malformed, or would decode
// to more than was admitted for it, inspect ends the request and returns false.
// kmsg allocates arrays at their declared length, and a map for unknown tags.
func (q *Request) inspect(r kmsg.Request) (body []byte, ok bool) {
	if len(q.Body) <= inspectAbove {
		return q.Body, true
	}
	body, size, err := wire.Inspect(r, q.Body)
	if err != nil {
		q.failDecoding(err)
		return nil, false
	}
	if a := Lookup(r.Key()); size > a.Expansion*len(q.Body)+decodeSlack {
		q.Fail(fmt.Errorf("%s request of %d bytes would take %d bytes to decode", a.Name, len(q.Body), size))
		return nil, false
	}
	return body, true
}

// maxRepeats is how many repeated entries of a request get a response of their own,
// as all do in Kafka. Later repeats are ignored: a few bytes of each could add
// megabytes to the response.
const maxRepeats = 16

// repeats tracks the entries of one request. The zero value is ready for use.
type repeats[K comparable] struct {
	seen  map[K]bool
	count int
}

// excess reports whether an entry is a repeat beyond maxRepeats.
func (r *repeats[K]) excess(key K) bool {
	if r.seen[key] {
		r.count++
		return r.count > maxRepeats
	}
	if r.seen == nil {
		r.seen = map[K]bool{}
	}
	r.seen[key] = true
	return false
}

// limitRepeats removes the repeats beyond maxRepeats, in place.
func limitRepeats(names []string) []string {
	return slices.DeleteFunc(names, new(repeats[string]).excess)
}
