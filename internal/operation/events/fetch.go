package events

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/clientconn"
	"barnabas/internal/diagnosis/survey"
	"barnabas/internal/operation"
	"barnabas/internal/protocol/command"
	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Query selects events. An empty name selects all.
type Query struct {
	Since time.Time
	Until time.Time // zero for all up to now

	Topic, Group, User string
	Node               *int32
	// All adds what is routine: rejected requests, and those that changed nothing.
	All bool
	// Figures adds the figures, their peaks, and the jumps of writes among the events.
	Figures bool
	// Timeout is how long each broker may take.
	Timeout time.Duration
	// Zone is that of the times in the reasons of gaps. nil is this machine's.
	Zone *time.Location
}

func (q Query) zone() *time.Location { return cmp.Or(q.Zone, time.Local) }

// History is what all brokers remember of a time. Its JSON is documented in docs/reference/events.md.
type History struct {
	Events []Event `json:"events"` // oldest first
	Gaps   []Gap   `json:"gaps"`
	Peaks  Peaks   `json:"peaks"`
	// Figures lacks the periods of which no broker has any.
	Figures []Period `json:"figures"`
	StepMs  int64    `json:"step_ms"` // the length of a period
}

// ErrDenied means that the caller may read no history.
var ErrDenied = errors.New("the history needs Describe and DescribeConfigs on the cluster, or the membership of a team")

// NotKeptError means that no broker has returned a history, and that some keep none. It says why.
type NotKeptError string

func (e NotKeptError) Error() string { return string(e) }

// clockAllowance extends a query without an end, since the cluster's clock may be ahead of the caller's.
const clockAllowance = time.Hour

// Fetch returns the history of the brokers that respond. It fails only if none returns one.
func Fetch(ctx context.Context, k *kgo.Client, q Query) (*History, error) {
	brokers, err := listBrokers(ctx, k)
	if err != nil {
		return nil, err
	}
	return fetchFrom(ctx, k, brokers, q)
}

func fetchFrom(ctx context.Context, k *kgo.Client, brokers []broker, q Query) (*History, error) {
	parts := askAll(ctx, k, brokers, q.Timeout, func(int32) eventreq.Request { return q.request() })
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := failureOf(parts); err != nil {
		return nil, err
	}
	return assemble(parts, q), nil
}

// assemble makes a History of parts, at least one of which has a response.
func assemble(parts []part, q Query) *History {
	h := &History{}
	var records []record
	for _, p := range parts {
		records = append(records, recordsOf(p.Response)...)
	}

	figures := sumFigures(parts)
	records = append(records, figures.jumps(q)...)
	h.Figures, h.StepMs = figures.since(q.Since.UnixMilli()), figures.step
	h.Peaks = peaksOf(h.Figures, h.StepMs)

	h.Events = q.ofNode(build(records, checkInterval(parts)))
	h.Gaps = gapsOf(parts, q.Since.UnixMilli(), q.zone())
	return h
}

func (q Query) request() eventreq.Request {
	until := q.Until
	if until.IsZero() {
		until = time.Now().Add(clockAllowance)
	}
	in := eventreq.Request{
		Since: q.Since.UnixMilli(), Until: until.UnixMilli(),
		Topic: q.Topic, Group: q.Group, User: q.User, All: q.All,
	}

	in.FiguresSince = in.Until + 1
	if q.Figures {
		in.FiguresSince = in.Since - baselineTime.Milliseconds()
	}
	return in
}

// ofNode applies Query.Node. The brokers cannot, since a fault's consequences name no node.
func (q Query) ofNode(events []Event) []Event {
	if q.Node == nil {
		return events
	}
	return slices.DeleteFunc(events, func(e Event) bool {
		return e.Resource != problem.Node(*q.Node) && e.Resource != brokerResource(*q.Node)
	})
}

// brokerResource is how the audit log names a broker whose configs were changed.
func brokerResource(id int32) problem.Resource {
	return problem.Resource{Kind: "broker", Name: fmt.Sprint(id)}
}

