package main

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A tier is a set of tests, and is named after its make target.
type tier string

const (
	// goOnly has the test files without a build tag. They need only Go.
	goOnly tier = "test"
	// interop has the packages with files under that build tag, and the race detector for racedInCI.
	interop tier = "test-interop"
	// release has the tests with real programs in every variant, and whatever else CI leaves out.
	release tier = "test-release"
)

// inNoTier are run by "make bench" and "make check".
var inNoTier = []string{"bench", "internal/lint", "test/packaging/platforms"}

// inProcess run the product's goroutines in the test process, as the simulation does. The other
// packages in test/ drive the binary, where the race detector would only slow their clients.
var inProcess = []string{
	"test/applications/client", "test/coordination/controller", "test/coordination/keeper",
	"test/coordination/zkcompat", "test/coordination/zookeeper",
}

// racedInCI are the packages whose goroutines share the most state. Each other package would cost CI a
// second compilation, a second link and a slow run, so "make test-release" gives it to the race detector.
var racedInCI = []string{
	"client", "test/applications/client", "internal/broker", "internal/server", "internal/replica", "internal/replica/delivery",
	"internal/cluster/controller", "internal/coordinator/group", "internal/coordinator/txn",
}

// withBrowser run before the other tests with real programs. Chromium aborts the requests of a page whenever
// a network interface comes or goes, and other packages make bridges.
var withBrowser = []string{"test/operations/ui", "test/operations/runbooks"}

// longest start first, so that none is alone at the end.
var longest = []string{
	"test/upgrades/compat", "test/operations/tools", "test/features/mirror", "test/durability/safeguards",
	"test/durability/storage", "test/features/backup", "test/access/security", "test/durability/replication",
	"test/applications/groups", "test/brokers/cluster",
	"test/coordination/quorum", "test/durability/power", "test/durability/rejoin", "test/upgrades/changeover",
	"test/coordination/keeper", "test/features/tier", "test/operations/metrics", "test/features/registry",
	"test/operations/problems", "test/features/rest", "test/protocol/api", "test/scenarios",

	"internal/storage", "test/applications/client", "internal/zk/keeper", "internal/server", "internal/broker",
	"internal/zk/quorum", "internal/security/kerberos", "internal/tool/provision", "internal/ui",
}

// The simulation's fixed seeds begin at 1. Each tier continues after the seeds of the one before.
const goOnlySeeds, interopSeeds, releaseSeeds = 20, 30, 70

// options are the command's flags.
type options struct {
	tier        tier
	run         string
	count, jobs int
	// wholeTier is true if neither packages nor tests were named.
	wholeTier bool
	// isolate is the command that gives a test binary its own mounts, or "".
	isolate string
}

type (
	lane    []command // run in order
	command struct {
		args []string // of env(1)
	}
)

func (c command) String() string { return strings.Join(c.args, " ") }

// plan returns lanes that run together.
func plan(packages []testPackage, o options) ([]lane, error) {
	topLevel, _, _ := strings.Cut(o.run, "/")
	wanted, err := regexp.Compile(topLevel)
	if err != nil {
		return nil, fmt.Errorf("-run: %w", err)
	}
	rank := func(p testPackage) int { return slices.Index(append(slices.Clone(longest), p.path), p.path) }
	slices.SortStableFunc(packages, func(a, b testPackage) int { return cmp.Compare(rank(a), rank(b)) })

	var simulation, others []testPackage
	for _, p := range packages {
		if p.path == "test/simulation" {
			simulation = append(simulation, p)
		} else {
			others = append(others, p)
		}
	}

	b := builder{o, wanted}
	switch o.tier {
	case goOnly:
		return []lane{b.allBut(b.plainTest(), b.leftToInterop, o.jobs, others), b.seeds(1, goOnlySeeds, simulation)}, nil
	case interop:
		return b.interopLanes(others, simulation), nil
	}
	return []lane{slices.Concat(b.releaseLane(others), b.releaseSimulationLane(simulation))}, nil
}

// drivesBinary reports whether a package tests only the product's processes.
func drivesBinary(p testPackage) bool {
	return strings.HasPrefix(p.path, "test/") && !slices.Contains(inProcess, p.path)
}

// A simulated cluster is mostly sequential: a second thread costs half as much CPU time again.
const oneThread = "-cpu=1"

// simulationLane gives the race detector the first seeds, which run whole brokers amid faults.
// It then runs each variant of each scenario once, and further seeds.
func (b builder) simulationLane(simulation []testPackage) lane {
	runsApart := func(p testPackage) []string { return slices.Concat(p.raceOff, randomSeeds(p)) }
	return slices.Concat(
		b.some(append(b.raceTest(), oneThread), randomSeeds, simulation),
		b.some(b.plainTest(), raceOff, simulation),
		b.allBut(append(b.plainTest(), oneThread), runsApart, 1, simulation),
		b.seeds(goOnlySeeds+1, interopSeeds, simulation),
	)
}

