//go:build interop

package safeguards

import (
	"io"
	"net/http"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestABrokerIsNotInSyncWhileItRepairsALog(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2)
	addr := "127.0.0.1:" + real.FreePort(t)
	c.Add(3, fixture.With("http.listen="+addr, "log.scrub.interval.ms=100"))
	untilResponds := func(want string) {
		t.Helper()
		real.Until(t, time.Minute, "the response has "+want, func() bool {
			request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+addr+"/readyz?in-sync", nil)
			fixture.Check(t, err)
			response, err := http.DefaultClient.Do(request)
			fixture.Check(t, err)
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return strings.Contains(string(body), want)
		})
	}
	fill(c, "orders", []int32{3, 2})
	untilResponds("ok\n")
	c.Node(2).Signal(syscall.SIGSTOP) // the repair waits for it
	flipBit(c, 3, "orders", "value-020")
	untilResponds("orders-0")
	c.Node(2).Signal(syscall.SIGCONT)
	untilResponds("ok\n")
}
