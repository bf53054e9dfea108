package schema

import (
	"regexp"
	"regexp/syntax"
	"slices"
)

// This file has what jsonComparison knows about the keys of patternProperties. A pattern that
// Go cannot compile matches no name.

func (c *jsonComparison) compiled(pattern string) *regexp.Regexp {
	re, ok := c.patterns[pattern]
	if !ok && weighPattern(pattern, c.steps) == nil {
		re, _ = regexp.Compile(pattern)
	}
	c.patterns[pattern] = re
	return re
}

func (c *jsonComparison) matches(pattern, name string) bool {
	re := c.compiled(pattern)
	return c.spend(1+len(name)*len(pattern)/256) && re != nil && re.MatchString(name)
}

// overlap reports whether some name may match two patterns. It runs their automata side by side.
func (c *jsonComparison) overlap(first, second string) bool {
	programs := [2]*syntax.Prog{c.program(first), c.program(second)}
	if programs[0] == nil || programs[1] == nil {
		return false
	}

	seen := map[overlapState]bool{}
	pending := []overlapState{{at: [2]uint32{uint32(programs[0].Start), uint32(programs[1].Start)}}}
	for i := 0; i < len(pending) && c.spend(1); i++ {
		s := pending[i]
		a, b := &programs[0].Inst[s.at[0]], &programs[1].Inst[s.at[1]]
		if a.Op == syntax.InstMatch && b.Op == syntax.InstMatch {
			return true
		}
		if !seen[s] {
			seen[s] = true
			pending = append(pending, s.successors(a, b)...)
		}
	}
	return false
}

// program returns the automaton of the whole names in which a pattern is found, or nil.
func (c *jsonComparison) program(pattern string) *syntax.Prog {
	if weighPattern(pattern, c.steps) != nil {
		return nil
	}
	parsed, err := syntax.Parse(`(?s:.*)(?:`+pattern+`)(?s:.*)`, syntax.Perl)
	if err != nil {
		return nil
	}
	program, _ := syntax.Compile(parsed.Simplify()) // nil after an error
	return program
}

// overlapState is where two automata are after the same characters.
type overlapState struct {
	at           [2]uint32
	begun, ended bool // whether a character was read, and whether no further one may be
}

func (s overlapState) successors(a, b *syntax.Inst) []overlapState {
	for side, inst := range []*syntax.Inst{a, b} {
		next := s
		next.at[side] = inst.Out
		switch inst.Op {
		case syntax.InstAlt, syntax.InstAltMatch:
			s.at[side] = inst.Arg
			return []overlapState{next, s}
		case syntax.InstCapture, syntax.InstNop:
			return []overlapState{next}
		case syntax.InstEmptyWidth:
			anchor := syntax.EmptyOp(inst.Arg)
			if anchor == syntax.EmptyBeginText && s.begun {
				return nil
			}
			next.ended = s.ended || anchor == syntax.EmptyEndText
			return []overlapState{next}
		}
	}

	// If two sets of ranges intersect, one of them has an end of a range of the other.
	shareCharacter := slices.ContainsFunc(a.Rune, b.MatchRune) || slices.ContainsFunc(b.Rune, a.MatchRune)
	if s.ended || !shareCharacter {
		return nil
	}
	return []overlapState{{at: [2]uint32{a.Out, b.Out}, begun: true}}
}
