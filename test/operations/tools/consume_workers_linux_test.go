//go:build interop

package tools

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// shellWorker is consume --group with a reader that takes one line at a time, as a shell's loop does.
type shellWorker struct {
	*real.Process
	pace  time.Duration // of one job
	hurry func()        // ends the pauses between jobs
	done  chan struct{} // closed when the reader has exited

	mu struct {
		sync.Mutex
		jobs []string
	}
}

// allJobs is the limit of a reader that runs until its input ends.
const allJobs = -1

// startShellWorker starts a worker of random pace, whose reader exits after limit jobs.
func startShellWorker(u fixture.User, random *rand.Rand, line string, limit int) *shellWorker {
	reader, writer, err := os.Pipe()
	fixture.Check(u.T(), err)
	defer writer.Close()
	cmd := u.Command(line)
	cmd.Stdout = writer

	hurried := make(chan struct{})
	w := &shellWorker{
		Process: real.Start(u.T(), "worker", cmd),
		pace:    time.Duration(30+random.IntN(90)) * time.Millisecond,
		hurry:   sync.OnceFunc(func() { close(hurried) }),
		done:    make(chan struct{}),
	}

	go func() { // ends with the command's output
		defer close(w.done)
		defer reader.Close()
		for n := 0; n != limit; n++ {
			var job string
			if _, err := fmt.Fscanln(reader, &job); err != nil { // it reads single bytes
				return
			}
			w.mu.Lock()
			w.mu.jobs = append(w.mu.jobs, job)
			w.mu.Unlock()

			select {
			case <-time.After(w.pace):
			case <-hurried:
			}
		}
	}()
	return w
}

func (w *shellWorker) jobs() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.mu.jobs)
}

// awaitJobs also returns if the worker has ended with fewer jobs, since others may have left it none.
func (w *shellWorker) awaitJobs(t *testing.T, count int) {
	real.Until(t, time.Minute, "a worker's jobs", func() bool {
		select {
		case <-w.done:
			return true
		default:
			return len(w.jobs()) >= count
		}
	})
}

// finish waits for the command, lets the reader take what is left in the pipe, and returns all its jobs.
func (w *shellWorker) finish(t *testing.T, wantStatus int) []string {
	t.Helper()
	if status := w.Wait(time.Minute); status != wantStatus {
		t.Fatalf("exit status of a worker = %d, want %d:\n%s", status, wantStatus, w.Output())
	}
	w.hurry()
	<-w.done
	return w.jobs()
}

// workerRun is what some workers have made of a backlog.
type workerRun struct {
	what        string
	jobs        []string
	mostRepeats int
	leavesRest  bool // to the group's next run
}

func signalAWorker(t *testing.T, u fixture.User, random *rand.Rand, line string) workerRun {
	signal := []syscall.Signal{syscall.SIGINT, syscall.SIGTERM}[random.IntN(2)]
	w := startShellWorker(u, random, line+" -f", allJobs)
	w.awaitJobs(t, 1+random.IntN(25))
	w.Signal(signal)

	// At the quickest pace, the pipe holds three records.
	return workerRun{what: "a signal", jobs: w.finish(t, 128+int(signal)), mostRepeats: 3, leavesRest: true}
}

func exitAReader(t *testing.T, u fixture.User, random *rand.Rand, line string) workerRun {
	w := startShellWorker(u, random, line, 1+random.IntN(50))

	// The jobs of the reader's last second may be uncommitted.
	return workerRun{what: "a reader's exit", jobs: w.finish(t, 0), mostRepeats: 3 + int(time.Second/w.pace), leavesRest: true}
}

func joinWorkers(t *testing.T, u fixture.User, random *rand.Rand, line string) workerRun {
	workers := []*shellWorker{startShellWorker(u, random, line, allJobs)}
	workers[0].awaitJobs(t, random.IntN(10))
	for range 1 + random.IntN(2) {
		workers = append(workers, startShellWorker(u, random, line, allJobs))
	}
	for _, w := range workers {
		w.awaitJobs(t, 1)
	}
	for _, w := range workers {
		w.hurry()
	}

	run := workerRun{what: "members that join", mostRepeats: 5 * len(workers)}
	for _, w := range workers {
		run.jobs = append(run.jobs, w.finish(t, 0)...)
	}
	return run
}

// check compares the jobs with the backlog, given what the group's next run has printed.
func (r workerRun) check(t *testing.T, backlog, rest []string) {
	t.Helper()
	if !r.leavesRest && len(rest) > 0 {
		t.Errorf("after %s, %d records are left over, want none", r.what, len(rest))
	}

	all := slices.Concat(r.jobs, rest)
	skipped := slices.DeleteFunc(slices.Clone(backlog), func(job string) bool { return slices.Contains(all, job) })
	if len(skipped) > 0 {
		t.Errorf("after %s, the records %v are skipped, want none", r.what, skipped)
	}
	if repeats := len(all) - len(backlog); repeats > r.mostRepeats {
		t.Errorf("after %s, %d of %d records repeat, want at most %d", r.what, repeats, len(backlog), r.mostRepeats)
	}
}
