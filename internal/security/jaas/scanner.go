package jaas

import (
	"fmt"
	"strings"
)

type kind int8

const (
	endOfText kind = iota
	symbol
	word // quoted or not
)

type token struct {
	kind kind
	text string
}

func (t token) is(s string) bool { return t.kind == symbol && t.text == s }

// scanner splits text as java.io.StreamTokenizer does for JAAS: white space
// separates words, a slash outside quotes starts a comment, and single or double
// quotes take C's escapes.
type scanner struct {
	text, rest string
	symbols    string
}

func newScanner(text, symbols string) *scanner { return &scanner{text, text, symbols} }

func (s *scanner) fail(problem string) error {
	line := 1 + strings.Count(s.text[:len(s.text)-len(s.rest)], "\n")
	return fmt.Errorf("%w in line %d: %s", ErrSyntax, line, problem)
}

func (s *scanner) take(n int) (text string) {
	text, s.rest = s.rest[:n], s.rest[n:]
	return text
}

// until takes the text before the first character that ends it.
func (s *scanner) until(ends func(rune) bool) string {
	if n := strings.IndexFunc(s.rest, ends); n >= 0 {
		return s.take(n)
	}
	return s.take(len(s.rest))
}

func endsLine(c rune) bool { return c == '\n' || c == '\r' }

func (s *scanner) next() token {
	for s.rest != "" {
		switch c := s.rest[0]; {
		case c <= ' ':
			s.take(1)
		case strings.HasPrefix(s.rest, "/*"):
			_, s.rest, _ = strings.Cut(s.rest[2:], "*/")
		case c == '/':
			s.until(endsLine)
		case strings.IndexByte(s.symbols, c) >= 0:
			return token{symbol, s.take(1)}
		case c == '"' || c == '\'':
			return token{word, s.quoted(s.take(1))}
		default:
			return token{word, s.until(func(c rune) bool { return c <= ' ' || strings.ContainsRune(`/"'`+s.symbols, c) })}
		}
	}
	return token{}
}

// quoted reads up to the closing quote or the end of the line.
func (s *scanner) quoted(quote string) string {
	var b strings.Builder
	for s.rest != "" && !endsLine(rune(s.rest[0])) {
		c := s.take(1)
		if c == quote {
			break
		}
		if c == `\` && s.rest != "" {
			c = s.escape()
		}
		b.WriteString(c)
	}
	return b.String()
}

// escape reads what follows a backslash: up to three octal digits, one of C's
// letters, or any other character, which stands for itself.
func (s *scanner) escape() string {
	c := s.take(1)
	if i := strings.Index("abfnrtv", c); i >= 0 {
		return "\a\b\f\n\r\t\v"[i : i+1]
	}
	if c < "0" || c > "7" {
		return c
	}
	digits := 2
	if c <= "3" {
		digits = 3
	}
	value := rune(c[0] - '0')
	for n := 1; n < digits && s.rest != "" && s.rest[0] >= '0' && s.rest[0] <= '7'; n++ {
		value = value*8 + rune(s.take(1)[0]-'0')
	}
	return string(value)
}
