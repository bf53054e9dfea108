package ui

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/records"
	"barnabas/internal/schema"

	"github.com/twmb/franz-go/pkg/kerr"
)

// searchTime is shared by the partitions of one filtered request. The cursor continues it.
const searchTime = 2 * time.Second

var (
	errNoStart = invalid("Start from newest or oldest, or give an offset or a time.")
	errNoRead  = operation.WithMessage(kerr.TopicAuthorizationFailed, "The UI's principal lacks Read on this topic.")
)

// search finds one page of records across partitions.
type search struct {
	*request
	backward bool // newest first
	scanner  records.Search
	next     positions
	columns  columns
	ends     positions

	Records       []recordView `json:"records"`
	Scanned       int64        `json:"scanned"`
	Remaining     int64        `json:"remaining"` // offsets that Cursor leads to
	Cursor        string       `json:"cursor"`    // of the next page; empty on the last
	More          bool         `json:"more"`      // Cursor is known to lead to a match
	Ends          string       `json:"ends"`      // a live tail passes it back as "after"
	Warnings      []string     `json:"warnings"`
	Conditions    bool         `json:"conditions"`    // the filter compares fields
	FilterNote    string       `json:"filterNote"`    // why the filter may have missed records
	UnknownFields []string     `json:"unknownFields"` // records.Search.FieldWarnings
}

// filterText returns the query's filter. Spaces at its ends are invisible in the box, so they do not count.
func (r *request) filterText() string { return strings.TrimSpace(r.query.Get("filter")) }

// getRecords also serves the live tail: the newest page after the previous ends.
// A fast topic therefore costs no more than a slow one.
func getRecords(r *request) (any, error) {
	chosen, err := r.columns()
	if err != nil {
		return nil, err
	}

	from := r.query.Get("from")
	s := &search{
		request: r, backward: from == "" || from == "newest", next: positions{}, columns: chosen,
		Records: []recordView{}, Warnings: []string{},
	}
	spans, err := s.spans(from)
	if err != nil {
		return nil, err
	}

	s.scanner.Fetch = r.fetch
	if s.scanner.Decoder, err = r.decoder(r.query.Get("name")); err != nil {
		return nil, err
	}

	budget := requestTimeout / 2
	if text := r.filterText(); text != "" {
		budget = searchTime
		s.scanner.Filter = schema.NewFilter(text, r.query.Get("case") != "")
		s.Conditions = s.scanner.Filter.HasConditions()
	}

	end := time.Now().Add(budget)
	byPartition := map[int32]*records.Span{}
	for i, p := range spans {
		byPartition[p.Partition] = p

		// Each partition gets an equal share of the time that is left, so a slow one cannot starve those after it.
		s.scanner.Deadline = time.Now().Add(time.Until(end) / time.Duration(len(spans)-i))
		found, err := s.scan(p)
		if errors.Is(err, kerr.TopicAuthorizationFailed) {
			return nil, errNoRead
		} else if err != nil {
			s.Warnings = append(s.Warnings, fmt.Sprintf("Partition %d: %s", p.Partition, operation.ErrorText(err)))
			if r.query.Get("live") != "" && len(found) == 0 { // the tail's next request reads them, so they are not skipped
				s.ends[p.Partition], p.To = p.From, p.From
			}
		}

		s.setSortTimes(found)
		merged := records.Merge(s.Records, found, s.precedes)
		s.Records = merged[:min(len(merged), pageSize)]
		for _, surplus := range merged[len(s.Records):] { // left for the next page
			s.More = true
			if p := byPartition[surplus.Partition]; s.backward {
				p.To = max(p.To, surplus.Offset+1)
			} else {
				p.From = min(p.From, surplus.Offset)
			}
		}
	}

	for _, p := range spans {
		if p.From < p.To {
			s.Remaining += p.To - p.From
			if s.next[p.Partition] = p.From; s.backward {
				s.next[p.Partition] = p.To
			}
		}
	}

	s.Scanned = s.scanner.Scanned
	s.Cursor, s.Ends = s.next.String(), s.ends.String()
	s.FilterNote = strings.Join(s.scanner.FilterWarnings(), " ")
	s.UnknownFields = s.scanner.FieldWarnings()
	return s, nil
}

