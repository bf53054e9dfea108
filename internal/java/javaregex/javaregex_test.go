package javaregex

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

func TestPatternsMatchAsInJava(t *testing.T) {
	for _, c := range []struct{ pattern, match, mismatch string }{
		{`a|b`, "b", "ab"},
		{`^(?!_).*`, "orders", "__consumer_offsets"},
		{`.*(?<!-dlq)`, "orders", "orders-dlq"},
		{`(?<x>\w+)-\k<x>`, "a-a", "a-b"},
		{`[ab]++b|c`, "c", "ab"},
		{`(ab){1,2}+c`, "ababc", "c"},
		{`(?!x)\Qa.b\E`, "a.b", "a-b"},
		{`\p{Alpha}+[\p{Digit}_]`, "ab1", "a-1"},
		{`\P{L}+`, "12", "a"},
		{`(?i)a+?`, "AA", "AA\n"},
	} {
		p, err := CompileWhole(c.pattern)
		if err != nil {
			t.Error(err)
			continue
		}
		for input, want := range map[string]bool{c.match: true, c.mismatch: false} {
			if got, err := p.Match(input); got != want || err != nil {
				t.Errorf("match of %s on %q = %t, %v; want %t", p, input, got, err, want)
			}
		}
	}
}

func TestGroupsAreNumberedFromTheLeft(t *testing.T) {
	for _, pattern := range []string{`(?<first>a)(b)`, `(?<first>a)(b)(?!b)`} {
		p, err := Compile(pattern)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := p.Groups("xabc"); err != nil || !slices.Equal(got, []string{"ab", "a", "b"}) {
			t.Errorf("groups of %s = %q, %v; want ab, a and b", p, got, err)
		}
	}
}

func TestInvalidPatternsAreRejected(t *testing.T) {
	for _, pattern := range []string{`a)(b`, `(`, `[`, `*`, `a\`, `[a-z&&[^b]]`, `\k<none>`} {
		if _, err := CompileWhole(pattern); err == nil || !strings.Contains(err.Error(), "invalid regular expression") {
			t.Errorf(`compiling %s: error = %v, want "invalid regular expression"`, pattern, err)
		}
	}
}

func TestBacktrackingTimesOut(t *testing.T) {
	p, err := CompileWhole(`(?!x)(a+)+b`)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Match(strings.Repeat("a", 100)); !errors.Is(err, ErrTimeout) {
		t.Errorf("match with exponential backtracking: error = %v, want ErrTimeout", err)
	}
}

func FuzzCompile(f *testing.F) {
	f.Add(`(?<x>[^]a\p{Alpha}]++)\k<x>\Q.`)
	f.Fuzz(func(t *testing.T, pattern string) {
		if p, err := Compile(pattern); err == nil && p.String() != pattern {
			t.Errorf("text of the compiled pattern = %q, want %q", p, pattern)
		}
	})
}
