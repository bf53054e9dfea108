package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/config"
)

// Version is the Kafka release whose scripts these commands match; --version prints it
// first.
const Version = "3.9.1"

// Command is one subcommand.
type Command struct {
	Name    string // of the subcommand: "topics"
	Script  string // of Kafka's script, without .sh: "kafka-topics"
	Short   string // one line, for the list of commands
	Purpose string // the first line of Kafka's help
	Long    string // our additions to the help, in paragraphs
	Example []string
	Options []Option
	// Before is the prefix of error messages, if Kafka's script has one.
	Before string
	// Release is the Kafka release whose script this is, if not Version.
	Release string
	// Server is set if Run calls Call.Main, which handles the signals.
	Server bool
	// OwnArgs is set if Run parses the command line itself.
	OwnArgs bool
	// Words, if set, returns the completions of a positional argument.
	Words func(ctx context.Context, c *Command, before []string) []string
	// Actions are the options that may also be written as a word, as in "topics list".
	Actions []string
	// Operand, if set, is the option whose value may be a positional argument, as in "topics create orders".
	Operand string
	// OperandFor, if set, chooses the operand by the other options. It returns "" if there is none.
	OperandFor func(*Args) string
	// DefaultAction, if set, applies to a name without an action, as in "configs orders".
	DefaultAction string
	// IgnoresArguments is set if Run does not look at positional arguments, which then get a warning.
	IgnoresArguments bool
	// OnlyReads, if set, reports whether a command line changes nothing. See [Call.RejectMistypedOptions].
	OnlyReads func(*Args) bool
	// OmitsServer, if set, reports whether a command line may omit the server.
	OmitsServer func(*Args) bool
	Run         func(*Call) error

	isScript    bool   // see AsScript
	configAlias string // the script's own name for --command-config, if it has another
}

// Call is one run of a command.
type Call struct {
	Context  context.Context
	Args     *Args
	In       io.Reader
	Out, Err io.Writer
	// Script is set if the command was invoked under the name of Kafka's script.
	Script bool
	// Keyboard is In if that is a terminal, else nil.
	Keyboard *os.File
	// Piped is whether another process writes In.
	Piped bool
	// Screen is whether Err is a terminal, Scrolls whether Out is.
	Screen, Scrolls bool
	// Merged is whether Out and Err are the same terminal, pipe or file.
	Merged bool
	JSON   bool
	// Release is the version of Barnabas.
	Release string
	// Main runs another command line of the program in this process.
	Main func(args []string) error
	// CheckUI, if set, reports why a broker's web UI would not start. That package imports this one.
	CheckUI func(*config.Broker) error

	Command *Command
	RawArgs []string
	// Profile is the profile whose credentials the command uses, or nil.
	Profile *Profile

	serverOmitted bool
	steps         []string // of a dry run
	printedJSON   bool
	reach         reach
}

// ErrReported is returned by a command that has already printed its error.
var ErrReported = errors.New("tool: error already reported")

// UsageError reports an invalid command line.
type UsageError struct {
	Message  string
	Examples bool // whether to print the command's examples
}

// Error returns the message.
func (e *UsageError) Error() string { return e.Message }

func Usage(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...), true}
}

func Terse(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...), false}
}

// CommonOptions are the options that every command accepts.
var CommonOptions = []Option{
	{Name: "output", Arg: "text or json", Default: "text", Ours: true, Text: "Output format.", Values: []string{"text", "json"}},
	{Name: "help", Text: "Print usage information."},
	{Name: "version", Text: "Display Kafka version."},
}

// AsScript returns the command with only the options that it has under the name of Kafka's script.
func (c *Command) AsScript() *Command {
	script := *c
	script.Options = slices.DeleteFunc(slices.Clone(c.Options), func(o Option) bool { return o.outsideScript })
	script.isScript = true
	for i := range script.Options {
		script.Options[i].Unit = 0
		script.Options[i].Timestamp = false
	}
	return &script
}

// Execute runs a command line without the command's name. The error is nil,
// ErrReported for the exit status 1, or an *ExitError.
func (c *Command) Execute(call *Call, args []string) error {
	if call.Script {
		c = c.AsScript()
	} else {
		call.guardTerminals()
	}
	call.Command, call.RawArgs = c, args
	parsed, err := c.Parse(args)
	if c.OwnArgs {
		parsed, err = c.Parse(nil)
		if len(args) > 0 {
			switch args[0] {
			case "--help", "-h":
				parsed.values["help"] = nil
			case "--version":
				parsed.values["version"] = nil
			}
		}
	}
	if err == nil && parsed.Has("help") {
		if call.Script { // Kafka's scripts exit with 1 after --help
			c.PrintHelp(call.Err)
			return ErrReported
		}
		c.PrintHelp(call.Out)
		return nil
	}
	if err == nil && parsed.Has("version") {
		fmt.Fprintln(call.Out, Version)
		call.Notef("barnabas version %s", call.Release)
		return nil
	}
	if err == nil {
		call.Args = parsed
		err = call.applyWords()
	}
	if err == nil {
		err = parsed.convertTimes(time.Now())
	}
	if err == nil && !c.OwnArgs {
		err = call.supplyConnection()
	}
	if err == nil {
		switch out, e := parsed.One("output"); {
		case e != nil:
			err = e
		case out == "json":
			call.JSON = true
		case out != "text":
			err = Usage("--output %q: expected text or json", out)
		}
	}
	if err == nil {
		err = c.Run(call)
	}
	if (errors.Is(err, context.Canceled) || errors.Is(err, syscall.EPIPE)) && call.Context.Err() != nil {
		return ErrReported // interrupted by a signal or a closed pipe
	}
	var bad *UsageError
	var exit *ExitError
	if call.JSON && err != nil && !errors.Is(err, ErrReported) && !errors.As(err, &exit) {
		if e := call.PrintJSON(map[string]string{"error": ErrorText(err)}); e != nil {
			return ErrReported // the pipe is closed
		}
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, &exit):
		return exit
	case errors.As(err, &bad):
		fmt.Fprintln(call.Err, c.Before+bad.Message)
		if strings.Contains(bad.Message, "bootstrap-server") && call.lacksCluster() {
			call.Notef("This action has no default cluster: name one with --profile or --bootstrap-server.")
		}
		if bad.Examples && len(c.Example) > 0 {
			fmt.Fprintf(call.Err, "For example:\n  %s\n", strings.Join(c.Example, "\n  "))
		}
		fmt.Fprintf(call.Err, "barnabas %s --help lists the options.\n", c.Name)
	case errors.Is(err, ErrReported):
	default:
		fmt.Fprintln(call.Err, c.Before+ErrorText(err))
		call.Hint(err)
	}
	return ErrReported
}
