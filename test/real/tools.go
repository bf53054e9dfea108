package real

import (
	"bufio"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

//go:embed testdata/Tools.java
var toolsSource []byte

// Tools is one JVM that runs Kafka's tools one after another. Starting a JVM for each
// takes longer than the tool's work.
type Tools struct {
	in, out *os.File
	reader  *bufio.Reader // of out
}

// StartTools starts the JVM for the tools of a Kafka release.
func StartTools(t testing.TB, version string) *Tools {
	t.Helper()
	source := filepath.Join(t.TempDir(), "Tools.java")
	if err := os.WriteFile(source, toolsSource, 0o644); err != nil {
		t.Fatal(err)
	}
	pipe := func() (r, w *os.File) {
		r, w, err := os.Pipe()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { r.Close(); w.Close() })
		return r, w
	}
	stdin, in := pipe()
	out, stdout := pipe()
	cmd := Java(t, version, source)
	cmd.Stdin, cmd.Stdout = stdin, stdout
	p := Start(t, "tools-"+version, cmd)
	go func() { <-p.Done(); stdout.Close() }() // unblocks Run if the JVM exits
	return &Tools{in: in, out: out, reader: bufio.NewReader(out)}
}

// Run runs the main method of a class. It returns the standard output and reports
// whether the exit status is 0.
func (k *Tools) Run(t testing.TB, class string, args ...string) (stdout string, ok bool) {
	t.Helper()
	if _, err := fmt.Fprintln(k.in, strings.Join(append([]string{class}, args...), "\t")); err != nil {
		t.Fatal(err)
	}
	_ = k.out.SetReadDeadline(time.Now().Add(3 * time.Minute)) // pipes have deadlines
	out, err := k.reader.ReadString(4)
	if err != nil {
		t.Fatalf("%s %v: %v after %q", class, args, err, out)
	}
	return out[:len(out)-2], out[len(out)-2] == '0'
}
