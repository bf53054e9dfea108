package jmx

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/metrics/exposition"
)

// Page holds the MBeans of the latest scrape and their series. A scrape calls
// Begin, then Bean for each MBean, then End.
type Page struct {
	config *Config
	naming Naming

	scrape        uint64 // counts calls of Begin
	now, previous time.Time
	beans         map[string]*Bean // by object name
	order         []*Bean          // as listed; it rarely changes, which saves most map lookups
	listed        int              // beans in this scrape
	families      map[string]*family
	matches       shapeMatches // of this scrape
	key           []byte       // scratch
}

// family is the series that share a name.
type family struct {
	name, help string
	series     []*series // of this scrape

	// What follows changes only with the set of series.
	checked   int // len(series) when it was last checked; -1 after one was added
	kind      string
	ambiguous bool // several attributes have the same labels
}

type series struct {
	family    *family
	bean      *Bean
	rule      *rule
	labels    string
	value     float64
	alias     *series
	attribute uint8 // index in bean.attributes
	counter   bool  // inferred from its name
	repeated  bool  // an earlier series has the same labels
}

// NewPage returns an empty page. Counters are taken to have been zero at started.
func NewPage(c *Config, naming Naming, started time.Time) *Page {
	return &Page{
		config: c, naming: naming, now: started,
		beans: map[string]*Bean{}, families: map[string]*family{}, matches: shapeMatches{},
	}
}

// SetConfig replaces the rules between scrapes. Rates and percentiles continue.
func (p *Page) SetConfig(c *Config) {
	p.config = c
	clear(p.families)
	for _, b := range p.beans {
		b.attributes = nil
	}
}

// Begin starts a scrape.
func (p *Page) Begin(now time.Time) {
	p.scrape++
	p.previous, p.now, p.listed = p.now, now, 0
	for _, f := range p.families {
		clear(f.series)
		f.series = f.series[:0]
	}
}

// Bean lists an MBean, at most once per scrape. Its object name is prefix, such
// as "kafka.log:type=Log", followed by the given keys and values. Values are
// quoted as needed; a key with an empty value is left out.
func (p *Page) Bean(prefix string, keysAndValues ...string) *Bean {
	p.key = append(p.key[:0], prefix...)
	for i := 0; i < len(keysAndValues); i += 2 {
		if key, value := keysAndValues[i], keysAndValues[i+1]; value != "" {
			p.key = appendKeyValue(append(append(append(p.key, ','), key...), '='), value)
		}
	}
	if p.listed == len(p.order) {
		p.order = append(p.order, nil)
	}
	b := p.order[p.listed]
	if b == nil || b.name != string(p.key) {
		b = p.beans[string(p.key)]
	}
	if b == nil {
		b = &Bean{page: p, name: string(p.key)}
		p.beans[b.name] = b
	}
	if b.scrape != p.scrape {
		b.scrape, b.next = p.scrape, 0
		p.order[p.listed] = b
		p.listed++
	}
	return b
}

func (p *Page) newSeries(b *Bean, name string, o *outcome) *series {
	key := p.naming.familyName(name)
	f := p.families[key]
	if f == nil {
		f = &family{name: key, help: cmp.Or(o.help, b.describe())}
		p.families[key] = f
	}
	f.checked = -1
	return &series{family: f, bean: b, attribute: b.next, rule: o.rule, labels: o.labels, value: o.value * o.rule.factor,
		counter: p.config.file.InferCounters && strings.HasSuffix(name, "_total")}
}

// End writes the series, and forgets the MBeans that were not listed.
func (p *Page) End(w *exposition.Writer) {
	clear(p.matches)
	p.order = slices.Delete(p.order, p.listed, len(p.order))
	if p.listed < len(p.beans) {
		maps.DeleteFunc(p.beans, func(_ string, b *Bean) bool { return b.scrape != p.scrape })
	}
	maps.DeleteFunc(p.families, func(_ string, f *family) bool { return len(f.series) == 0 })
	for _, name := range slices.Sorted(maps.Keys(p.families)) {
		f := p.families[name]
		if f.checked != len(f.series) {
			f.check()
		}
		if p.naming == Naming1 && f.kind == counter {
			name += "_total"
		}
		w.Family(name, f.kind, f.help)
		for _, s := range f.series {
			if p.naming == Naming1 && f.ambiguous {
				source := parseObjectName(s.bean.name).subject(s.bean.attributes[s.attribute].name)
				w.FormattedSample(s.value, string(exposition.AppendLabel([]byte(s.labels), "_objectname", source)))
			} else if !s.repeated {
				w.FormattedSample(s.value, s.labels)
			}
		}
	}
}

// check finds the family's type and its repeated label sets.
func (f *family) check() {
	f.checked, f.kind, f.ambiguous = len(f.series), f.series[0].kind(), false
	seen := make(map[string]bool, len(f.series))
	for _, s := range f.series {
		s.repeated, seen[s.labels] = seen[s.labels], true
		f.ambiguous = f.ambiguous || s.repeated
		if s.kind() != f.kind {
			f.kind = untyped
		}
	}
}

func (s *series) kind() string {
	if s.counter {
		return counter
	}
	return s.rule.kind
}
