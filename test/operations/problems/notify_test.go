//go:build interop

package problems

import (
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"barnabas/test/support/fixture"
)

func TestAReceiverThatFailsShowsEverywhereAndClears(t *testing.T) {
	t.Parallel()
	var accepts atomic.Bool
	receiver := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if !accepts.Load() {
			http.Error(w, "private-response", http.StatusNotFound)
		}
	}))
	t.Cleanup(receiver.Close)

	o := observe(t, 1, fixture.With(roomyDisk, "history.interval.ms=200", "notify.url="+receiver.URL+"/private-token"))
	o.run([]problemCase{{
		codes: []string{"notify-failing"}, state: "healthy",
		cause: func(observer) {}, // the first message fails
		check: func(o observer, s status) {
			fixture.Contains(t, s.find("notify-failing").Cause, "broker 1 cannot deliver to notify.url", "status 404")
			fixture.Lacks(t, o.Output("status")+o.metrics()+o.Node(1).Output(), "private-token", "private-response")
		},
		cure: func(observer) { accepts.Store(true) },
	}})
}
