package main

import (
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/tool/cli"
	"barnabas/internal/zk/keeper"
)

// An option that no command defines is never given, so a misspelled name would silently do nothing.
func TestLocalCommandsReadExactlyTheOptionsThatTheyDefine(t *testing.T) {
	defined := map[string]bool{}
	for _, c := range localCommands(root()) {
		for _, o := range c.Options {
			defined[o.Name] = true
			if !slices.ContainsFunc(c.Actions, func(a cli.Action) bool { return a.Takes(o.Name) }) {
				t.Errorf("no action of %s takes --%s", c.Name, o.Name)
			}
		}
	}

	read := map[string]bool{"output": true} // as Call.JSON
	reader := regexp.MustCompile(`(?:\.(?:Has|Text|All|Integer)\(|\b(?:number|duration|isOn)\(|readList\(a, )"([a-z-]+)"`)
	files, _ := filepath.Glob("*.go") // the pattern is valid
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		isOfClients := strings.HasPrefix(file, "foreign")
		for _, match := range reader.FindAllSubmatch(text, -1) {
			if !isOfClients {
				read[string(match[1])] = true
			}
		}
	}

	if got, want := cli.SortedKeys(read), cli.SortedKeys(defined); !slices.Equal(got, want) {
		t.Errorf("options read = %q, want those defined: %q", got, want)
	}
}

func TestZooKeeperReadsWhatItsStartScriptPasses(t *testing.T) {
	defaults := keeper.Options{
		Dir: "barnabas-data/keeper", TickTime: 2 * time.Second, Words: []string{"ruok", "srvr", "mntr", "isro"},
		ContainerInterval: time.Minute, ContainersPerMinute: 10_000,
	}
	for line, change := range map[string]func(*keeper.Options){
		"":                                  func(*keeper.Options) {},
		"--ttl-nodes --enforce-quota=false": func(*keeper.Options) {},
		"--enforce-quota --ttl-nodes=false": func(o *keeper.Options) { o.EnforceQuota, o.NoTTLNodes = true, true },
		"--enforce-quota=TRUE":              func(o *keeper.Options) { o.EnforceQuota = true },
		"--max-buffer=0xfffff --tick-time=3000ms": func(o *keeper.Options) { o.MaxBuffer, o.TickTime = 0xfffff, 3*time.Second },
		"--words=srvr,conf --words stat":          func(o *keeper.Options) { o.Words = []string{"srvr", "conf", "stat"} },
		"--words=":                                func(o *keeper.Options) { o.Words = []string{} }, // nil would allow the default ones
	} {
		want := defaults
		change(&want)

		a, err := zookeeperCommand().Parse(strings.Fields(line))
		if err != nil {
			t.Fatal(err)
		}
		if got, err := readKeeperOptions(a); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("options of %q = %+v, %v; want %+v", line, got, err, want)
		}
	}
}
