//go:build linux

package main

import (
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// process is a server. It runs in dir, and stores its records in dir/data.
type process struct {
	dir, addr string
	files     map[string]string // written to dir
	format    []string          // a command that initializes dir
	args, env []string
	ready     func(ctx context.Context, addr string) error

	cmd     *exec.Cmd
	exited  context.Context // canceled by the goroutine that waits for cmd
	started time.Time
	startup time.Duration // from exec until ready
}

func (p *process) install(ctx context.Context) error {
	if err := os.MkdirAll(p.data(), 0o755); err != nil {
		return err
	}
	for name, text := range p.files {
		if err := os.WriteFile(filepath.Join(p.dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	if p.format != nil {
		cmd := exec.CommandContext(ctx, p.format[0], p.format[1:]...)
		cmd.Dir = p.dir
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("formatting storage: %w: %s", err, out)
		}
	}
	return nil
}

func (p *process) data() string { return filepath.Join(p.dir, "data") }

func (p *process) start(ctx context.Context) error {
	output, err := os.Create(filepath.Join(p.dir, "output"))
	if err != nil {
		return err
	}
	defer output.Close()
	cmd := exec.Command(p.args[0], p.args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr = p.dir, append(os.Environ(), p.env...), output, output
	p.started = time.Now()
	if err := cmd.Start(); err != nil {
		return err
	}
	exited, exit := context.WithCancel(context.Background())
	p.cmd, p.exited = cmd, exited
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_ = cmd.Wait() // usually killed
		exit()
		cancel()
	}()
	if err := await(ctx, func() error { return p.ready(ctx, p.addr) }); err != nil {
		return fmt.Errorf("startup failed: %w: %s", err, p.lastOutput())
	}
	p.startup = time.Since(p.started)
	return nil
}

func (p *process) lastOutput() []byte {
	text, _ := os.ReadFile(filepath.Join(p.dir, "output")) // only for an error's text
	return text[max(0, len(text)-2000):]
}

func (p *process) stop(signal syscall.Signal) {
	if p.cmd != nil {
		_ = p.cmd.Process.Signal(signal) // it may have exited
		<-p.exited.Done()
	}
}

// cpu returns the user and system time of all threads.
func (p *process) cpu() time.Duration {
	var t unix.Timespec
	// The clock of clock_getcpuclockid(3). It fails only after an exit, which measure reports.
	_ = unix.ClockGettime(int32(^p.cmd.Process.Pid<<3|2), &t)
	return time.Duration(t.Nano())
}

func (p *process) residentMB() float64 { return numericField(p.proc("status"), "VmRSS") * 1024 / 1e6 }

func (p *process) proc(name string) string {
	return fmt.Sprintf("/proc/%d/%s", p.cmd.Process.Pid, name)
}

// field returns the rest of a file's first line that begins with key, or "".
func field(path, key string) string {
	text, _ := os.ReadFile(path)
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, key); ok {
			return strings.Trim(rest, ": \t\n")
		}
	}
	return ""
}

// numericField returns NaN for a missing field, which fails the round.
func numericField(path, key string) float64 {
	first, _, _ := strings.Cut(field(path, key), " ")
	n, err := strconv.ParseFloat(first, 64)
	if err != nil {
		return math.NaN()
	}
	return n
}
