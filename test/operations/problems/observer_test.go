//go:build interop

package problems

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

const (
	patience = 2 * time.Minute
	// pause separates two looks at the cluster, each of which starts a process.
	pause = 300 * time.Millisecond
	// uiToken is needed by a UI that has credentials.
	uiToken = "0123456789abcdef"
)

// finding is the JSON that scripts rely on.
type finding struct {
	Code, Severity, Cause string
	Resource              struct{ Kind, Name string }
	Remedy                struct{ Loss string }
	CommandLine           string `json:"command_line"`
	Hidden, Silenced      bool
}

type status struct {
	State              string
	Problems, Warnings []string
	Findings           []finding
	exit               int
}

func (s status) find(code string) *finding {
	i := slices.IndexFunc(s.Findings, func(f finding) bool { return f.Code == code && !f.Silenced })
	if i < 0 {
		return nil
	}
	return &s.Findings[i]
}

func statusOf(t *testing.T, u fixture.User) status {
	t.Helper()
	cmd := u.Command("status --output json")
	stdout, _, _ := real.Try(t, patience, cmd)
	s := status{exit: cmd.ProcessState.ExitCode()}
	_ = json.Unmarshal([]byte(stdout), &s) // a failed command leaves no state
	return s
}

// observer looks at a cluster through status, the web UI and the metrics.
type observer struct {
	*fixture.Cluster
	t  *testing.T
	ui string
	// derived is for problems that only the tools find, so that no broker has them in its metrics.
	derived bool
}

// observe starts a cluster and a web UI.
func observe(t *testing.T, nodes int, options ...fixture.Option) observer {
	return watch(t, fixture.Start(t, nodes, options...))
}

// watch starts a web UI for a cluster.
func watch(t *testing.T, c *fixture.Cluster) observer {
	address := "127.0.0.1:" + real.FreePort(t)
	tokenFile := filepath.Join(t.TempDir(), "token")
	write(t, tokenFile, []byte(uiToken))
	real.Start(t, "ui", c.Command("ui --listen "+address+" --token-file "+tokenFile))
	return observer{Cluster: c, t: t, ui: "http://" + address}
}

func (o observer) overview() (state string, codes []string) {
	request, err := http.NewRequestWithContext(o.Context(), http.MethodGet, o.ui+"/api/overview", nil)
	fixture.Check(o.t, err)
	request.Header.Set("Authorization", "Bearer "+uiToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return "", nil
	}
	defer response.Body.Close()
	var overview struct {
		State    string
		Problems []struct{ Code string }
	}
	_ = json.NewDecoder(response.Body).Decode(&overview) // an error page has no state
	for _, p := range overview.Problems {
		codes = append(codes, p.Code)
	}
	return overview.State, codes
}

func (o observer) metrics() string {
	var pages string
	for _, n := range o.Nodes {
		pages += n.Page("/metrics")
	}
	return pages
}

// until repeats look until it has no complaint.
func (o observer) until(look func() (complaint string)) {
	o.t.Helper()
	pace := time.NewTicker(pause)
	defer pace.Stop()
	deadline := time.Now().Add(patience)
	for complaint := look(); complaint != ""; complaint = look() {
		if time.Now().After(deadline) {
			o.t.Fatalf("timed out: %s", complaint)
		}
		<-pace.C
	}
}

var exitStatuses = map[string]int{"healthy": 0, "degraded": 2, "unavailable": 3}

// await waits until all three show the verdict, and each of the codes or none of them.
func (o observer) await(state string, present bool, codes ...string) status {
	o.t.Helper()
	differs := func(has func(code string) bool) bool {
		return slices.ContainsFunc(codes, func(code string) bool { return has(code) != present })
	}
	want := fmt.Sprintf("want %s with %v present: %t", state, codes, present)
	o.until(func() string {
		if o.derived {
			return ""
		}
		pages := o.metrics()
		if differs(func(code string) bool { return strings.Contains(pages, `barnabas_problems{code="`+code+`"`) }) {
			return fmt.Sprintf("the metrics differ; %s; status has %+v", want, statusOf(o.t, o.User))
		}
		return ""
	})
	o.until(func() string {
		shown, listed := o.overview()
		if shown != state || differs(func(code string) bool { return slices.Contains(listed, code) }) {
			return fmt.Sprintf("the UI shows %q with %v; %s", shown, listed, want)
		}
		return ""
	})
	var s status
	o.until(func() string {
		s = statusOf(o.t, o.User)
		if s.State != state || differs(func(code string) bool { return s.find(code) != nil }) {
			return fmt.Sprintf("status has %+v; %s", s, want)
		}
		return ""
	})
	if s.exit != exitStatuses[state] {
		o.t.Fatalf("status exits with %d for a cluster that is %s", s.exit, state)
	}
	return s
}

// shell returns a shell that runs a line, and has barnabas on its path.
func (o observer) shell(line string) *exec.Cmd {
	o.t.Helper()
	bin := o.t.TempDir()
	fixture.Check(o.t, os.Symlink(real.Binary(o.t), filepath.Join(bin, "barnabas")))
	cmd := exec.Command("sh", "-c", line)
	cmd.Env = append(os.Environ(), "PATH="+bin+":"+os.Getenv("PATH"))
	return cmd
}

// paste runs the commands that status has printed for a code, each once.
func (o observer) paste(s status, code string) {
	o.t.Helper()
	pasted := map[string]bool{}
	for _, f := range s.Findings {
		if f.Code != code || pasted[f.CommandLine] {
			continue
		}
		if f.CommandLine == "" {
			o.t.Fatalf("%s has no command", code)
		}
		pasted[f.CommandLine] = true
		real.Run(o.t, patience, o.shell(f.CommandLine))
	}
}

// restart stops the nodes, and starts them with further properties.
func (o observer) restart(properties ...string) {
	o.t.Helper()
	for _, n := range o.Nodes {
		n.Stop()
		n.Properties = append(n.Properties, properties...)
	}
	o.Start(o.Nodes...)
}

// problemCase is a way to cause problems, and to end them.
type problemCase struct {
	codes []string
	state string
	cause func(observer)
	// check, if set, looks at the cluster while it has the problems.
	check func(observer, status)
	// cure is nil if the remedy of the first code is a command.
	cure func(observer)
	// after is the verdict once the problems have ended, if that is not healthy.
	after string
}

// run stops at the first failure, since each case starts from what the previous one has left.
func (o observer) run(cases []problemCase) {
	for _, c := range cases {
		o.t.Log(c.codes)
		c.cause(o)
		s := o.await(c.state, true, c.codes...)
		if c.check != nil {
			c.check(o, s)
		}
		if c.cure != nil {
			c.cure(o)
		} else {
			o.paste(s, c.codes[0])
		}
		o.await(cmp.Or(c.after, "healthy"), false, c.codes...)
	}
}
