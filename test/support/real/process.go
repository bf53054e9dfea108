package real

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Cache returns the directory that test/setup fills.
func Cache() string {
	if dir := os.Getenv("BARNABAS_CACHE"); dir != "" {
		return dir
	}
	home, err := os.UserHomeDir()
	if err != nil {
		home = os.TempDir()
	}
	return filepath.Join(home, ".cache", "barnabas")
}

// NeedsMoreThanGo fails a test of "make test" that uses something else than Go. Otherwise
// such a test would pass on every machine that has once run test/setup.
func NeedsMoreThanGo(t testing.TB, what string) {
	t.Helper()
	if !withSetup {
		t.Fatalf("this test needs %s, so its file must begin with //go:build interop", what)
	}
}

// need ends the test if path (a file, or a command's name) is not there.
func need(t testing.TB, what, path string) string {
	t.Helper()
	NeedsMoreThanGo(t, what)
	if strings.ContainsRune(path, filepath.Separator) {
		if _, err := os.Stat(path); err == nil {
			return path
		}
	} else if found, err := exec.LookPath(path); err == nil {
		return found
	}
	if os.Getenv("CI") != "" {
		t.Fatalf("%s is not installed; test/setup installs it", what)
	}
	t.Skipf("%s is not installed; run test/setup", what)
	return ""
}

// FreePort returns a TCP port of 127.0.0.1 that TakePort has taken. It is none of
// those that the system gives to connections, of which there are many at any time.
func FreePort(t testing.TB) string {
	t.Helper()
	for range 1000 {
		if port := strconv.Itoa(10240 + rand.IntN(32768-10240)); TakePort(port) {
			return port
		}
	}
	t.Fatal("no port is free")
	return ""
}

// TakePort reports whether a TCP port of 127.0.0.1 is free, and keeps it from all
// tests, those of other packages too, that ask before this process ends: a program
// may need a while until it listens, and is stopped and started again.
func TakePort(port string) bool {
	mark, err := net.ListenPacket("udp", "127.0.0.1:"+port) // which nobody uses otherwise
	if err != nil {
		return false
	}
	takenPorts.Store(port, mark) // what nothing refers to is closed
	l, err := net.Listen("tcp", "127.0.0.1:"+port)
	if err == nil {
		l.Close()
	}
	return err == nil
}

var takenPorts sync.Map

// Process is a program that runs beside a test.
type Process struct {
	t    testing.TB
	name string
	cmd  *exec.Cmd
	log  *output
	done chan struct{}
	err  error // of Wait; read after done
}

// output keeps what a program printed to a pipe.
type output struct {
	pipe syscall.RawConn // does not block
	mu   sync.Mutex
	buf  bytes.Buffer
}

// drain reads what is in the pipe, and reports whether all writers have closed it.
func (o *output) drain(fd uintptr) (ended bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	var chunk [16 << 10]byte
	for {
		if n, err := syscall.Read(int(fd), chunk[:]); n > 0 {
			o.buf.Write(chunk[:n])
		} else if err != syscall.EINTR {
			return err != syscall.EAGAIN
		}
	}
}

// String drains the pipe itself, because a response can overtake the goroutine that does.
func (o *output) String() string {
	_ = o.pipe.Control(func(fd uintptr) { o.drain(fd) }) // it is closed only after its end was read
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.buf.String()
}

// Start runs cmd until it ends, Kill or Stop is called, or the test is over.
// If the test fails, what it printed goes to the test's log.
func Start(t testing.TB, name string, cmd *exec.Cmd) *Process {
	t.Helper()
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatalf("creating the output pipe of %s failed: %v", name, err)
	}
	defer w.Close()
	pipe, _ := r.SyscallConn() // fails only for a nil file
	p := &Process{t: t, name: name, cmd: cmd, log: &output{pipe: pipe}, done: make(chan struct{})}
	if cmd.Stdout == nil {
		cmd.Stdout = w
	}
	cmd.Stderr = w
	cmd.SysProcAttr = dieWithParent()
	if err := cmd.Start(); err != nil {
		r.Close()
		t.Fatalf("starting %s failed: %v", name, err)
	}
	var reader sync.WaitGroup
	reader.Go(func() {
		defer r.Close()
		_ = pipe.Read(p.log.drain) // nothing else closes it or sets a deadline
	})
	go func() {
		p.err = cmd.Wait()
		reader.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		p.Kill()
		if t.Failed() {
			report(t, name, p.log.String())
		}
	})
	return p
}

// report logs the end of a program's output, and keeps a longer one in a file: in
// BARNABAS_LOGS, or else in the temporary directory.
func report(t testing.TB, name, output string) {
	const shown = 8000
	kept := ""
	if len(output) > shown {
		prefix := regexp.MustCompile(`[^\w.-]+`).ReplaceAllString(fmt.Sprintf("%.100s-%s", t.Name(), name), "_")
		file, err := os.CreateTemp(os.Getenv("BARNABAS_LOGS"), prefix+"-*.log")
		if err == nil {
			_, err = file.WriteString(output)
			err = errors.Join(err, file.Close())
		}
		if kept = fmt.Sprintf(" (not kept: %v)", err); err == nil {
			kept = " (all of it is in " + file.Name() + ")"
		}
	}
	t.Logf("%s%s printed:\n%s", name, kept, tail(output, shown))
}

