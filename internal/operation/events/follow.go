package events

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/eventreq"

	"github.com/twmb/franz-go/pkg/kgo"
)

// overlap is how far each poll reaches back before the last, in milliseconds. A broker stamps a problem
// with the beginning of its check, and the cluster's clock may step back.
const overlap = 60_000

// A Follower returns each event when it begins, and one that lasts again when it has ended.
// It keeps a cursor for each broker, so one that was away delivers its part when it returns.
// It is not safe for concurrent use.
type Follower struct {
	query   Query
	brokers []broker        // of the last listing
	cursors map[int32]int64 // each broker's clock at its last complete response
	gaps    map[int32]GapCause

	// records are those of the events that may still change, since each poll builds the events again.
	records  map[recordID]record
	reported map[recordID]report
	// nextFigures is when the figures are due. They are costly to read, and change once in a period.
	nextFigures time.Time
	jumpsSince  time.Time
}

// report is what has been said about an event.
type report struct {
	kind     string
	ongoing  bool
	count    int64
	isEffect bool
}

// NewFollower returns a Follower that begins at the query's Since, and ignores its Until.
func NewFollower(q Query) *Follower {
	q.Until = time.Time{}
	return &Follower{
		query: q, jumpsSince: q.Since,
		cursors: map[int32]int64{}, gaps: map[int32]GapCause{}, records: map[recordID]record{}, reported: map[recordID]report{},
	}
}

// Poll returns the events that are new or have ended, and the gaps that the last poll did not have.
// The first fails as Fetch does. A later one fails only if the caller has lost its rights, or ctx has ended.
func (f *Follower) Poll(ctx context.Context, k *kgo.Client) (*History, error) {
	isFirst := f.brokers == nil
	brokers, err := listBrokers(ctx, k)
	if err != nil && isFirst {
		return nil, err
	}
	if len(brokers) > 0 {
		f.brokers = brokers
	}

	withFigures := f.query.Figures && time.Now().After(f.nextFigures)
	shared := f.request(withFigures)
	parts := askAll(ctx, k, f.brokers, f.query.Timeout, func(node int32) eventreq.Request {
		own := shared
		own.Since = f.since(node)
		return own
	})
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := failureOf(parts); errors.Is(err, ErrDenied) || err != nil && isFirst {
		return nil, err
	}

	if withFigures {
		f.addJumps(sumFigures(parts))
	}
	return f.advance(parts), nil
}

func (f *Follower) request(withFigures bool) eventreq.Request {
	q := f.query
	q.Since, q.Figures = f.jumpsSince, withFigures
	return q.request()
}

// since returns from when on a broker is asked.
func (f *Follower) since(node int32) int64 {
	return max(f.query.Since.UnixMilli(), f.cursors[node]-overlap)
}

// addJumps replaces the jumps that still lasted at the last look.
func (f *Follower) addJumps(sums figures) {
	f.nextFigures = time.Now().Add(min(time.Duration(sums.step)*time.Millisecond, time.Minute))
	if sums.lacksBroker {
		return
	}

	for id, r := range f.records {
		if r.Kind == eventreq.WriteJump {
			r.Ongoing = false
			f.records[id] = r
		}
	}
	q := f.query
	q.Since = f.jumpsSince
	f.jumpsSince = time.UnixMilli(sums.now)
	for _, r := range sums.jumps(q) {
		f.records[r.id] = r
		if r.Ongoing && r.Time < f.jumpsSince.UnixMilli() {
			f.jumpsSince = time.UnixMilli(r.Time) // so that it keeps its baseline
		}
	}
}

// advance takes the responses of one poll.
func (f *Follower) advance(parts []part) *History {
	h := &History{Gaps: f.newGaps(parts)}
	for _, p := range parts {
		if p.missing == nil {
			f.addRecords(p)
		}
	}

	records := slices.SortedFunc(maps.Values(f.records), func(a, b record) int { return cmp.Compare(a.position, b.position) })
	for _, e := range build(records, checkInterval(parts)) {
		if f.isNews(&e) {
			h.Events = append(h.Events, e)
		}
		f.forgetIfOver(&e, parts)
	}
	h.Events = f.query.ofNode(h.Events)
	return h
}

func (f *Follower) newGaps(parts []part) (gaps []Gap) {
	for _, p := range parts {
		var cause GapCause
		if own := gapsOf([]part{p}, f.since(p.node), f.query.zone()); len(own) > 0 {
			cause = own[0].Cause
			// Where a history begins matters only before the first response.
			if cause != f.gaps[p.node] && (cause != GapBegins || f.cursors[p.node] == 0) {
				gaps = append(gaps, own...)
			}
		}
		f.gaps[p.node] = cause
	}
	return gaps
}

func (f *Follower) addRecords(p part) {
	if p.Error == "" {
		f.cursors[p.node] = p.Now

		// What the broker has lost in a crash, it no longer returns as ongoing, and will never end.
		for id, r := range f.records {
			if r.Ongoing && r.Node == p.node && r.Kind != eventreq.WriteJump {
				r.Ongoing, r.Open = false, true
				f.records[id] = r
			}
		}
	}

	for _, r := range recordsOf(p.Response) {
		if known, exists := f.records[r.id]; exists {
			r.Until, r.Count = max(r.Until, known.Until), max(r.Count, known.Count)
		}
		f.records[r.id] = r
	}
}

// isNews reports whether an event has not been returned in its present state, and notes that it has.
// Its records identify it, since its time changes when another broker has seen it earlier.
func (f *Follower) isNews(e *Event) bool {
	current := report{kind: e.Kind, ongoing: e.Ongoing}
	if e.Kind == eventreq.Stopped {
		current.ongoing = true // whether or not the others have noticed
	}
	if !e.Ongoing && e.Kind != eventreq.WriteJump {
		current.count = e.Count
	}

	isNews := !slices.ContainsFunc(e.sources, func(id recordID) bool {
		// An effect that outlasts its fault becomes an event of its own.
		last := f.reported[id]
		return last == current || last.isEffect && !last.ongoing && !e.Ongoing
	})
	for _, id := range e.sources {
		f.reported[id] = current
	}
	for _, effect := range e.Effects {
		for _, id := range effect.sources {
			f.reported[id] = report{isEffect: true, ongoing: effect.Ongoing}
		}
	}
	return isNews
}

// forgetIfOver drops the records of an event once no broker that responds can return or extend them.
// Those of a broker that is away stay, since it will be asked from its own cursor on.
func (f *Follower) forgetIfOver(e *Event, parts []part) {
	if e.Kind == eventreq.Stopped || e.Kind == Unreachable && e.Open {
		return // its start is still to come
	}
	ids := slices.Clone(e.sources)
	for _, effect := range e.Effects {
		ids = append(ids, effect.sources...)
	}

	var now int64
	for _, p := range parts {
		now = max(now, p.Now)
	}
	for _, id := range ids {
		r, exists := f.records[id]
		end := max(r.Time, r.Until)
		isReturnedAgain := r.Kind != eventreq.WriteJump && end >= f.since(r.Node)
		if exists && (r.Ongoing || isReturnedAgain || end > now-repeatPause) {
			return
		}
	}

	for _, id := range ids {
		delete(f.records, id)
		delete(f.reported, id)
	}
}
