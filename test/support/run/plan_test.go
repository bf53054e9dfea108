package main

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var compiled = map[string]*regexp.Regexp{}

// runs returns how often a plan runs a test with the race detector and without.
func runs(lanes []lane, path, test string) (raced, plain int) {
	for _, c := range slices.Concat(lanes...) {
		matches := func(flag string, otherwise bool) bool {
			if i := slices.Index(c.args, flag); i >= 0 {
				if compiled[c.args[i+1]] == nil {
					compiled[c.args[i+1]] = regexp.MustCompile(c.args[i+1])
				}
				return compiled[c.args[i+1]].MatchString(test)
			}
			return otherwise
		}
		switch {
		case !slices.Contains(c.args, "./"+path) || !matches("-run", true) || matches("-skip", false):
		case slices.Contains(c.args, "-race"):
			raced++
		default:
			plain++
		}
	}
	return raced, plain
}

func planBothTiers(t *testing.T, run string, packages func(tier) []testPackage) (lanes []lane) {
	for _, tier := range []tier{goOnly, interop} {
		more, err := plan(packages(tier), options{tier: tier, run: run, count: 1, jobs: 4, wholeTier: run == ""})
		if err != nil {
			t.Fatal(err)
		}
		lanes = append(lanes, more...)
	}
	return lanes
}

// planOfTheModule returns the lanes of CI and its packages. It changes to the root of the repository.
func planOfTheModule(t *testing.T) (lanes []lane, packages []testPackage) {
	t.Chdir("../../..")
	lanes = planBothTiers(t, "", func(tier tier) []testPackage {
		var err error
		if packages, err = selectPackages(tier, nil); err != nil {
			t.Fatal(err)
		}
		return packages
	})

	if len(packages) < 100 {
		t.Fatalf("%d packages, want at least 100", len(packages))
	}
	return lanes, packages
}

func TestEveryTestOfTheModuleRunsInATier(t *testing.T) {
	lanes, _ := planOfTheModule(t)

	// The parts name their packages, so a new directory could be in none.
	makefile, err := os.ReadFile("test/release.mk")
	if err != nil {
		t.Fatal(err)
	}
	inParts, err := selectPackages(release, regexp.MustCompile(`\./[\w/]+/\.\.\.`).FindAllString(string(makefile), -1))
	if err != nil {
		t.Fatal(err)
	}
	parts, err := plan(inParts, options{tier: release, count: 1, jobs: 4})
	if err != nil {
		t.Fatal(err)
	}

	all, err := selectPackages(release, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range all {
		for _, test := range p.tests {
			if raced, plain := runs(slices.Concat(lanes, parts), p.path, test); raced+plain == 0 || raced > 1 {
				t.Errorf("%s %s runs %d times with the race detector and %d without, want a run, and at most one with it",
					p.path, test, raced, plain)
			}
		}
	}

	for _, path := range slices.Concat(inNoTier, inProcess, racedInCI, withBrowser, longest) {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("plan.go names a package that is gone: %v", err)
		}
	}
}

func TestCIKeepsTheTestsThatItsPageNames(t *testing.T) {
	lanes, packages := planOfTheModule(t)
	page, err := os.ReadFile("test/README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### What CI always runs")
	section, _, _ = strings.Cut(section, "\n#")

	names := regexp.MustCompile(`Test[A-Z]\w+`).FindAllString(section, -1)
	if len(names) == 0 {
		t.Fatal("test/README.md names no test under \"What CI always runs\"")
	}
	for _, name := range names {
		runsInCI := slices.ContainsFunc(packages, func(p testPackage) bool {
			raced, plain := runs(lanes, p.path, name)
			return slices.Contains(p.tests, name) && raced+plain > 0
		})
		if !runsInCI {
			t.Errorf("CI does not run %s; keep it there, or name another test of its kind in test/README.md", name)
		}
	}
}

