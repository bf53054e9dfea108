package config

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"barnabas/internal/java/properties"
	"barnabas/internal/java/textfile"
)

// Warning is a finding that does not prevent startup.
type Warning struct {
	File string // a path, "--override" or the name of an environment variable
	Line int    // from 1; 0 if the value is not from a file
	Key  string
	Text string
}

// String returns the text, after its origin if that is known.
func (w Warning) String() string { return place(w.File, w.Line) + w.Text }

// place is the prefix of an error or a warning.
func place(file string, line int) string {
	switch {
	case file == "":
		return ""
	case line == 0:
		return file + ": "
	default:
		return file + ":" + strconv.Itoa(line) + ": "
	}
}

// Report is the result of checking static properties.
type Report struct {
	// Config has defaults in place of invalid values, so that further checks can
	// run. A broker must not start from it unless Errors is empty.
	Config   *Broker
	Errors   Errors
	Warnings []Warning // probable mistakes, such as unknown keys
	NoEffect []Warning // valid properties that change nothing; Text is the reason
}

// Loader collects static properties from several sources and remembers the
// origin of each. A later value replaces an earlier one.
type Loader struct {
	static   map[string]string
	origins  map[string]origin
	warnings []Warning
	problems problems
}

type origin struct {
	file string
	line int
}

// NewLoader returns an empty Loader.
func NewLoader() *Loader {
	l := &Loader{static: map[string]string{}, origins: map[string]origin{}}
	l.problems.where = l.where
	return l
}

// Load reads server.properties (none if path is empty), applies "name=value"
// overrides and checks the result. The error is that of reading the file, or an
// [Errors] that names every invalid property with its file and line.
func Load(path string, overrides []string) (*Broker, []Warning, error) {
	l := NewLoader()
	if path != "" {
		if err := l.ReadFile(path); err != nil {
			return nil, nil, err
		}
	}
	l.Override(overrides)
	r := l.Check(JVMOptionsFromEnv())
	if len(r.Errors) > 0 {
		return nil, r.Warnings, r.Errors
	}
	return r.Config, r.Warnings, nil
}

// ReadFile adds a server.properties file. It fails only if the file is unreadable.
func (l *Loader) ReadFile(path string) error {
	data, err := textfile.Read(path, properties.MaxFileSize)
	if err != nil {
		return err
	}

	text, repaired := properties.Repair(string(data))
	for _, line := range repaired {
		l.warnings = append(l.warnings, Warning{File: path, Line: line,
			Text: "ignored invisible whitespace that makes Apache Kafka read this line differently"})
	}

	entries, malformed := properties.Parse(properties.Latin1(text))
	if len(entries)+len(malformed) > maxProperties {
		return fmt.Errorf("%s: too many properties: the limit is %d", path, maxProperties)
	}
	if len(entries) == 0 {
		l.Warn(path, "the file sets no properties")
	}

	for _, e := range malformed {
		l.origins[e.Key] = origin{path, e.Line}
		l.problems.add(BadValue, e.Key, properties.ErrEscape.Error())
	}
	for _, e := range entries {
		earlier, repeated := l.origins[e.Key]
		l.origins[e.Key] = origin{path, e.Line}
		if repeated && trim(l.static[e.Key]) != trim(e.Value) {
			l.warnings = append(l.warnings, l.finding(e.Key, fmt.Sprintf("%s is already set on line %d; the last value applies", e.Key, earlier.line)))
		}
		l.static[e.Key] = e.Value
	}

	if line := firstUTF8Line(text); line > 0 {
		l.warnings = append(l.warnings, Warning{File: path, Line: line,
			Text: `the file is read as ISO 8859-1, as Kafka reads it; write other characters as \uXXXX`})
	}
	return nil
}

// maxProperties bounds the work and the output for a file of the wrong kind.
const maxProperties = 10_000

