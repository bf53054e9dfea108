package schema

import (
	"regexp/syntax"
	"runtime"
	"time"
	"unicode/utf8"

	"github.com/dlclark/regexp2"
	"golang.org/x/sys/unix"
)

// matches reports whether a pattern is found in a text. The result is void if it has spent the steps.
func (r *jsonRun) matches(p *jsonPattern, text []byte) bool {
	if p.program == nil {
		return r.matchesBacktracking(p.backtracking, string(text))
	}

	// The program is run here, since package regexp can neither count its work nor stop.
	t := &r.threads
	t.reset(len(p.program.Inst))
	for at, before := 0, endOfText; r.left >= 0; {
		c, size := utf8.DecodeRune(text[at:])
		if size == 0 {
			c = endOfText
		}
		if at == 0 || !p.anchored {
			t.current = append(t.current, uint32(p.program.Start))
		}

		matched, steps := t.advance(p.program.Inst, before, c)
		r.left -= steps
		if matched || c == endOfText || p.anchored && len(t.current) == 0 {
			return matched
		}
		at, before = at+size, c
	}
	return false
}

// endOfText stands for the character before the first and after the last, as in package syntax.
const endOfText rune = -1

// patternThreads has the instructions at which a match may be, as in Thompson's simulation of an automaton.
type patternThreads struct {
	current, spare []uint32
	// visited has, for each instruction, the last round that has run it. Rounds count on across matches,
	// so that it never needs to be cleared.
	visited []uint64
	round   uint64
}

func (t *patternThreads) reset(instructions int) {
	t.current = t.current[:0]
	if len(t.visited) < instructions {
		t.visited = make([]uint64, instructions)
	}
}

// advance runs the current threads up to the character c, and keeps those that accept it.
func (t *patternThreads) advance(program []syntax.Inst, before, c rune) (matched bool, steps int) {
	t.round++
	pending, survivors := t.current, t.spare[:0]
	for ; len(pending) > 0 && !matched; steps++ {
		at := pending[len(pending)-1]
		pending = pending[:len(pending)-1]
		if t.visited[at] == t.round {
			continue
		}
		t.visited[at] = t.round

		switch instruction := &program[at]; instruction.Op {
		case syntax.InstMatch:
			matched = true
		case syntax.InstFail:
		case syntax.InstAlt, syntax.InstAltMatch:
			pending = append(pending, instruction.Out, instruction.Arg)
		case syntax.InstNop, syntax.InstCapture:
			pending = append(pending, instruction.Out)
		case syntax.InstEmptyWidth:
			if instruction.MatchEmptyWidth(before, c) {
				pending = append(pending, instruction.Out)
			}
		default:
			if c != endOfText && instruction.MatchRune(c) {
				survivors = append(survivors, instruction.Out)
			}
		}
	}

	t.current, t.spare = survivors, pending
	return matched, steps
}

const (
	// timePerStep converts the CPU time of a backtracking pattern, whose steps cannot be counted.
	timePerStep = 10 * time.Nanosecond
	// firstMatchTimeout is enough to spend all steps of a record on an idle machine.
	firstMatchTimeout = maxCheckSteps*timePerStep + 100*time.Millisecond
)

func compileBacktracking(pattern string, timeout time.Duration) (*regexp2.Regexp, error) {
	re, err := regexp2.Compile(pattern, regexp2.ECMAScript|regexp2.Unicode)
	if err != nil {
		return nil, err
	}
	re.MatchTimeout = timeout
	return re, nil
}

// matchesBacktracking charges the CPU time of its thread (invariant 9).
func (r *jsonRun) matchesBacktracking(re *regexp2.Regexp, text string) bool {
	if r.effort == Brief {
		r.left = -1
		return false
	}

	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	for {
		began := threadTime()
		matches, timedOut := re.MatchString(text)
		steps := 1 + int((threadTime()-began)/timePerStep)
		if timedOut == nil || steps > r.left {
			r.left -= steps
			return matches
		}

		// The library's timeout is in wall time, which load or a pause has used up. Such an attempt is not charged.
		re, _ = compileBacktracking(re.String(), 2*re.MatchTimeout) // it has compiled before
	}
}

func threadTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // Linux and macOS have it
	return time.Duration(t.Nano())
}
