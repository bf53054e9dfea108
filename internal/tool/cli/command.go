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

	"barnabas/internal/clientconn"
	"barnabas/internal/config"
	"barnabas/internal/tool/howto"
)

// Version is the Kafka release whose scripts these commands match; --version prints it
// first.
const Version = "3.9.1"

// Command is one subcommand.
type Command struct {
	Name    string // of the subcommand: "topics"
	Script  string // of Kafka's script, without .sh: "kafka-topics"
	Short   string // one line without a period, for the list of commands
	Long    string // paragraphs for the reference and for "help --all"
	Actions []Action
	Options []Option
	// OtherFormat is a value of --output that this command takes beside text and json, or "".
	OtherFormat string
	// Passages are the parts of Long that another page of the reference has.
	Passages []Passage
	// Instead has advice, as a sentence, for words and options that people type and the command lacks.
	Instead map[string]string
	// Release is the Kafka release whose script this is, if not Version.
	Release string
	// Server is set if Run calls Call.Main, which handles the signals.
	Server bool
	// Local is set if the command runs or prepares a node or this program, and is no client. Of the
	// common options it has only --help. Execute returns its errors unprinted and whole, because they
	// may list several findings and belong in the node's log.
	Local bool
	// OwnArgs is set if Run parses the command line itself.
	OwnArgs bool
	// Words, if set, returns the completions of a positional argument that is neither an action nor its operand.
	Words func(ctx context.Context, c *Command, before []string) []string
	// IgnoresArguments is set if Run does not look at positional arguments, which then get a warning.
	IgnoresArguments bool
	Run              func(*Call) error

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
	// Piped is whether another process writes In, Feeds whether one reads Out.
	Piped, Feeds bool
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

	serverOmitted  bool
	profileOmitted bool
	steps          []string // of a dry run
	cautions       []string // the warnings that the next question is about
	printedJSON    bool
	reach          reach
	watch          *clientconn.Watch // nil under the name of Kafka's script, whose timeouts stay
}

// ErrReported is returned by a command that has already printed its error.
var ErrReported = errors.New("tool: error already reported")

// CommonOptions are the options that every command accepts.
var CommonOptions = []Option{
	{Name: "output", Aliases: []string{"o"}, Arg: "format", Default: "text", Ours: true, Text: "Print text or json.", Values: []string{"text", "json"}},
	{Name: "help", Text: "Show the help."},
	{Name: "version", Text: "Print the version of Kafka whose scripts the commands match."},
}

// commonOptions returns CommonOptions as this command takes them.
func (c *Command) commonOptions() []Option {
	if c.Local {
		return []Option{{Name: "help", Short: "h", Text: "Show the help."}}
	}
	options := slices.Clone(CommonOptions)
	if output := &options[0]; c.OtherFormat != "" {
		output.Text = "Print text, json or " + c.OtherFormat + "."
		output.Values = append(slices.Clone(output.Values), c.OtherFormat)
	}
	if c.isScript || c.OwnArgs {
		for i := range options {
			options[i].Aliases = nil
		}
	}
	return options
}

// AsScript returns the command with only the options that it has under the name of Kafka's script.
func (c *Command) AsScript() *Command {
	script := *c
	script.isScript = true
	script.Options = slices.DeleteFunc(slices.Clone(c.Options), func(o Option) bool { return o.outsideScript })
	for i := range script.Options {
		script.Options[i].Aliases = nil
		script.Options[i].Unit = 0
		script.Options[i].Timestamp = false
	}
	script.Actions = slices.DeleteFunc(slices.Clone(c.Actions), func(a Action) bool { return c.isOption(&a) && !script.isOption(&a) })
	return &script
}

// Execute runs a command line without the command's name. Unless the command is Local, the error is nil,
// ErrReported for the exit status 1, or an *ExitError.
func (c *Command) Execute(call *Call, args []string) error {
	if call.Script {
		c = c.AsScript()
	} else {
		call.guardTerminals()
	}
	call.Command, call.RawArgs = c, args

	var err error
	call.Args, err = c.parseOrLeave(args)
	switch {
	case err != nil && call.Script:
	case err != nil:
		// The options of an action that does not exist are beside the point.
		c.takeActionWord(call.Args)
		if len(call.Args.Rest) > 0 && c.lacksAction(call.Args) {
			err = c.missingAction(call.Args)
		}
	case call.Args.Has("help") && call.Script: // Kafka's scripts exit with 1 after --help
		c.PrintAll(call.Err)
		return ErrReported
	case call.Args.Has("help"):
		c.printHelpFor(call.Out, call.Args)
		return nil
	case call.Args.Has("version") && c.mistakesVersion(call.Args):
		err = c.versionError()
	case call.Args.Has("version"):
		fmt.Fprintln(call.Out, Version)
		call.Notef("barnabas version %s", call.Release)
		return nil
	default:
		err = call.run()
	}
	return call.report(err)
}

// parseOrLeave is Parse, except that it leaves its arguments to a command with OwnArgs.
func (c *Command) parseOrLeave(args []string) (*Args, error) {
	if !c.OwnArgs {
		return c.Parse(args)
	}
	if len(args) > 0 && slices.Contains([]string{"--help", "-h", "--version"}, args[0]) {
		return c.Parse(args[:1])
	}
	return c.Parse(nil)
}

// run completes the parsed command line, and runs the command.
func (c *Call) run() error {
	if err := c.applyWords(); err != nil {
		return err
	}
	if err := c.Args.convertTimes(time.Now()); err != nil {
		return err
	}
	if !c.Command.OwnArgs {
		if err := c.supplyConnection(); err != nil {
			return err
		}
	}

	format, err := c.Args.One("output")
	if err != nil {
		return err
	}
	if output, exists := c.Command.Option("output"); exists && !slices.Contains(output.Values, format) {
		last := len(output.Values) - 1
		return Terse("--output takes %s or %s, not %q.", strings.Join(output.Values[:last], ", "), output.Values[last], format)
	}
	c.JSON = format == "json"

	if !c.Script && c.Command.lacksAction(c.Args) {
		return c.Command.missingAction(c.Args)
	}
	return c.runWatched()
}

// report prints the error of a command, and returns what Execute returns.
func (c *Call) report(err error) error {
	if (errors.Is(err, context.Canceled) || errors.Is(err, syscall.EPIPE)) && c.Context.Err() != nil {
		return ErrReported // interrupted by a signal or a closed pipe
	}
	var bad *UsageError
	if c.Command.Local {
		if errors.As(err, &bad) {
			return Terse("%s", c.usageLine(bad))
		}
		return err
	}

	var exit *ExitError
	if c.JSON && err != nil && !errors.Is(err, ErrReported) && !errors.As(err, &exit) {
		if e := c.PrintJSON(map[string]string{"error": ErrorText(err)}); e != nil {
			return ErrReported // the pipe is closed
		}
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, &exit):
		return exit
	case errors.As(err, &bad):
		fmt.Fprintln(c.Err, c.NameCluster(howto.AddToError(c.usageLine(bad), bad.tasks)))
	case errors.Is(err, ErrReported):
	default:
		fmt.Fprintln(c.Err, c.NameCluster(ErrorText(err)))
		c.Hint(err)
	}
	c.warnOfLostChange()
	return ErrReported
}
