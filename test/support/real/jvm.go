package real

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

// sharedJVM outlives the test that starts it, because starting a JVM costs more CPU time
// than most tests do. It takes a line of words, separated by NUL bytes, and responds with a
// line. When the test process ends, its input does; it then removes its directory and exits.
type sharedJVM struct {
	dir      string // has its log
	requests *os.File
	output   *os.File
	lines    *bufio.Reader // of output
}

func startSharedJVM(t testing.TB, version, heap, class, source string) *sharedJVM {
	t.Helper()
	classPath := compile(t, Jars(t, version)+"/*", class, source)
	dir, err := os.MkdirTemp("", "barnabas-jvm-")
	check(t, err)
	log4j := filepath.Join(dir, "log4j.properties")
	writeFile(t, log4j, log4jProperties)
	log, err := os.Create(filepath.Join(dir, "log"))
	check(t, err)
	defer log.Close()
	stdin, requests, err := os.Pipe()
	check(t, err)
	defer stdin.Close()
	output, stdout, err := os.Pipe()
	check(t, err)
	defer stdout.Close()

	args := []string{"-Dlog4j.configuration=file:" + log4j, "-cp", classPath, class, dir}
	cmd := exec.Command("java", slices.Concat(QuickJVM(version, heap), args)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, stdout, log
	check(t, cmd.Start())
	check(t, cmd.Process.Release()) // the next request reports an early exit
	return &sharedJVM{dir: dir, requests: requests, output: output, lines: bufio.NewReader(output)}
}

// send writes a request. One write to a pipe needs no lock.
func (j *sharedJVM) send(words ...string) error {
	if slices.ContainsFunc(words, func(w string) bool { return strings.ContainsAny(w, "\x00\r\n") }) {
		return fmt.Errorf("a word has a NUL or a line break: %q", words)
	}
	_, err := fmt.Fprintln(j.requests, strings.Join(words, "\x00"))
	return err
}

// ask sends a request and returns the response. After an error the JVM is of no further use.
func (j *sharedJVM) ask(words ...string) (response string, err error) {
	if err = j.send(words...); err == nil {
		_ = j.output.SetReadDeadline(time.Now().Add(5 * time.Minute)) // pipes have deadlines
		response, err = j.lines.ReadString('\n')
	}
	if err != nil {
		err = fmt.Errorf("%w; the JVM printed:\n%s", err, tail(j.log(0), 8000))
		j.requests.Close()
	}
	return strings.TrimSpace(response), err
}

func (j *sharedJVM) logSize() int {
	info, err := os.Stat(filepath.Join(j.dir, "log"))
	if err != nil {
		return 0
	}
	return int(info.Size())
}

// log returns what the JVM has printed to standard error from a position on.
func (j *sharedJVM) log(from int) string {
	text, err := os.ReadFile(filepath.Join(j.dir, "log"))
	if err != nil {
		return err.Error()
	}
	return string(text[min(from, len(text)):])
}
