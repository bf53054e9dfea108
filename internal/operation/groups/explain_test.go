package groups

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

const noCommit = -1

// reading is a group with one partition at one time. Without a member the group is Empty.
type reading struct {
	commit, start, end int64
	open               int64 // offsets of an open transaction
	member, state      string

	unassigned, offline, onlyMarkers, awaitsDelay bool
}

func (r reading) sample(seconds int64) sample {
	report := Report{Group: "g", State: "Empty", TotalBacklog: new(r.end - r.commit), UncommittedBacklog: new(int64)}
	row := Row{Topic: "t"}
	if r.member != "" {
		report.State = cmp.Or(r.state, "Stable")
		report.Members = []Member{{ID: r.member}}
	}
	if !r.unassigned {
		row.Consumer = r.member
	}
	if r.commit != noCommit {
		row.Current = &r.commit
	}
	if !r.offline {
		row.End = &r.end
	}
	report.Rows = []Row{row}
	p := position{Row: row, available: !r.offline, start: r.start, stable: r.end - r.open, onlyMarkers: r.onlyMarkers}
	p.awaitsDelay = r.awaitsDelay
	return sample{at: time.Unix(seconds, 0), report: report, partitions: []position{p}}
}

func TestTwoSamplesNameTheCauseOfLag(t *testing.T) {
	behind := reading{commit: 10, end: 100, member: "m"}
	for name, c := range map[string]struct {
		before, after reading // an omitted after is the same
		causes        []Cause
		text          string
	}{
		"no members":      {before: reading{commit: 10, end: 100}, causes: []Cause{NoMembers}},
		"idle":            {before: reading{commit: 9, end: 9}, text: "no lag"},
		"stuck":           {before: behind, causes: []Cause{Stuck}, text: "at offset 10, with a lag of 90 and no progress in 10 s. The owner is m"},
		"never committed": {before: reading{commit: noCommit, end: 9, member: "m"}, causes: []Cause{NoCommit}, text: "started at the end"},
		"unassigned":      {before: reading{end: 9, member: "m", unassigned: true}, causes: []Cause{Unassigned}},
		"rebalancing":     {before: reading{end: 9, member: "m", state: "PreparingRebalance"}, causes: []Cause{Rebalancing}},
		"retention":       {before: reading{commit: 10, start: 40, end: 100}, causes: []Cause{NoMembers, RetentionPassed}, text: "by 30"},
		"transaction":     {before: reading{commit: 95, end: 100, open: 5, member: "m"}, causes: []Cause{OpenTransaction}, text: "lag of 5"},
		"blocked queue":   {before: reading{commit: 95, end: 100, open: 5, member: "m", awaitsDelay: true}, causes: []Cause{OpenTransaction}},
		"not yet due":     {before: reading{commit: 90, end: 100, open: 5, member: "m", awaitsDelay: true}},
		"beyond the end":  {before: reading{commit: 10, end: 5, member: "m"}, causes: []Cause{BeyondEnd}},
		"only a marker":   {before: reading{commit: 99, end: 100, member: "m", onlyMarkers: true}, text: "keeps up"},

		"restarted member":       {behind, reading{commit: 10, end: 100, member: "n"}, []Cause{Rebalancing}, "between the samples"},
		"offline":                {behind, reading{commit: 10, member: "m", offline: true}, []Cause{Unavailable}, "barnabas why t"},
		"slow":                   {behind, reading{commit: 20, end: 150, member: "m"}, []Cause{Slow}, "1.0 records/s while 5.0"},
		"catching up":            {behind, reading{commit: 50, end: 110, member: "m"}, []Cause{CatchingUp}, "about 20 s"},
		"lag between commits":    {behind, reading{commit: 100, end: 900, member: "m"}, nil, "keeps up"},
		"a recent transaction":   {behind, reading{commit: 100, end: 105, open: 5, member: "m"}, nil, "keeps up"},
		"reads uncommitted":      {behind, reading{commit: 100, end: 105, open: 50, member: "m"}, nil, "keeps up"},
		"commits without member": {reading{commit: 10, end: 100}, reading{commit: 100, end: 105}, nil, "keeps up"},
	} {
		e := compare(c.before.sample(0), cmp.Or(c.after, c.before).sample(10))
		var causes []Cause
		for _, reason := range e.Reasons {
			causes = append(causes, reason.Cause)
		}
		if !slices.Equal(causes, c.causes) || !strings.Contains(fmt.Sprint(e), c.text) {
			t.Errorf("%s: explanation = %+v, want the causes %v and the text %q", name, e, c.causes, c.text)
		}
	}
}

