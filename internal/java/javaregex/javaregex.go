// Package javaregex matches the java.util.regex patterns that operators bring in
// files and on command lines.
//
// A pattern within RE2's syntax runs on package regexp, in linear time. Any other
// (lookaround, backreferences, atomic groups, possessive quantifiers) runs on a
// backtracking engine with a timeout. Never compile a pattern from the network here.
package javaregex

import (
	"errors"
	"fmt"
	"regexp"
	"time"

	"github.com/dlclark/regexp2"
)

// matchTimeout bounds one match of the backtracking engine.
const matchTimeout = 2 * time.Second

// ErrTimeout reports that a match was abandoned. It is neither a match nor a mismatch.
var ErrTimeout = errors.New("regular expression timed out")

// Pattern is a compiled pattern. It is safe for concurrent use.
type Pattern struct {
	source       string
	linear       *regexp.Regexp  // nil if RE2 lacks the syntax
	backtracking *regexp2.Regexp // nil if linear is set
}

// Compile compiles a pattern that may match anywhere in the input, as Matcher.find does.
func Compile(pattern string) (*Pattern, error) { return compile(pattern, "", "") }

// CompileWhole compiles a pattern that must match the whole input, as Matcher.matches does.
func CompileWhole(pattern string) (*Pattern, error) { return compile(pattern, `\A(?:`, `)\z`) }

func compile(pattern, prefix, suffix string) (*Pattern, error) {
	translated, err := Translate(pattern)
	if err != nil {
		return nil, fmt.Errorf("invalid regular expression %q: %w", pattern, err)
	}
	p := &Pattern{source: pattern}
	if p.linear, err = regexp.Compile(prefix + translated + suffix); err == nil {
		return p, nil
	}
	if p.backtracking, err = regexp2.Compile(prefix+translated+suffix, regexp2.RE2); err != nil {
		return nil, fmt.Errorf("invalid regular expression %q: %w", pattern, err)
	}
	p.backtracking.MatchTimeout = matchTimeout
	return p, nil
}

// String returns the pattern as it was written.
func (p *Pattern) String() string { return p.source }

// Linear returns the pattern in package regexp's form, or nil if RE2 lacks its syntax.
func (p *Pattern) Linear() *regexp.Regexp { return p.linear }

// Match reports whether the pattern matches s. The only error is ErrTimeout.
func (p *Pattern) Match(s string) (bool, error) {
	if p.linear != nil {
		return p.linear.MatchString(s), nil
	}
	groups, err := p.Groups(s)
	return groups != nil, err
}

// Groups returns the first match in s followed by its capturing groups, or nil
// if there is no match. The only error is ErrTimeout.
func (p *Pattern) Groups(s string) ([]string, error) {
	if p.linear != nil {
		return p.linear.FindStringSubmatch(s), nil
	}
	m, err := p.backtracking.FindStringMatch(s)
	if err != nil {
		return nil, fmt.Errorf("%w: %q", ErrTimeout, p.source)
	}
	if m == nil {
		return nil, nil
	}
	var groups []string
	for _, g := range m.Groups() {
		groups = append(groups, g.String())
	}
	return groups, nil
}
