package provision

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
)

func urlFile(t *testing.T, url string) string {
	path := filepath.Join(t.TempDir(), "url")
	check(t, os.WriteFile(path, []byte(url+"\n"), 0o600))
	return path
}

// runsWith checks the value of a property on the nodes 1 to last.
func (s site) runsWith(last int, key, want string) {
	s.t.Helper()
	for id := 1; id <= last; id++ {
		settings, _, err := config.Load(filepath.Join(s.out, fmt.Sprintf("node-%d/server.properties", id)), nil)
		check(s.t, err)
		if got := settings.String(key); got != want {
			s.t.Errorf("%s of node %d = %q, want %q", key, id, got, want)
		}
	}
}

//race:off writes certificates in one goroutine
func TestTheURLsApplyToPresentAndLaterNodesAndAreNotShown(t *testing.T) {
	const first, second, heartbeat = "https://chat.test/hunter2?m={{.text}}&x=#", "https://chat.test/hunter2/new", "https://ping.test/hunter2"
	s := newSite(t, "")
	out := s.run("--nodes a,b,c --notify-name prod --notify-url-file " + urlFile(t, first))
	s.runsWith(3, "notify.url", first)

	change := "--notify-url-file " + urlFile(t, second) + " --heartbeat-url-file " + urlFile(t, heartbeat)
	out += s.run(change)
	s.changes(change)
	out += s.run("--nodes a,b,c,d")

	s.runsWith(4, "notify.url", second)
	s.runsWith(4, "notify.heartbeat.url", heartbeat)
	s.runsWith(4, "notify.name", "prod")
	if strings.Contains(out, "hunter2") || strings.Contains(out, "yourself") || !strings.Contains(out, "Restart them") {
		t.Errorf("the output shows a URL, leaves a line to the operator, or asks for no restart:\n%s", out)
	}
}

func TestAURLInAnotherFormIsLeftToTheOperator(t *testing.T) {
	const name = "node-1/server.properties"
	s := newSite(t, "--nodes a")
	s.write(name, s.files()[name]+"notify.url : https://chat.test/own\n")

	out := s.run("--notify-url-file " + urlFile(t, "https://chat.test/hunter2"))
	if !strings.Contains(out, "notify.url, as given with --notify-url-file") || strings.Contains(out, "hunter2") {
		t.Errorf("the output does not name the line, or shows the URL:\n%s", out)
	}
	s.runsWith(1, "notify.url", "https://chat.test/own")
}

func TestABadURLIsRejectedAndNotShown(t *testing.T) {
	s := newSite(t, "--nodes a")
	for line, want := range map[string]string{
		"--notify-url-file https://chat.test/hunter2":             "takes a file that has the URL",
		"--notify-url-file " + urlFile(t, "chat.test/hunter2"):    "must begin with https://",
		"--heartbeat-url-file " + urlFile(t, ""):                  "must begin with https://",
		"--check --notify-url-file " + urlFile(t, "http://h/"):    "notify-url-file",
		"--notify-url-file " + filepath.Join(t.TempDir(), "none"): "no such file",
	} {
		s.rejects(line, want)
		if out, err := s.try(line); strings.Contains(fmt.Sprint(out, err), "hunter2") {
			t.Errorf("%s shows the URL: %s %v", line, out, err)
		}
	}
}
