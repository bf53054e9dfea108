package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"barnabas/internal/sys/timerslack"
	"barnabas/internal/tool"
	"barnabas/internal/tool/cli"
	"barnabas/internal/ui"

	"github.com/spf13/cobra"
	"golang.org/x/term"
)

// addTools adds the commands that replace Kafka's scripts. If the program was invoked
// under a script's name, as through a link from install-links, the whole command line
// is that script's.
func addTools(root *cobra.Command, called []string) {
	name := filepath.Base(called[0])
	if name == root.Name() && len(called) > 1 && called[1] == "start" { // a broker needs none of them
		return
	}
	script := tool.Find(name)
	if name == root.Name() {
		script = nil
	}
	for _, c := range tool.Commands() {
		root.AddCommand(toolCommand(c, script != nil))
	}
	root.AddCommand(installLinksCommand(), toolCommand(ui.Command(), false))
	if script == nil {
		return
	}
	args := called[1:]
	if len(args) > 0 && strings.HasPrefix(args[0], "__complete") { // shell completion
		root.SetArgs(slices.Insert(slices.Clone(args), 1, script.Name))
		return
	}
	root.SetArgs(append([]string{script.Name}, args...))
}

func toolCommand(c *cli.Command, script bool) *cobra.Command {
	if script {
		c = c.AsScript()
	}
	cmd := &cobra.Command{
		Use:                c.Name,
		Short:              c.Short,
		Long:               c.Purpose,
		DisableFlagParsing: true, // options are read as Kafka's scripts read them
		RunE:               func(_ *cobra.Command, args []string) error { return runTool(c, args, script) },
		ValidArgsFunction: func(cmd *cobra.Command, args []string, last string) ([]string, cobra.ShellCompDirective) {
			words, files := c.Complete(cmd.Context(), args, last)
			if files {
				return nil, cobra.ShellCompDirectiveDefault
			}
			if len(words) > 0 && strings.HasSuffix(words[0], "=") { // its value follows
				return words, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
			}
			return words, cobra.ShellCompDirectiveNoFileComp
		},
	}
	cmd.SetHelpFunc(func(cmd *cobra.Command, _ []string) { c.PrintHelp(cmd.OutOrStdout()) })
	return cmd
}

// runTool runs a command until it returns, a signal arrives, or its output pipe
// closes. A second signal exits at once.
func runTool(c *cli.Command, args []string, script bool) error {
	if c.Server {
		return runServer(c, args, script)
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	signal.Ignore(syscall.SIGPIPE) // a consumer has a group to leave
	stopped := make(chan syscall.Signal, 1)
	go func() {
		s := <-signals
		signal.Stop(signals)
		if n, ok := s.(syscall.Signal); ok {
			stopped <- n
		}
		cancel()
	}()
	call := &cli.Call{Context: ctx, Script: script, Release: version, In: &interruptible{ctx, os.Stdin}, Out: &pipe{os.Stdout, cancel}, Err: os.Stderr,
		Screen: term.IsTerminal(int(os.Stderr.Fd())), Scrolls: term.IsTerminal(int(os.Stdout.Fd()))}
	call.CheckUI = ui.CheckSettings
	out, _ := os.Stdout.Stat() // SameFile is false for nil
	errOut, _ := os.Stderr.Stat()
	call.Merged = os.SameFile(out, errOut)
	if term.IsTerminal(int(os.Stdin.Fd())) {
		call.Keyboard = os.Stdin
	}
	err := c.Execute(call, args)
	var exit *cli.ExitError
	select {
	case s := <-stopped:
		os.Exit(128 + int(s)) // the shell's convention
	default:
	}
	switch {
	case err == nil:
		return nil
	case errors.As(err, &exit):
		os.Exit(exit.Code)
	}
	return errReported
}

// runServer runs a start script. The server that it becomes handles the signals.
func runServer(c *cli.Command, args []string, script bool) error {
	timerslack.Raise() // before the PID file is locked: exec would release the lock
	call := &cli.Call{Context: context.Background(), Script: script, Release: version, Out: os.Stdout, Err: os.Stderr, Main: func(args []string) error {
		cmd := root()
		cmd.SetArgs(args)
		return cmd.Execute()
	}}
	if c.Execute(call, args) != nil {
		return errReported
	}
	return nil
}

// interruptible is standard input whose Read returns when the command is canceled.
type interruptible struct {
	ctx context.Context
	in  io.Reader
}

func (r *interruptible) Read(p []byte) (int, error) {
	type result struct {
		n   int
		err error
	}
	buf, done := make([]byte, len(p)), make(chan result, 1)
	go func() { // ends with the process at the latest
		n, err := r.in.Read(buf)
		done <- result{n, err}
	}()
	select {
	case got := <-done:
		return copy(p, buf[:got.n]), got.err
	case <-r.ctx.Done():
		return 0, r.ctx.Err()
	}
}

// pipe is standard output; the command is canceled when its reader closes it.
type pipe struct {
	out    io.Writer
	cancel context.CancelFunc
}

func (w *pipe) Write(p []byte) (int, error) {
	n, err := w.out.Write(p)
	if err != nil {
		w.cancel()
	}
	return n, err
}

func installLinksCommand() *cobra.Command {
	var suffix bool
	cmd := &cobra.Command{
		Use:   "install-links DIR",
		Short: "Create links with the names of Kafka's scripts",
		Long: `Create links with the names of Kafka's scripts in a directory.

Called as kafka-topics, the program behaves as that script of Kafka does; with
--sh the links end with .sh, as in Kafka's bin directory.`,
		Example: "  barnabas install-links ~/bin",
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) != 1 {
				return errors.New("name one directory: barnabas install-links DIR")
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return installLinks(cmd, args[0], suffix)
		},
	}
	cmd.Flags().BoolVar(&suffix, "sh", false, "append .sh to the names")
	return cmd
}

func installLinks(cmd *cobra.Command, dir string, suffix bool) error {
	self, err := os.Executable()
	if err != nil {
		return err
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for _, c := range tool.Commands() {
		if c.Script == "" {
			continue
		}
		link := filepath.Join(dir, c.Script)
		if suffix {
			link += ".sh"
		}
		if old, err := os.Readlink(link); err == nil && old == self {
			continue
		}
		if err := os.Symlink(self, link); err != nil {
			return fmt.Errorf("%w; remove the existing file to replace it", err)
		}
		fmt.Fprintln(cmd.OutOrStdout(), link)
	}
	return nil
}
