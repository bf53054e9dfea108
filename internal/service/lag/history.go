package lag

import (
	"math"
	"slices"
	"sort"
	"time"
)

// maxSpans bounds a history, at about a kilobyte.
const maxSpans = 48

// span says when the offsets from the previous span's end to its own became readable. Times count
// from the start of the Tracker.
type span struct {
	end         int64
	first, last time.Duration
}

// history is the spans of a replica, the oldest first. The first has the records that it began with.
type history []span

// observe notes the end offset at a time. It reports whether the log has become shorter.
func (h *history) observe(end int64, now time.Duration) (truncated bool) {
	spans := *h
	if n := len(spans); n > 0 && end <= spans[n-1].end {
		truncated = end < spans[n-1].end
		last := spans.indexOf(end - 1)
		spans[last].end = end
		*h = spans[:last+1]
		return truncated
	}

	if len(spans) == maxSpans {
		spans = spans.mergeTwo(now)
	}
	*h = append(spans, span{end: end, first: now, last: now})
	return false
}

// mergeTwo joins the neighbors that cover the least time for their age, so that the error of an
// estimate is in proportion to the estimate.
func (h history) mergeTwo(now time.Duration) history {
	best := 1
	least := math.Inf(1)
	for i := 1; i < len(h)-1; i++ {
		length := h[i+1].last - h[i].first
		age := now - h[i+1].last + time.Second
		if ratio := float64(length) / float64(age); ratio < least {
			best = i
			least = ratio
		}
	}

	h[best+1].first = h[best].first
	return slices.Delete(h, best, best+1)
}

func (h history) indexOf(offset int64) int {
	return sort.Search(len(h), func(i int) bool { return h[i].end > offset })
}

// age returns how long an offset has been readable, or 0 if it is not yet.
func (h history) age(offset int64, now time.Duration) time.Duration {
	i := h.indexOf(offset)
	switch i {
	case len(h):
		return 0
	case 0:
		return now - h[0].last
	}

	s := h[i]
	start := h[i-1].end
	fraction := float64(offset-start) / float64(s.end-start)
	return now - s.first - time.Duration(fraction*float64(s.last-s.first))
}

// grewSince reports whether records are known to have become readable after a time.
func (h history) grewSince(t time.Duration) bool { return len(h) > 1 && h[len(h)-1].last > t }
