//go:build interop

package runbooks

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/connect"
	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

const connectPage = "docs/operate/daily/connect.md"

// The workers log in with the files of "users create". Their JVMs are costly, so all steps share them.
//
//tier:release starts JVMs, and test/applications/connect replays their recordings
func TestConnectorsOfRealWorkers(t *testing.T) {
	t.Parallel()
	releases := connect.Releases[:1]
	if load.EveryVariant() {
		releases = connect.Releases
	}
	for _, release := range releases {
		t.Run(release, func(t *testing.T) { operateConnectors(t, release) })
	}
}

func operateConnectors(t *testing.T, release string) {
	firstID := "127.0.0.1:" + real.FreePort(t)
	var requests atomic.Int32
	forward := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: firstID})
	counter := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		requests.Add(1)
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(counter.Close)

	c := newConnectCluster(newReader(t, 1, fixture.With("ui.connect.urls="+connect.Group+"="+counter.URL)), release)

	// The first worker leads. A new leader would reassign a killed one's tasks at once, and none would stay lost.
	first := c.startWorker(firstID)
	first.awaitHealthy()
	second := c.startWorker("127.0.0.1:" + real.FreePort(t))
	second.awaitHealthy()
	c.createConnectors(first)
	c.awaitScene(connect.Scene{Name: "failed"}, first, map[string]string{
		"archive/0": "FAILED", "json-1/0": "FAILED", "copy/0": "RUNNING", "copy/1": "RUNNING", "lines/0": "RUNNING",
	})

	c.followConnectPage(first)

	// This task reports RUNNING before it reaches its record.
	c.Exits(1, "connectors restart json-1 --url http://"+second.id, "json-1 is FAILED", "JsonParseException")

	admin := connect.LogIn(c.Secured, "admin", c.Password)
	c.Run("configs alter --user viewer --add-config SCRAM-SHA-512=[password=viewer-password]")
	c.Run("acls add --allow-principal User:viewer --operation Read --topic connect-status --group connect-cluster")
	viewer := connect.LogIn(c.Secured, "viewer", "viewer-password")
	real.Until(t, patience, "the viewer's ACLs", func() bool { return strings.Contains(viewer.Get("connectors"), `"cluster":"connect-cluster"`) })
	fixture.Contains(t, viewer.Change("pause", "copy"), "403 ", "needs Delete on group connect-cluster")
	if n := requests.Load(); n != 0 {
		t.Errorf("requests to Connect for pages and a denied change = %d, want 0", n)
	}
	fixture.Contains(t, admin.Change("pause", "copy"), "200 ", "copy is PAUSED")
	fixture.Contains(t, admin.Change("stop", "json-1"), "200 ", "json-1 is STOPPED")
	c.awaitScene(connect.Scene{Name: "paused"}, first, map[string]string{"copy/1": "PAUSED", "json-1/-1": "STOPPED", "archive/0": "RUNNING"})

	second.Kill()
	killed := time.Now()
	c.Await("connectors list", "LOST")
	t.Logf("LOST %v after the kill, with a session of %v", time.Since(killed).Round(time.Second/10), workerSession)
	c.awaitScene(connect.Scene{Name: "killed", Killed: second.id}, first, nil)

	if load.EveryVariant() { // one such worker takes the whole group back to the first protocol
		c.startWorker("127.0.0.1:"+real.FreePort(t), "connect.protocol=eager").awaitHealthy()
		c.awaitScene(connect.Scene{Name: "eager"}, first, map[string]string{"archive/0": "RUNNING", "lines/0": "RUNNING"})
		if os.Getenv("BARNABAS_RECORD") != "" {
			c.saveRecording(t)
		}
	}

	first.Signal(syscall.SIGSTOP)
	defer first.Kill()
	change := make(chan string, 1)
	go func() { change <- admin.Change("resume", "copy") }()
	for _, page := range []string{"connect", "connectors", "connector?name=copy", "groups"} {
		fixture.Contains(t, admin.Get(page), "200 {")
	}
	fixture.Contains(t, <-change, "502 ", "did not respond")
}

// createConnectors adds a source, a sink that works, one that fails at its start, and one that fails on a record.
func (c *connectCluster) createConnectors(w *worker) {
	const sink = `"connector.class": "FileStreamSink", "topics": "orders", "file": "%s/%s"`
	fixture.Check(c.t, os.WriteFile(filepath.Join(c.dir, "lines"), []byte("three\n"), 0o600))
	w.create("lines", `"connector.class": "FileStreamSource", "topic": "orders", "file": "%s/lines"`, c.dir)
	w.create("copy", sink+`, "tasks.max": "2"`, c.dir, "copy")
	w.create("archive", sink, c.dir, "archive/orders.txt")
	w.create("json-1", sink+`, "value.converter": "org.apache.kafka.connect.json.JsonConverter", "value.converter.schemas.enable": "false"`, c.dir, "json")

	w.UntilRunning(patience, "the source's line in the sink's file", func() bool {
		delivered, _ := os.ReadFile(filepath.Join(c.dir, "copy"))
		return strings.HasPrefix(string(delivered), "1\n2\nthree\n")
	})
}

func (c *connectCluster) followConnectPage(w *worker) {
	c.addresses = strings.NewReplacer("connect1:8083", w.id)
	c.actions["create the archive's directory"] = func() { fixture.Check(c.t, os.Mkdir(filepath.Join(c.dir, "archive"), 0o700)) }
	awaitArchive := func(want string) {
		w.UntilRunning(patience, "the archive to hold "+want, func() bool {
			delivered, _ := os.ReadFile(filepath.Join(c.dir, "archive", "orders.txt"))
			return string(delivered) == want
		})
	}

	c.followOpening(connectPage)
	c.followText(connectPage, manual.Section(c.t, connectPage, "Find the cause"))
	c.followText(connectPage, manual.Section(c.t, connectPage, "Restart it"))
	awaitArchive("1\n2\nthree\n")
	c.AwaitCommitted("connect-archive", "orders", 3)

	c.followText(connectPage, manual.Section(c.t, connectPage, "Rewind a sink"))
	awaitArchive("1\n2\nthree\n1\n2\nthree\n")
}
