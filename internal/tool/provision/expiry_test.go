package provision

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestTheCheckNamesTheFirstCertificateToExpireAndItsRemedy(t *testing.T) {
	now := time.Now()
	root, err := newCA("a company", now)
	check(t, err)
	root.Leaf.MaxPathLen = 1
	root.Leaf.PublicKey = nil
	root, err = sign(root.Leaf, nil)
	check(t, err)
	intermediate, err := sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "intermediate"}, NotAfter: now.AddDate(0, 0, 1),
		KeyUsage: x509.KeyUsageCertSign, BasicConstraintsValid: true, IsCA: true,
	}, &root)
	check(t, err)
	write := func(path string, pair tls.Certificate, issuers ...[]byte) string {
		key, err := encodeKey(pair)
		check(t, err)
		check(t, os.WriteFile(path, append(key, encodeCertificates(slices.Concat(pair.Certificate, issuers))...), 0o600))
		return path
	}
	writeChain := func(path string, expiry time.Time) string {
		leaf, err := sign(&x509.Certificate{Subject: pkix.Name{CommonName: "own"}, DNSNames: []string{"localhost"}, NotAfter: expiry}, &intermediate)
		check(t, err)
		return write(path, leaf, intermediate.Certificate...)
	}
	s := newSite(t, fmt.Sprintf("--nodes localhost --client-ca %s --client-cert %s",
		write(filepath.Join(t.TempDir(), "root.pem"), root), writeChain(filepath.Join(t.TempDir(), "own.pem"), now.AddDate(1, 0, 0))))
	d := &directory{path: s.out}
	c, err := d.load()
	check(t, err)
	expect := func(got any, parts ...string) {
		t.Helper()
		for _, part := range parts {
			if !strings.Contains(fmt.Sprint(got), part) {
				t.Errorf("the text lacks %q:\n%v", part, got)
			}
		}
	}

	warnings, err := d.checkExpiry(c, now)
	check(t, err)
	expect(warnings, "CN=intermediate", "expires", "--client-cert")
	_, err = d.checkExpiry(c, now.AddDate(0, 0, 2))
	expect(err, "CN=intermediate", "expired", "--client-cert")
	_, err = d.checkExpiry(c, now.AddDate(validYears, 0, 1))
	expect(err, "Barnabas CA for nodes", "--rotate-ca")

	writeChain(filepath.Join(s.out, "node-1", clientKeyFile), now.Add(-time.Hour))
	_, err = d.checkExpiry(c, now)
	expect(err, "CN=own", "expired", "--client-cert")
}
