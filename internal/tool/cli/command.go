package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
)

// Version is the release whose scripts these are; --version prints it first.
const Version = "3.9.1"

// Command is one subcommand.
type Command struct {
	Name    string // of the subcommand: "topics"
	Script  string // of Kafka's script, without .sh: "kafka-topics"
	Short   string // one line, for the list of commands
	Purpose string // the first line of Kafka's help
	Long    string // what is ours, in paragraphs
	Example []string
	Options []Option
	// Before is put before the message of a usage error, if Kafka does.
	Before string
	// Release is the Kafka release whose script this is, if not Version.
	Release string
	// Server: Run ends in Call.Main, which handles the signals.
	Server bool
	// OwnArgs: Run reads the command line itself.
	OwnArgs bool
	// Words are what may stand without an option after a command line, for
	// completion; nil: nothing.
	Words func(ctx context.Context, c *Command, before []string) []string
	Run   func(*Call) error
}

// Call is one run of a command.
type Call struct {
	Context  context.Context
	Args     *Args
	In       io.Reader
	Out, Err io.Writer
	// Script: the command was called by the name of Kafka's script.
	Script bool
	// Keyboard is In if a person types there, else nil.
	Keyboard *os.File
	// Screen tells whether Err is what a person looks at, Scrolls whether Out is.
	Screen, Scrolls bool
	JSON            bool
	// Main runs another command line of the program in this process.
	Main func(args []string) error

	Command *Command
	RawArgs []string
}

// ErrReported is the error of a command that failed and has said why.
var ErrReported = errors.New("tool: error already reported")

// UsageError is a command line that cannot be.
type UsageError struct {
	Message  string
	Examples bool // whether those of the command are shown
}

// Error returns the message.
func (e *UsageError) Error() string { return e.Message }

func Usage(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...), true}
}

func Terse(format string, args ...any) error {
	return &UsageError{fmt.Sprintf(format, args...), false}
}

// CommonOptions are the options that every command has and Kafka's have not.
var CommonOptions = []Option{
	{Name: "output", Arg: "text or json", Default: "text", Ours: true, Text: "Output format.", Values: []string{"text", "json"}},
	{Name: "help", Text: "Print usage information."},
	{Name: "version", Text: "Display Kafka version."},
}

// Execute runs a command line without the command's name. The error is nil,
// ErrReported for the exit status 1, or an *ExitError.
func (c *Command) Execute(call *Call, args []string) error {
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
		if call.Script { // Kafka's exit with 1 after --help
			c.PrintHelp(call.Err)
			return ErrReported
		}
		c.PrintHelp(call.Out)
		return nil
	}
	if err == nil && parsed.Has("version") {
		fmt.Fprintln(call.Out, Version)
		return nil
	}
	if err == nil {
		call.Args = parsed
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
	if errors.Is(err, context.Canceled) && call.Context.Err() != nil {
		return ErrReported // a signal, or nobody reads any more: there is nothing to tell
	}
	var bad *UsageError
	var exit *ExitError
	if call.JSON && err != nil && !errors.Is(err, ErrReported) && !errors.As(err, &exit) {
		if e := call.PrintJSON(map[string]string{"error": ErrorText(err)}); e != nil {
			return ErrReported // nobody reads
		}
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, &exit):
		return exit
	case errors.As(err, &bad):
		fmt.Fprintln(call.Err, c.Before+bad.Message)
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