// broker is one to ask, unless absence already says why it cannot respond.
type broker struct {
	id      int32
	absence GapCause
}

// listBrokers includes those that are down and have replicas.
func listBrokers(ctx context.Context, k *kgo.Client) ([]broker, error) {
	// The client learns the addresses here, and not within each broker's timeout. One that has just started delays metadata.
	if _, err := operation.DescribeBrokers(ctx, k); err != nil {
		return nil, err
	}

	listed, err := operation.AllBrokers(ctx, clientconn.AnyBroker{Client: k})
	if command.LacksAPI(err) { // before 2.8
		return nil, NotKeptError("the broker runs Apache Kafka, which keeps no history")
	}

	brokers := make([]broker, len(listed))
	for i, b := range listed {
		brokers[i].id = b.NodeID
		if b.IsFenced {
			brokers[i].absence = GapDown
		}
	}
	return brokers, err
}

// part is one broker's response, or the reason why there is none.
type part struct {
	eventreq.Response
	node    int32
	missing *Gap
	// skew is how far the broker's clock is ahead at least, or behind if it is negative.
	skew time.Duration
}

// askAll asks all brokers at once, so that a frozen one delays no other.
func askAll(ctx context.Context, k *kgo.Client, brokers []broker, timeout time.Duration, request func(node int32) eventreq.Request) []part {
	parts, _ := operation.AskAll(brokers, func(b broker) (part, error) {
		if b.absence != "" {
			return missingPart(b.id, b.absence, absences[b.absence]), nil
		}
		return ask(ctx, k, b.id, timeout, request(b.id)), nil
	})
	return parts
}

func ask(ctx context.Context, k *kgo.Client, node int32, timeout time.Duration, in eventreq.Request) part {
	ctx, cancel := context.WithTimeout(ctx, timeout+clientconn.NetworkTime(k))
	defer cancel()
	missing := func(cause GapCause) part { return missingPart(node, cause, absences[cause]) }
	b := k.Broker(int(node))

	// Kafka before 2.8 would close the connection on a command.
	level, err := survey.ExtensionLevel(ctx, b)
	switch {
	case err != nil:
		return missing(GapSilent)
	case level == 0:
		return missing(GapKafka)
	case level < wire.Level0_14:
		return missing(GapOldRelease)
	}

	p := part{node: node}
	sent := time.Now()
	err = command.Call(ctx, b.Request, eventreq.Command, in, &p.Response)
	_, isRejection := errors.AsType[wire.Code](err)
	switch {
	case errors.Is(err, wire.ClusterAuthorizationFailed):
		return missing(GapDenied)
	case errors.Is(err, command.ErrUnsupported):
		return missing(GapOff)
	case isRejection:
		return missingPart(node, GapFailed, "the request failed: "+err.Error())
	case err != nil:
		return missing(GapSilent)
	}

	// The broker read its clock at some time between the request and the response.
	at := time.UnixMilli(p.Now)
	p.skew = min(at.Sub(sent), max(time.Until(at), 0))
	return p
}

// failureOf returns an error if no part has a response.
func failureOf(parts []part) error {
	var gaps []Gap
	for _, p := range parts {
		if p.missing == nil {
			return nil
		}
		gaps = append(gaps, *p.missing)
	}
	if slices.ContainsFunc(gaps, func(g Gap) bool { return g.Cause == GapDenied }) {
		return ErrDenied
	}
	if len(gaps) == 0 {
		return errors.New("the cluster lists no broker")
	}

	reasons := strings.Join(DescribeGaps(gaps), "; ")
	keepsNone := func(g Gap) bool { return g.Cause == GapKafka || g.Cause == GapOldRelease || g.Cause == GapOff }
	if slices.ContainsFunc(gaps, keepsNone) {
		return NotKeptError(reasons)
	}
	return errors.New(reasons)
}

// checkInterval returns the time between two checks of a broker, in milliseconds.
func checkInterval(parts []part) (interval int64) {
	for _, p := range parts {
		interval = max(interval, p.Interval)
	}
	return interval
}