// releaseSimulationLane adds the scenarios that CI leaves out, further seeds, and the race detector on the scenarios.
func (b builder) releaseSimulationLane(simulation []testPackage) lane {
	notRacedWhole := func(p testPackage) []string { return slices.Concat(notRaced(p), p.raceBoth, randomSeeds(p)) }
	return slices.Concat(
		b.releaseLane(simulation),
		b.seeds(goOnlySeeds+interopSeeds+1, releaseSeeds, simulation),
		b.allBut(append(b.raceTest(), oneThread), notRacedWhole, 1, simulation),
		b.some(append(b.raceTest("BARNABAS_SIMULATION_VARIANTS=raced"), oneThread), raceBoth, simulation),
	)
}

// interopLanes run the tests with real programs, which often wait. A second lane uses that time for
// the simulation, the race detector and the remaining tests.
func (b builder) interopLanes(packages, simulation []testPackage) []lane {
	var browser, real, raced, sequential []testPackage
	for _, p := range packages {
		switch {
		case slices.Contains(racedInCI, p.path):
			raced = append(raced, p)
		case !p.tagged && len(p.long) == 0: // the other tier has run all of it
		case slices.Contains(withBrowser, p.path):
			browser = append(browser, p)
		case strings.HasPrefix(p.path, "test/"):
			real = append(real, p)
		default:
			sequential = append(sequential, p)
		}
	}

	first := slices.Concat(
		b.allBut(b.plainTest(), b.ranInFirstTier, b.jobs, browser),
		b.allBut(b.plainTest(), b.ranInFirstTier, b.jobs, real),
		b.allBut(b.raceTest(), raceOff, max(1, b.jobs-1), raced),
	)
	second := slices.Concat(
		b.simulationLane(simulation),
		b.some(append(b.plainTest(), "-p=1"), needPlainRun, raced),
		b.allBut(b.plainTest(), b.ranInFirstTier, 1, sequential),
	)
	return []lane{first, second}
}

// releaseLane runs all tests with real programs, because only a test knows whether it has further
// variants. Of the other packages it runs what CI does not: the marked tests, all tests of a package
// with variants or recordings, and the race detector.
func (b builder) releaseLane(packages []testPackage) lane {
	var real, others, raced, partlyRaced []testPackage
	for _, p := range packages {
		isSimulation := p.path == "test/simulation"
		if p.hasVariants || strings.HasPrefix(p.path, "test/") && !isSimulation {
			real = append(real, p)
		} else {
			others = append(others, p)
		}

		switch {
		case isSimulation || slices.Contains(racedInCI, p.path):
		case drivesBinary(p):
			partlyRaced = append(partlyRaced, p)
		case p.concurrent || p.importsConcurrent:
			raced = append(raced, p)
		}
	}

	const everyVariant = "BARNABAS_EVERY_VARIANT=1"
	racedToo := func(p testPackage) []string {
		return slices.DeleteFunc(slices.Clone(p.raceBoth), func(test string) bool { return slices.Contains(p.forRelease, test) })
	}
	return slices.Concat(
		b.all(b.plainTest(everyVariant), b.jobs, real),
		b.some(b.plainTest(everyVariant), forRelease, others),
		b.allBut(b.raceTest(), notRaced, b.jobs, raced),
		b.some(b.raceTest(), racedToo, partlyRaced),
	)
}

// A selector returns some tests of a package.
type selector func(testPackage) []string

func raceOff(p testPackage) []string { return p.raceOff }

func raceBoth(p testPackage) []string { return p.raceBoth }

func forRelease(p testPackage) []string { return p.forRelease }

func notRaced(p testPackage) []string { return slices.Concat(p.raceOff, p.forRelease) }

func randomSeeds(testPackage) []string { return []string{"TestSimulation"} }

// leftToRelease are the tests that the tiers of CI run only if packages or tests were named.
func (b builder) leftToRelease(p testPackage) []string {
	if !b.wholeTier || b.tier == release {
		return nil
	}
	return p.forRelease
}

// needPlainRun are the tests that need a run without the race detector, and get none in the first tier.
func needPlainRun(p testPackage) []string {
	tagged := slices.DeleteFunc(slices.Concat(p.raceOff, p.raceBoth), func(test string) bool {
		return !slices.Contains(p.taggedTests, test)
	})
	return append(tagged, p.long...)
}

// leftToInterop are the tests that the first tier runs only if packages or tests were named.
func (b builder) leftToInterop(p testPackage) []string {
	if !b.wholeTier {
		return nil
	}
	return p.long
}

// ranInFirstTier are the tests that a whole run need not repeat without the race detector.
func (b builder) ranInFirstTier(p testPackage) []string {
	if !b.wholeTier {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.tests), func(test string) bool {
		return slices.Contains(p.taggedTests, test) || slices.Contains(p.long, test)
	})
}

