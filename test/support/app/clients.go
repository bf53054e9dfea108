package app

import (
	"bytes"
	"embed"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// Client is one implementation of the application.
type Client struct {
	Name      string
	Transacts bool

	// start runs the client until the test ends. Any goroutine may call report.
	start func(t testing.TB, o Options, report func(line string)) (order func(line string))
}

// Clients are all implementations. The commands produce through package client.
var Clients = []Client{
	{Name: "java", Transacts: true, start: startJava},
	{Name: "librdkafka", Transacts: true, start: startLibrdkafka},
	{Name: "franz-go", Transacts: true, start: startFranz},
	{Name: "console", start: startConsole},
	{Name: "produce", start: startProduce},
}

//go:embed testdata
var sources embed.FS

// source returns the path of a program, for a test in any directory.
func source(t testing.TB, name string) string {
	dir := t.TempDir()
	fixture.Check(t, os.CopyFS(dir, sources))
	return filepath.Join(dir, "testdata", name)
}

func (o Options) arguments() []string {
	return []string{o.Settings, o.Topic, o.TransactionTopic, o.Group, o.TransactionalID}
}

func (o Options) javaFile() string { return filepath.Join(o.Settings, "java.properties") }

func startJava(t testing.TB, o Options, report func(string)) func(string) {
	input := startProcess(t, "java", real.Java(t, "4.4.0", source(t, "Application.java"), o.arguments()...), report)
	return func(line string) { fmt.Fprintln(input, line) }
}

func startLibrdkafka(t testing.TB, o Options, report func(string)) func(string) {
	input := startProcess(t, "librdkafka", real.Python(t, source(t, "application.py"), o.arguments()...), report)
	return func(line string) { fmt.Fprintln(input, line) }
}

func (o Options) command(t testing.TB, args ...string) *exec.Cmd {
	return exec.Command(real.Binary(t), append(args, "--command-config", o.javaFile())...)
}

func startConsole(t testing.TB, o Options, report func(string)) func(string) {
	consumer := o.command(t, "console-consumer", "--topic", o.Topic, "--group", o.Group, "--from-beginning", "--commit-on-write")
	startProcess(t, "console-consumer", consumer, func(value string) { report("received " + value) })
	producer := o.command(t, "console-producer", "--topic", o.Topic, "--property", "parse.key=true")
	input := startProcess(t, "console-producer", producer, report)
	return func(line string) { fmt.Fprintf(input, "%s\t%[1]s\n", strings.TrimPrefix(line, "send ")) }
}

// startProduce reads without a group.
func startProduce(t testing.TB, o Options, report func(string)) func(string) {
	startProcess(t, "consume", o.command(t, "consume", o.Topic, "--follow"), func(value string) { report("received " + value) })
	input := startProcess(t, "produce", o.command(t, "produce", o.Topic, "--input", "json"), report)
	return func(line string) {
		fmt.Fprintf(input, `{"key":%q,"value":%[1]q}`+"\n", strings.TrimPrefix(line, "send "))
	}
}

// startProcess reports each line of a program's output and also its exit, and returns its input.
func startProcess(t testing.TB, name string, cmd *exec.Cmd, report func(string)) io.Writer {
	input, err := cmd.StdinPipe()
	fixture.Check(t, err)
	cmd.Stdout = &lineWriter{each: report}
	process := real.Start(t, name, cmd)
	go func() { // ends with the process
		<-process.Done()
		report("failed: " + name + " has exited")
	}()
	return input
}

// lineWriter passes on complete lines.
type lineWriter struct {
	each    func(line string)
	pending []byte
}

func (w *lineWriter) Write(data []byte) (int, error) {
	w.pending = append(w.pending, data...)
	for {
		line, rest, complete := bytes.Cut(w.pending, []byte("\n"))
		if !complete {
			return len(data), nil
		}
		w.each(string(line))
		w.pending = rest
	}
}
