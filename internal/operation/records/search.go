package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kgo"
)

// A backward search widens its window, which counts offsets, until one holds windowBytes.
const (
	firstWindow = 8
	windowBytes = 2 << 20
)

// Fetcher is [Reader.Fetch], or a wrapper that limits or retries it.
type Fetcher func(ctx context.Context, s Span, visit func(Record) bool) (next int64, err error)

// Selection says which records a search returns. Its zero value selects all.
type Selection struct {
	Filter *schema.Filter
	// Since and Until bound the timestamps, unless they are zero. Until is exclusive.
	Since, Until time.Time
	// CommittedOnly leaves out the records of transactions that are not known to have committed.
	CommittedOnly bool
	// Decoder is nil if the filter applies to the stored bytes.
	Decoder *Decoder
}

// Search selects records in the partitions of one topic.
type Search struct {
	Selection
	Fetch Fetcher
	// Deadline, unless it is zero, ends a scan early. The span then holds the rest.
	Deadline time.Time

	Scanned int64
	// isFiltered is set once a record has reached the filter.
	isFiltered bool
	// DecodeErr is set if the filter has rejected a record whose value it could not read.
	DecodeErr error
	// RegistryErr is set if the filter has rejected a record for whose schema the registry failed.
	RegistryErr error
	// Doubt is set if the filter has rejected a record whose schema id may stand for another schema.
	Doubt string
}

func (s *Search) expired() bool { return !s.Deadline.IsZero() && time.Now().After(s.Deadline) }

// selects reports whether a record is wanted, and decodes it if so.
func (s *Search) selects(ctx context.Context, r *Record) bool {
	s.Scanned++
	switch {
	case s.CommittedOnly && r.Transaction != NoTransaction && r.Transaction != Committed:
		return false
	case !s.Since.IsZero() && r.Timestamp.Before(s.Since):
		return false
	case !s.Until.IsZero() && !r.Timestamp.Before(s.Until):
		return false
	}
	if s.Decoder != nil {
		s.Decoder.Decode(ctx, r)
	}
	s.isFiltered = s.Filter != nil
	if s.Filter == nil || matches(s.Filter, r) {
		return true
	}
	s.DecodeErr = cmp.Or(s.DecodeErr, r.DecodedValue.Err)
	s.RegistryErr = cmp.Or(s.RegistryErr, RegistryError(r.DecodedValue), RegistryError(r.DecodedKey))
	s.Doubt = cmp.Or(s.Doubt, r.DecodedValue.Doubt, r.DecodedKey.Doubt)
	return false
}

// FilterWarnings says why the filter may have rejected records that were meant to match.
func (s *Search) FilterWarnings() (warnings []string) {
	if s.Filter != nil && s.Filter.Note() != "" {
		warnings = append(warnings, s.Filter.Note())
	}
	if s.DecodeErr != nil {
		warnings = append(warnings, fmt.Sprintf("Matches may be missing, because some values could not be decoded: %v.", s.DecodeErr))
	}
	if s.Doubt != "" {
		warnings = append(warnings, fmt.Sprintf("Matches may be missing, because some records have an uncertain schema: %s.", s.Doubt))
	}
	return warnings
}

// FieldWarnings names the fields of the filter that no record has had. A later record can withdraw one.
// The result is nil, not empty, while no record has reached the filter.
func (s *Search) FieldWarnings() []string {
	if !s.isFiltered {
		return nil
	}
	warnings := []string{}
	for _, field := range s.Filter.UnknownFields() {
		warnings = append(warnings, fmt.Sprintf("None of the searched records has the field %q.", field))
	}
	return warnings
}

// RegistryError returns the error of a decoding, unless the cause lies in the data.
func RegistryError(d schema.Decoded) error {
	foundFormat := d.Format != ""
	if foundFormat || errors.Is(d.Err, schema.ErrNotFound) || errors.Is(d.Err, schema.ErrNoRegistry) {
		return nil
	}
	return d.Err
}

func matches(f *schema.Filter, r *Record) bool {
	if f.Matches(Readable(r.DecodedKey, r.Key), Readable(r.DecodedValue, r.Value)) {
		return true
	}
	return slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool {
		return f.Contains([]byte(h.Key)) || f.Contains(h.Value)
	})
}

// Forward visits the selected records from the start of a span until visit returns false.
// It removes from the span what it has read.
func (s *Search) Forward(ctx context.Context, span *Span, visit func(Record) bool) (err error) {
	wanted := true
	for span.From < span.To {
		span.From, err = s.Fetch(ctx, *span, func(r Record) bool {
			if s.selects(ctx, &r) {
				wanted = visit(r)
			}
			return wanted && !s.expired()
		})
		if err != nil || !wanted || s.expired() {
			break
		}
	}
	return err
}

// Backward returns what keep makes of the last limit selected records of a span, newest first.
// It removes from the span what it has read. A log can only be read forward, so it reads one
// window after another.
func Backward[T any](ctx context.Context, s *Search, span *Span, limit int, keep func(Record) T) (found []T, err error) {
	width := int64(firstWindow)
	for span.From < span.To && len(found) < limit {
		window := *span
		window.From = max(span.From, span.To-width)
		unreadBelow := window.From

		var kept []T
		var offsets []int64 // of kept
		size := 0
		for window.From < window.To {
			window.From, err = s.Fetch(ctx, window, func(r Record) bool {
				size += len(r.Key) + len(r.Value) + 16 // so that empty records count
				if s.selects(ctx, &r) {
					kept = append(kept, keep(r))
					offsets = append(offsets, r.Offset)
				}
				if len(found)+len(kept) > limit {
					unreadBelow = offsets[0] + 1
					kept = kept[1:]
					offsets = offsets[1:]
				}
				return ctx.Err() == nil // the next fetch reports it
			})
			if err != nil {
				return found, err
			}
		}

		slices.Reverse(kept)
		found = append(found, kept...)
		span.To = unreadBelow

		if s.expired() {
			break
		}
		if size < windowBytes {
			width = min(width, 1<<40) * 6
		}
	}
	return found, nil
}

// Merge interleaves two lists. Unlike a sort by time, it keeps each partition in offset order
// even where its timestamps are not.
func Merge[T any](a, b []T, precedes func(x, y T) bool) []T {
	merged := make([]T, 0, len(a)+len(b))
	for len(a) > 0 && len(b) > 0 {
		if precedes(a[0], b[0]) {
			merged = append(merged, a[0])
			a = a[1:]
		} else {
			merged = append(merged, b[0])
			b = b[1:]
		}
	}
	merged = append(merged, a...)
	return append(merged, b...)
}