// seeds runs a range of the simulation's seeds.
func (b builder) seeds(first, count int, simulation []testPackage) lane {
	const firstName, countName = "BARNABAS_SIMULATION_FIRST_SEED", "BARNABAS_SIMULATION_SEEDS"
	goTest := b.plainTest(firstName+"="+cmp.Or(os.Getenv(firstName), fmt.Sprint(first)),
		countName+"="+cmp.Or(os.Getenv(countName), fmt.Sprint(count)))
	return b.some(goTest, randomSeeds, simulation)
}

// toolchainGC saves the compiler and the linker a sixth of their CPU time. The tests do not inherit it.
const toolchainGC = "GOGC=400"

// packageTimeout ends a package that hangs. On a busy machine, the raced simulation alone takes over 20 minutes.
const packageTimeout = "-timeout=1h"

// timed prints the CPU time of a test binary and of the processes that it has waited for, which
// excludes a shared JVM. The tally reads that line.
const timed = `bash -c 'TIMEFORMAT="cpu: %1U %1S"; time "$@"' bash `

// plainTest is go test without vet, which "make check" runs.
func (b builder) plainTest(env ...string) []string {
	return append(env, toolchainGC, "go", "test", b.tier.tags(), "-json", "-vet=off", packageTimeout,
		"-exec", timed+b.isolate+" env -u GOGC")
}

// tags returns the go command's flag that selects the tier's files.
func (t tier) tags() string {
	switch t {
	case interop:
		return "-tags=interop"
	case release:
		return "-tags=interop,release"
	}
	return "-tags="
}

// raceOptions make the detector clear the shadow memory of a large allocation in place. By default
// it maps that memory again, and the page faults take up to a third of a test's CPU time.
const raceOptions = "atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216"

// raceTest has cgo, which the race detector needs and the programs that tests build do not.
// It leaves out the files with the tag "release", which only "make soak" gives to the detector.
func (b builder) raceTest(env ...string) []string {
	return append(env, toolchainGC, "CGO_ENABLED=1", "go", "test", interop.tags(), "-json", "-vet=off", packageTimeout, "-race",
		"-exec", timed+b.isolate+" env -u GOGC CGO_ENABLED=0 'GORACE="+raceOptions+"'")
}

// builder makes the commands, and leaves out those that would run no test.
type builder struct {
	options
	wanted *regexp.Regexp // the first element of options.run
}

// all runs the wanted tests of the packages.
func (b builder) all(goTest []string, jobs int, packages []testPackage) lane {
	if b.run != "" {
		packages = slices.DeleteFunc(slices.Clone(packages), func(p testPackage) bool {
			return !slices.ContainsFunc(p.tests, b.wanted.MatchString)
		})
		goTest = append(goTest, "-run", b.run)
	}
	return b.command(append(goTest, fmt.Sprint("-p=", jobs)), packages)
}

// allBut is all without some tests. The packages share one pattern, so a test still runs if
// another package needs one of the same name.
func (b builder) allBut(goTest []string, skipped selector, jobs int, packages []testPackage) lane {
	var names []string
	needed := map[string]bool{}
	for _, p := range packages {
		own := slices.Concat(skipped(p), b.leftToRelease(p))
		names = append(names, own...)
		for _, test := range p.tests {
			if !slices.Contains(own, test) {
				needed[test] = true
			}
		}
	}
	names = slices.DeleteFunc(names, func(test string) bool { return needed[test] })
	if len(names) > 0 {
		goTest = append(goTest, "-skip", exactly(names))
	}
	return b.all(goTest, jobs, packages)
}

func exactly(names []string) string { return "^(" + strings.Join(names, "|") + ")$" }

// some runs those of the selected tests that are wanted.
func (b builder) some(goTest []string, selected selector, packages []testPackage) lane {
	var names []string
	var having []testPackage
	for _, p := range packages {
		before := len(names)
		for _, name := range selected(p) {
			if b.wanted.MatchString(name) && !slices.Contains(b.leftToRelease(p), name) {
				names = append(names, name)
			}
		}
		if len(names) > before {
			having = append(having, p)
		}
	}
	pattern := exactly(names)
	if _, subtests, ok := strings.Cut(b.run, "/"); ok {
		pattern += "/" + subtests
	}
	return b.command(append(goTest, "-run", pattern), having)
}

func (b builder) command(goTest []string, packages []testPackage) lane {
	if len(packages) == 0 {
		return nil
	}
	return lane{{args: slices.Concat(goTest, []string{fmt.Sprint("-count=", b.count)}, paths(packages))}}
}

func paths(packages []testPackage) (list []string) {
	for _, p := range packages {
		list = append(list, "./"+p.path)
	}
	return list
}
