//go:build interop

package tools

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// guide follows a page of the documentation as a reader would: what is in its
// ```sh blocks is run by bash, and what a ```text block after one shows must
// come out, "..." standing for anything. A comment "<!-- test: WHAT -->" before
// a block tells what a reader is told in words:
//
//   - "in the repository": that is the current directory,
//   - "runs on as NAME [in the repository] [once "TEXT" is there | without output]":
//     in a terminal of its own, until
//   - "ctrl-c NAME", with or without a block after it,
//   - "until it shows "EXPRESSION"": again and again.
//
// Ports 909N, 2181, 8081 and those of run-cluster are replaced by free ones. An export of
// the bootstrap server, and a function of one line, last for the rest of the page.
type guide struct {
	t         *testing.T
	page      string
	repo, dir string
	registry  string            // the address that stands for localhost:8081
	ports     *strings.Replacer // of the page's
	back      *strings.Replacer
	env       []string
	functions string // that the page has defined so far
	running   map[string]*real.Process
}

func newGuide(t *testing.T, page string) *guide {
	t.Helper()
	repo, err := filepath.Abs("../../..")
	if err != nil {
		t.Fatal(err)
	}
	base, zk, cluster := freeBase(t), real.FreePort(t), freeClusterPort(t)
	g := &guide{t: t, page: filepath.Join(repo, page), repo: repo, dir: t.TempDir(), running: map[string]*real.Process{},
		back: strings.NewReplacer("localhost:"+base, "localhost:909", "localhost:"+zk, "localhost:2181",
			fmt.Sprint("localhost:", cluster+10000), "localhost:19092")}
	data := filepath.Join(g.dir, "cluster")
	g.registry = "127.0.0.1:" + real.FreePort(t)
	g.ports = strings.NewReplacer("localhost:909", "localhost:"+base, "localhost:2181", "localhost:"+zk,
		"localhost:8081", g.registry,
		"localhost:19092", fmt.Sprint("localhost:", cluster+10000), "localhost:19192", fmt.Sprint("localhost:", cluster+10100),
		"localhost:19292", fmt.Sprint("localhost:", cluster+10200), "barnabas-data/cluster", data,
		"127.0.0.1:19094", fmt.Sprint("127.0.0.1:", cluster+10002), "127.0.0.1:19194", fmt.Sprint("127.0.0.1:", cluster+10102),
		"127.0.0.1:19294", fmt.Sprint("127.0.0.1:", cluster+10202),
		"make run-cluster", fmt.Sprintf("make run-cluster ARGS= REGISTRY_PORT=0 PORT=%d DATA=%s", cluster, data))
	// A broker without a file listens on the ports of its defaults.
	overrides := fmt.Sprintf("--override listeners=PLAINTEXT://localhost:%s2 --override keeper.listen=localhost:%s", base, zk)
	shim := filepath.Join(t.TempDir(), "barnabas")
	script := fmt.Sprintf("#!/bin/sh\nif [ \"$*\" = start ]; then set -- start %s; fi\nexec %s \"$@\"\n", overrides, real.Binary(t))
	real.WriteScript(t, shim, script)
	dirs := fmt.Sprintf(" --override log.dirs=%s --override keeper.dir=%s", filepath.Join(g.dir, "data"), filepath.Join(g.dir, "keeper"))
	g.env = append(os.Environ(), "PATH="+filepath.Dir(shim)+":"+os.Getenv("PATH"), "ARGS="+overrides+dirs, "REGISTRY_PORT=0",
		cli.ServerVariable+"=localhost:"+base+"2")
	return g
}

// freeBase returns four digits that, with 1, 2 or 3 after them, are free ports.
func freeBase(t *testing.T) string {
	t.Helper()
	for range 100 {
		base := strconv.Itoa(1024 + rand.IntN(3276-1024))
		if real.TakePort(base+"1") && real.TakePort(base+"2") && real.TakePort(base+"3") {
			return base
		}
	}
	t.Fatal("there are no three free ports in a row")
	return ""
}

// freeClusterPort returns a PORT for run-cluster.
func freeClusterPort(t *testing.T) int {
	t.Helper()
	for range 100 {
		port := 1000 + rand.IntN(20000)
		taken := func(offset int) bool { return !real.TakePort(strconv.Itoa(port + offset)) }
		if !slices.ContainsFunc([]int{10000, 10001, 10002, 10100, 10101, 10102, 10200, 10201, 10202}, taken) {
			return port
		}
	}
	t.Fatal("there are no free ports for three nodes")
	return 0
}

