//go:build interop

package tools

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// clusterPage returns a guide for the page, and a function that returns the first group of a pattern on it.
func clusterPage(t *testing.T) (g *guide, find func(pattern string) string) {
	g = newGuide(t, "docs/start/cluster.md")
	g.env = append(g.env, "no_proxy=127.0.0.1", "XDG_CONFIG_HOME="+t.TempDir(), cli.ServerVariable+"=")
	page, err := os.ReadFile(g.page)
	fixture.Check(t, err)
	return g, func(pattern string) string {
		m := regexp.MustCompile(pattern).FindSubmatch(page)
		if m == nil {
			t.Fatalf("nothing on the page matches %q", pattern)
		}
		return string(m[1])
	}
}

var clusterHosts = []string{"kafka1", "kafka2", "kafka3"}

// Loopback addresses stand for the page's three machines.
func TestTheClusterPage(t *testing.T) {
	g, find := clusterPage(t)
	port := fixture.TakeInitPorts(t)
	g.ports = strings.NewReplacer(
		strings.Join(clusterHosts, ","), fmt.Sprintf("127.0.0.1:%d,127.0.0.2:%[1]d,127.0.0.3:%[1]d", port),
		"localhost:9404", fmt.Sprint("127.0.0.1:", port+fixture.MetricsPort))
	g.followText(find(`(?s)## 1\. (.*)## 2\. `))
	start := func(host string) {
		cmd := exec.Command(real.Binary(t), "start", "server.properties", "--override", real.PatientPeers)
		cmd.Dir = filepath.Join(g.dir, "cluster", "node-"+strings.TrimPrefix(host, "kafka"))
		g.running[host] = real.Start(t, host, cmd)
	}
	for _, host := range clusterHosts {
		start(host)
	}
	g.followText(find(`(?s)## 3\. (.*)## What `))
	start("kafka1")
	g.run(`until it shows "(?m)^ok$"`, find("`(curl [^`]*)` prints `ok`"))
}

// Ports on loopback stand for the three machines, and "barnabas start" for the systemd unit, whose
// command test/packaging/install runs.
//
//tier:release runs a page whose commands have tests of their own
func TestTheClusterPageWithoutInit(t *testing.T) {
	g, find := clusterPage(t)
	var addresses []string
	for _, host := range clusterHosts {
		for _, port := range []string{":9092", ":9093", ":9404"} {
			addresses = append(addresses, host+port, "127.0.0.1:"+real.FreePort(t))
		}
	}
	g.ports = strings.NewReplacer(addresses...)

	// on adapts a file or command to one machine.
	on := func(host, text string) string {
		return g.ports.Replace(strings.NewReplacer(
			"node.id=1", "node.id="+strings.TrimPrefix(host, "kafka"),
			"//kafka1:", "//"+host+":", "//:", "//"+host+":", "localhost:", host+":",
			"/var/lib/barnabas", filepath.Join(g.dir, host),
			"/etc/barnabas/server.properties", filepath.Join(g.dir, host+".properties"),
		).Replace(text))
	}
	const file = "/etc/barnabas/server.properties"
	for _, host := range clusterHosts {
		properties := fmt.Sprintln(on(host, find("(?s)```properties\n(.*?)```")) + real.PatientPeers)
		fixture.Check(t, os.WriteFile(on(host, file), []byte(properties), 0o600))
		g.run("", on(host, find("`(barnabas check-config .*?)`")))
		real.Start(t, host, exec.Command(real.Binary(t), "start", on(host, file)))
	}
	g.run(`until it shows "The cluster is healthy: 3 brokers"`, "barnabas status --bootstrap-server kafka1:9092")
}