func TestWhatLeavesCIRunsBeforeARelease(t *testing.T) {
	for _, c := range []struct {
		name                         string
		p                            testPackage
		directives                   string
		racedInCI, plainInCI         int
		racedReleased, plainReleased int
	}{
		{"a marked test with real programs", testPackage{path: "test/new", tagged: true}, "//tier:release slow\n", 0, 0, 0, 1},
		{"one that is also raced", testPackage{path: "test/new", tagged: true}, "//tier:release slow\n//race:both counts\n", 0, 0, 0, 1},
		{"a marked unit test", testPackage{path: "internal/new", concurrent: true}, "//tier:release slow\n", 0, 0, 0, 1},
		{"a marked scenario", testPackage{path: "test/simulation", concurrent: true}, "//tier:release slow\n", 0, 0, 0, 1},
		{"unit tests with a recording", testPackage{path: "internal/new", hasVariants: true}, "", 0, 1, 0, 1},
		{"a package that only imports goroutines", testPackage{path: "internal/new", importsConcurrent: true}, "", 0, 1, 1, 0},
		{"a package that starts them", testPackage{path: "internal/new", concurrent: true, importsConcurrent: true}, "", 0, 1, 1, 0},
		{"one that CI races", testPackage{path: "internal/broker", concurrent: true}, "", 1, 1, 0, 0},
		{"a test that runs the product in its process", testPackage{path: "test/coordination/keeper", tagged: true, concurrent: true,
			taggedTests: []string{"TestA"}}, "", 0, 1, 1, 1},
		{"a raced test with real programs", testPackage{path: "test/new", tagged: true, taggedTests: []string{"TestA"}},
			"//race:both counts\n", 0, 1, 1, 1},
		{"a scenario", testPackage{path: "test/simulation", concurrent: true}, "", 0, 1, 1, 0},
		{"one with variants", testPackage{path: "test/simulation", concurrent: true}, "//race:both divides\n", 0, 1, 1, 0},
		{"one that is not raced", testPackage{path: "test/simulation", concurrent: true}, "//race:off slow\n", 0, 1, 0, 0},
	} {
		p := c.p
		p.tests = []string{"TestA", "TestOther"}
		if err := p.readDirectives(c.directives + "func TestA("); err != nil {
			t.Fatal(err)
		}

		ci := planBothTiers(t, "", func(tier tier) []testPackage {
			if tier == goOnly && len(p.taggedTests) > 0 {
				return nil
			}
			return []testPackage{p}
		})
		if raced, plain := runs(ci, p.path, "TestA"); raced != c.racedInCI || plain != c.plainInCI {
			t.Errorf("%s: CI has %d raced and %d plain runs, want %d and %d", c.name, raced, plain, c.racedInCI, c.plainInCI)
		}

		lanes, err := plan([]testPackage{p}, options{tier: release})
		if err != nil {
			t.Fatal(err)
		}
		if raced, plain := runs(lanes, p.path, "TestA"); raced != c.racedReleased || plain != c.plainReleased {
			t.Errorf("%s: test-release has %d raced and %d plain runs, want %d and %d", c.name, raced, plain, c.racedReleased, c.plainReleased)
		}
	}
}

func TestCIRacesTheListedPackagesAndRunsEveryOtherTestOnce(t *testing.T) {
	packages := func(tier tier) []testPackage {
		untagged := []testPackage{
			{path: "internal/broker", tests: []string{"TestA", "TestFaultAtEachStep", "TestSameName"}, concurrent: true,
				raceOff: []string{"TestFaultAtEachStep", "TestSameName"}},
			{path: "internal/server", tests: []string{"TestSameName"}, concurrent: true},
			{path: "internal/codec", tests: []string{"TestB"}},
			{path: "test/simulation", tests: []string{"TestSimulation", "TestOneFault", "TestExtraFaults", "TestVariants"}, concurrent: true,
				raceOff: []string{"TestExtraFaults"}, raceBoth: []string{"TestVariants"}},
		}
		if tier == goOnly {
			return append(untagged, testPackage{path: "test/mixed", tests: []string{"TestUntagged"}})
		}
		tagged := []string{"TestC", "TestAllocations", "TestKillAtEachStep"}
		return append(untagged,
			testPackage{path: "test/mixed", tests: []string{"TestUntagged"}, tagged: true},
			testPackage{path: "test/new", tests: tagged, tagged: true, taggedTests: tagged, concurrent: true,
				raceBoth: []string{"TestAllocations"}},
			testPackage{path: inProcess[0], tests: tagged, tagged: true, taggedTests: tagged, concurrent: true,
				raceBoth: []string{"TestAllocations"}, raceOff: []string{"TestKillAtEachStep"}})
	}
	for _, c := range []struct {
		run, path, test string
		raced, plain    int
	}{
		{"", "internal/broker", "TestA", 1, 1},
		{"", "internal/broker", "TestFaultAtEachStep", 0, 1},
		{"", "internal/codec", "TestB", 0, 1},
		{"", "internal/server", "TestSameName", 1, 1},
		{"", "test/mixed", "TestUntagged", 0, 1},
		{"Untagged", "test/mixed", "TestUntagged", 0, 2},
		{"", "test/new", "TestAllocations", 0, 1},
		{"", "test/new", "TestC", 0, 1},
		{"", inProcess[0], "TestC", 1, 0},
		{"", inProcess[0], "TestAllocations", 1, 1},
		{"", inProcess[0], "TestKillAtEachStep", 0, 1},
		{"", "test/simulation", "TestSimulation", 1, 2},
		{"", "test/simulation", "TestOneFault", 0, 1},
		{"", "test/simulation", "TestExtraFaults", 0, 1},
		{"", "test/simulation", "TestVariants", 0, 1},
		{"Kill", inProcess[0], "TestKillAtEachStep", 0, 1},
		{"Kill", inProcess[0], "TestAllocations", 0, 0},
	} {
		if raced, plain := runs(planBothTiers(t, c.run, packages), c.path, c.test); raced != c.raced || plain != c.plain {
			t.Errorf("%+v: raced %d, plain %d", c, raced, plain)
		}
	}
}

