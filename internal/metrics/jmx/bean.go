package jmx

import (
	"math"
	"strconv"
	"strings"
	"time"

	"barnabas/internal/sys/stats"
)

// Bean is an MBean on a Page. Every scrape must set the same attributes in the
// same order.
type Bean struct {
	page       *Page
	name       string
	scrape     uint64 // the latest that listed it
	attributes []attribute
	next       uint8 // index of the attribute to be set
	rate       *stats.Rate
	recent     *stats.Recent
}

type attribute struct {
	name    string
	series  *series // nil if the rules drop it
	matched *value  // the value that series depends on; nil if it depends on none
}

// value is a Java long, double or string.
type value struct {
	number          float64
	text            string
	integer, isText bool
}

// String returns the value as rules see it.
func (v value) String() string {
	if v.isText {
		return v.text
	}
	if !v.integer && v.number == math.Trunc(v.number) {
		return strconv.FormatFloat(v.number, 'f', 1, 64)
	}
	return strconv.FormatFloat(v.number, 'f', -1, 64)
}

// Int sets an integer attribute.
func (b *Bean) Int(name string, v int64) *Bean {
	return b.set(name, value{number: float64(v), integer: true})
}

// Float sets a floating-point attribute.
func (b *Bean) Float(name string, v float64) *Bean { return b.set(name, value{number: v}) }

// Text sets a string attribute, which only a rule with a value turns into a series.
func (b *Bean) Text(name, v string) *Bean { return b.set(name, value{text: v, isText: true}) }

func (b *Bean) set(name string, v value) *Bean {
	if int(b.next) == len(b.attributes) {
		b.attributes = append(b.attributes, attribute{})
	}
	a := &b.attributes[b.next]
	if a.name != name || a.matched != nil && *a.matched != v {
		*a = attribute{name: name}
		b.resolve(a, v)
	}
	for s := a.series; s != nil; s = s.alias {
		if s.rule.value == nil {
			s.value = v.number * s.rule.factor
		}
		s.family.series = append(s.family.series, s)
	}
	b.next++
	return b
}

// resolve runs the rules on an attribute.
func (b *Bean) resolve(a *attribute, v value) {
	o := b.page.config.file.apply(parseObjectName(b.name), a.name, v.String(), b.page.matches)
	if o.volatile {
		a.matched = new(v)
	}
	if o.rule == nil || v.isText && o.rule.value == nil {
		return
	}
	a.series = b.page.newSeries(b, o.name, &o)
	if o.alias != "" {
		a.series.alias = b.page.newSeries(b, o.alias, &o)
	}
}

// describe returns the default help text of the attribute being set.
func (b *Bean) describe() string {
	name := parseObjectName(b.name)
	var keys []string
	for _, key := range name.keys {
		if key.name == "type" || key.name == "name" {
			keys = append(keys, key.name+"="+key.value)
		}
	}
	return name.domain + ":" + strings.Join(keys, ",") + ",attribute=" + b.attributes[b.next].name
}

// Gauge sets the attribute of a Yammer gauge.
func (b *Bean) Gauge(v int64) { b.Int("Value", v) }

// Meter sets the attributes of a Yammer meter from a count of events.
func (b *Bean) Meter(count int64, events string) {
	b.Int("Count", count).rates(count, events, "SECONDS", 1)
}

// TimeMeter sets the attributes of a meter of nanoseconds, whose rates are
// fractions of the elapsed time.
func (b *Bean) TimeMeter(total time.Duration, events string) {
	b.Int("Count", int64(total)).rates(int64(total), events, "NANOSECONDS", 1e-9)
}

func (b *Bean) rates(count int64, events, unit string, scale float64) {
	if b.rate == nil {
		b.rate = stats.NewRate(b.page.previous)
	}
	r := b.rate
	r.Update(count, b.page.now)
	b.Text("EventType", events).Text("RateUnit", unit).Float("MeanRate", r.Mean*scale)
	b.Float("OneMinuteRate", r.OneMinute*scale).Float("FiveMinuteRate", r.FiveMinutes*scale).Float("FifteenMinuteRate", r.FifteenMinutes*scale)
}

var percentiles = []struct {
	attribute string
	quantile  float64
}{{"50thPercentile", 0.5}, {"75thPercentile", 0.75}, {"95thPercentile", 0.95}, {"98thPercentile", 0.98}, {"99thPercentile", 0.99}, {"999thPercentile", 0.999}}

// Histogram sets the attributes of a Yammer histogram of milliseconds. As there,
// percentiles describe recent observations, and the other attributes all.
func (b *Bean) Histogram(s *stats.Snapshot) {
	b.Int("Count", s.Count).Millis("Min", s.Min).Millis("Max", s.Max).Millis("Mean", s.Mean()).Millis("StdDev", s.StdDev())
	if s.Count == 0 { // most APIs are never used
		for _, p := range percentiles {
			b.Float(p.attribute, 0)
		}
		return
	}
	if b.recent == nil {
		b.recent = new(stats.Recent)
	}
	b.recent.Update(s, b.page.now)
	for _, p := range percentiles {
		b.Millis(p.attribute, b.recent.Quantile(p.quantile))
	}
}

// Timer sets the attributes of a Yammer timer: a histogram and a meter.
func (b *Bean) Timer(s *stats.Snapshot) {
	b.Histogram(s)
	b.Text("LatencyUnit", "MILLISECONDS").rates(s.Count, "calls", "SECONDS", 1)
}

// Millis sets an attribute to a duration in milliseconds.
func (b *Bean) Millis(name string, d time.Duration) *Bean {
	return b.Float(name, float64(d)/float64(time.Millisecond))
}
