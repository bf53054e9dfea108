package config

import (
	"errors"
	"slices"
	"strings"
)

// Kind classifies an [Error]. It determines Kafka's error code and the wording around
// the message.
type Kind int8

// The kinds of errors. In CreateTopics, AlterConfigs and IncrementalAlterConfigs,
// Kafka 3.9.1 responds to each with INVALID_CONFIG for a topic and INVALID_REQUEST for
// a broker.
const (
	// UnknownKey: a topic or client key that does not exist.
	UnknownKey Kind = iota
	// NotDynamic: a broker key that can't change while running.
	NotDynamic
	// NeedsListener: a security key that can change only with the prefix of a
	// listener.
	NeedsListener
	// BadValue: of the wrong type or out of bounds. When a topic is altered
	// (not created) Kafka puts "Invalid config value for resource
	// ConfigResource(type=TOPIC, name='t'): " before the message.
	BadValue
	// NeedsBroker: a broker key that can't have a cluster-wide default.
	NeedsBroker
	// Conflict: values that are inconsistent with each other, or that break a rule other
	// than their bounds.
	Conflict
	// TooFarAtOnce: a value that is allowed, but too far from the current one.
	TooFarAtOnce
)

// Error is one configuration error.
type Error struct {
	Kind Kind
	Key  string // of a Conflict, the key to look at first
	Text string // what was found and what is allowed; never shows a password
	File string // "--override" for an override; "" for a dynamic value
	Line int    // from 1; 0 when the value did not come from a file
}

// Error returns the text, prefixed by its origin if that is known.
func (e *Error) Error() string { return place(e.File, e.Line) + e.Text }

// Errors is a non-empty list of errors, sorted by line, kind and key.
type Errors []*Error

// Error returns one line per error.
func (e Errors) Error() string {
	lines := make([]string, len(e))
	for i := range e {
		lines[i] = e[i].Error()
	}
	return strings.Join(lines, "\n")
}

// Unwrap returns the individual errors.
func (e Errors) Unwrap() []error {
	errs := make([]error, len(e))
	for i := range e {
		errs[i] = e[i]
	}
	return errs
}

// First returns the first [Error] in err, or nil. Kafka's responses carry only one.
func First(err error) *Error {
	var all Errors
	if errors.As(err, &all) && len(all) > 0 {
		return all[0]
	}
	var one *Error
	errors.As(err, &one)
	return one
}

// problems collects errors.
type problems struct {
	list Errors
	// where finds file and line of a static key; nil when nothing came from a
	// file.
	where func(key string) (file string, line int)
}

func (p *problems) add(kind Kind, key, text string) {
	e := &Error{Kind: kind, Key: key, Text: text}
	if p.where != nil {
		e.File, e.Line = p.where(key)
	}
	p.list = append(p.list, e)
}

// value adds an invalid value, with the message of Kafka's ConfigException.
func (p *problems) value(d *Definition, key, text string, v value, reason string) {
	shown := text
	switch {
	case d.Sensitive():
		shown = "[hidden]"
	case v != nil:
		shown = display(v)
	}
	p.add(BadValue, key, "Invalid value "+shown+" for configuration "+key+": "+reason)
}

// conflict adds a Conflict unless ok.
func (p *problems) conflict(ok bool, key, text string) {
	if !ok {
		p.add(Conflict, key, text)
	}
}

// err returns the sorted errors, or nil.
func (p *problems) err() error {
	if len(p.list) == 0 {
		return nil
	}
	slices.SortStableFunc(p.list, func(a, b *Error) int {
		if c := strings.Compare(a.File, b.File); c != 0 {
			return c
		}
		if a.Line != b.Line {
			return a.Line - b.Line
		}
		if a.Kind != b.Kind {
			return int(a.Kind) - int(b.Kind)
		}
		return strings.Compare(a.Key, b.Key)
	})
	return p.list
}
