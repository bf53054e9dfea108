//go:build interop

package runbooks

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const (
	patience = 2 * time.Minute
	// pause separates two runs of a command that is repeated.
	pause = 300 * time.Millisecond
)

// reader follows a runbook. It runs each ```sh block where barnabas init ran, and compares the
// output with a ```text block that follows, in which "..." stands for anything.
//
// A comment "<!-- test: WHAT -->" stands for what the page says in words. It is either one of
// the actions in act, or it says how to run the next block: "on N" in a node's directory, "in
// the background", "may fail", "until it succeeds" or "until it matches". Before a ```properties
// block it is "save as FILE", "add to FILE" of each node, or "restart with". A ```yaml block takes the first.
type reader struct {
	*fixture.Secured
	t          *testing.T
	dir        string
	env        []string
	addresses  *strings.Replacer
	background *real.Process
	// actions are those that only one page needs.
	actions map[string]func()
	// ledger has the records that write has added to orders.
	ledger []string
}

// newReader returns a reader of a cluster that has the topic orders with two records, of which
// the group billing has read one.
func newReader(t *testing.T, nodes int, options ...fixture.Option) *reader {
	t.Parallel()
	// The machine's own disk must not decide the verdict.
	common := fixture.With(real.PatientPeers, "balance.disk.limit.percent=100", "zookeeper.session.timeout.ms=6000")
	c := fixture.Init(t, nodes, append([]fixture.Option{common}, options...)...)
	bin := t.TempDir()
	fixture.Check(t, os.Symlink(real.Binary(t), filepath.Join(bin, "barnabas")))
	r := &reader{
		Secured: c, t: t, dir: filepath.Dir(c.Out),
		env: append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"), "XDG_CONFIG_HOME="+t.TempDir()),
		addresses: strings.NewReplacer(
			"kafka1:9094", c.Address(1, fixture.InternalPort),
			"localhost:9093", "127.0.0.1:"+real.FreePort(t),
			"localhost:2181", "127.0.0.1:"+real.FreePort(t),
		),
		actions: map[string]func(){},
	}
	r.shell("barnabas profile save prod --command-config cluster/admin.properties")
	r.Produce("orders", "a=1", "b=2")
	r.Commit("billing", "orders", 0, 1)
	for _, n := range c.Nodes {
		n.AwaitInSync(t)
	}
	return r
}

// checkOrders verifies that the records and the offset of newReader are there, and that writes work.
func checkOrders(t *testing.T, u fixture.User) {
	t.Helper()
	u.Produce("orders", "c=3")
	records := u.Read("orders", 0)
	if len(records) != 3 || records[0] != "0:a=1" || records[1] != "1:b=2" {
		t.Errorf("records of orders = %q, want 3 that begin with 0:a=1 and 1:b=2", records)
	}
	if offset := u.Committed("billing", "orders", 0); offset != 1 {
		t.Errorf("the group resumes at %d", offset)
	}
}

func (r *reader) command(dir, script string) *exec.Cmd {
	cmd := exec.Command("bash", "-e", "-c", r.addresses.Replace(script))
	cmd.Dir = dir
	cmd.Env = r.env
	return cmd
}

func (r *reader) shell(script string) {
	r.t.Helper()
	real.Run(r.t, patience, r.command(r.dir, script))
}

// part is a comment or a block of a page.
var part = regexp.MustCompile("(?sm)^ *<!-- test: (.*?) -->$|^( *)```(sh|text|properties|yaml)\n(.*?)^ *```$")

func (r *reader) follow(page string) {
	r.t.Helper()
	r.followPart(page, "", "")
}

// followPart follows a page from one text up to another, or to its end if that is "".
func (r *reader) followPart(page, from, to string) {
	r.t.Helper()
	whole, err := os.ReadFile(filepath.Join("../../../docs/recover", page))
	fixture.Check(r.t, err)

	_, text, found := strings.Cut(string(whole), from)
	if found && to != "" {
		text, _, found = strings.Cut(text, to)
	}
	if !found {
		r.t.Fatalf("%s has no part from %q to %q", page, from, to)
	}
	r.followText(page, text)
}

func (r *reader) followOpening(page string) {
	r.t.Helper()
	r.followText(page, manual.Opening(r.t, page))
}

func (r *reader) followText(page, text string) {
	r.t.Helper()
	parts := part.FindAllStringSubmatch(text, -1)
	if len(parts) == 0 {
		r.t.Fatalf("%s has no commands", page)
	}
	content := func(block []string) string {
		return strings.ReplaceAll("\n"+block[4], "\n"+block[2], "\n")[1:]
	}
	var how string
	for i, p := range parts {
		switch comment, kind := p[1], p[3]; {
		case comment != "" && !r.act(comment):
			how = comment
		case kind == "sh":
			want := "...\n"
			if i+1 < len(parts) && parts[i+1][3] == "text" {
				want = content(parts[i+1])
			}
			r.run(how, content(p), want)
			how = ""
		case (kind == "properties" || kind == "yaml") && how != "":
			r.configure(how, r.addresses.Replace(content(p)))
			how = ""
		}
	}
}