// firstUTF8Line returns the first line with non-ASCII UTF-8 outside a comment,
// or 0.
func firstUTF8Line(text string) int {
	for i, line := range strings.Split(text, "\n") {
		line = trim(line)
		if utf8.ValidString(line) && utf8.RuneCountInString(line) < len(line) && line[0] != '#' && line[0] != '!' {
			return i + 1
		}
	}
	return 0
}

// Override adds the arguments of --override.
func (l *Loader) Override(args []string) {
	const source = "--override"
	for i, arg := range args {
		if key, text, ok := strings.Cut(arg, "="); ok && trim(key) != "" {
			l.Set(source, trim(key), text)
		} else {
			l.Reject(source, fmt.Sprintf("expected name=value in override number %d", i+1)) // arg may be a password
		}
	}
}

// Set adds one property. Findings about it name the source.
func (l *Loader) Set(source, key, text string) {
	l.static[key], l.origins[key] = text, origin{file: source}
}

// Get returns the trimmed value collected so far, with references resolved if
// possible.
func (l *Loader) Get(key string) (text string, ok bool) {
	text, ok = l.static[key]
	if resolved, err := properties.NewProviders(l.static).Expand(text); err == nil {
		text = resolved
	}
	return trim(text), ok
}

// Warn adds a warning about a source.
func (l *Loader) Warn(source, text string) {
	l.warnings = append(l.warnings, Warning{File: source, Text: text})
}

// Reject adds an error about a source.
func (l *Loader) Reject(source, text string) {
	l.problems.list = append(l.problems.list, &Error{Kind: BadValue, File: source, Text: text})
}

// Check validates everything collected. It may be called once.
func (l *Loader) Check(jvm JVMOptions) *Report {
	b := build(resolveStatic(l.static, jvm, &l.problems), nil, nil, jvm, &l.problems)
	b.checkAccess(&l.problems)
	r := &Report{Config: b, Warnings: l.warnings}

	for _, key := range slices.Sorted(maps.Keys(l.static)) {
		if anyOf(&l.problems, key) {
			continue
		}
		text := trim(l.static[key])
		if _, set := l.static["zookeeper.connect"]; !set && !b.KRaft() {
			if problem := l.lostConnect(key); problem != "" {
				l.problems.add(Conflict, key, problem)
				continue
			}
		}

		if problem := l.lostRestriction(b, key); problem != "" {
			l.problems.add(Conflict, key, problem)
			continue
		}

		if warning := l.fileMistake(key); warning != "" {
			r.Warnings = append(r.Warnings, l.finding(key, warning))
		}
		if reason := b.noEffect(key); reason != "" {
			if text != "" {
				r.NoEffect = append(r.NoEffect, l.finding(key, reason))
			}
		} else if warning := cmp.Or(otherKindOfFile(key), b.misplaced(key), b.suspicious(key, text)); warning != "" {
			r.Warnings = append(r.Warnings, l.finding(key, warning))
		}
	}

	slices.SortStableFunc(r.Warnings, func(a, b Warning) int { return a.Line - b.Line })
	r.Errors, _ = l.problems.err().(Errors)
	for _, e := range r.Errors {
		e.Key, e.Text = l.redact(e.Key, e.Text, b.static[e.Key])
	}
	for i, w := range r.Warnings {
		r.Warnings[i].Key, r.Warnings[i].Text = l.redact(w.Key, w.Text, b.static[w.Key])
	}
	return r
}

// where finds the origin of a key, or else of one of its synonyms: a rule on
// log.retention.ms is about log.retention.hours when that is what was written.
func (l *Loader) where(key string) (string, int) {
	for _, name := range append([]string{key}, brokerSynonyms(key)...) {
		if o, ok := l.origins[name]; ok {
			return o.file, o.line
		}
	}
	return "", 0
}

func (l *Loader) finding(key, text string) Warning {
	file, line := l.where(key)
	return Warning{File: file, Line: line, Key: key, Text: text}
}
