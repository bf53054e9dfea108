package ui

import (
	"reflect"
	"testing"
	"time"

	"barnabas/internal/operation/events"
	"barnabas/internal/protocol/eventreq"
)

func TestAStepIsZeroOnlyIfEveryBrokerSaysSo(t *testing.T) {
	rates := func(n float64) map[string]float64 { return map[string]float64{"records": n, "in": 0, "out": 0} }
	records := func(n int64) map[string]eventreq.Traffic { return map[string]eventreq.Traffic{"orders": {Records: n}} }
	topic, group := subject{Topic: "orders"}, subject{Group: "billing"}
	disk := subject{Node: new(int32(1))}
	lacks3, missing := []int32{3}, "no figures of broker 3"

	for name, c := range map[string]struct {
		subject subject
		period  events.Period
		want    point
	}{
		"an idle cluster":                     {subject{}, events.Period{}, point{Values: rates(0)}},
		"one record":                          {subject{}, events.Period{Topics: records(1)}, point{Values: rates(0.01)}},
		"a sum that lacks a broker":           {subject{}, events.Period{Topics: records(420), Missing: lacks3}, point{rates(1), missing}},
		"idle brokers beside a missing one":   {subject{}, events.Period{Missing: lacks3}, point{Doubt: missing}},
		"an insider without a listed topic":   {subject{isInsider: true}, events.Period{}, point{Doubt: unlistedTopic}},
		"an unlisted topic":                   {topic, events.Period{}, point{Doubt: unlistedTopic}},
		"an unlisted group":                   {group, events.Period{}, point{Doubt: unlistedGroup}},
		"a group whose coordinator may lack":  {group, events.Period{Missing: lacks3}, point{Doubt: missing}},
		"a lag beside a missing broker":       {group, events.Period{Lag: map[string]int64{"billing": 5}, Missing: lacks3}, point{Values: map[string]float64{"lag": 5}}},
		"a disk beside a missing broker":      {disk, events.Period{Disks: map[int32]int{1: 40}, Missing: lacks3}, point{Values: map[string]float64{"disk": 40}}},
		"a disk that its broker has not sent": {disk, events.Period{Disks: map[int32]int{2: 40}}, point{Doubt: noFigures}},
	} {
		// The step lies between one without figures and one in progress.
		const step = 7 * 60_000
		c.subject.Since, c.period.Time = time.UnixMilli(0), step
		h := &events.History{StepMs: step, Figures: []events.Period{c.period, {Time: 2 * step, Topics: records(1)}}}
		points := c.subject.figures(h, time.UnixMilli(2*step+1)).Points
		if len(points) != 3 || points[0].Values != nil || !reflect.DeepEqual(points[1], c.want) || points[2].Values != nil {
			t.Errorf("points of %s = %v, want %v between two without values", name, points, c.want)
		}
	}
}

func TestOnlyABrokerThatKeepsNoHistoryEndsTheChartsThatNeedIt(t *testing.T) {
	for cause, want := range map[events.GapCause]int{
		events.GapKafka: 1, events.GapOldRelease: 1, events.GapOff: 1, events.GapDown: 0, events.GapSilent: 0, events.GapBegins: 0,
	} {
		gaps := []events.Gap{{Node: 2, Cause: cause}}
		got := [3]int{len(neverKept(gaps, nil)), len(neverKept(gaps, new(int32(2)))), len(neverKept(gaps, new(int32(1))))}
		if got != [3]int{want, want, 0} {
			t.Errorf("gaps of %s for the cluster, that broker and another = %v, want %d, %d and 0", cause, got, want, want)
		}
	}
}
