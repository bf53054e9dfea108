package provision

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"barnabas/internal/config"
)

// fsyncs checks the value that each node, from the first on, would run with.
func (s site) fsyncs(want ...string) {
	s.t.Helper()
	var got []string
	for i := range want {
		name := fmt.Sprintf("node-%d/server.properties", i+1)
		settings, warnings, err := config.Load(filepath.Join(s.out, name), nil)
		check(s.t, err)
		if strings.Contains(fmt.Sprint(warnings), fsyncKey) {
			s.t.Errorf("warnings about %s = %v, want none about %s", name, warnings, fsyncKey)
		}
		got = append(got, settings.String(fsyncKey))
	}
	if !slices.Equal(got, want) {
		s.t.Errorf("%s of the nodes = %q, want %q", fsyncKey, got, want)
	}
}

//race:off writes certificates in one goroutine
func TestTheLastFsyncOptionAppliesToPresentAndLaterNodes(t *testing.T) {
	options := []string{"", "--fsync", "--no-fsync"}
	for _, first := range options {
		for _, second := range options {
			t.Run(first+","+second, func(t *testing.T) {
				want := allTopics
				if second == "--no-fsync" || second == "" && first == "--no-fsync" {
					want = noTopics
				}

				s := newSite(t, "--nodes a "+first)
				out := s.run("--nodes a,b,c " + second)
				s.changes(second)
				out += s.run("--nodes a,b,c,d")
				s.fsyncs(want, want, want, want)
				if strings.Contains(out, "yourself") {
					t.Errorf("the output leaves a step to the operator:\n%s", out)
				}
			})
		}
	}
}

func TestFsyncOptionsLeaveTheOperatorsValueAndNameIt(t *testing.T) {
	const second = "node-2/server.properties"
	for option, want := range map[string]string{"--fsync": allTopics, "--no-fsync": noTopics} {
		s := newSite(t, "--nodes a,b,c")
		s.write(second, s.files()[second]+fsyncKey+"=orders\n")
		if out := s.run(option); !strings.Contains(out, second+" has been edited") {
			t.Errorf("%s does not report the operator's own value:\n%s", option, out)
		}
		s.fsyncs(want, "orders", want)
	}
}

func TestANewNodeFsyncsIfTheOperatorHasUndoneNoFsyncByHand(t *testing.T) {
	const first = "node-1/server.properties"
	s := newSite(t, "--nodes a --no-fsync")
	s.write(first, strings.Replace(s.files()[first], fsyncKey+"=none\n", "", 1))
	s.run("--nodes a,b,c")
	s.fsyncs(allTopics, allTopics, allTopics)
}

func TestNoFsyncOutlastsAnEarlierReleaseThatDropsItsField(t *testing.T) {
	s := newSite(t, "--nodes a,b,c --no-fsync")
	s.write(stateFile, strings.Replace(s.files()[stateFile], `"no_fsync"`, `"other"`, 1))
	s.run("--nodes a,b,c,d")
	s.fsyncs(noTopics, noTopics, noTopics, noTopics)
}

func TestOnlyNoFsyncWarnsOfAPowerLoss(t *testing.T) {
	const warning = "can lose other"
	s := newSite(t, "")
	for _, step := range []struct {
		line  string
		warns bool
	}{{"--nodes a,b,c", false}, {"--no-fsync", true}, {"--fsync", false}} {
		if out := s.run(step.line); strings.Contains(out, warning) != step.warns {
			t.Errorf("%s: output = %q, want %q in it: %t", step.line, out, warning, step.warns)
		}
	}
	if out := newSite(t, "").run("--nodes a --no-fsync"); !strings.Contains(out, warning) {
		t.Errorf("a new cluster without fsync: output = %q, want %q in it", out, warning)
	}
	s.rejects("--fsync --no-fsync", "no-fsync")
}
