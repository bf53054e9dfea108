package preflight

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/config"
)

func TestMistakesInMetricsSettingsAreReported(t *testing.T) {
	for _, c := range []struct{ listen, rules, want string }{
		{"", "rules: []", "no effect without http.listen"},
		{"127.0.0.1:0", "kind: ConfigMap\ndata:\n  rules.yml: |\n    rules: []", "line 1: this is a Kubernetes ConfigMap"},
		{"127.0.0.1:0", "httpServer: {authentication: {basic: {username: a, password: '${UNSET_PASSWORD}'}}}", "variable UNSET_PASSWORD is empty"},
	} {
		dir := t.TempDir()
		file := filepath.Join(dir, "rules.yml")
		if err := os.WriteFile(file, []byte(c.rules), 0o600); err != nil {
			t.Fatal(err)
		}
		b, err := config.NewBroker(map[string]string{"log.dirs": dir, "keeper.dir": t.TempDir(), "listeners": "PLAINTEXT://127.0.0.1:0", "http.listen": c.listen, "metrics.rules.file": file})
		if err != nil {
			t.Fatal(err)
		}
		r := Report{Config: b}
		if r.CheckResources(); !strings.Contains(fmt.Sprint(r.Warnings), c.want) {
			t.Errorf("warnings %v lack %q", r.Warnings, c.want)
		}
	}
}

func TestCruiseControlsReporterGetsAWarning(t *testing.T) {
	r := Load(Input{Overrides: []string{"log.dirs=" + t.TempDir(), "metric.reporters=a.B, com.linkedin.kafka.cruisecontrol.metricsreporter.CruiseControlMetricsReporter"}})
	if !strings.Contains(fmt.Sprint(r.Warnings), "docs/operate/migration/ecosystem.md#cruise-control") || r.Err() != nil {
		t.Errorf("warnings = %v, error = %v; want only a warning that links to the page on Cruise Control", r.Warnings, r.Err())
	}
}

func TestALogDirectoryAsKeeperDirGetsAWarning(t *testing.T) {
	dir := t.TempDir()
	for keeperDir, want := range map[string]bool{dir + "/": true, filepath.Join(dir, config.KeeperSubdirectory): false} {
		r := Load(Input{Overrides: []string{"log.dirs=" + dir, "keeper.dir=" + keeperDir}})
		if got := strings.Contains(fmt.Sprint(r.Warnings), "also a log directory"); got != want || r.Err() != nil {
			t.Errorf("keeper.dir=%s: warnings %v, error %v; want a warning: %v", keeperDir, r.Warnings, r.Err(), want)
		}
	}
}
