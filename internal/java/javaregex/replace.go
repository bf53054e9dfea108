package javaregex

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/dlclark/regexp2"
)

// Replacer substitutes the matches of a pattern, as Matcher.replaceAll does. It
// is safe for concurrent use.
type Replacer struct {
	source   string
	pattern  *regexp2.Regexp // unlike RE2, it finds an empty match after another, as Java does
	template string          // in regexp2's syntax
}

// NewReplacer compiles a pattern and a replacement, in which $1 and ${name} stand
// for groups and a backslash quotes the next character. A number that is no group
// is literal.
func NewReplacer(pattern, replacement string) (*Replacer, error) {
	r := &Replacer{source: pattern}
	t := &translator{rest: pattern}
	translated, err := t.run()
	if err == nil {
		r.pattern, err = regexp2.Compile(translated, regexp2.RE2)
	}
	if err != nil {
		return nil, fmt.Errorf("invalid regular expression %q: %w", pattern, err)
	}
	r.pattern.MatchTimeout = matchTimeout
	for rest := replacement; rest != ""; {
		group, n := groupReference(rest, t.groups)
		switch {
		case n > 0:
			r.template += "${" + group + "}"
		case strings.HasPrefix(rest, "${"):
			return nil, fmt.Errorf("replacement %q names an unknown group", replacement)
		default:
			if n = 1; rest[0] == '\\' && len(rest) > 1 {
				n = 2
			}
			r.template += strings.ReplaceAll(rest[n-1:n], "$", "$$")
		}
		rest = rest[n:]
	}
	return r, nil
}

// groupReference returns the group number and the length of the longest reference
// that text starts with.
func groupReference(text string, names []string) (group string, n int) {
	for i, name := range append([]string{""}, names...) {
		for _, reference := range []string{"$" + strconv.Itoa(i), "${" + name + "}"} {
			if reference != "${}" && strings.HasPrefix(text, reference) && len(reference) > n {
				group, n = strconv.Itoa(i), len(reference)
			}
		}
	}
	return group, n
}

// Replace substitutes the first n matches in s, or all if n is -1. The only error
// is ErrTimeout.
func (r *Replacer) Replace(s string, n int) (string, error) {
	out, err := r.pattern.Replace(s, r.template, -1, n)
	if err != nil {
		return "", fmt.Errorf("%w: %q", ErrTimeout, r.source)
	}
	return out, nil
}
