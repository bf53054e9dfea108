package console

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"barnabas/internal/operation/records"
	"barnabas/internal/tool/cli"
)

var execOption = cli.Option{
	Name: "exec", Arg: "command",
	Text: "Run this shell command for each record in place of printing it, with the value on standard input. Status 0 finishes the record.",
}.OutsideScript()

const execHelp = "The command of --exec finds the rest of its record in RECORD_TOPIC, RECORD_PARTITION, RECORD_OFFSET, RECORD_TIMESTAMP (milliseconds), " +
	"RECORD_KEY, RECORD_HEADERS (JSON), RECORD_TOMBSTONE (true or false) and, in a queue, RECORD_ATTEMPT. " +
	"A key or headers with a NUL or over 32 KiB are in the file that RECORD_KEY_FILE or RECORD_HEADERS_FILE names."

// recordVariables are all that a job may get. It inherits none of them, which would describe another record.
var recordVariables = []string{
	"RECORD_TOPIC", "RECORD_PARTITION", "RECORD_OFFSET", "RECORD_TIMESTAMP", "RECORD_TOMBSTONE", "RECORD_ATTEMPT",
	"RECORD_KEY", "RECORD_KEY_FILE", "RECORD_HEADERS", "RECORD_HEADERS_FILE",
}

const (
	// maxVariableBytes is well below the 128 KiB at which Linux fails to start a program.
	maxVariableBytes = 32 << 10
	// minPipeBytes fit into every empty pipe.
	minPipeBytes = 4096
)

// errJobFailed is the error of a command that has run, and has not exited with status 0.
var errJobFailed = errors.New("the command failed")

// jobRunner runs the command of --exec. A record reaches it only as input, variables and files (invariant 7).
type jobRunner struct {
	shell, command string
	inherited      []string // the environment without recordVariables
}

// newJobRunner returns nil without --exec. conflicts are the options that mean nothing with it.
func newJobRunner(a *cli.Args, conflicts ...string) (*jobRunner, error) {
	command, err := a.One(execOption.Name)
	switch {
	case err != nil || !a.Has(execOption.Name):
		return nil, err
	case strings.TrimSpace(command) == "": // the shell would exit with 0, and so finish every record
		return nil, cli.Usage("--exec is empty.")
	case a.Text("output") != "text":
		return nil, cli.Usage("--exec does not go together with --output %s.", a.Text("output"))
	}
	if err := a.Exclude(execOption.Name, append(conflicts, commitOnWriteOption.Name)...); err != nil {
		return nil, err
	}

	shell, err := exec.LookPath("sh")
	if err != nil {
		return nil, cli.Errorf("--exec needs a shell: %v", err)
	}
	inherited := slices.DeleteFunc(os.Environ(), func(variable string) bool {
		name, _, _ := strings.Cut(variable, "=")
		return slices.Contains(recordVariables, name)
	})
	return &jobRunner{shell: shell, command: command, inherited: inherited}, nil
}

// run waits for the command, also after a signal. The record must be the one that the client has returned,
// because franz-go finds its delivery count by its address.
func (j *jobRunner) run(r records.Record, key, value []byte) error {
	cmd := exec.Command(j.shell, "-c", j.command)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	// Ctrl-C and timeout(1) signal a whole process group, and would cut the job short.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}

	var env jobEnvironment
	defer env.removeFiles()
	if err := env.describe(r, key, value == nil); err != nil {
		return fmt.Errorf("cannot pass the record at %s to the command: %v", describeOffset(r), err)
	}
	cmd.Env = slices.Concat(j.inherited, env.variables)

	input, err := openInput(value)
	if err != nil {
		return fmt.Errorf("cannot pass the record at %s to the command: %v", describeOffset(r), err)
	}
	defer input.Close()
	cmd.Stdin = input

	if err := cmd.Start(); err != nil {
		return fmt.Errorf("cannot start the command for %s: %v", describeOffset(r), err)
	}
	if err := cmd.Wait(); err != nil {
		return fmt.Errorf("%w at %s (%v)", errJobFailed, describeOffset(r), err)
	}
	return nil
}

func describeOffset(r records.Record) string {
	return fmt.Sprintf("offset %d of %s-%d", r.Offset, r.Topic, r.Partition)
}

// openInput returns a file that already has the whole value. If this process wrote it while the command
// runs, and were killed, the command would take a part of the value for all of it.
func openInput(value []byte) (*os.File, error) {
	if len(value) > minPipeBytes {
		name, err := writeTemporary(value)
		if err != nil {
			return nil, err
		}
		defer os.Remove(name)
		return os.Open(name)
	}

	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	if err := writeAndClose(writer, value); err != nil {
		reader.Close()
		return nil, err
	}
	return reader, nil
}

// writeTemporary returns the name of a new file that only its owner can read.
func writeTemporary(data []byte) (string, error) {
	file, err := os.CreateTemp("", "barnabas-record-")
	if err != nil {
		return "", err
	}
	if err := writeAndClose(file, data); err != nil {
		os.Remove(file.Name())
		return "", err
	}
	return file.Name(), nil
}

func writeAndClose(w io.WriteCloser, data []byte) error {
	_, err := w.Write(data)
	return cmp.Or(err, w.Close())
}

// jobEnvironment has the variables of one record, and the temporary files that they name.
type jobEnvironment struct{ variables, files []string }

func (e *jobEnvironment) describe(r records.Record, key []byte, isTombstone bool) error {
	e.set("RECORD_TOPIC", r.Topic)
	e.set("RECORD_PARTITION", cli.Itoa(r.Partition))
	e.set("RECORD_OFFSET", strconv.FormatInt(r.Offset, 10))
	e.set("RECORD_TOMBSTONE", strconv.FormatBool(isTombstone))
	if r.HasTimestamp() {
		e.set("RECORD_TIMESTAMP", strconv.FormatInt(r.Timestamp.UnixMilli(), 10))
	}
	if attempt := r.DeliveryCount(); attempt > 0 {
		e.set("RECORD_ATTEMPT", cli.Itoa(attempt))
	}

	if key != nil {
		if err := e.setOrStore("RECORD_KEY", key); err != nil {
			return err
		}
	}
	headers, err := records.HeadersJSON(r.Headers)
	if err != nil {
		return err
	}
	return e.setOrStore("RECORD_HEADERS", headers)
}

func (e *jobEnvironment) set(name, value string) { e.variables = append(e.variables, name+"="+value) }

// setOrStore sets a variable, or else NAME_FILE for data that no variable can hold.
func (e *jobEnvironment) setOrStore(name string, data []byte) error {
	if len(data) <= maxVariableBytes && bytes.IndexByte(data, 0) < 0 {
		e.set(name, string(data))
		return nil
	}

	file, err := writeTemporary(data)
	if err != nil {
		return err
	}
	e.files = append(e.files, file)
	e.set(name+"_FILE", file)
	return nil
}

func (e *jobEnvironment) removeFiles() {
	for _, file := range e.files {
		os.Remove(file) // the command may have moved it
	}
}