func TestEachMemberIsJudgedByAllItsPartitions(t *testing.T) {
	type partition struct {
		owner                  string
		from, to, end, nextEnd int64
	}
	still := partition{"m", 0, 0, 100, 100}
	for name, c := range map[string]struct {
		partitions []partition
		causes     []Cause
		text       string
	}{
		"one at a time":        {[]partition{{"m", 0, 50, 100, 100}, still, still}, []Cause{CatchingUp}, "250 takes about 50 s"},
		"just finished one":    {[]partition{{"m", 0, 100, 100, 100}, still}, []Cause{CatchingUp}, "Not moving yet"},
		"slow in sum":          {[]partition{{"m", 0, 50, 100, 130}, {"m", 0, 0, 100, 130}}, []Cause{Slow}, "5.0 records/s while 6.0"},
		"no backlog elsewhere": {[]partition{{"m", 90, 140, 100, 150}, still, still}, []Cause{Stuck}, "t-1, t-2: stuck"},
		"sparse traffic":       {[]partition{{"m", 9, 10, 10, 10}, {"m", 10, 12, 10, 12}, still}, []Cause{Stuck}, "t-2: stuck"},
		"one record elsewhere": {[]partition{{"m", 9, 10, 10, 10}, still}, []Cause{CatchingUp}, "look again"},
		"only another is busy": {[]partition{{"n", 0, 50, 100, 100}, still}, []Cause{CatchingUp, Stuck}, "t-1: stuck"},
		"the slowest decides":  {[]partition{{"m", 0, 90, 100, 100}, {"n", 0, 10, 100, 100}}, []Cause{CatchingUp}, "about 1 min 30 s"},
	} {
		before := reading{end: 1, member: "m"}.sample(0)
		after := reading{end: 1, member: "m"}.sample(10)
		before.partitions, after.partitions = nil, nil
		for i, p := range c.partitions {
			at := func(commit, end int64) position {
				row := Row{Topic: "t", Partition: int32(i), Consumer: p.owner, Current: &commit, End: &end}
				return position{Row: row, available: true, stable: end}
			}
			before.partitions = append(before.partitions, at(p.from, p.end))
			after.partitions = append(after.partitions, at(p.to, p.nextEnd))
		}
		e := compare(before, after)
		var causes []Cause
		for _, reason := range e.Reasons {
			causes = append(causes, reason.Cause)
		}
		if !slices.Equal(causes, c.causes) || !strings.Contains(fmt.Sprint(e), c.text) {
			t.Errorf("%s: explanation = %+v, want the causes %v and the text %q", name, e, c.causes, c.text)
		}
	}
}

func TestAGroupThatLeftWithoutACommitIsNotShownAsKeepingUp(t *testing.T) {
	left := sample{report: Report{Group: "g", State: "Empty", TotalBacklog: new(int64), UncommittedBacklog: new(int64)}}
	e := compare(left, left)
	e.addLagSeconds(t.Context(), nil, left.report)

	if len(e.Reasons) != 1 || e.Reasons[0].Cause != NoMembers {
		t.Errorf("reasons = %+v, want only %s", e.Reasons, NoMembers)
	}
	if e.LagSeconds != nil {
		t.Errorf("lag = %v s, want it unknown", *e.LagSeconds)
	}
}

func TestASelfAssignedConsumerIsStuckAndNotUnassigned(t *testing.T) {
	// Partition 1 keeps up, which shows that a consumer runs.
	at := func(seconds, end int64) sample {
		s := reading{commit: 10, end: end}.sample(seconds)
		moving := reading{commit: end, end: end}.sample(seconds).partitions[0]
		moving.Partition = 1
		s.partitions = append(s.partitions, moving)
		return s
	}

	reasons := compare(at(0, 100), at(10, 200)).Reasons
	if len(reasons) != 1 || reasons[0].Cause != Stuck {
		t.Fatalf("reasons = %+v, want only %s", reasons, Stuck)
	}
	if want := "assigns its own partitions"; !strings.Contains(reasons[0].Text, want) {
		t.Errorf("text = %q, want it to say %q", reasons[0].Text, want)
	}
}
