package events

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/eventreq"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/sys/prose"
)

// A jump is a rate of writes of at least leastJump and jumpFactor times the median of the baselineTime before it.
const (
	jumpFactor    = 5
	leastJump     = 256 << 10 // bytes per second
	baselineTime  = time.Hour
	fewestPeriods = 3 // of a median
)

// jumps returns a record for each jump that the query selects.
//
// Only the sum over all brokers tells a jump from a leader that has moved. If a broker's figures are
// missing, its topics seem to begin from nothing on the broker that took them over, so there is no verdict.
func (f figures) jumps(q Query) (records []record) {
	if f.lacksBroker {
		return nil
	}
	busy := map[string]bool{}
	for _, p := range f.periods {
		for topic, t := range p.Topics {
			if topic != "" && perSecond(t.In, f.step) >= leastJump {
				busy[topic] = true
			}
		}
	}

	for _, topic := range slices.Sorted(maps.Keys(busy)) {
		for _, r := range f.jumpsOf(topic) {
			isOfUser := q.User == "" || r.User == q.User || r.User == "User:"+q.User
			if isOfUser && r.Until >= q.Since.UnixMilli() {
				records = append(records, r)
			}
		}
	}
	return records
}

func (f figures) jumpsOf(topic string) (found []record) {
	kept := max(fewestPeriods, int(baselineTime.Milliseconds()/f.step))
	var usual []int64 // the rates of the periods before this one
	var current *jump
	for _, p := range f.periods {
		if slices.Contains(f.beginnings, p.Time) && current == nil {
			usual = nil // the earlier sums lack this broker, as before its upgrade
		}
		traffic := p.Topics[topic]
		rate := perSecond(traffic.In, f.step)

		switch {
		case current == nil:
		case !isJump(rate, current.base):
			usual = usual[:len(usual)-current.periods] // a second flood is measured against the same load
			found, current = append(found, current.record(topic)), nil
		case current.periods >= kept: // it has become the usual load
			r := current.record(topic)
			r.Open = true
			found, current = append(found, r), nil
		}
		if current == nil && rate >= leastJump && len(usual) >= fewestPeriods {
			if base := median(usual[max(0, len(usual)-kept):]); isJump(rate, base) {
				current = &jump{base: base, began: p.Time}
			}
		}

		if current != nil {
			current.add(traffic, rate, min(p.Time+f.step, f.now))
		}
		usual = append(usual, rate)
	}

	if current != nil {
		r := current.record(topic)
		r.Ongoing = r.Until+f.step > f.now
		found = append(found, r)
	}
	return found
}

func isJump(rate, base int64) bool { return rate >= max(leastJump, jumpFactor*base) }

func median(values []int64) int64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// jump is one that has begun.
type jump struct {
	began, until int64
	periods      int
	base, peak   int64 // bytes per second
	bytes        int64
	atPeak       eventreq.Traffic
}

func (j *jump) add(traffic eventreq.Traffic, rate, until int64) {
	j.periods++
	j.bytes += traffic.In
	j.until = max(until, j.began)
	if rate > j.peak {
		j.peak, j.atPeak = rate, traffic
	}
}

func (j *jump) record(topic string) record {
	records := j.peak * j.atPeak.Records / j.atPeak.In
	e := eventreq.Event{
		Time: j.began, Until: j.until, Kind: eventreq.WriteJump, Resource: problem.Topic(topic),
		User: j.atPeak.User, Client: j.atPeak.Client, Count: j.bytes,
		Text: fmt.Sprintf("from %s/s to %s/s (%s/s)", prose.Bytes(j.base), prose.Bytes(j.peak), counted(records, "record")),
	}
	return record{Event: e, id: recordID{time: e.Time, kind: e.Kind, resource: e.Resource}, peak: j.peak}
}
