//go:build interop

package metrics

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	alertsFile    = "../../../packaging/monitoring/alerts.yml"
	dashboardFile = "../../../packaging/monitoring/dashboard.json"
	manualFile    = "../../../docs/operate/monitoring.md"
)

// prometheus is the address of a Prometheus server.
type prometheus string

// startPrometheus runs the shipped alerts with short waits and ranges.
func startPrometheus(t *testing.T, targets []string) prometheus {
	return startPrometheusAs(t, "barnabas", targets)
}

// startPrometheusAs is startPrometheus with the name of the job.
func startPrometheusAs(t *testing.T, job string, targets []string) prometheus {
	dir, addr := t.TempDir(), "127.0.0.1:"+real.FreePort(t)
	rules := regexp.MustCompile(`for: \d+m`).ReplaceAllString(readFile(t, alertsFile), "for: 1s")
	writeFile(t, filepath.Join(dir, "alerts.yml"), regexp.MustCompile(`\[\d+m\]`).ReplaceAllString(rules, "[4s]"))
	config := writeFile(t, filepath.Join(dir, "prometheus.yml"), `
global: {scrape_interval: 1s, evaluation_interval: 500ms}
rule_files: [alerts.yml]
scrape_configs: [{job_name: `+job+`, static_configs: [{targets: ["`+strings.Join(targets, `", "`)+`"]}]}]`)
	real.Start(t, "prometheus", real.Prometheus(t, "--config.file="+config, "--storage.tsdb.path="+filepath.Join(dir, "data"), "--web.listen-address="+addr))
	awaitStatus(t, addr+"/-/ready", http.StatusOK)
	return prometheus(addr)
}

// await waits until a query returns a number.
func (p prometheus) await(t *testing.T, query string) {
	t.Helper()
	type sample struct{ Value [2]any }
	eventually(t, func() string {
		var response struct{ Data struct{ Result []sample } }
		_, body := get(string(p) + "/api/v1/query?query=" + url.QueryEscape(query))
		err := json.Unmarshal([]byte(body), &response)
		return unless(err == nil && slices.ContainsFunc(response.Data.Result, func(s sample) bool { return s.Value[1] != "NaN" }), "no data for %s: %s", query, body)
	})
}

func (p prometheus) awaitFiring(t *testing.T, alert, labels string) {
	t.Helper()
	p.await(t, fmt.Sprintf(`ALERTS{alertname=%q, alertstate="firing", %s}`, alert, labels))
}

// awaitQuiet waits until all brokers are up and only the alerts about the test's
// environment remain: its short-lived certificate and the machine's own disk.
func (p prometheus) awaitQuiet(t *testing.T) {
	t.Helper()
	p.await(t, `sum(up) == 3 unless on () (ALERTS{alertname!~"BarnabasCertificateExpiring|BarnabasWarning"} unless ALERTS{alertname="BarnabasDiskSpaceLow", dir!~".*/small"})`)
}

func dashboardQueries(t *testing.T) (queries []string) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text := strings.NewReplacer("$job", "barnabas", "$instance", ".+", "$topic", ".+", "$__rate_interval", "5m").Replace(readFile(t, dashboardFile))
	if err := json.Unmarshal([]byte(text), &dashboard); err != nil || len(dashboard.Panels) == 0 {
		t.Fatalf("no panels: %v", err)
	}
	for _, v := range dashboard.Templating.List {
		if v.Type == "query" {
			queries = append(queries, regexp.MustCompile(`label_values\((.+), (\w+)\)`).ReplaceAllString(v.Query, "count by ($2) ($1) unless vector(0)"))
		}
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, target.Expr)
		}
	}
	return queries
}

// awaitPanels waits for data in the dashboard's queries that contain a text.
func (p prometheus) awaitPanels(t *testing.T, text string) {
	t.Helper()
	for _, query := range dashboardQueries(t) {
		if strings.Contains(query, text) {
			p.await(t, query)
		}
	}
}

