package clients

import (
	"context"
	"math"
	"slices"
	"time"

	"barnabas/internal/protocol/command"
)

// ListCommand returns a []Report.
const ListCommand = "clients"

var _ = command.Define[Selection](command.Spec{
	Name: ListCommand, Access: command.DescribeAndDescribeConfigs, Insiders: true,
	Summary: "Lists one broker's present and recent clients, without the names of resources that the caller may not describe.",
})

// Selection is the request of ListCommand.
type Selection struct {
	// Failing leaves out the clients without Failures.
	Failing bool `json:"failing,omitempty"`
	// Group leaves out the clients that have not used this group. IdleMs then counts from their last use of it.
	Group string `json:"group,omitempty"`
}

// Report describes a client. It has ages in place of times, so that clocks need not agree.
type Report struct {
	Identity
	Software    string `json:"software"`
	Connections int    `json:"connections"`
	IdleMs      int64  `json:"idle_ms"`

	BytesIn  int64   `json:"bytes_in_per_second"`
	BytesOut int64   `json:"bytes_out_per_second"`
	Requests float64 `json:"requests_per_second"`

	Totals
	// Failures are those within the Retention, the latest first.
	Failures []Failure `json:"failures"`
	// OnlyFailures means that the connections, rates and Totals are hidden, and not zero (invariant 7).
	OnlyFailures bool `json:"only_failures,omitempty"`
}

// Failure is a Cause, with the time since it last occurred.
type Failure struct {
	Cause
	AgeMs int64 `json:"age_ms"`
}

// Handle adds ListCommand.
func (t *Table) Handle(handlers command.Handlers) {
	command.HandleWithCaller(handlers, ListCommand, func(_ context.Context, caller command.Caller, in Selection) ([]Report, error) {
		return t.list(caller, in, time.Now()), nil
	})
}

func (t *Table) list(caller command.Caller, in Selection, now time.Time) []Report {
	if in.Group != "" && !caller.MayDescribe(command.Group, in.Group) {
		return []Report{}
	}

	t.mu.Lock()
	t.expireLocked(now)
	connections := make(map[*Client]int, len(t.mu.clients))
	for _, c := range t.mu.clients {
		connections[c] = c.connections
	}
	t.mu.Unlock()

	reports := []Report{}
	for c, n := range connections {
		r := c.report(now)
		if in.Failing && len(r.Failures) == 0 {
			continue
		}
		if in.Group != "" {
			last, found := c.lastUse(in.Group)
			if !found {
				continue
			}
			r.IdleMs = max(0, now.Sub(last)).Milliseconds()
		}

		if caller.Confined && !isOwn(caller, c.id) {
			reports = append(reports, c.confine(caller, r)...)
			continue
		}

		r.Connections = n
		for i, f := range r.Failures {
			if f.Resource != "" && !caller.MayDescribe(f.ResourceType, f.Resource) {
				r.Failures[i].Resource = ""
			}
		}
		reports = append(reports, r)
	}
	return reports
}

func (c *Client) report(now time.Time) Report {
	c.mu.Lock()
	defer c.mu.Unlock()
	elapsed := now.Sub(c.firstSeen)
	r := Report{Identity: c.id, Software: c.mu.software, Totals: c.mu.totals, IdleMs: max(0, elapsed-c.mu.lastActive).Milliseconds()}

	oldest := max(0, int64(elapsed/bucketLength)-(buckets-1))
	var sum bucket
	for _, b := range c.mu.traffic {
		if b.number >= oldest {
			sum.requests += b.requests
			sum.in += b.in
			sum.out += b.out
		}
	}
	seconds := max(time.Second, elapsed-time.Duration(oldest)*bucketLength).Seconds()
	r.Requests = float64(sum.requests) / seconds
	r.BytesIn = int64(math.Round(float64(sum.in) / seconds))
	r.BytesOut = int64(math.Round(float64(sum.out) / seconds))

	for _, f := range slices.Backward(c.mu.failures) {
		if age := max(0, now.Sub(f.last)); age < Retention {
			r.Failures = append(r.Failures, Failure{f.Cause, age.Milliseconds()})
		}
	}
	return r
}
