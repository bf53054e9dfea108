package schema

import (
	"encoding/json"
	"fmt"
	"io"
	"regexp"
	"strings"
	"time"
)

// The validating library cannot be interrupted. So its work on a record is estimated first, and it runs only
// if that is small. This file has the parts of the estimate that grow with the size of a value.

const (
	// maxMatching bounds the sum of a pattern's size times a string's length. RE2 takes up to 20 ns for each.
	maxMatching = 25_000_000
	// maxQuoting bounds the bytes that the library may compare, hash or copy into its errors.
	maxQuoting = 64 << 20
	// comparisonBytes is charged to that for comparing two small values.
	comparisonBytes = 32
	// encodeTimeout is the deadline for a record that a command or the web UI encodes. They serve one
	// user, and so may also quote encodeQuoting bytes.
	encodeTimeout = 2 * time.Second
	encodeQuoting = 8 * maxQuoting
	// encodeReading bounds what they read to accept a record from its text, which takes about a second.
	encodeReading = 2 * maxQuoting
)

var errMatching = limitError(fmt.Sprintf("matching its patterns takes more than %d steps", maxMatching))

// jsonCost is the estimate for one record.
type jsonCost struct {
	steps, quoting budget
	matching       int
	patternSizes   map[string]int // of those that the library runs
}

func newJSONCost(patternSizes map[string]int, quoting int, deadline time.Time) *jsonCost {
	c := &jsonCost{patternSizes: patternSizes, steps: *stepBudget("validating it")}
	c.quoting = budget{limit: quoting, exceeded: "validating it reads more than %d bytes", deadline: deadline}
	c.steps.deadline = deadline
	return c
}

// visit charges the application of one schema to a value. copies is how often an error of that may be copied.
func (c *jsonCost) visit(s *object, value any, copies int) error {
	if err := c.quoting.spend((1 + copies) * readSize(s, value)); err != nil {
		return err
	}

	switch value := value.(type) {
	case string:
		c.matching += c.patternSizes[s.text("pattern")] * len(value)
	case *object:
		for _, pattern := range s.child("patternProperties").names() {
			for _, name := range value.keys {
				c.matching += c.patternSizes[pattern] * len(name)
			}
			if err := c.steps.spend(len(value.keys) / 16); err != nil {
				return err
			}
		}
	}
	if c.matching > maxMatching {
		return errMatching
	}
	return nil
}

// readSize is how much of a value the keywords of one schema may read or quote, apart from the schemas within it.
func readSize(s *object, value any) int {
	if _, isNumber := value.(json.Number); isNumber || declaredTypes(s)&typeOfValue(value) == 0 {
		return quotedSize(value)
	}
	for _, keyword := range s.names() {
		// The library ignores the case of keywords, and declaredTypes does not.
		switch strings.ToLower(keyword) {
		case "enum", "const", "contains", "uniqueitems", "pattern", "minlength", "maxlength":
			return quotedSize(value)
		case "type":
			if keyword != "type" {
				return quotedSize(value)
			}
		}
	}

	size := quotedSize(nil)
	o, _ := value.(*object)
	for _, name := range o.names() {
		size += len(name)
	}
	return size
}

// quotedSize is the length of a value's text, plus what it costs to print each value within it.
func quotedSize(value any) int {
	size := 8
	switch value := value.(type) {
	case string:
		size += len(value)
	case json.Number:
		size += len(value)
	case []any:
		for _, element := range value {
			size += quotedSize(element)
		}
	case *object:
		for name, member := range value.values {
			size += len(name) + quotedSize(member)
		}
	}
	return size
}

// matcher is a pattern that this package runs in place of the library.
type matcher interface {
	MatchString(text string) (bool, error)
}

// timedPattern is an RE2 pattern whose matches end at a deadline.
type timedPattern struct {
	re       *regexp.Regexp
	deadline time.Time
}

// MatchString implements matcher.
func (p timedPattern) MatchString(text string) (bool, error) {
	in := &timedReader{text: strings.NewReader(text), deadline: p.deadline}
	matches := p.re.MatchReader(in)
	if in.late {
		return false, ErrDeadline
	}
	return matches, nil
}

// timedReader ends its text at a deadline.
type timedReader struct {
	text     *strings.Reader
	deadline time.Time
	runes    int
	late     bool
}

// ReadRune implements io.RuneReader.
func (r *timedReader) ReadRune() (rune, int, error) {
	const runesPerClock = 16 // a large pattern takes milliseconds for each

	if r.runes++; r.runes%runesPerClock == 0 && time.Now().After(r.deadline) {
		r.late = true
	}
	if r.late {
		return 0, 0, io.EOF
	}
	return r.text.ReadRune()
}

// timed returns a validator that leaves no pattern to the library. It needs no estimate for them, but must
// compile the schema for each record.
func (v *jsonValidator) timed(deadline time.Time) (*jsonValidator, error) {
	timed := &jsonValidator{own: map[string]matcher{}}
	for pattern, m := range v.own {
		timed.own[pattern] = m
	}

	for pattern := range v.patternSizes {
		re, err := regexp.Compile(pattern)
		if err != nil {
			return nil, unusable(err)
		}
		timed.own[pattern] = timedPattern{re, deadline}
	}
	return timed, nil
}
