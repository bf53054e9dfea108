package properties

import (
	"fmt"
	"io"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"

	"barnabas/internal/java/textfile"
)

// MaxFileSize is the size limit of a properties file.
const MaxFileSize = 16 << 20

// Read parses a stream in any encoding that [textfile.Decode] knows, or in ISO
// 8859-1 if it is not valid UTF-8. The last value of a repeated key wins.
func Read(r io.Reader) (map[string]string, error) {
	data, err := textfile.ReadAll(r, MaxFileSize)
	if err != nil {
		return nil, err
	}
	return parseMap(data)
}

// Trim is Java's String.trim, which a broker applies to each value. It keeps the no-break space
// in which a letter such as à ends when its UTF-8 is read as ISO 8859-1.
func Trim(value string) string {
	return strings.TrimFunc(value, func(r rune) bool { return r <= ' ' })
}

// ReadFile is [Read] for a file. Every error names the path.
func ReadFile(path string) (map[string]string, error) {
	data, err := textfile.Read(path, MaxFileSize)
	if err != nil {
		return nil, err
	}
	props, err := parseMap(data)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return props, nil
}

// ReadAsBroker is [Read] for a broker's properties, which are ISO 8859-1 even if they are valid UTF-8.
func ReadAsBroker(r io.Reader) (map[string]string, error) {
	data, err := textfile.ReadAll(r, MaxFileSize)
	if err != nil {
		return nil, err
	}
	text, _ := Repair(string(data))
	return toMap(Latin1(text))
}

// Load reads a configuration file as a Kafka client does: references to config
// providers are resolved and values are trimmed.
func Load(path string) (map[string]string, error) {
	props, err := ReadFile(path)
	if err != nil {
		return nil, err
	}
	if props, err = Resolve(props); err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	for key, value := range props {
		props[key] = strings.TrimSpace(value)
	}
	return props, nil
}

func parseMap(data []byte) (map[string]string, error) {
	text := string(data)
	if !utf8.ValidString(text) {
		text = Latin1(text)
	}
	text, _ = Repair(text)
	return toMap(text)
}

func toMap(text string) (map[string]string, error) {
	entries, malformed := Parse(text)
	if len(malformed) > 0 {
		return nil, fmt.Errorf("line %d: %w", malformed[0].Line, ErrEscape)
	}
	props := make(map[string]string, len(entries))
	for _, e := range entries {
		props[e.Key] = e.Value
	}
	return props, nil
}

// Repair removes invisible characters that make Java read a line differently
// from how it looks: no-break and zero-width spaces at either end of a line or
// around its first "=", and whitespace after a continuation backslash. It
// returns the numbers of the lines that it changed.
func Repair(text string) (repaired string, changed []int) {
	lines := splitLines(text)
	for i, line := range lines {
		if isBlankOrComment(line) {
			continue
		}
		if key, value, ok := strings.Cut(line, "="); ok {
			line = trimInvisible(key) + "=" + trimInvisible(value)
		} else {
			line = trimInvisible(line)
		}
		if short := strings.TrimRight(line, blanks); short != line && continues(short) && i+1 < len(lines) && looksContinued(short, lines[i+1]) {
			line = short
		}
		if line != lines[i] {
			lines[i], changed = line, append(changed, i+1)
		}
	}
	return strings.Join(lines, "\n"), changed
}

func isInvisible(r rune) bool { return r >= utf8.RuneSelf && unicode.In(r, unicode.Zs, unicode.Cf) }

// trimInvisible trims s only if its margins hold more than ASCII whitespace.
func trimInvisible(s string) string {
	trimmed := strings.TrimFunc(s, func(r rune) bool { return isInvisible(r) || strings.ContainsRune(blanks, r) })
	if trimmed == strings.Trim(s, blanks) {
		return s
	}
	return trimmed
}

// assignment matches the start of a property, but not a JAAS option, whose
// value is quoted or whose name has capitals or underscores.
var assignment = regexp.MustCompile(`^\s*([a-z]+|[\w-]+(\.[\w-]+)+)\s*=\s*([^"'\s]|$)`)

// looksContinued distinguishes a continuation from an escaped trailing space.
func looksContinued(line, next string) bool {
	if isBlankOrComment(next) {
		return false
	}
	afterSeparator := len(line) > 1 && strings.IndexByte(",;="+blanks, line[len(line)-2]) >= 0
	indent := func(s string) int { return len(s) - len(strings.TrimLeft(s, blanks)) }
	if assignment.MatchString(next) {
		return afterSeparator && indent(next) > 0
	}
	return afterSeparator || indent(next) > indent(line)
}
