package cli

import (
	"cmp"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"
)

// execute runs a command line of a small command, and returns its output streams.
func execute(t *testing.T, call *Call, line string, run func(*Call) error) (stdout, stderr string, err error) {
	command := &Command{
		Name: "test", Script: "kafka-test", IgnoresArguments: true, Run: run,
		Options: []Option{
			DryRun, Yes,
			{Name: "wait", Arg: "seconds", Unit: time.Second},
			{Name: "time", Arg: "timestamp", Timestamp: true},
		},
	}
	var out, errOut strings.Builder
	call.Context = t.Context()
	call.Out = &out
	call.Err = &errOut
	err = command.Execute(call, strings.Fields(line))
	return out.String(), errOut.String(), err
}

func TestOnlyTerminalsGetEscapedNames(t *testing.T) {
	const name = "é\x1b[2J\r\u009b\u202e\n"
	run := func(c *Call) error {
		c.Printf("%s%s", name, c.Escape("\n"))
		return nil
	}
	if got, _, _ := execute(t, &Call{Scrolls: true}, "", run); got != `é\x1b[2J\x0d\u009b\u202e`+"\n"+`\x0a` {
		t.Errorf("a terminal gets %q", got)
	}
	if got, _, _ := execute(t, &Call{}, "", run); got != name+"\n" {
		t.Errorf("a pipe gets %q", got)
	}
	if got, _, _ := execute(t, &Call{Script: true, Scrolls: true}, "", run); got != name+"\n" {
		t.Errorf("Kafka's script prints %q", got)
	}
	document, _, _ := execute(t, &Call{Scrolls: true}, "", func(c *Call) error { return c.PrintJSON(name) })
	var decoded string
	if err := json.Unmarshal([]byte(document), &decoded); err != nil || decoded != name {
		t.Errorf("JSON on a terminal is %q: %v", document, err)
	}
	if piped, _, _ := execute(t, &Call{}, "", func(c *Call) error { return c.PrintJSON(name) }); piped != document {
		t.Errorf("JSON in a pipe = %q, want %q", piped, document)
	}
}

func TestAFailureAddsNoSecondDocument(t *testing.T) {
	run := func(c *Call) error { return cmp.Or(c.PrintJSON(1), c.Fail(errors.New("cause"))) }
	if stdout, stderr, err := execute(t, &Call{}, "--output json", run); stdout != "1\n" || stderr != "cause\n" || !errors.Is(err, ErrReported) {
		t.Errorf("stdout = %q, stderr = %q, error = %v; want one document, the cause and ErrReported", stdout, stderr, err)
	}
}

func TestKafkasScriptsHaveNoneOfTheConventions(t *testing.T) {
	run := func(c *Call) error {
		c.Printf("%s", c.Args.Text("wait"))
		return cmp.Or(c.Caution("odd"), c.Fail(errors.New("cause")))
	}
	if stdout, stderr, err := execute(t, &Call{Script: true}, "stray --wait 2m", run); stdout != "2m" || stderr != "" || err != nil {
		t.Errorf(`stdout = %q, stderr = %q, error = %v; want only "2m" on stdout`, stdout, stderr, err)
	}
	if _, stderr, err := execute(t, &Call{Script: true}, "--dry-run", run); err == nil || !strings.Contains(stderr, "no option") {
		t.Errorf("--dry-run: %q, %v", stderr, err)
	}
}

func TestNumbersKeepTheirUnits(t *testing.T) {
	for line, want := range map[string]string{
		"--wait 90":                       "90",
		"--wait -1":                       "-1",
		"--wait 2m":                       "120",
		"--wait 1500ms":                   "", // rejected
		"--time 0":                        "0",
		"--time earliest":                 "earliest",
		"--time 1970-01-01T00:00:01":      "1000",
		"--time 1969-12-31T23:59:59.999Z": "0",
	} {
		got, _, _ := execute(t, &Call{}, line, func(c *Call) error {
			c.Printf("%s%s", c.Args.Text("wait"), c.Args.Text("time"))
			return nil
		})
		if got != want {
			t.Errorf("value parsed from %s = %q, want %q", line, got, want)
		}
	}
}

func TestAStrayArgumentGetsAWarningWithoutItsValue(t *testing.T) {
	_, stderr, err := execute(t, &Call{}, "password=s3cret", func(*Call) error { return nil })
	if err != nil || stderr != "Warning: the argument \"password=...\" is ignored.\n" {
		t.Errorf(`stderr = %q, error = %v; want only a warning that "password=..." is ignored`, stderr, err)
	}
}
