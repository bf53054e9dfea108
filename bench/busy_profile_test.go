//go:build bench

package bench

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// profileDir is where CPU profiles go, or empty if none are wanted.
func profileDir() string { return os.Getenv("BARNABAS_BENCH_PROFILE") }

// serveProfiles is a fixture.Option.
func (b *busyRun) serveProfiles(t testing.TB, n *fixture.Node) {
	if profileDir() == "" || b.system.kafka != "" {
		return
	}

	address := "127.0.0.1:" + real.FreePort(t)
	n.Properties = append(n.Properties, "http.listen="+address, "http.pprof.enable=true")
	b.profiled = append(b.profiled, address)
}

// profile begins a CPU profile of each node. The job waits for them before it stops its nodes.
func (b *busyRun) profile(duration time.Duration) {
	var taking sync.WaitGroup
	b.t.Cleanup(taking.Wait)

	job := strings.Split(b.t.Name(), "/")[1]
	for i, address := range b.profiled {
		taking.Go(func() {
			url := fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%.0f", address, duration.Seconds())
			if err := saveResponse(url, filepath.Join(profileDir(), fmt.Sprintf("%s-%d.pprof", job, i+1))); err != nil {
				b.t.Logf("no profile of node %d: %v", i+1, err) // some jobs destroy a node
			}
		})
	}
}

func saveResponse(url, file string) error {
	response, err := http.Get(url)
	if err != nil {
		return err
	}
	defer response.Body.Close()

	data, err := io.ReadAll(response.Body)
	if err != nil {
		return err
	}
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", response.Status, data)
	}

	if err := os.MkdirAll(filepath.Dir(file), 0o755); err != nil {
		return err
	}
	return os.WriteFile(file, data, 0o644)
}
