package ui

import (
	"cmp"
	"errors"
	"math"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation/events"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/protocol/eventreq"
	reported "barnabas/internal/protocol/problem"
	"barnabas/internal/security/acl"
	"barnabas/internal/sys/prose"
)

// mostMarks bounds the events of a chart, which keeps the newest.
const mostMarks = 1000

// figures is all that the charts of one page show of the past. Its times are in Unix milliseconds.
type figures struct {
	From   int64   `json:"from"`
	Step   int64   `json:"step"`
	Points []point `json:"points"` // one for each step from From until now

	Events     []eventRow `json:"events"`
	MoreEvents bool       `json:"moreEvents"` // older ones are left out
	Notes      []string   `json:"notes"`
	FullAt     int64      `json:"fullAt,omitempty"` // the forecast for a broker's disk
}

// point has the figures of one step, by the name of their chart.
type point struct {
	Values map[string]float64 `json:"values,omitempty"`
	// Doubt says why there are no values. If there are, they are only a lower bound.
	Doubt string `json:"doubt,omitempty"`
}

// getFigures serves the charts of a topic, a group, a node or else the cluster. It takes the filters of getEvents.
func getFigures(r *request) (any, error) {
	q, err := r.eventQuery()
	if err != nil {
		return nil, err
	}
	h, err := r.history(q)

	// A page repeats a failed request every two seconds, and this response is not about to change.
	if p, ok := errors.AsType[*problem](err); ok && p.status == http.StatusNotImplemented {
		return map[string]string{"notKept": p.Hint}, nil
	}
	if err != nil {
		return nil, err
	}
	if gaps := neverKept(h.Gaps, q.Node); len(gaps) > 0 {
		return map[string]string{"notKept": strings.Join(listGaps(&events.History{Gaps: gaps}).Gaps, " ")}, nil
	}

	s := subject{Query: q, isInsider: !r.may(acl.Describe) || !r.may(acl.DescribeConfigs)}
	f := s.figures(h, time.Now())
	rows := eventRows(h.Events, q.Zone)
	f.Events, f.MoreEvents = rows[:min(len(rows), mostMarks)], len(rows) > mostMarks
	f.Notes = array(append(s.notes(f.Points), listGaps(h).Gaps...))
	if q.Node != nil && !s.isInsider {
		f.FullAt = r.diskFullAt(*q.Node)
	}
	return f, nil
}

// neverKept returns the gaps of the brokers that a chart needs and that keep no history, so that it would stay unknown.
func neverKept(gaps []events.Gap, node *int32) []events.Gap {
	return slices.DeleteFunc(slices.Clone(gaps), func(g events.Gap) bool {
		keepsNone := g.Cause == events.GapKafka || g.Cause == events.GapOldRelease || g.Cause == events.GapOff
		return !keepsNone || node != nil && *node != g.Node
	})
}

// subject is what a chart is about, and for whom.
type subject struct {
	events.Query
	// isInsider means that the brokers return only the team's own topics, without the sum of the others.
	isInsider bool
}

// The doubts that are the same for each step. Brokers list neither an idle topic nor a group without lag,
// so their absence cannot be told from a low rank.
const (
	noFigures     = "no figures"
	inProgress    = "still being measured"
	unlistedTopic = "idle, or not among the busiest topics"
	unlistedGroup = "no lag, or not among the highest lags"
)

func (s subject) figures(h *events.History, now time.Time) figures {
	const kept = 8 * 24 * time.Hour // a chart needs no more, and a longer time must not allocate without bound
	step, to := max(h.StepMs, 1), now.UnixMilli()
	if len(h.Figures) > 0 { // the cluster's clock may be ahead
		to = max(to, h.Figures[len(h.Figures)-1].Time)
	}
	from := min(max(s.Since.UnixMilli(), to-kept.Milliseconds()), to)
	from -= from % step

	points := slices.Repeat([]point{{Doubt: noFigures}}, int((to-from)/step)+1)
	for i, p := range h.Figures {
		if p.Time >= from {
			points[(p.Time-from)/step] = s.point(p, step, i == len(h.Figures)-1)
		}
	}
	return figures{From: from, Step: step, Points: points}
}

