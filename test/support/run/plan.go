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
	// interop has the packages with files under that build tag, and the race detector.
	interop tier = "test-interop"
)

// inNoTier are run by "make bench" and "make check".
var inNoTier = []string{"bench", "internal/lint", "test/packaging/platforms"}

// inProcess run the product's goroutines in the test process, as the simulation does. The other
// packages in test/ drive the binary, where the race detector would only slow their clients.
var inProcess = []string{
	"test/applications/client", "test/coordination/controller", "test/coordination/keeper",
	"test/coordination/zkcompat", "test/coordination/zookeeper",
}

// longest start first, so that none is alone at the end.
var longest = []string{
	"test/applications/groups", "test/durability/replication", "test/brokers/cluster", "test/durability/safeguards",
	"test/coordination/quorum", "test/brokers/limits", "test/durability/storage", "test/operations/tools",
	"test/access/security", "test/upgrades/compat", "test/applications/interop", "test/upgrades/changeover",
	"test/packaging/install", "test/operations/ui", "test/features/mirror", "test/features/tier",
	"internal/storage", "test/coordination/keeper", "internal/zk/keeper", "internal/server", "internal/broker",
}

const (
	// large tests decompress gigabytes, or measure their own cost, in one goroutine.
	large = "TestAStreamedWalkAgreesWithTheWalkInMemory|TestALargeSetIsNotHeldInMemory|" +
		"TestConversionOfHighlyCompressedBatchesStaysWithinMemory|TestEveryOperationHasABoundedCost"
	// exhaustive tests try a fault at each step or place of a sequential run. "make soak"
	// runs them with the race detector.
	exhaustive = "AtEachStep|AtAnyStep|EachOperationFails|PowerLossAnywhere|NoFlippedBit|AFlippedBitIsNever|NoFaultInA|" +
		"ComplementEachOther|SnapshotOfManyProducers|" +
		"AsAStrictDecoder|StreamedRecompression|InflateAgrees|AgreesWithSlowParser"
	// neverRaced run only without the race detector.
	neverRaced = large + "|" + exhaustive
	// alsoUnraced count allocations, or run in their full number only without it.
	alsoUnraced = "Alloc|RandomOperations|CrashAnywhere|CrashLosesNo"
	// alsoRaced is the test of test/operations/metrics that runs a broker in its process.
	alsoRaced = "ScrapesRunAlongside"

	// furtherSeeds repeat the simulation with other seeds and faults, which the race detector makes ten times
	// as slow. "make soak" runs them with it.
	furtherSeeds = "TestExtraFaults|TestSeedsThatFailed|TestCoincidencesDeleteNothing"
	// The simulation's fixed seeds begin at 1. Those of interop follow those of goOnly.
	goOnlySeeds, interopSeeds = 20, 100
)

// options are the command's flags.
type options struct {
	tier        tier
	run         string
	count, jobs int
	// isolate is the command that gives a test binary its own mounts, or "".
	isolate string
}