var (
	exported  = regexp.MustCompile(`(?m)^export (` + cli.ServerVariable + `=.*)$`)
	function  = regexp.MustCompile(`(?m)^\w+\(\) \{ .* \}$`)
	directive = regexp.MustCompile(`^<!-- test: (.*) -->$`)
	runsOn    = regexp.MustCompile(`^runs on as (\S+)( in the repository)?(?: once "(.*)" is there|( without output))?$`)
	shown     = regexp.MustCompile(`^until it shows "(.*)"$`)
)

func (g *guide) follow() {
	g.t.Helper()
	g.followText(g.read())
}

func (g *guide) read() string {
	g.t.Helper()
	data, err := os.ReadFile(g.page)
	if err != nil {
		g.t.Fatal(err)
	}
	return string(data)
}

// followText follows a part of the page.
func (g *guide) followText(part string) {
	g.t.Helper()
	var told, fence, out string
	var block []string
	blocks := 0
	for line := range strings.SplitSeq(part, "\n") {
		switch {
		case fence == "" && directive.MatchString(line):
			told = directive.FindStringSubmatch(line)[1]
			if name, ok := strings.CutPrefix(told, "ctrl-c "); ok {
				g.interrupt(name)
				told = ""
			}
		case fence == "" && strings.HasPrefix(line, "```"):
			fence, block = strings.TrimPrefix(line, "```")+" ", nil
		case fence != "" && line == "```":
			text := strings.Join(block, "\n")
			switch fence {
			case "sh ":
				out = g.run(told, text)
				told, blocks = "", blocks+1
			case "text ":
				g.compare(text, out)
			}
			fence = ""
			if g.t.Failed() {
				g.t.FailNow()
			}
		case fence != "":
			block = append(block, line)
		}
	}
	if blocks == 0 {
		g.t.Errorf("%s has no commands", g.page)
	}
}

func (g *guide) command(dir, text string) *exec.Cmd {
	cmd := exec.Command("bash", "-e", "-o", "pipefail", "-c", g.ports.Replace(g.functions+text))
	cmd.Dir, cmd.Env = dir, g.env
	return cmd
}

func (g *guide) run(told, text string) string {
	g.t.Helper()
	if m := exported.FindStringSubmatch(text); m != nil {
		g.env = append(g.env, g.ports.Replace(m[1]))
	}
	for _, definition := range function.FindAllString(text, -1) {
		g.functions += definition + "\n"
	}
	dir := g.dir
	on := runsOn.FindStringSubmatch(told)
	if told == "in the repository" || on != nil && on[2] != "" {
		dir = g.repo
	}
	if on != nil && on[4] != "" {
		g.running[on[1]] = real.Start(g.t, on[1], g.command(dir, "exec "+text))
		return ""
	}
	if on != nil {
		g.start(on[1], dir, text, on[3])
		return ""
	}
	until := shown.FindStringSubmatch(told)
	if told != "" && told != "in the repository" && until == nil {
		g.t.Fatalf("what does %q mean?", told)
	}
	once := func() (string, error) {
		cmd := g.command(dir, text)
		timer := time.AfterFunc(5*time.Minute, func() { _ = cmd.Process.Kill() })
		defer timer.Stop()
		out, err := cmd.CombinedOutput()
		return g.back.Replace(string(out)), err
	}
	if until != nil {
		want, last := regexp.MustCompile(until[1]), ""
		pace := time.Tick(real.CommandPause)
		defer func() {
			if !want.MatchString(last) {
				g.t.Logf("the last output was:\n%s", last)
			}
		}()
		real.Until(g.t, time.Minute, text+" to show "+until[1], func() bool {
			if last != "" {
				<-pace
			}
			last, _ = once() // it may fail until then
			return want.MatchString(last)
		})
		return last
	}
	out, err := once()
	if err != nil {
		g.t.Errorf("command %q failed: %v\n%s", text, err, out)
	}
	return out
}

// speaks closes said when a program has written a text.
type speaks struct {
	text string
	said chan struct{}

	mu   sync.Mutex
	seen []byte // guarded by mu; nil once the text was there
}

func (s *speaks) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.said != nil {
		if s.seen = append(s.seen, p...); bytes.Contains(s.seen, []byte(s.text)) {
			close(s.said)
			s.said, s.seen = nil, nil
		}
	}
	return len(p), nil
}

