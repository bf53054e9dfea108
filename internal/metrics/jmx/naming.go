package jmx

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"barnabas/internal/metrics/exposition"
)

// outcome is what the rules make of an attribute.
type outcome struct {
	rule        *rule // nil if the attribute is dropped
	name, alias string
	labels      string // in the text format, without braces
	help        string
	value       float64 // replaces the attribute's if the rule has a value
	volatile    bool    // another value may have another outcome
}

// apply finds the first rule that matches an attribute.
func (f *configFile) apply(bean objectName, attribute, value string, matches shapeMatches) outcome {
	if !f.selects(bean, attribute) {
		return outcome{}
	}
	subject, volatile := bean.subject(attribute, ": ", value), false
	for i := range f.Rules {
		r, attribute, subject := &f.Rules[i], attribute, subject
		if r.snakeCase {
			attribute = snakeCase(attribute)
			subject = bean.subject(attribute, ": ", value)
		}
		groups, byValue := r.match(subject, value, matches)
		if volatile = volatile || byValue; groups != nil {
			o := f.expand(r, groups, bean, attribute)
			o.volatile = volatile
			return o
		}
	}
	return outcome{volatile: volatile}
}

func (f *configFile) expand(r *rule, groups []string, bean objectName, attribute string) outcome {
	if r.broken != nil {
		return outcome{}
	}
	o := outcome{rule: r, help: r.help.expand(groups), alias: safeName(r.alias.expand(groups), f.LowercaseNames)}
	if r.value != nil {
		var err error
		if o.value, err = strconv.ParseFloat(strings.TrimSpace(r.value.expand(groups)), 64); err != nil {
			return outcome{}
		}
	}
	name, labels := bean.domain+"_"+bean.keys[0].value+"_"+attribute, bean.keys[1:]
	if r.name != nil {
		name, labels = r.name.expand(groups), make([]pair, 0, 8)
		for _, label := range r.labels {
			labels = append(labels, pair{label[0].expand(groups), label[1].expand(groups)})
		}
	}
	if o.name = safeName(name, f.LowercaseNames); o.name == "" {
		return outcome{}
	}
	o.labels = f.formatLabels(labels)
	return o
}

// formatLabels sorts labels, so that equal sets have equal text.
func (f *configFile) formatLabels(labels []pair) string {
	kept := make([]pair, 0, 8)
	for _, l := range labels {
		if l.name != "" && l.value != "" {
			kept = append(kept, pair{safeName(strings.ReplaceAll(l.name, ":", "_"), f.LowercaseLabels), l.value})
		}
	}
	slices.SortStableFunc(kept, func(a, b pair) int { return cmp.Compare(a.name, b.name) })
	b := make([]byte, 0, 256)
	for _, l := range slices.CompactFunc(kept, func(a, b pair) bool { return a.name == b.name }) {
		b = exposition.AppendLabel(b, l.name, l.value)
	}
	return string(b)
}

// safeName replaces each run of underscores and of characters that a metric name
// cannot have with one underscore.
func safeName(name string, lowercase bool) string {
	b := make([]byte, 0, 128)
	if name != "" && '0' <= name[0] && name[0] <= '9' {
		b = append(b, '_')
	}
	for _, r := range name {
		switch {
		case isAlphanumeric(r) && lowercase:
			b = append(b, byte(unicode.ToLower(r)))
		case isAlphanumeric(r) || r == ':':
			b = append(b, byte(r))
		case len(b) == 0 || b[len(b)-1] != '_':
			b = append(b, '_')
		}
	}

	if string(b) == name { // saves a copy
		return name
	}
	return string(b)
}

func snakeCase(name string) string {
	var b strings.Builder
	separated := true
	for _, r := range name {
		if unicode.IsUpper(r) && !separated {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
		separated = unicode.IsUpper(r) || r == '_'
	}
	return b.String()
}

// Naming is the major version of the exporter whose output a Page reproduces.
type Naming int

const (
	// Naming0 leaves names as the rules make them. Of attributes that map to the
	// same series, the first counts.
	Naming0 Naming = iota
	// Naming1 strips OpenMetrics' reserved suffixes and appends _total to counters.
	// Attributes that map to the same series are told apart by the label _objectname.
	Naming1
)

// familyName returns the name that groups series.
func (n Naming) familyName(name string) string {
	for before := ""; n == Naming1 && name != before; {
		before = name
		for _, suffix := range []string{"_total", "_created", "_bucket", "_info"} {
			name = cmp.Or(strings.TrimSuffix(name, suffix), suffix[1:])
		}
	}
	return name
}
