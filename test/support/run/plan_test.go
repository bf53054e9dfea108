package main

import (
	"os"
	"regexp"
	"slices"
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
		case c.compileOnly || !slices.Contains(c.args, "./"+path) || !matches("-run", true) || matches("-skip", false):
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

func TestEveryTestOfTheModuleRunsInATier(t *testing.T) {
	t.Chdir("../../..")
	selected := map[tier][]testPackage{}
	lanes := planBothTiers(t, "", func(tier tier) []testPackage {
		packages, err := selectPackages(tier, nil)
		if err != nil {
			t.Fatal(err)
		}
		selected[tier] = packages
		return packages
	})
	if len(selected[interop]) < 100 {
		t.Fatalf("%d packages", len(selected[interop]))
	}
	for _, p := range selected[interop] {
		for _, test := range p.tests {
			if raced, plain := runs(lanes, p.path, test); raced+plain == 0 || raced > 1 {
				t.Errorf("%s %s runs %d times with the race detector and %d without", p.path, test, raced, plain)
			}
		}
	}
	for _, path := range slices.Concat(inNoTier, inProcess, longest) {
		if _, err := os.Stat(path); err != nil {
			t.Errorf("plan.go names a package that is gone: %v", err)
		}
	}
}

func TestTheRaceDetectorRunsWhereOurGoroutinesDo(t *testing.T) {
	packages := func(tier tier) []testPackage {
		untagged := []testPackage{
			{path: "internal/new", tests: []string{"TestA", "TestFaultAtEachStep", "TestSameName"}, concurrent: true,
				raceOff: []string{"TestFaultAtEachStep", "TestSameName"}},
			{path: "internal/other", tests: []string{"TestSameName"}, concurrent: true},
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
		{"", "internal/new", "TestA", 1, 1},
		{"", "internal/new", "TestFaultAtEachStep", 0, 1},
		{"", "internal/codec", "TestB", 0, 1},
		{"", "internal/other", "TestSameName", 1, 1},
		{"", "test/mixed", "TestUntagged", 0, 1},
		{"Untagged", "test/mixed", "TestUntagged", 0, 2},
		{"", "test/new", "TestAllocations", 1, 1},
		{"", "test/new", "TestC", 0, 1},
		{"", inProcess[0], "TestC", 1, 0},
		{"", inProcess[0], "TestAllocations", 1, 1},
		{"", inProcess[0], "TestKillAtEachStep", 0, 1},
		{"", "test/simulation", "TestSimulation", 1, 2},
		{"", "test/simulation", "TestOneFault", 1, 0},
		{"", "test/simulation", "TestExtraFaults", 0, 1},
		{"", "test/simulation", "TestVariants", 1, 1},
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
		t.Errorf("the plan is %v", commands)
	}
}

func TestALongTestChangesItsTierAndKeepsItsRuns(t *testing.T) {
	for _, c := range []struct {
		path, directive string
		concurrent      bool
		raced           int
	}{
		{"internal/new", "", true, 1},
		{"internal/new", "//race:off slow\n", true, 0},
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
		t.Errorf("%+v, %v", p, err)
	}
	for _, source := range []string{
		"//race:of slow\nfunc TestA(", "//race:off\nfunc TestA(", "//race:off slow\nfunc helper(",
		"//tier:soak slow\nfunc TestA(", "//tier:interop\nfunc TestA(", "//tier:interop slow\nfunc helper(",
	} {
		if p.readDirectives(source) == nil {
			t.Errorf("%q was accepted", source)
		}
	}
}
