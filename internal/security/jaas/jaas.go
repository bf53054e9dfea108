// Package jaas parses Java's login configuration: the single entry of a
// sasl.jaas.config property, and the file that the system property
// java.security.auth.login.config names.
//
// Errors give a line number and never quote the input, since a misplaced quote
// can turn part of a password into any token.
package jaas

import (
	"errors"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"strings"

	"barnabas/internal/java/textfile"
)

// FileProperty is the system property that names the JAAS file.
const FileProperty = "java.security.auth.login.config"

const maxFileSize = 16 << 20

// ErrSyntax is wrapped by every parse error.
var ErrSyntax = errors.New("invalid JAAS syntax")

// Entry is one login module with its options:
//
//	org.apache.kafka.common.security.plain.PlainLoginModule required username="a" password="b";
type Entry struct {
	Module  string
	Options map[string]string
}

// String returns the module alone, because the options hold passwords. It hides
// a module that is not a class name, which may be a misplaced password.
func (e Entry) String() string {
	if ok, _ := regexp.MatchString(`^([a-z][a-z0-9_]*\.){2,}[A-Z]\w*$|^[\w.]*Module$`, e.Module); !ok {
		return "[hidden]"
	}
	return e.Module
}

// Is reports whether the module is this class, by its full or its simple name.
func (e Entry) Is(class string) bool {
	return e.Module == class || e.Module == class[strings.LastIndexByte(class, '.')+1:]
}

// Bool reports whether an option is true.
func (e Entry) Bool(option string) bool { return strings.EqualFold(e.Options[option], "true") }

// File holds the entries of a JAAS file by section, such as KafkaServer.
type File map[string][]Entry

// ParseEntry parses a value of sasl.jaas.config, which has exactly one entry.
func ParseEntry(text string) (Entry, error) {
	s := newScanner(text, ";=")
	e, err := s.entry(s.next())
	if err == nil && s.next().kind != endOfText {
		return Entry{}, s.fail("more than one login module")
	}
	return e, err
}

// Load reads the file that [FileProperty] names, or returns nil if it is unset.
// property looks up system properties.
func Load(property func(name string) string) (File, error) {
	path := strings.TrimPrefix(property(FileProperty), "=") // "==" means this file only
	if path == "" {
		return nil, nil
	}
	if u, err := url.Parse(path); err == nil && u.Scheme == "file" {
		path = u.Path + u.Opaque
	}
	data, err := textfile.Read(path, maxFileSize)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", FileProperty, err)
	}
	f, err := parseFile(string(data), property)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func parseFile(text string, property func(string) string) (File, error) {
	s, f := newScanner(text, ";={}"), File{}
	for name := s.next(); name.kind != endOfText; name = s.next() {
		if name.kind != word || !s.next().is("{") {
			return nil, s.fail("expected a section name and {")
		}
		if _, seen := f[name.text]; seen {
			return nil, s.fail("the section is defined twice")
		}
		f[name.text] = nil
		for t := s.next(); !t.is("}"); t = s.next() {
			e, err := s.entry(t)
			if err != nil {
				return nil, err
			}
			for key, value := range e.Options {
				var ok bool
				if e.Options[key], ok = expand(value, property); !ok {
					return nil, s.fail("an option refers to a system property ${...} that is not set")
				}
			}
			f[name.text] = append(f[name.text], e)
		}
		if !s.next().is(";") {
			return nil, s.fail("expected a semicolon after }")
		}
	}
	return f, nil
}

// entry parses the rest of an entry whose first token has been read.
func (s *scanner) entry(module token) (Entry, error) {
	if module.kind != word {
		return Entry{}, s.fail("expected a login module")
	}
	switch strings.ToUpper(s.next().text) {
	case "REQUIRED", "REQUISITE", "SUFFICIENT", "OPTIONAL":
	default:
		return Entry{}, s.fail("expected a control flag, such as required, after the login module")
	}
	e := Entry{Module: module.text, Options: map[string]string{}}
	for key := s.next(); !key.is(";"); key = s.next() {
		if key.kind != word {
			return Entry{}, s.fail("expected an option or the semicolon that ends the entry")
		}
		equals, value := s.next(), s.next()
		if !equals.is("=") || value.kind != word {
			return Entry{}, s.fail(`expected an option of the form name="value"`)
		}
		e.Options[key.text] = value.text
	}
	return e, nil
}

// expand replaces ${name} by a system property, as Java does in files only.
func expand(value string, property func(string) string) (string, bool) {
	var out strings.Builder
	for {
		before, rest, _ := strings.Cut(value, "${")
		name, after, closed := strings.Cut(rest, "}")
		if !closed {
			return out.String() + value, true
		}
		text := property(name)
		switch {
		case text != "":
		case name == "/":
			text = "/"
		case name == "user.home":
			text = os.Getenv("HOME")
		case strings.HasPrefix(name, "{"): // ${{...}} is literal
			text = "${" + name + "}"
		}
		if text == "" {
			return "", false
		}
		out.WriteString(before + text)
		value = after
	}
}

// ReplaceOptions returns the text of an entry with each option's value replaced by the result of
// replace. The rest of the text stays as it is written.
func ReplaceOptions(text string, replace func(option, value string) string) string {
	quote := strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", `\r`)
	s := newScanner(text, ";=")
	var out strings.Builder
	copied := 0
	for option, t := s.next(), s.next(); t.kind != endOfText; option, t = t, s.next() {
		if !t.is("=") {
			continue
		}

		start := len(text) - len(s.rest)
		t = s.next()
		if value := replace(option.text, t.text); t.kind == word && value != t.text {
			out.WriteString(text[copied:start] + `"` + quote.Replace(value) + `"`)
			copied = len(text) - len(s.rest)
		}
	}
	return out.String() + text[copied:]
}
