//go:build interop

package runbooks

import (
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

func TestFromNothingToAMessageAndAHeartbeat(t *testing.T) {
	const page = "docs/operate/history.md"
	var greeted, beats atomic.Bool
	// One server on loopback stands for both services.
	services := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, request *http.Request) {
		body, _ := io.ReadAll(request.Body)
		switch request.Method + " " + request.URL.Path {
		case "POST /slack.url":
			if strings.Contains(string(body), `"text":"prod is `) && strings.Contains(string(body), "Notifications are on.") {
				greeted.Store(true)
			}
		case "GET /heartbeat.url":
			beats.Store(true)
		}
	}))
	t.Cleanup(services.Close)

	r := newReader(t, 1, fixture.With("history.interval.ms=200"))
	for _, file := range []string{"slack.url", "heartbeat.url"} {
		fixture.Check(t, os.WriteFile(filepath.Join(r.dir, file), []byte(services.URL+"/"+file+"\n"), 0o600))
	}
	r.followText(page, manual.Section(t, page, "Get a message in Slack"))
	r.followText(page, manual.Section(t, page, "Notice a silent cluster"))
	r.Copy("server.properties", r.Nodes...)
	r.Roll("")

	real.Until(t, patience, "the first message and a heartbeat", func() bool { return greeted.Load() && beats.Load() })
}