func TestTheFirstTierUsesNeitherTheTagNorTheRaceDetector(t *testing.T) {
	lanes, err := plan([]testPackage{{path: "internal/new", tests: []string{"TestA"}, concurrent: true}}, options{tier: goOnly})
	if err != nil {
		t.Fatal(err)
	}
	commands := slices.Concat(lanes...)
	if len(commands) != 1 || slices.Contains(commands[0].args, "-race") || !slices.Contains(commands[0].args, "-tags=") {
		t.Errorf("planned commands = %v, want one without -race or tags", commands)
	}
}

func TestALongTestChangesItsTierAndKeepsItsRuns(t *testing.T) {
	for _, c := range []struct {
		path, directive string
		concurrent      bool
		raced           int
	}{
		{"internal/broker", "", true, 1},
		{"internal/new", "", true, 0},
		{"internal/broker", "//race:off slow\n", true, 0},
		{"internal/codec", "", false, 0},
		{"test/new", "", true, 0},
	} {
		p := testPackage{path: c.path, tests: []string{"TestLong", "TestShort"}, concurrent: c.concurrent}
		if err := p.readDirectives("//tier:interop slow\n" + c.directive + "func TestLong("); err != nil {
			t.Fatal(err)
		}
		expect := func(o options, test string, wantRaced, wantPlain int) {
			lanes, err := plan([]testPackage{p}, o)
			if raced, plain := runs(lanes, p.path, test); err != nil || raced != wantRaced || plain != wantPlain {
				t.Errorf("%+v, %+v: %s runs %d times raced and %d plain, error %v", c, o, test, raced, plain, err)
			}
		}

		expect(options{tier: goOnly, wholeTier: true}, "TestShort", 0, 1)
		expect(options{tier: goOnly, wholeTier: true}, "TestLong", 0, 0)
		expect(options{tier: interop, wholeTier: true}, "TestLong", c.raced, 1)
		expect(options{tier: goOnly}, "TestLong", 0, 1)
	}
}

func TestADirectiveNeedsAKnownModeAReasonAndATest(t *testing.T) {
	var p testPackage
	err := p.readDirectives("// A comment.\n//\n//race:off slow\nfunc TestA(\n//race:both counts\nfunc TestB(\nfunc TestC(")
	if err != nil || !slices.Equal(p.raceOff, []string{"TestA"}) || !slices.Equal(p.raceBoth, []string{"TestB"}) {
		t.Errorf("directives = %+v, %v; want race:off for TestA and race:both for TestB", p, err)
	}
	for source, want := range map[string]string{
		"//race:of slow\nfunc TestA(":       "unknown directive",
		"//race:off\nfunc TestA(":           "needs a reason",
		"//race:off slow\nfunc helper(":     "a test function",
		"//tier:soak slow\nfunc TestA(":     "unknown directive",
		"//tier:interop\nfunc TestA(":       "needs a reason",
		"//tier:interop slow\nfunc helper(": "a test function",
	} {
		if err := p.readDirectives(source); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("directives of %q: error = %v, want %q", source, err, want)
		}
	}
}
