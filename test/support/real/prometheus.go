package real

import (
	"os/exec"
	"path/filepath"
	"testing"
)

// JMXExporter returns the jar of Prometheus' Java agent: 0.20.0 or 1.0.1.
func JMXExporter(t testing.TB, version string) string {
	t.Helper()
	return need(t, "the JMX exporter "+version, filepath.Join(Cache(), "jmx-exporter-"+version, "jmx_prometheus_javaagent-"+version+".jar"))
}

// Prometheus returns a command that runs the Prometheus server.
func Prometheus(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(need(t, "Prometheus", filepath.Join(Cache(), "prometheus", "usr", "bin", "prometheus")), args...)
}

// Promtool returns a command that runs Prometheus' tool for rules.
func Promtool(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	return exec.Command(need(t, "promtool", filepath.Join(Cache(), "prometheus", "usr", "bin", "promtool")), args...)
}

// Alertmanager returns a command that runs an Alertmanager without peers.
func Alertmanager(t testing.TB, args ...string) *exec.Cmd {
	t.Helper()
	need(t, "Alertmanager's templates", "/usr/share/prometheus/alertmanager/default.tmpl")
	path := need(t, "Alertmanager", filepath.Join(Cache(), "prometheus-alertmanager", "usr", "bin", "prometheus-alertmanager"))
	return exec.Command(path, append(args, "--cluster.listen-address=")...)
}
