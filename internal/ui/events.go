package ui

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/operation/events"
	"barnabas/internal/operation/teams"
	"barnabas/internal/operation/timespec"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
)

// eventsTimeout lets a busy broker read seven days of figures.
const eventsTimeout = 2 * detailTimeout

var errHistoryDenied = operation.WithMessage(kerr.ClusterAuthorizationFailed, sentenceOf(events.ErrDenied.Error()))

type eventRow struct {
	events.Event
	HasWayBack bool `json:"hasWayBack"`
}

// gapList says whose part of the history is missing or short.
type gapList struct {
	Gaps []string `json:"gaps"`
	// IsComplete means that every broker has returned all that it has, which may begin later.
	IsComplete bool `json:"isComplete"`
}

// getEvents is "barnabas events".
func getEvents(r *request) (any, error) {
	q, err := r.eventQuery()
	if err != nil {
		return nil, err
	}
	h, err := r.history(q)
	if err != nil {
		return nil, err
	}

	var peaks []string
	if q.Node == nil && q.User == "" { // the figures are not kept by node or by user
		peaks = h.Peaks.Describe(q.Zone)
	}
	return struct {
		listing[eventRow]
		gapList
		Peaks []string `json:"peaks"`
	}{paginate(r, eventRows(h.Events, q.Zone)), listGaps(h), array(peaks)}, nil
}

// getLastDay is the last line of "barnabas status". Like that, it says nothing of a history that it cannot have.
func getLastDay(r *request) (any, error) {
	h, err := r.history(events.Query{Since: time.Now().Add(-events.RecentTime), Timeout: detailTimeout, Zone: r.zone()})
	if p := explain(err); isDenial(err) || p != nil && p.status == http.StatusNotImplemented {
		return struct{}{}, nil
	}
	if err != nil {
		return nil, err
	}
	return struct {
		Summary string `json:"summary"`
		gapList
	}{events.Summarize(h.Events), listGaps(h)}, nil
}

// eventQuery reads the options of "barnabas events" from the URL.
func (r *request) eventQuery() (q events.Query, err error) {
	q = events.Query{
		Topic: r.query.Get("topic"), Group: r.query.Get("group"), User: r.query.Get("user"), All: r.query.Has("all"),
		Figures: true, Timeout: eventsTimeout, Zone: r.zone(),
	}
	if text := r.query.Get("node"); text != "" {
		id, err := strconv.ParseInt(text, 10, 32)
		if err != nil {
			return q, invalid("Node: %q is not a node's id.", text)
		}
		q.Node = new(int32(id))
	}

	now := time.Now()
	if q.Since, err = timespec.Time(cmp.Or(r.query.Get("since"), "24h"), now, q.Zone); err != nil {
		return q, invalid("Since: %v.", err)
	}
	if text := r.query.Get("until"); text != "" {
		if q.Until, err = timespec.Time(text, now, q.Zone); err != nil {
			return q, invalid("Until: %v.", err)
		}
	}
	if end := cmp.Or(q.Until, now); q.Since.After(end) {
		return q, invalid("Since is %s, which is after the end, %s.", q.Since.In(q.Zone).Format(time.DateTime), end.In(q.Zone).Format(time.DateTime))
	}
	return q, nil
}

// zone returns the browser's time zone, which it sends as its name and its minutes east of UTC: "Europe/Berlin,60".
// The minutes serve where the machine has no database of zones, as in a container.
func (r *request) zone() *time.Location {
	name, east, _ := strings.Cut(r.query.Get("zone"), ",")
	if zone, err := time.LoadLocation(name); err == nil {
		return zone
	}
	minutes, _ := strconv.Atoi(east)
	return time.FixedZone(name, 60*minutes)
}

// history is events.Fetch for a page. It asks no broker that is sure to log a denial, since pages poll.
func (r *request) history(q events.Query) (*events.History, error) {
	if !r.may(acl.Describe) || !r.may(acl.DescribeConfigs) {
		brief, cancel := r.detail()
		defer cancel()
		if visible, err := teams.Names(brief.ctx, brief.anyBroker()); err == nil && len(visible) == 0 {
			return nil, errHistoryDenied
		}
	}

	h, err := events.Fetch(r.ctx, r.kafka, q)
	if errors.Is(err, events.ErrDenied) {
		return nil, errHistoryDenied
	}
	if why, isNotKept := errors.AsType[events.NotKeptError](err); isNotKept {
		return nil, &problem{http.StatusNotImplemented, "These brokers keep no history.", sentenceOf(why.Error())}
	}
	return h, err
}

// eventRows returns the lines of "barnabas events", the newest first.
func eventRows(list []events.Event, zone *time.Location) []eventRow {
	rows := []eventRow{}
	for _, line := range slices.Backward(events.Condense(list, zone)) {
		rows = append(rows, eventRow{line, hasWayBack(line)})
	}
	return rows
}

func listGaps(h *events.History) gapList {
	list := gapList{Gaps: []string{}, IsComplete: h.IsComplete()}
	for _, clause := range events.DescribeGaps(h.UnexplainedGaps()) {
		list.Gaps = append(list.Gaps, sentenceOf(clause))
	}
	return list
}

// sentenceOf takes a clause that begins with an English word.
func sentenceOf(clause string) string { return strings.ToUpper(clause[:1]) + clause[1:] + "." }