type (
	lane    []command // run in order
	command struct {
		args        []string // of env(1)
		compileOnly bool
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
	if o.tier == goOnly {
		return []lane{b.all(b.plainTest(), o.jobs, others), b.seeds(1, goOnlySeeds, simulation)}, nil
	}
	// A simulated cluster is mostly sequential: a second thread costs half as much CPU time again.
	simulating := slices.Concat(
		b.all(append(b.raceTest(), "-cpu=1", "-skip", furtherSeeds), 1, simulation),
		b.some(b.plainTest(), furtherSeeds, simulation),
		b.seeds(goOnlySeeds+1, interopSeeds, simulation),
	)
	return append(b.interopLanes(others), simulating), nil
}

// interopLanes run the tests with real programs, then those under the race detector, then the
// rest. Real programs often wait, and a second lane uses that time to compile with the race detector.
func (b builder) interopLanes(packages []testPackage) []lane {
	var real, raced, racedAndTagged, sequential []testPackage
	for _, p := range packages {
		drivesBinary := strings.HasPrefix(p.path, "test/") && !slices.Contains(inProcess, p.path)
		switch {
		case p.concurrent && !drivesBinary:
			raced = append(raced, p)
			if p.tagged {
				racedAndTagged = append(racedAndTagged, p)
			}
		case !p.tagged: // the other tier has run all of it
		case drivesBinary:
			real = append(real, p)
		default:
			sequential = append(sequential, p)
		}
	}
	lanes := []lane{slices.Concat(
		b.all(b.plainTest(), b.jobs, real),
		b.all(append(b.raceTest(), "-skip", neverRaced), max(1, b.jobs-1), raced),
		b.some(b.raceTest(), alsoRaced, real),
		b.some(b.plainTest(), neverRaced+"|"+alsoUnraced, onlyTaggedTests(racedAndTagged)),
		b.all(b.plainTest(), 2, sequential),
	)}
	if len(real) > 0 && len(raced) > 0 {
		args := []string{toolchainGC, "CGO_ENABLED=1", "nice", "-n", "19", "go", "list", b.tier.tags(), "-race", "-test", "-deps", "-export"}
		lanes = append(lanes, lane{{args: append(args, paths(raced)...), compileOnly: true}})
	}
	return lanes
}

func onlyTaggedTests(packages []testPackage) []testPackage {
	packages = slices.Clone(packages)
	for i, p := range packages {
		packages[i].tests = p.taggedTests
	}
	return packages
}

// seeds runs a range of the simulation's seeds.
func (b builder) seeds(first, count int, simulation []testPackage) lane {
	const firstName, countName = "BARNABAS_SIMULATION_FIRST_SEED", "BARNABAS_SIMULATION_SEEDS"
	goTest := b.plainTest(firstName+"="+cmp.Or(os.Getenv(firstName), fmt.Sprint(first)),
		countName+"="+cmp.Or(os.Getenv(countName), fmt.Sprint(count)))
	return b.some(goTest, "^TestSimulation$", simulation)
}

// toolchainGC saves the compiler and the linker a sixth of their CPU time. The tests do not inherit it.
const toolchainGC = "GOGC=400"

// packageTimeout ends a package that hangs. On a busy machine, the raced simulation alone takes over 20 minutes.
const packageTimeout = "-timeout=1h"

// plainTest is go test without vet, which "make check" runs.
func (b builder) plainTest(env ...string) []string {
	return append(env, toolchainGC, "go", "test", b.tier.tags(), "-json", "-vet=off", packageTimeout,
		"-exec", b.isolate+" env -u GOGC")
}

// tags returns the go command's flag that selects the tier's files.
func (t tier) tags() string {
	if t == interop {
		return "-tags=interop"
	}
	return "-tags="
}

// raceOptions make the detector clear the shadow memory of a large allocation in place. By default
// it maps that memory again, and the page faults take up to a third of a test's CPU time.
const raceOptions = "atexit_sleep_ms=0 clear_shadow_mmap_threshold=16777216"

// raceTest has cgo, which the race detector needs and the programs that tests build do not.
func (b builder) raceTest() []string {
	return []string{toolchainGC, "CGO_ENABLED=1", "go", "test", b.tier.tags(), "-json", "-vet=off", packageTimeout, "-race",
		"-exec", b.isolate + " env -u GOGC CGO_ENABLED=0 'GORACE=" + raceOptions + "'"}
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

// some runs the wanted tests whose names match a pattern.
func (b builder) some(goTest []string, pattern string, packages []testPackage) lane {
	matches := regexp.MustCompile(pattern).MatchString
	var names []string
	var having []testPackage
	for _, p := range packages {
		before := len(names)
		for _, name := range p.tests {
			if matches(name) && b.wanted.MatchString(name) {
				names = append(names, name)
			}
		}
		if len(names) > before {
			having = append(having, p)
		}
	}
	pattern = "^(" + strings.Join(names, "|") + ")$"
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