func (s subject) point(p events.Period, step int64, isNewest bool) point {
	var missing string
	if len(p.Missing) > 0 {
		missing = "no figures of broker " + prose.Some(p.Missing)
	}

	// One broker measures a disk, and one a group's lag, so the others' absence takes nothing from these.
	lag, isListed := p.Lag[s.Group]
	switch {
	case s.Node != nil && p.Disks[*s.Node] > 0:
		return point{Values: map[string]float64{"disk": float64(p.Disks[*s.Node])}}
	case s.Node != nil:
		return point{Doubt: noFigures}
	case s.Group != "" && isListed:
		return point{Values: map[string]float64{"lag": float64(lag)}}
	case s.Group != "":
		return point{Doubt: cmp.Or(missing, unlistedGroup)}
	case isNewest: // its totals are of a part of the step, and would look like a drop
		return point{Doubt: inProgress}
	case len(p.Topics) == 0 && missing != "":
		return point{Doubt: missing}
	case len(p.Topics) == 0 && (s.Topic != "" || s.isInsider):
		return point{Doubt: unlistedTopic}
	}
	return point{Values: ratesOf(p.Topics, step), Doubt: missing}
}

// ratesOf returns the sums of some topics, per second.
func ratesOf(topics map[string]eventreq.Traffic, step int64) map[string]float64 {
	var records, in, out int64
	for _, t := range topics {
		records, in, out = records+t.Records, in+t.In, out+t.Out
	}
	// Rounding up keeps a single record from becoming zero.
	rate := func(total int64) float64 { return math.Ceil(float64(total)*1e5/float64(step)) / 100 }
	return map[string]float64{"records": rate(records), "in": rate(in), "out": rate(out)}
}

// notes explain the gaps and lower bounds among the points.
func (s subject) notes(points []point) (notes []string) {
	has := func(doubt string) bool {
		return slices.ContainsFunc(points, func(p point) bool { return p.Doubt == doubt })
	}
	switch {
	case has(unlistedGroup):
		notes = append(notes, "At times this group had no lag, or was not among the 20 highest lags of its coordinator. The line has gaps there.")
	case s.Topic != "" && has(unlistedTopic):
		notes = append(notes, "At times this topic was idle, or not among the 20 busiest of its brokers. The line has gaps there.")
	case s.Topic != "":
		notes = append(notes, "Each broker counts its share of this topic only while that is among its 20 busiest.")
	case s.isInsider && s.Group == "":
		notes = append(notes, "These are your team's topics, while they were among the 20 busiest of their brokers.")
	}

	if slices.ContainsFunc(points, func(p point) bool { return p.Values != nil && p.Doubt != "" }) {
		notes = append(notes, "Where a broker has no figures, the sum is unknown. The dotted line is that of the others.")
	}
	return notes
}

// fullIn finds the time in the cause of disk-filling, which is the only form in which a broker reports its forecast.
var fullIn = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(` will be full in about ([^;]+);`) })

// diskFullAt returns when a node expects its first disk to be full. It is 0 if the node expects none, or does not say.
func (r *request) diskFullAt(node int32) int64 {
	report, err := survey.FetchWithin(r.ctx, r.kafka, detailTimeout)
	if err != nil {
		return 0
	}

	var times []time.Duration
	for _, f := range report.Findings {
		match := fullIn().FindStringSubmatch(f.Cause)
		if f.Code != survey.DiskFilling.Code || f.Resource != reported.Node(node) || match == nil {
			continue
		}
		if d, err := timespec.Duration(strings.NewReplacer(" min", "m", " ", "").Replace(match[1])); err == nil {
			times = append(times, d)
		}
	}
	if len(times) == 0 {
		return 0
	}
	return time.Now().Add(slices.Min(times)).UnixMilli()
}
