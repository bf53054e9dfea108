package provision

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestNothingIsWrittenForANodeThatWouldNotStart(t *testing.T) {
	s := newSite(t, "--nodes a,b,c")
	s.write(credentialsFile, "truncated")
	s.rejects("--nodes a,b,c,d", "node 4 at d would not start")
}

func TestExpiredCertificatesDoNotStopTheirReplacement(t *testing.T) {
	s := newSite(t, "")
	nodes, err := parseAddresses([]string{"a,b,c"})
	check(t, err)
	expired, err := newPlan(request{out: s.out, nodes: nodes}, time.Now().AddDate(-validYears-1, 0, 0))
	check(t, err)
	check(t, expired.dir.write())
	for _, step := range []string{stepTrust, stepReissue, stepDrop} {
		s.run("--skip-check --rotate-ca " + step)
	}
}

func TestClientsMustTrustTheRoot(t *testing.T) {
	now := time.Now()
	template := func(name string) *x509.Certificate {
		return &x509.Certificate{
			Subject: pkix.Name{CommonName: name}, NotBefore: now.Add(-time.Hour), NotAfter: now.AddDate(1, 0, 0),
			KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
		}
	}
	root, err := sign(template("root"), nil)
	check(t, err)
	intermediate, err := sign(template("intermediate"), &root)
	check(t, err)
	leaf, err := issue(clientsCA, intermediate, now, "a")
	check(t, err)
	key, err := encodeKey(leaf)
	check(t, err)
	given := newSite(t, "")
	rootPEM := string(encodeCertificates(root.Certificate))
	intermediatePEM := string(encodeCertificates(intermediate.Certificate))
	chain := given.write("chain", string(key)+string(encodeCertificates(leaf.Certificate))+intermediatePEM)
	create := "--nodes a --client-cert " + chain + " --client-ca "

	rootless := given.write("intermediate", intermediatePEM)
	newSite(t, "").rejects(create+rootless, `lacks "CN=root"`)
	newSite(t, "--nodes a").rejects("--rotate-ca trust --skip-check --client-ca "+rootless, `lacks "CN=root"`)
	newSite(t, create+given.write("root", rootPEM))
	newSite(t, create+given.write("both", intermediatePEM+rootPEM))
}

func TestAHostThatJavaRejectsGetsAWarning(t *testing.T) {
	s := newSite(t, "")
	for _, c := range []struct{ line, host string }{{"--nodes my_k1,b,c", "my_k1"}, {"--replace b=k2.my_zone", "k2.my_zone"}} {
		if out := s.run(c.line); strings.Count(out, "Warning:") != 1 || !strings.Contains(out, "Java clients cannot connect to "+c.host) {
			t.Errorf("%s: output = %q, want one warning, that Java clients cannot connect to %s", c.line, out, c.host)
		}
	}
}

func TestTheReplacementOfALostDirectoryPrintsTheStepsOfTheManual(t *testing.T) {
	s := newSite(t, "")
	if out := s.run("--nodes a"); !strings.Contains(out, lostDirectoryPage) {
		t.Errorf("the first run does not name the page:\n%s", out)
	}
	check(t, os.RemoveAll(filepath.Join(s.out, "node-1")))
	out := s.run("")
	if !strings.Contains(out, "append the new node-ca.pem") || strings.Contains(out, "scp") || strings.Contains(out, "Restart") {
		t.Errorf("the second run prints:\n%s", out)
	}
}