// start runs a block in a terminal of its own and waits until it writes a text,
// or anything.
func (g *guide) start(name, dir, text, once string) {
	g.t.Helper()
	cmd := g.command(dir, "exec "+text)
	said := make(chan struct{})
	cmd.Stdout = &speaks{text: once, said: said}
	p := real.Start(g.t, name, cmd)
	g.running[name] = p
	if strings.HasPrefix(text, "make ") { // to be killed would leave its child
		g.t.Cleanup(func() {
			p.Signal(syscall.SIGTERM)
			p.Wait(time.Minute)
		})
	}
	select {
	case <-said:
	case <-p.Done():
		g.t.Fatalf("%s ended: %s", text, p.Output())
	case <-time.After(5 * time.Minute):
		g.t.Fatalf("%s writes nothing: %s", text, p.Output())
	}
}

func (g *guide) interrupt(name string) {
	g.t.Helper()
	p := g.running[name]
	if p == nil {
		g.t.Fatalf("nothing runs as %s", name)
	}
	p.Signal(syscall.SIGINT)
	if status := p.Wait(time.Minute); status != 0 && status != 130 {
		g.t.Errorf("exit status of %s after SIGINT = %d, want 0 or 130", name, status)
	}
	delete(g.running, name)
}

// compare compares line by line.
func (g *guide) compare(want, got string) {
	g.t.Helper()
	var pattern strings.Builder
	for line := range strings.SplitSeq(want, "\n") {
		pattern.WriteString(strings.ReplaceAll(regexp.QuoteMeta(strings.TrimRight(line, " ")), `\.\.\.`, ".*") + " *\n")
	}
	if !regexp.MustCompile("^" + pattern.String() + "$").MatchString(got) {
		g.t.Errorf("%s shows\n%s\nbut this came:\n%s", g.page, want, got)
	}
}

func TestTheTutorial(t *testing.T) { newGuide(t, "docs/start/tutorial.md").follow() }

// These pages assume the broker of "make run", and the schema that one of them shows.
//
//tier:release runs a page whose commands have tests of their own
func TestTheDevelopPages(t *testing.T) {
	text, err := os.ReadFile("../../../docs/develop/schemas.md")
	if err != nil {
		t.Fatal(err)
	}
	schema := regexp.MustCompile("(?s)`order.avsc`:\n\n```json\n(.*?)```").FindSubmatch(text)
	if schema == nil {
		t.Fatal("schemas.md does not show order.avsc")
	}
	for _, page := range []string{"data.md", "queues.md", "registry.md", "schemas.md"} {
		t.Run(page, func(t *testing.T) {
			g := newGuide(t, "docs/develop/"+page)
			g.env = append(g.env, "no_proxy=127.0.0.1") // for curl
			if err := os.WriteFile(filepath.Join(g.dir, "order.avsc"), schema[1], 0o644); err != nil {
				t.Fatal(err)
			}
			g.start("broker", g.dir, "barnabas start $ARGS --override schema.registry.listen="+g.registry, "is ready")
			g.follow()
		})
	}
}

func TestThePageOnDamage(t *testing.T) {
	g := newGuide(t, "docs/recover/damage.md")
	page, err := os.ReadFile(g.page)
	if err != nil {
		t.Fatal(err)
	}
	for _, row := range regexp.MustCompile(`(?m)^\| "[^|]*\|`).FindAllString(string(page), -1) {
		for _, line := range regexp.MustCompile(`"([^"]+)"`).FindAllStringSubmatch(row, -1) {
			grep := exec.Command("grep", "-rqF", "--exclude=*_test.go", "-e", `("`+line[1], "-e", `= "`+line[1], "internal/storage", "internal/cluster/membership")
			if grep.Dir = g.repo; grep.Run() != nil {
				t.Errorf("no broker says %q", line[1])
			}
		}
	}
	g.follow()
}

//tier:release runs a page whose commands have tests of their own
func TestThePageOnDailyWork(t *testing.T) {
	g := newGuide(t, "docs/operate/daily/README.md")
	g.env = append(g.env, "XDG_CONFIG_HOME="+t.TempDir(), cli.ServerVariable+"=")
	g.dir = filepath.Dir(fixture.Init(t, 1).Out)
	g.follow()
}

func TestTheReadme(t *testing.T) { newGuide(t, "README.md").follow() }

//tier:release runs a page whose commands have tests of their own
func TestTheMigrationPage(t *testing.T) { newGuide(t, "docs/operate/migration/rolling.md").follow() }