// spans turns the query into offset ranges, and sets ends.
func (s *search) spans(from string) ([]*records.Span, error) {
	at, errAt := s.integer("at")
	cursor, errCursor := parsePositions(s.query.Get("cursor"))
	after, errAfter := parsePositions(s.query.Get("after"))
	switch err := errors.Join(errAt, errCursor, errAfter); {
	case err != nil:
		return nil, err
	case !s.backward && from != "oldest" && (from != "offset" && from != "time" || at < 0):
		return nil, errNoStart
	}

	t, err := s.selectedPartitions()
	if err != nil {
		return nil, err
	}
	first := int64(earliest)
	if from == "time" {
		first = at
	}
	starts, ends := s.bounds(first, t)

	var spans []*records.Span
	for _, partition := range t.Partitions {
		id := partitionID{*t.Topic, partition.Partition}
		start, ok := starts[id]
		p := &records.Span{
			Topic: id.topic, Partition: id.partition, Leader: partition.Leader,
			From: max(start, after[id.partition]), To: lookup(ends, id),
		}

		position, resumed := cursor[id.partition]
		if !ok || p.To == unknown {
			// A later page takes a partition that its cursor lacks for finished.
			switch {
			case resumed:
				s.next[id.partition] = position
			case len(cursor) == 0 && s.backward:
				s.next[id.partition] = math.MaxInt64
			case len(cursor) == 0:
				s.next[id.partition] = 0
			}
			s.Warnings = append(s.Warnings, fmt.Sprintf("Partition %d was not searched: its leader or remote store did not respond.", id.partition))
			continue
		}

		after[id.partition] = p.To
		switch {
		case start < 0, len(cursor) > 0 && !resumed: // nothing since that time, or finished
			continue
		case resumed && s.backward:
			p.To = min(p.To, position)
		case from == "offset":
			p.From = max(p.From, position, at)
		case resumed:
			p.From = max(p.From, position)
		}
		if p.From < p.To {
			spans = append(spans, p)
		}
	}

	s.ends = after
	return spans, nil
}

// scan takes up to a page of matches from one end of p, and one beyond it, which shows that more follow.
func (s *search) scan(p *records.Span) (found []recordView, err error) {
	if s.backward {
		return records.Backward(s.ctx, &s.scanner, p, pageSize+1, s.preview)
	}
	err = s.scanner.Forward(s.ctx, p, func(r records.Record) bool {
		found = append(found, s.preview(r))
		return len(found) <= pageSize
	})
	return found, err
}

// preview returns a record's row. Its columns come from the whole value, of which the row has only the beginning.
func (s *search) preview(r records.Record) recordView {
	row := viewRecord(r, previewBytes)
	if s.query.Get("fields") != "" {
		row.Fields = fieldsOf(r)
	}

	for i, field := range records.NewColumns(s.columns...).InRecord(r) {
		if row.Columns == nil {
			row.Columns = map[string]*blob{}
		}
		row.Columns[s.columns[i]] = viewBytes(records.FieldText(field), previewBytes)
	}
	return row
}

// setSortTimes places each record of one partition no later than those that follow it. The cursor needs
// them in offset order, so one stray timestamp would otherwise push all of those to the last page.
func (s *search) setSortTimes(found []recordView) {
	for i := range slices.Backward(found) {
		found[i].sortTime = found[i].Time
		if i+1 < len(found) && s.precedes(found[i+1], found[i]) {
			found[i].sortTime = found[i+1].sortTime
		}
	}
}

func (s *search) precedes(a, b recordView) bool { return (a.sortTime > b.sortTime) == s.backward }

// positions are offsets by partition. In a URL they read "0.17_1.42".
type positions map[int32]int64

func (p positions) String() string {
	var parts []string
	for partition, offset := range p {
		parts = append(parts, fmt.Sprintf("%d.%d", partition, offset))
	}
	slices.Sort(parts)
	return strings.Join(parts, "_")
}

func parsePositions(text string) (positions, error) {
	p := positions{}
	for part := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == '_' }) {
		var partition int32
		var offset int64
		if _, err := fmt.Sscanf(part, "%d.%d", &partition, &offset); err != nil || offset < 0 {
			return nil, invalid("Invalid cursor %q.", part)
		}
		p[partition] = offset
	}
	return p, nil
}
