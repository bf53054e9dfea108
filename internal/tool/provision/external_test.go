package provision

import (
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/security"
)

const threeOutside = " --external x.example:443,y.example:443,z.example:443"

func (s site) keyPair(node int, name string) tls.Certificate {
	s.t.Helper()
	path := filepath.Join(s.out, fmt.Sprint("node-", node), name)
	pair, err := keystore.LoadPEM(path, path)
	check(s.t, err)
	return pair
}

func (s site) hasNames(node int, file string, want ...string) {
	s.t.Helper()
	if got := s.keyPair(node, file).Leaf.DNSNames; !slices.Equal(got, want) {
		s.t.Errorf("names in %s of node %d = %q, want %q", file, node, got, want)
	}
}

func (s site) edit(name, old, replacement string) {
	s.write(name, strings.Replace(s.files()[name], old, replacement, 1))
}

func TestOutsideNamesStayThroughEveryLaterRun(t *testing.T) {
	s := newSite(t, "--nodes a,b,c")
	s.has(stateFile, `  "version": 1,`)
	if strings.Contains(s.files()[stateFile], "external") {
		t.Errorf("a cluster without outside addresses has them in its state:\n%s", s.files()[stateFile])
	}

	// The order is that of --nodes.
	out := s.run("--nodes b,a,c --external y.example:443,x.example:443,z.example:443")
	if !strings.Contains(out, "x.example:443 to a:9095") || strings.Contains(out, "list of voters") {
		t.Errorf("the report lacks a route, or announces new voters:\n%s", out)
	}
	s.has(stateFile, `  "version": 2,`)
	s.has("node-1/server.properties",
		"listeners=CLIENT://:9092,INTERNAL://:9094,CONTROLLER://:9093,EXTERNAL://:9095",
		"advertised.listeners=CLIENT://a:9092,INTERNAL://a:9094,EXTERNAL://x.example:443",
		"listener.name.external.ssl.keystore.location=server.pem")
	s.changes(threeOutside)

	for _, line := range []string{
		"--renew", "--rotate-ca trust --skip-check", "--rotate-ca reissue --skip-check", "--rotate-ca drop --skip-check", "--fsync", "--nodes a,b,c",
	} {
		s.run(line)
		s.hasNames(3, clientKeyFile, "c", "z.example")
		s.hasNames(3, nodeKeyFile, "c")
	}

	if out := s.run("--replace c=d"); !strings.Contains(out, "z.example:443 to d:9095") {
		t.Errorf("the report lacks the new route:\n%s", out)
	}
	s.hasNames(3, clientKeyFile, "d", "z.example")

	s.rejects("--nodes a,b,d,e", "e needs an outside address")
	if out := s.run("--nodes a,b,d,e" + threeOutside + ",w.example:9092"); strings.Contains(out, "listener.name.external") {
		t.Errorf("the listener is taken for an edit:\n%s", out)
	}
	s.hasNames(4, clientKeyFile, "e", "w.example")
	s.has("node-4/server.properties", "listener.name.external.ssl.keystore.location=server.pem")
	s.run("--promote e")
	s.has("node-4/server.properties", "listeners=CLIENT://:9092,INTERNAL://:9094,CONTROLLER://:9093,EXTERNAL://:9095")

	s.changes(threeOutside+",v.example:443", stateFile, "node-4/server.pem", "node-4/server.properties")
	s.hasNames(4, clientKeyFile, "e", "v.example")
}

func TestAnInterruptedRunWithOutsideAddressesCanBeRepeated(t *testing.T) {
	s := newSite(t, "--nodes a,b,c")
	before := s.files()
	s.run(threeOutside)

	s.write(stateFile, before[stateFile])
	s.write("node-3/server.properties", before["node-3/server.properties"])
	s.changes(threeOutside, stateFile, "node-3/server.properties")
}