// configure saves properties as a file, or appends them to a file of each node. A change of server.properties restarts the nodes.
func (r *reader) configure(how, properties string) {
	r.t.Helper()
	if name, ok := strings.CutPrefix(how, "save as "); ok {
		fixture.Check(r.t, os.WriteFile(filepath.Join(r.dir, name), []byte(properties), 0o600))
		return
	}
	if name, ok := strings.CutPrefix(how, "add to "); ok {
		r.appendOnNodes(name, properties)
		return
	}
	if how != "restart with" {
		r.t.Fatalf("what does %q mean?", how)
	}
	r.appendOnNodes("server.properties", properties)
	r.Roll("")
}

func (r *reader) appendOnNodes(name, properties string) {
	r.t.Helper()
	for _, n := range r.Nodes {
		file := filepath.Join(n.Home(), name)
		old, err := os.ReadFile(file)
		fixture.Check(r.t, err)
		fixture.Check(r.t, os.WriteFile(file, append(old, properties...), 0o600))
	}
}

var manner = regexp.MustCompile(`^(?:on (\d) ?)?(|in the background|may fail|until it succeeds|until it matches)$`)

func (r *reader) run(how, script, want string) {
	r.t.Helper()
	m := manner.FindStringSubmatch(how)
	if m == nil {
		r.t.Fatalf("what does %q mean?", how)
	}
	dir := r.dir
	if m[1] != "" {
		dir = r.nodes(m[1])[0].Home()
	}
	if m[2] == "in the background" {
		r.background = real.Start(r.t, script, r.command(dir, "exec "+script))
		return
	}
	mayFail := m[2] == "may fail" || m[2] == "until it matches"
	deadline := time.Now().Add(patience)
	pace := time.NewTicker(pause)
	defer pace.Stop()
	for {
		stdout, stderr, err := real.Try(r.t, patience, r.command(dir, script))
		if (err == nil || mayFail) && matches(want, stdout+stderr) {
			return
		}
		if !strings.HasPrefix(m[2], "until") || time.Now().After(deadline) {
			r.t.Fatalf("%s(%v) should print\n%s\nbut printed\n%s%s", script, err, want, stdout, stderr)
		}
		<-pace.C
	}
}

// matches lets a line of "..." stand for any number of lines.
func matches(want, got string) bool {
	var pattern strings.Builder
	for line := range strings.Lines(want) {
		if line == "...\n" {
			pattern.WriteString(`(?s:.*)`)
			continue
		}
		quoted := regexp.QuoteMeta(strings.TrimSuffix(line, "\n"))
		quoted = regexp.MustCompile(` +`).ReplaceAllString(quoted, ` +`)
		pattern.WriteString(strings.ReplaceAll(quoted, `\.\.\.`, ".*") + " *\n")
	}
	return regexp.MustCompile("^" + pattern.String() + "$").MatchString(got)
}

func (r *reader) nodes(ids string) (nodes []*fixture.Node) {
	for id := range strings.FieldsSeq(ids) {
		number, err := strconv.Atoi(id)
		fixture.Check(r.t, err)
		nodes = append(nodes, r.Node(number))
	}
	return nodes
}

// act does what a comment says, and reports whether it is an action.
func (r *reader) act(comment string) bool {
	r.t.Helper()
	verb, rest, _ := strings.Cut(comment, " ")
	switch verb {
	case "stop":
		for _, n := range r.nodes(rest) {
			n.Stop()
		}
	case "kill":
		r.Kill(r.nodes(rest)...)
	case "start":
		kept, replaced, _ := strings.Cut(rest, " and replace ")
		r.Start(append(r.nodes(kept), r.replace(replaced)...)...)
	case "replace":
		r.Start(r.replace(rest)...)
	case "copy":
		r.Copy(rest, r.Nodes...)
	case "gather":
		pattern, target, _ := strings.Cut(rest, " on ")
		for _, n := range r.Nodes {
			if to := r.nodes(target)[0]; to != n {
				r.shell(fmt.Sprintf("cp %s/%s %s", n.Home(), pattern, to.Home()))
			}
		}
	case "interrupt":
		r.background.Stop()
	default:
		action, known := r.actions[comment]
		if known {
			action()
		}
		return known
	}
	return true
}

// replace gives nodes empty machines at their old addresses.
func (r *reader) replace(ids string) []*fixture.Node {
	for _, n := range r.nodes(ids) {
		r.Nodes[n.ID-1] = r.NewMachine(n.ID, n.ID)
	}
	return r.nodes(ids)
}
