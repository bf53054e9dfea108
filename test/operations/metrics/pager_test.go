//go:build interop

package metrics

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/load"
	"barnabas/test/support/real"
)

const alertmanagerFile = "../../../packaging/monitoring/alertmanager.yml"

// scaled shortens a duration of the shipped files. A soak run uses them as they are.
func scaled(d time.Duration) time.Duration {
	if load.Soak() {
		return d
	}
	return d / 15
}

// scaledFile returns a shipped file with its durations scaled.
func scaledFile(t *testing.T, path string) string {
	text := regexp.MustCompile(`\b\d+[ms]\b`).ReplaceAllStringFunc(readFile(t, path), func(duration string) string {
		d, err := time.ParseDuration(duration)
		fixture.Check(t, err)
		return fmt.Sprint(scaled(d).Milliseconds(), "ms")
	})
	return strings.ReplaceAll(text, "} > 90\n", fmt.Sprintln("} >", scaled(90*time.Second).Seconds()))
}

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

type alert struct{ Labels map[string]string }

// names returns each alert's name with what it is about. It leaves out those about the test's own machine.
func names(alerts []alert) (all []string) {
	for _, a := range alerts {
		l := a.Labels
		if !slices.Contains([]string{"BarnabasDiskSpaceLow", "BarnabasProduceLatencyHigh", "BarnabasWarning"}, l["alertname"]) {
			all = append(all, strings.TrimSpace(strings.TrimPrefix(l["alertname"], "Barnabas")+" "+l["group"]+l["code"]+l["instance"]))
		}
	}
	slices.Sort(all)
	return all
}

func startPager(t *testing.T, nodes []*fixture.Node, withAgents bool) *pager {
	p := &pager{t: t, agents: map[*fixture.Node]*real.Process{}}
	p.mu.notified = map[string]bool{}
	p.startAlertmanager()

	rules := writeFile(t, filepath.Join(t.TempDir(), "alerts.yml"), scaledFile(t, alertsFile))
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
	config += fmt.Sprintf("global: {scrape_interval: %v, evaluation_interval: %[1]v}\n", scaled(45*time.Second))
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
	config := strings.Replace(scaledFile(t, alertmanagerFile), receiver,
		receiver+fmt.Sprintf("    webhook_configs: [{url: %q, send_resolved: false}]\n", webhook.URL), 1)
	p.alertmanager = "127.0.0.1:" + real.FreePort(t)
	real.Start(t, "alertmanager", real.Alertmanager(t, "--web.listen-address="+p.alertmanager, "--storage.path="+t.TempDir(),
		"--config.file="+writeFile(t, filepath.Join(t.TempDir(), "alertmanager.yml"), config)))
	awaitStatus(t, p.alertmanager+"/-/ready", http.StatusOK)
}

func (p *pager) receive(w http.ResponseWriter, r *http.Request) {
	var notification struct{ Alerts []alert }
	if err := json.NewDecoder(r.Body).Decode(&notification); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, name := range names(notification.Alerts) {
		p.mu.notified[name] = true
	}
}

// awaitOnly waits until these alerts have notified, and all others are inhibited or excluded. A soak run
// also requires that no other has ever notified. Scaled durations are too short for that on a busy machine.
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
		var alerts []alert
		_, body := get(p.alertmanager + "/api/v2/alerts?inhibited=false&receiver=on-call")
		fixture.Check(p.t, json.Unmarshal([]byte(body), &alerts))
		active = names(alerts)

		p.mu.Lock()
		defer p.mu.Unlock()
		notified = slices.Sorted(maps.Keys(p.mu.notified))
		return slices.Equal(active, want) && !slices.ContainsFunc(want, func(name string) bool { return !p.mu.notified[name] })
	})
	if load.Soak() {
		fixture.Equal(p.t, notified, want...)
	}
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
	limit := max(scaled(11*time.Minute), 4*time.Minute)
	deadline := time.Now().Add(limit)
	for tick := time.Tick(time.Second); !done(); <-tick {
		if time.Now().After(deadline) {
			t.Fatalf("waited %v for %s", limit, what)
		}
	}
}
