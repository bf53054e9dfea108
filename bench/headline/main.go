//go:build linux

// Command headline measures Barnabas beside its peers, and writes the tables and
// charts of docs/reference/performance.md. "make bench"
// runs it from the repository's root. It is a module of its own so that the peers'
// clients stay out of the product's dependencies.
//
// A suite (suite_*.go) starts systems (systems.go) and compares them on workloads.
// The runner (runner.go) interleaves the rounds and saves every sample; report.go
// renders the saved samples. The run has its own network and PID namespaces, so
// only loopback exists, and no process outlives it.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"runtime/debug"
	"slices"
	"syscall"
	"time"
)

const publishedResults = "docs/reference/performance/results.json"

type options struct {
	binary, previous, results string
	workloads, systems, skip  *regexp.Regexp
	rounds, warmUp            int
	round, limit              time.Duration
	smoke                     bool
}

func main() {
	log.SetFlags(log.Ltime)
	if len(os.Args) == 3 && os.Args[1] == "floor" {
		log.Fatal(serveFloor(os.Args[2]))
	}
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	o := options{workloads: regexp.MustCompile(""), systems: regexp.MustCompile(""), skip: regexp.MustCompile("^$")}
	flag.StringVar(&o.binary, "binary", "bin/barnabas", "the broker to measure")
	flag.StringVar(&o.previous, "previous", "", "the `binary` of an earlier release, to measure beside it in the work queue")
	flag.StringVar(&o.results, "results", "bin/results.json", "where the samples are saved")
	flag.TextVar(o.workloads, "run", o.workloads, "run only the workloads that match this `regexp`")
	flag.TextVar(o.systems, "systems", o.systems, "start only the systems that match this `regexp`, such as 'Barnabas|floor'")
	flag.TextVar(o.skip, "skip", o.skip, "leave out each WORKLOAD/SYSTEM that matches this `regexp`")
	flag.IntVar(&o.rounds, "rounds", 5, "measured rounds per workload and system")
	flag.DurationVar(&o.round, "round", 500*time.Millisecond, "duration of a round")
	flag.DurationVar(&o.limit, "limit", 45*time.Minute, "workloads that have not run by then fail")
	flag.IntVar(&o.warmUp, "warm-up", 20, "rounds of twice the duration that a JVM runs before each workload")
	flag.BoolVar(&o.smoke, "smoke", false, "test the harness: one short round, little data, no warm-up")
	partial := flag.Bool("update", false, "replace the published figures that this run measures, and keep the others")
	renderOnly := flag.String("render", "", "measure nothing, and write the documentation from this results `file`")
	flag.Parse()
	if flag.NArg() > 0 || o.rounds < 1 || o.round <= 0 {
		return fmt.Errorf("expected only flags, with positive -rounds and -round; see -help")
	}
	if *partial && o.smoke {
		return fmt.Errorf("-update cannot publish the figures of -smoke")
	}
	if *renderOnly != "" {
		return render(*renderOnly)
	}
	if err := isolate(); err != nil {
		return fmt.Errorf("creating namespaces: %w", err)
	}
	var err error
	if o.binary, err = filepath.Abs(o.binary); err != nil {
		return err
	}
	if o.previous != "" {
		if !o.systems.MatchString(previous) {
			return fmt.Errorf("-previous has no effect, because -systems does not match %q", previous)
		}
		if o.previous, err = filepath.Abs(o.previous); err != nil {
			return err
		}
	}
	if o.smoke {
		o.rounds, o.round = 1, 100*time.Millisecond
	}
	debug.SetGCPercent(400)                  // leaves more of the machine to the brokers
	publish := onlyFlags("limit", "warm-up") // only a whole run replaces all published figures, and the page states its warm-up
	if *partial {
		if _, err := readResults(publishedResults); err != nil {
			return fmt.Errorf("-update needs the results of a full run: %w", err)
		}
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	r := &runner{options: o}
	suites := []suite{startupSuite, peerSuite}
	if o.workloads.String() != "" {
		suites = append(suites, queueSuite)
	}
	if err := r.run(ctx, suites...); err != nil {
		return err
	}
	if err := r.saved.failures(); err != nil && ctx.Err() != nil {
		return fmt.Errorf("nothing is published; the samples are in %s: %w", o.results, err)
	}
	if publish {
		if err := r.saved.save(publishedResults); err != nil {
			return err
		}
	}
	if *partial {
		if err := update(publishedResults, &r.saved); err != nil {
			return err
		}
	}
	if publish || *partial {
		if err := render(publishedResults); err != nil {
			return err
		}
	}
	return r.saved.failures()
}

// onlyFlags reports whether the command line has no other flags.
func onlyFlags(names ...string) bool {
	only := true
	flag.Visit(func(f *flag.Flag) { only = only && slices.Contains(names, f.Name) })
	return only
}

// isolate executes the program again in new namespaces, and configures their
// network. Barnabas selects reno on loopback, so every system gets reno.
func isolate() error {
	const marker = "BARNABAS_BENCH_ISOLATED"
	if os.Getenv(marker) != "" && os.Getpid() == 1 {
		if out, err := exec.Command("ip", "link", "set", "lo", "up").CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, out)
		}
		return os.WriteFile("/proc/sys/net/ipv4/tcp_congestion_control", []byte("reno"), 0)
	}
	unshare, err := exec.LookPath("unshare")
	if err != nil {
		return err
	}
	self, err := os.Executable()
	if err != nil {
		return err
	}
	args := []string{"unshare", "--net", "--pid", "--mount-proc", "--kill-child=SIGTERM"}
	if os.Geteuid() != 0 {
		args = append(args, "--map-root-user")
	}
	return syscall.Exec(unshare, append(append(args, self), os.Args[1:]...), append(os.Environ(), marker+"=1"))
}
