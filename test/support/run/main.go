// Command run runs a tier of the tests for the Makefile, from the root of the repository:
//
//	run [-run REGEXP] [-count N] [-p N] [-n] test|test-interop|test-release [PACKAGE...]
//	go test -json ... | run count
//
// Packages replace the tier's list. It shows
// progress, prints each failure as it happens with the command that repeats it, lists the
// slowest tests and packages and their CPU time, repeats all failures, and closes with one line of counts:
//
//	N passed, N failed, N skipped
//
// Its exit status is 1 if anything failed, and, with CI set, if anything was
// skipped: a test with real programs that does not run proves nothing. Tests
// and subtests count alike; a package that does not build counts as one failure.
//
// Each lane has a goroutine that reads its commands' output, and main waits
// for them. They share the tally, which has its own lock.
package main

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"time"
)

func main() {
	log.SetFlags(0)
	var o options
	flag.StringVar(&o.run, "run", "", "run only the tests that match, as go test does")
	flag.IntVar(&o.count, "count", 1, "run each test this many times")
	flag.IntVar(&o.jobs, "p", runtime.NumCPU()+2, "how many packages of real programs run at once")
	dryRun := flag.Bool("n", false, "print the commands and do not run them")
	flag.Parse()

	var lanes []lane
	switch mode := flag.Arg(0); mode {
	case "count":
	case string(goOnly), string(interop), string(release):
		o.tier = tier(mode)
		o.wholeTier = flag.NArg() == 1 && o.run == ""
		o.isolate = mountNamespace()
		packages, err := selectPackages(o.tier, flag.Args()[1:])
		if err == nil {
			lanes, err = plan(packages, o)
		}
		if err != nil {
			log.Fatal(err)
		}
	default:
		log.Fatalf("unknown mode %q: use test, test-interop, test-release or count", mode)
	}
	if *dryRun {
		printPlan(lanes)
		return
	}

	t := newTally(os.Stdout, os.Getenv("CI") != "")
	t.tier = cmp.Or(o.tier, t.tier)
	var err error
	if t.logs, err = os.MkdirTemp("", "barnabas-test-logs-"); err != nil {
		log.Fatal(err)
	}
	go func() { // ends with the process
		for range time.Tick(time.Minute) {
			t.showRunning()
		}
	}()
	if flag.Arg(0) == "count" {
		t.read(os.Stdin)
	}
	adoptOrphans()
	go endOnInterrupt() // ends with the process
	runLanes(lanes, t)
	killDescendants()
	_ = os.Remove(t.logs) // stays unless it is empty
	if !t.finish() {
		os.Exit(1)
	}
}

// endOnInterrupt lets Ctrl-C end the daemons too, which have left the terminal's process group.
func endOnInterrupt() {
	interrupts := make(chan os.Signal, 1)
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM, syscall.SIGHUP)
	<-interrupts
	starting.Lock() // and never unlock, so that no lane starts another command
	killDescendants()
	os.Exit(130)
}

// starting is held while a command is started.
var starting sync.Mutex

func start(cmd *exec.Cmd) error {
	starting.Lock()
	defer starting.Unlock()
	return cmd.Start()
}

func printPlan(lanes []lane) {
	for i, l := range lanes {
		for _, c := range l {
			fmt.Printf("lane %d: %s\n", i+1, c)
		}
	}
}

func runLanes(lanes []lane, t *tally) {
	var running sync.WaitGroup
	for _, l := range lanes {
		running.Go(func() {
			for _, c := range l {
				execute(c, t)
			}
		})
	}
	running.Wait()
}

func execute(c command, t *tally) {
	cmd := exec.Command("env", c.args...)
	cmd.Env = append(os.Environ(), "BARNABAS_LOGS="+t.logs)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err == nil {
		err = start(cmd)
	}
	before := t.failed()
	if err == nil {
		t.read(events)
		err = cmd.Wait()
	}
	if err != nil && t.failed() == before {
		t.failCommand(strings.Join(c.args, " "), err)
	}
}