func TestWrongOutsideAddressesAreRejected(t *testing.T) {
	s := newSite(t, "")
	for line, message := range map[string]string{
		"--external x:1":                                 "has no cluster",
		"--nodes a --external x":                         "is not HOST:PORT",
		"--nodes a --external x:0":                       "between 1 and 65535",
		"--nodes a --external x:65536":                   "between 1 and 65535",
		"--nodes a --external :443":                      "not a host name",
		"--nodes a --external 0.0.0.0:443":               "can connect to",
		"--nodes a --external a:9092":                    "it must lead to a:9095",
		"--nodes a,b,c --external x:443":                 "for each node, in this order: a, b, c",
		"--nodes a,b,c --external x:1,y:1,X:1":           "lists x:1 twice",
		"--nodes a:9092,a:9095,b --external x:1,x:2,x:3": "would both listen on a:9095",
		"--check --external x:1":                         "--external",
	} {
		s.rejects(line, message)
	}
	s.run("--nodes a,b,c --external a:9095,[2001:db8::1]:443,192.0.2.1:443")
}

func TestEditedListenersStopTheOutsideListener(t *testing.T) {
	const file = "node-2/server.properties"
	for old, edited := range map[string]string{
		"\nlisteners=CLIENT://:9092":              "\nlisteners=CLIENT://10.0.0.2:9092",
		"advertised.listeners=CLIENT://b":         "advertised.listeners=CLIENT://other",
		"CONTROLLER:SSL":                          "CONTROLLER:SSL,OTHER:SSL",
		"client.ssl.keystore.location=server.pem": "client.ssl.keystore.location=own.pem",
		"log.dirs=data":                           "log.dirs=data\nlistener.name.external.ssl.keystore.location=own.pem",
		"ui.login=true":                           "ui.login=true\nlisteners=CLIENT://:9092,INTERNAL://:9094",
	} {
		s := newSite(t, "--nodes a,b,c")
		s.edit(file, old, edited)
		s.rejects(threeOutside, file+" have been edited")
	}

	s := newSite(t, "--nodes a,b,c")
	s.edit(file, "log.dirs=data", "log.dirs=/disk\nlistener.name.client.ssl.client.auth=required")
	if out := s.run(threeOutside); !strings.Contains(out, "\n  listener.name.external.ssl.client.auth\n") {
		t.Errorf("a restriction that only CLIENT has is not named:\n%s", out)
	}
	s.has(file, "log.dirs=/disk")
}

func TestAnOwnCertificateNeedsTheOutsideName(t *testing.T) {
	given := newSite(t, "")
	ca, err := newCA("own", time.Now())
	check(t, err)
	certificate := func(hosts ...string) string {
		pair, err := issue(clientsCA, ca, time.Now(), hosts...)
		check(t, err)
		key, err := encodeKey(pair)
		check(t, err)
		return " --client-cert " + given.write(strings.Join(hosts, "-")+".pem", string(key)+string(encodeCertificates(pair.Certificate)))
	}

	s := newSite(t, "--nodes a --client-ca "+given.write("ca.crt", string(encodeCertificates(ca.Certificate)))+certificate("a"))
	s.rejects("--external x.example:443", "needs a certificate of your CA for a and x.example")
	s.run("--external x.example:443" + certificate("a") + certificate("a", "*.example"))
	s.rejects(certificate("a"), "lacks x.example")
	s.hasNames(1, clientKeyFile, "a", "*.example")
}

func TestACheckFindsACertificateWithoutTheOutsideName(t *testing.T) {
	s := newSite(t, "--nodes a")
	old := s.keyPair(1, clientKeyFile)
	s.run("--external x.example:443")

	dir := &directory{path: s.out}
	c, err := dir.load()
	check(t, err)
	text, err := os.ReadFile(dir.join(clientTrustFile))
	check(t, err)
	trusted, err := decodeCertificates(text)
	check(t, err)

	k := checker{dir: dir, cluster: c, want: exactFiles}
	err = k.compareListener(c.Nodes[0], c.roles()[1], security.LoadedStores{Chain: old.Certificate, Trusted: raw(trusted)})
	if err == nil || !strings.Contains(err.Error(), "without its outside name x.example") {
		t.Errorf("error = %v, want one that names x.example", err)
	}
}