func tail(s string, n int) string {
	if len(s) > n {
		return "... " + s[len(s)-n:]
	}
	return s
}

// PID returns the process id.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Output returns everything that the program has printed before the call.
func (p *Process) Output() string { return p.log.String() }

// Done is closed when the program has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Signal sends a signal to the program. For SIGSTOP it waits until the program has
// stopped: on a busy machine, its threads can serve several more requests.
func (p *Process) Signal(s os.Signal) {
	if err := p.cmd.Process.Signal(s); err != nil && !errors.Is(err, os.ErrProcessDone) {
		p.t.Errorf("%s: signal %v: %v", p.name, s, err)
	}
	if s == syscall.SIGSTOP {
		Until(p.t, time.Minute, p.name+" stops", func() bool { return stopped(p.PID()) })
	}
}

// Kill ends the program with SIGKILL and waits until it is gone.
func (p *Process) Kill() {
	_ = p.cmd.Process.Kill() // it may have ended already
	<-p.done
}

// Stop ends the program with SIGTERM and returns its exit code; after a minute
// it is killed and the test fails.
func (p *Process) Stop() int {
	p.t.Helper()
	p.Signal(syscall.SIGTERM)
	return p.Wait(time.Minute)
}

// Wait waits for the program to end by itself and returns its exit code; after
// limit, or a minute, it is killed and the test fails.
func (p *Process) Wait(limit time.Duration) int {
	p.t.Helper()
	limit = max(limit, time.Minute)
	select {
	case <-p.done:
	case <-time.After(limit):
		p.Kill()
		p.t.Errorf("%s did not end within %v", p.name, limit)
	}
	return p.cmd.ProcessState.ExitCode()
}

// CommandPause separates the repetitions of a command. Starting a process takes tens of milliseconds
// of CPU time, so without it a wait would keep a core busy.
const CommandPause = 250 * time.Millisecond

// ranCommand has the names of the tests that have called Try since Until last looked.
var ranCommand sync.Map

// Until waits until ok returns true, or fails the test after limit, or a minute:
// what takes less on an idle machine may take that long on a busy one.
func Until(t testing.TB, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	limit = max(limit, time.Minute)
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	// Many conditions send requests, so a long wait polls less often.
	slower := time.AfterFunc(time.Second, func() { tick.Reset(50 * time.Millisecond) })
	defer slower.Stop()
	began := time.Now()
	ranCommand.Delete(t.Name())
	for !ok() {
		turn := tick.C
		if _, ran := ranCommand.LoadAndDelete(t.Name()); ran {
			turn = time.After(min(time.Since(began), CommandPause))
		}
		select {
		case <-ctx.Done():
			t.Fatalf("waited %v for: %s", limit, what)
		case <-turn:
		}
	}
}

// UntilRunning is Until for something that a process has to do first: it fails
// at once when the process ends.
func (p *Process) UntilRunning(limit time.Duration, what string, ok func() bool) {
	p.t.Helper()
	Until(p.t, limit, p.name+": "+what, func() bool {
		select {
		case <-p.done:
			p.t.Fatalf("%s ended (%v) before: %s", p.name, p.err, what)
		default:
		}
		return ok()
	})
}

// Run runs cmd to its end with a limit, or a minute, and returns what it wrote to stdout.
// If it fails, so does the test.
func Run(t testing.TB, limit time.Duration, cmd *exec.Cmd) string {
	t.Helper()
	out, errOut, err := Try(t, max(limit, time.Minute), cmd)
	if err != nil {
		t.Fatalf("%s: %v\nstdout: %s\nstderr: %s", strings.Join(cmd.Args, " "), err, tail(out, 4000), tail(errOut, 8000))
	}
	return out
}

// Try is Run for a command that may fail. A command that exceeds the limit is killed.
// The standard output of barnabas is a file, because its consumers reject a pipe.
func Try(t testing.TB, limit time.Duration, cmd *exec.Cmd) (stdout, stderr string, err error) {
	t.Helper()
	ranCommand.Store(t.Name(), true)
	var out, errOut bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &errOut
	if filepath.Base(cmd.Path) == "barnabas" {
		file, err := os.CreateTemp("", "stdout")
		if err != nil {
			t.Fatalf("creating the output file of barnabas failed: %v", err)
		}
		defer func() {
			text, _ := os.ReadFile(file.Name()) // the test finds a missing output
			stdout = string(text)
			file.Close()
			os.Remove(file.Name())
		}()
		cmd.Stdout = file
	}

	cmd.SysProcAttr = dieWithParent()
	cmd.WaitDelay = time.Second
	if err := cmd.Start(); err != nil {
		return "", "", err
	}
	timer := time.AfterFunc(limit, func() { _ = cmd.Process.Kill() })
	if err = cmd.Wait(); !timer.Stop() && err != nil {
		err = fmt.Errorf("%w after its limit of %v", err, limit)
	}
	return out.String(), errOut.String(), err
}
