//go:build interop && release

package metrics

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// pager is Prometheus and Alertmanager with the shipped files, and the person whom they notify.
type pager struct {
	prometheus
	t            *testing.T
	alertmanager string
	agents       map[*fixture.Node]*real.Process // none if Prometheus scrapes the nodes itself

	mu struct {
		sync.Mutex
		notified map[string]bool
	}
}

// isOfTheMachine reports whether an alert depends on the disk and the load of the test's own machine.
func isOfTheMachine(name string) bool {
	return strings.HasPrefix(name, "DiskSpaceLow") || strings.HasPrefix(name, "ProduceLatencyHigh")
}

func startPager(t *testing.T, nodes []*fixture.Node, withAgents bool) *pager {
	p := &pager{t: t, agents: map[*fixture.Node]*real.Process{}}
	p.mu.notified = map[string]bool{}
	p.startAlertmanager()

	rules := writeFile(t, filepath.Join(t.TempDir(), "alerts.yml"), readFile(t, alertsFile))
	config := fmt.Sprintf("rule_files: [%s]\nalerting: {alertmanagers: [{static_configs: [{targets: [%q]}]}]}\n", rules, p.alertmanager)
	if !withAgents {
		config += scrapeConfig(nodes...)
	}
	addr, _ := runPrometheus(t, config, "--storage.tsdb.path="+t.TempDir(), "--web.enable-remote-write-receiver")
	p.prometheus = prometheus(addr)

	if withAgents {
		write := fmt.Sprintf("remote_write: [{url: 'http://%s/api/v1/write', queue_config: {batch_send_deadline: 300ms}}]\n", addr)
		for _, n := range nodes {
			_, p.agents[n] = runPrometheus(t, write+scrapeConfig(n), "--enable-feature=agent", "--storage.agent.path="+t.TempDir())
		}
	}
	return p
}

func instanceOf(n *fixture.Node) string { return fmt.Sprint("node", n.ID) }

func scrapeConfig(nodes ...*fixture.Node) string {
	var targets []string
	for _, n := range nodes {
		targets = append(targets, fmt.Sprintf("{targets: [%q], labels: {instance: %s}}", n.HTTP, instanceOf(n)))
	}
	return "scrape_configs: [{job_name: barnabas, static_configs: [" + strings.Join(targets, ", ") + "]}]\n"
}

func runPrometheus(t *testing.T, config string, flags ...string) (addr string, _ *real.Process) {
	addr = "127.0.0.1:" + real.FreePort(t)
	config += "global: {scrape_interval: 45s, evaluation_interval: 45s}\n"
	flags = append(flags, "--web.listen-address="+addr, "--config.file="+writeFile(t, filepath.Join(t.TempDir(), "prometheus.yml"), config))

	process := real.Start(t, "prometheus", real.Prometheus(t, flags...))
	awaitStatus(t, addr+"/-/ready", http.StatusOK)
	return addr, process
}

func (p *pager) startAlertmanager() {
	t := p.t
	webhook := httptest.NewServer(http.HandlerFunc(p.receive))
	t.Cleanup(webhook.Close)

	const receiver = "  - name: on-call\n"
	config := strings.Replace(readFile(t, alertmanagerFile), receiver,
		receiver+fmt.Sprintf("    webhook_configs: [{url: %q, send_resolved: false}]\n", webhook.URL), 1)
	p.alertmanager = startAlertmanager(t, config)
}

func (p *pager) receive(w http.ResponseWriter, r *http.Request) {
	var notification struct{ Alerts []alert }
	if err := json.NewDecoder(r.Body).Decode(&notification); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, a := range notification.Alerts {
		p.mu.notified[a.String()] = true
	}
}

// awaitOnly waits until these alerts are active and have notified. No other may ever have notified.
func (p *pager) awaitOnly(want ...string) {
	p.t.Helper()
	want = slices.Sorted(slices.Values(want))
	var active, notified []string
	defer func() {
		if p.t.Failed() {
			p.t.Logf("with %d agents:\nactive   %q\nnotified %q\nwant     %q", len(p.agents), active, notified, want)
		}
	}()

	poll(p.t, "the expected alerts", func() bool {
		active = slices.DeleteFunc(notifying(p.t, p.alertmanager, "barnabas"), isOfTheMachine)

		p.mu.Lock()
		defer p.mu.Unlock()
		notified = slices.DeleteFunc(slices.Sorted(maps.Keys(p.mu.notified)), isOfTheMachine)
		return slices.Equal(active, want) && !slices.ContainsFunc(want, func(name string) bool { return !p.mu.notified[name] })
	})
	fixture.Equal(p.t, notified, want...)
}

// awaitProblem waits until BarnabasProblem fires for a code, whether or not it is inhibited.
func (p *pager) awaitProblem(code string) {
	p.t.Helper()
	poll(p.t, "the problem "+code, func() bool {
		_, body := get(p.alertmanager + "/api/v2/alerts")
		return strings.Contains(body, fmt.Sprintf(`"code":%q`, code))
	})
}

// poll is for what takes an alert's time.
func poll(t *testing.T, what string, done func() bool) {
	t.Helper()
	const limit = 11 * time.Minute
	deadline := time.Now().Add(limit)
	for tick := time.Tick(time.Second); !done(); <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", limit, what)
		}
	}
}
