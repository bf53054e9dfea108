package jmx

import (
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

// The subjects of a broker's partitions differ in their topics and numbers, and a pattern can rarely
// tell them apart. It sees only where its literals occur, and to which of its character classes each
// character belongs. That is a subject's shape. Subjects of one shape match alike, with their groups at
// the same positions, so the pattern has to run on only one of them.

// maxShapes bounds the matches that a scrape remembers for one rule.
const maxShapes = 4096

// shaper computes the shapes of subjects for one pattern. It is immutable.
type shaper struct {
	pattern  *regexp.Regexp
	literals []string
	// kinds has the same value for characters that are in the same classes. No value is ASCII, so
	// that a shape can have both kinds and characters.
	kinds [utf8.RuneSelf]byte
}

// newShaper returns nil for a nil pattern.
func newShaper(pattern *regexp.Regexp) *shaper {
	if pattern == nil {
		return nil
	}
	tree, err := syntax.Parse(pattern.String(), syntax.Perl)
	if err != nil {
		return nil
	}

	s := &shaper{pattern: pattern}
	s.separate(func(c rune) bool { return c == '\n' }) // for the dot, and the anchors of lines
	s.learn(tree)
	return s
}

// learn notes everything by which a part of the pattern can tell characters apart.
func (s *shaper) learn(re *syntax.Regexp) {
	switch {
	case re.Op == syntax.OpLiteral && re.Flags&syntax.FoldCase != 0:
		for _, letter := range re.Rune {
			s.separate(func(c rune) bool { return strings.EqualFold(string(c), string(letter)) })
		}
	case re.Op == syntax.OpLiteral:
		if literal := string(re.Rune); !slices.Contains(s.literals, literal) {
			s.literals = append(s.literals, literal)
		}
	case re.Op == syntax.OpCharClass:
		s.separate(func(c rune) bool { return inRanges(c, re.Rune) })
	case re.Op == syntax.OpWordBoundary || re.Op == syntax.OpNoWordBoundary:
		s.separate(syntax.IsWordChar)
	}

	for _, sub := range re.Sub {
		s.learn(sub)
	}
}

// inRanges takes a class as pairs of a first and a last character.
func inRanges(c rune, ranges []rune) bool {
	for pair := range slices.Chunk(ranges, 2) {
		if pair[0] <= c && c <= pair[1] {
			return true
		}
	}
	return false
}

// separate splits each kind into the characters that are in a class and those that are not.
func (s *shaper) separate(inClass func(rune) bool) {
	type part struct {
		kind    byte
		inClass bool
	}
	numbers := map[part]byte{}
	for c, kind := range s.kinds {
		p := part{kind, inClass(rune(c))}
		if numbers[p] == 0 {
			numbers[p] = utf8.RuneSelf + byte(len(numbers))
		}
		s.kinds[c] = numbers[p]
	}
}

// appendShape replaces each character with its kind, except where a literal occurs. ok is false for a
// subject that is not ASCII.
func (s *shaper) appendShape(b []byte, subject string) (_ []byte, ok bool) {
	start := len(b)
	for i := range len(subject) {
		if subject[i] > unicode.MaxASCII {
			return b, false
		}
		b = append(b, s.kinds[subject[i]])
	}

	// Occurrences may overlap, so each search resumes one character later.
	for _, literal := range s.literals {
		for at := 0; ; at++ {
			skipped := strings.Index(subject[at:], literal)
			if skipped < 0 {
				break
			}
			at += skipped
			copy(b[start+at:], literal)
		}
	}
	return b, true
}

// shapeMatches holds the positions of the groups by pattern and shape, and nil for a mismatch.
type shapeMatches map[*shaper]map[string][]int

// groups is the pattern's FindStringSubmatch.
func (m shapeMatches) groups(s *shaper, subject string) []string {
	shape, ok := s.appendShape(make([]byte, 0, 256), subject)
	if !ok {
		return s.pattern.FindStringSubmatch(subject)
	}

	positions, known := m[s][string(shape)]
	if !known {
		positions = s.pattern.FindStringSubmatchIndex(subject)
		if m[s] == nil || len(m[s]) == maxShapes {
			m[s] = map[string][]int{}
		}
		m[s][string(shape)] = positions
	}
	if positions == nil {
		return nil
	}

	groups := make([]string, len(positions)/2)
	for i := range groups {
		if from, to := positions[2*i], positions[2*i+1]; from >= 0 {
			groups[i] = subject[from:to]
		}
	}
	return groups
}
