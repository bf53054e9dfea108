package cli

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
)

func sample() *Command {
	return &Command{Name: "sample", Short: "p", Actions: []Action{{Examples: []string{"barnabas sample --flag", "barnabas sample --a 1"}}}, Options: []Option{
		{Name: "a", Arg: "String"}, {Name: "flag"}, {Name: "state", Arg: "String", Optional: true}, {Name: "n", Arg: "Integer", Default: "7"},
	}}
}

func TestOptionsAreReadAsJoptSimpleReadsThem(t *testing.T) {
	a, err := sample().Parse([]string{"--a", "--flag", "--flag", "--a=2", "--state", "--n=3", "rest"})
	if err != nil {
		t.Fatal(err)
	}
	if got := a.All("a"); !slices.Equal(got, []string{"--flag", "2"}) {
		t.Errorf("a value that begins with -- is a value: %q", got)
	}
	if !a.Has("flag") || !a.Has("state") || a.Text("state") != "" || !slices.Equal(a.Rest, []string{"rest"}) {
		t.Errorf(`parsed arguments = %+v, want --flag, an empty --state and the argument "rest"`, a)
	}
	if n, ok, err := a.Integer("n", 32); n != 3 || !ok || err != nil {
		t.Errorf("value of --n = %d, %t, %v; want 3", n, ok, err)
	}
	if _, err := a.One("a"); err == nil || err.Error() != "--a takes one value, but was given 2 times." {
		t.Errorf("single value of a repeated option: error = %v, want one that says --a was given 2 times", err)
	}
	for line, want := range map[string]string{
		"--unheard": "There is no option --unheard.", "--a": "--a needs a value.", "--fla": "There is no option --fla. Did you mean --flag?",
	} {
		if _, err := sample().Parse([]string{line}); err == nil || err.Error() != want {
			t.Errorf("arguments %q: error = %v, want %q", line, err, want)
		}
	}
	b, err := sample().Parse([]string{"--n", "x"})
	if err != nil {
		t.Fatal(err)
	}
	if _, _, err := b.Integer("n", 32); err == nil || err.Error() != `--n takes a whole number, not "x".` {
		t.Errorf("--n x: error = %v, want one that asks for a whole number", err)
	}
}

func TestUsageErrorsEndWithWhatToDoNext(t *testing.T) {
	var out, errOut bytes.Buffer
	c := sample()
	c.Run = func(*Call) error { return Usage("--a is wrong") }
	err := c.Execute(&Call{Context: context.Background(), Out: &out, Err: &errOut, In: strings.NewReader("")}, nil)
	if want := "--a is wrong. For example: barnabas sample --a 1\n"; !errors.Is(err, ErrReported) || errOut.String() != want || out.Len() > 0 {
		t.Errorf("error = %v, stderr = %q, stdout = %q; want ErrReported and only %q on stderr", err, errOut.String(), out.String(), want)
	}
}

func TestHelpIsOutputSaveForScripts(t *testing.T) {
	for _, flag := range []string{"--help", "-h"} {
		var out, errOut bytes.Buffer
		call := &Call{Context: context.Background(), Out: &out, Err: &errOut}
		if err := sample().Execute(call, []string{flag}); err != nil || !strings.HasPrefix(out.String(), "p.\n") || errOut.Len() > 0 {
			t.Errorf("%s: error = %v, stdout = %q, stderr = %q; want only the help on stdout", flag, err, out.String(), errOut.String())
		}
		out.Reset()
		call.Script = true
		if err := sample().Execute(call, []string{flag}); !errors.Is(err, ErrReported) || out.Len() > 0 || !strings.HasPrefix(errOut.String(), "p.\n") {
			t.Errorf("%s of a script: error = %v, stdout = %q, stderr = %q; want ErrReported and the help on stderr", flag, err, out.String(), errOut.String())
		}
	}
}

func TestNumbersLookAsInJava(t *testing.T) {
	for f, want := range map[float64]string{1024: "1024.0", 0.5: "0.5", 2.048e7: "2.048E7", 1e7: "1.0E7", 0.0001: "1.0E-4", 0: "0.0", 9999999: "9999999.0"} {
		if got := JavaDouble(f); got != want {
			t.Errorf("JavaDouble(%v) = %s, want %s", f, got, want)
		}
	}
}
