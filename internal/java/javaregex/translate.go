package javaregex

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// posixClasses are Java's \p{...} names that neither engine knows.
var posixClasses = map[string]string{
	"Lower": "a-z", "Upper": "A-Z", "Alpha": "a-zA-Z", "Digit": "0-9", "Alnum": "a-zA-Z0-9", "XDigit": "0-9a-fA-F",
	"Punct": `!-/:-@\x5b-\x60{-~`, "Space": ` \t\n\x0b\f\r`, "Blank": ` \t`, "ASCII": `\x00-\x7f`, "Graph": "!-~", "Print": " -~",
}

// translator rewrites the syntax that Java has and the engines lack or read differently.
type translator struct {
	rest   string // unread input
	out    []byte
	atom   int      // where in out the last atom begins
	open   []int    // where in out each open group begins
	groups []string // names of the capturing groups so far, "" for none
}

// Translate rewrites a pattern for package regexp, or for the backtracking engine if RE2 lacks its syntax.
func Translate(pattern string) (string, error) { return (&translator{rest: pattern}).run() }

func (t *translator) run() (string, error) {
	for t.rest != "" {
		switch t.rest[0] {
		case '*', '+', '?':
			t.quantifier(1)
		case '{':
			t.quantifier(max(strings.IndexByte(t.rest, '}')+1, 1))
		case '(':
			t.group()
		case ')':
			if len(t.open) == 0 {
				return "", errors.New("unmatched closing ')'")
			}
			t.atom, t.open = t.open[len(t.open)-1], t.open[:len(t.open)-1]
			t.copy(1)
		case '[':
			t.atom = len(t.out)
			if err := t.class(); err != nil {
				return "", err
			}
		case '\\':
			t.atom = len(t.out)
			t.escape(false)
		default:
			if t.rest[0]&0xc0 != 0x80 { // not a UTF-8 continuation byte
				t.atom = len(t.out)
			}
			t.copy(1)
		}
	}
	return string(t.out), nil
}

func (t *translator) copy(n int) {
	n = min(n, len(t.rest))
	t.out, t.rest = append(t.out, t.rest[:n]...), t.rest[n:]
}

func (t *translator) skip(prefix string) (found bool) {
	t.rest, found = strings.CutPrefix(t.rest, prefix)
	return found
}

// quantifier turns a possessive quantifier into an atomic group.
func (t *translator) quantifier(length int) {
	t.copy(length)
	if t.skip("+") {
		t.out = append(slices.Insert(t.out, t.atom, []byte("(?>")...), ')')
	}
}

// group drops a group's name: the backtracking engine numbers named groups last.
func (t *translator) group() {
	t.open = append(t.open, len(t.out))
	t.copy(1)
	name := ""
	switch lookbehind := strings.HasPrefix(t.rest, "?<=") || strings.HasPrefix(t.rest, "?<!"); {
	case !lookbehind && t.skip("?<"):
		name, t.rest, _ = strings.Cut(t.rest, ">")
	case strings.HasPrefix(t.rest, "?"):
		t.copy(1)
		return
	}
	t.groups = append(t.groups, name)
}

func (t *translator) class() error {
	t.copy(1)
	for _, first := range []string{"^", "]"} {
		if strings.HasPrefix(t.rest, first) {
			t.copy(1)
		}
	}
	for t.rest != "" && t.rest[0] != ']' {
		switch {
		case t.rest[0] == '\\':
			t.escape(true)
		case strings.HasPrefix(t.rest, "[:") && strings.Contains(t.rest, ":]"):
			t.copy(strings.Index(t.rest, ":]") + 2)
		case t.rest[0] == '[' || strings.HasPrefix(t.rest, "&&"): // the engines would take these literally
			return errors.New("unions and intersections of character classes are not supported")
		default:
			t.copy(1)
		}
	}
	t.copy(1)
	return nil
}

func (t *translator) escape(inClass bool) {
	var text string
	switch {
	case t.skip(`\Q`):
		text, t.rest, _ = strings.Cut(t.rest, `\E`)
		text = regexp.QuoteMeta(text)
	case t.skip(`\k<`):
		text, t.rest, _ = strings.Cut(t.rest, ">")
		if i := slices.Index(t.groups, text); i >= 0 {
			text = fmt.Sprint(i + 1)
		}
		text = `\k<` + text + ">"
	case t.skip(`\p{`):
		text, t.rest, _ = strings.Cut(t.rest, "}")
		switch set, ok := posixClasses[text]; {
		case !ok:
			text = `\p{` + text + "}"
		case inClass:
			text = set
		default:
			text = "[" + set + "]"
		}
	case strings.HasPrefix(t.rest, `\P{`), strings.HasPrefix(t.rest, `\x{`):
		t.copy(max(strings.IndexByte(t.rest, '}')+1, 2))
	default:
		t.copy(2)
	}
	t.out = append(t.out, text...)
}