func TestDashboardAndAlertsWithPrometheus(t *testing.T) {
	disk := t.TempDir()
	if _, errOut, err := real.Try(t, time.Minute, exec.Command("mount", "-t", "tmpfs", "-o", "size=64m", "tmpfs", disk)); err != nil {
		t.Skip("cannot mount a tmpfs: ", errOut)
	}
	t.Cleanup(func() { _ = exec.Command("umount", disk).Run() })
	backup := backupProperties(t)
	first := startBroker(t, 1, backup[0], backup[1],
		"listeners=PLAINTEXT://{addr},SSL://127.0.0.1:0", "ssl.keystore.type=PEM", "ssl.keystore.location="+real.PEM(t).Server)
	second := startBroker(t, 2, backup[0], backup[1],
		"zookeeper.connect="+first.Keeper, "log.dirs="+filepath.Join(disk, "small"))
	third := startBroker(t, 3, backup[0], backup[1],
		"zookeeper.connect="+first.Keeper, "zookeeper.session.timeout.ms=6000")
	addrs := []string{first.Addr, second.Addr, third.Addr}
	createTopic(t, addrs, "__consumer_offsets", []int32{1})
	createTopic(t, addrs, "orders", []int32{2}, "flush.messages=1") // its lag is known only by asking broker 2
	createTopic(t, addrs, "shared", []int32{1, 3}, "min.insync.replicas=2")
	createTopic(t, addrs, "alone", []int32{3})
	raw.Coordinated(t, first.Addr, "billing")
	produce(t, second.Addr, "orders", 10)
	commit(t, first.Addr, "billing", "orders", 10)
	commit(t, first.Addr, awkwardID, "shared", 0)
	commit(t, first.Addr, "binary\x00\xff", "shared", 0)
	raw.Ask[kmsg.Response](t, first.Addr, raw.ProduceRequest(9, -1, "unknown", 0, batch(1, 1)))
	p := startPrometheus(t, []string{first.http, second.http, third.http})
	p.awaitQuiet(t)
	p.await(t, fmt.Sprintf("barnabas_consumer_group_lag{group=%q}", awkwardID))

	t.Run("stalled consumer", func(t *testing.T) {
		produce(t, second.Addr, "orders", 90)
		p.awaitFiring(t, "BarnabasConsumerGroupStalled", fmt.Sprintf(`group="billing", topic="orders", instance=%q`, first.http))
		p.await(t, `sum(barnabas_consumer_group_lag) == 90`)
		commit(t, first.Addr, "billing", "orders", 100)
		p.await(t, `sum(barnabas_consumer_group_lag) == 0`)
		p.awaitQuiet(t)
	})
	t.Run("mirror without its source", func(t *testing.T) {
		source := real.Barnabas(t, 1)
		createTopic(t, []string{source.Addr}, "mirrored", []int32{1})
		run := func(args ...string) {
			real.Run(t, 2*time.Minute, exec.Command(real.Binary(t), append(args, "--bootstrap-server", first.Addr)...))
		}
		run("mirror", "create", "--name", "east", "--source", source.Addr, "--topics", "mirrored")
		for _, query := range regexp.MustCompile(`barnabas_mirror_\w+`).FindAllString(readFile(t, alertsFile), -1) {
			p.await(t, query)
		}
		p.awaitPanels(t, "barnabas_mirror_")
		source.Kill()
		p.awaitFiring(t, "BarnabasMirrorBehind", `link="east"`)
		run("mirror", "delete", "--name", "east")
		run("topics", "--delete", "--topic", "mirrored")
		p.awaitQuiet(t)
	})
	t.Run("every query has data", func(t *testing.T) {
		selectors := regexp.MustCompile(`[\w:]+\{job=[^}]+\}`).FindAllString(readFile(t, alertsFile), -1)
		selectors = append(selectors, dashboardQueries(t)...)
		// TestEachOutageNotifiesOnceAndLeadsToItsCause has a queue, growing lag and denials.
		// TestDroppedJobsRaiseAnAlert has a group that drops records.
		selectors = slices.DeleteFunc(selectors, regexp.MustCompile(`barnabas_share_|growing_lag|AUTHORIZATION_FAILED|client_denials`).MatchString)
		// These exist only during the faults of the other subtests, whose alerts read them.
		selectors = slices.DeleteFunc(selectors, regexp.MustCompile(`_stalled_lag|_broker_down`).MatchString)
		// The link was deleted; its series were checked above.
		selectors = slices.DeleteFunc(selectors, func(s string) bool { return strings.Contains(s, "barnabas_mirror_") })
		// These brokers have no quorum; test/coordination/quorum looks for its series.
		selectors = slices.DeleteFunc(selectors, func(s string) bool { return strings.Contains(s, "barnabas_quorum_") })
		// These brokers have no team; teams_test.go looks for those series.
		selectors = slices.DeleteFunc(selectors, func(s string) bool { return strings.Contains(s, "barnabas_team_") })
		// A healthy cluster has only warnings; the killed broker brings a problem.
		selectors = slices.DeleteFunc(selectors, func(s string) bool { return strings.Contains(s, `severity!="warning"`) })
		for _, query := range selectors {
			p.await(t, query)
		}
		p.awaitFiring(t, "BarnabasCertificateExpiring", `listener="SSL"`)
		p.awaitFiring(t, "BarnabasWarning", `code="topic-single-copy"`)
	})
	t.Run("full disk", func(t *testing.T) {
		ballast := writeFile(t, filepath.Join(disk, "ballast"), strings.Repeat("x", 58<<20))
		p.awaitFiring(t, "BarnabasDiskFull", fmt.Sprintf("instance=%q", second.http))
		p.awaitFiring(t, "BarnabasDiskSpaceLow", fmt.Sprintf("instance=%q", second.http))
		if err := os.Remove(ballast); err != nil {
			t.Fatal(err)
		}
		p.awaitQuiet(t)
	})
	t.Run("killed broker", func(t *testing.T) {
		third.Kill()
		p.awaitFiring(t, "BarnabasBrokerDown", fmt.Sprintf("instance=%q", third.http))
		for _, alert := range []string{"BarnabasOfflinePartitions", "BarnabasUnderReplicatedPartitions", "BarnabasUnderMinISR"} {
			p.awaitFiring(t, alert, "")
		}
		p.awaitFiring(t, "BarnabasProblem", `code="broker-down"`)
		third.Restart(t)
		p.awaitQuiet(t)
		p.await(t, "kafka_server_replicamanager_isrexpands_total > 0")
	})
}

func TestAJobOfAnotherNameRaisesAnAlert(t *testing.T) {
	p := startPrometheusAs(t, "kafka", []string{startBroker(t, 1).http})
	// Any Prometheus has the alert before its first scrape, so it must still fire after several.
	p.await(t, `count_over_time(barnabas_build_info{job="kafka"}[1m]) > 3
		and on () ALERTS{alertname="BarnabasNotScraped", alertstate="firing"}`)
}

func TestEveryAlertHasASectionInTheManual(t *testing.T) {
	names := func(pattern, file string) (all []string) {
		for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(readFile(t, file), -1) {
			all = append(all, strings.ToLower(m[1]))
		}
		return all
	}
	alerts, links, sections := names(`alert: (\w+)`, alertsFile), names(`monitoring.md#(\w+)`, alertsFile), names(`### (Barnabas\w+)`, manualFile)
	if len(alerts) == 0 || !slices.Equal(alerts, links) || !slices.Equal(alerts, sections) {
		t.Errorf("alerts   %v\nlinks    %v\nsections %v", alerts, links, sections)
	}
}
