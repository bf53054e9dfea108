package provision

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/internal/security"
)

const (
	validYears = 10
	// backdating lets a machine whose clock is behind accept a new certificate.
	backdating = 24 * time.Hour
)

// newCA returns a self-signed CA. Its subject is unique, so that no verifier confuses two generations.
func newCA(name string, now time.Time) (tls.Certificate, error) {
	return sign(&x509.Certificate{
		Subject:               pkix.Name{CommonName: fmt.Sprintf("Barnabas CA for %s %s", name, rand.Text()[:8])},
		NotBefore:             now.Add(-backdating),
		NotAfter:              now.AddDate(validYears, 0, 0),
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}, nil)
}

// issue returns a new key with a certificate for the hosts. Only one of the nodes' CA can log in.
func issue(name string, ca tls.Certificate, now time.Time, hosts ...string) (tls.Certificate, error) {
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "barnabas-server"},
		NotBefore:             now.Add(-backdating),
		NotAfter:              now.AddDate(validYears, 0, 0),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	if name == nodesCA {
		template.Subject.CommonName = strings.TrimPrefix(security.NodeUser, "CN=")
		template.ExtKeyUsage = append(template.ExtKeyUsage, x509.ExtKeyUsageClientAuth)
	}
	if ca.Leaf.NotAfter.Before(now) {
		return tls.Certificate{}, fmt.Errorf("the %s' CA has expired: change it with --rotate-ca", name)
	}
	if ca.Leaf.NotAfter.Before(template.NotAfter) {
		template.NotAfter = ca.Leaf.NotAfter
	}

	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}
	return sign(template, &ca)
}

// sign makes a key and its certificate, which is self-signed if ca is nil.
func sign(template *x509.Certificate, ca *tls.Certificate) (tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return tls.Certificate{}, err
	}
	if ca == nil {
		ca = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, ca.Leaf, key.Public(), ca.PrivateKey)
	if err != nil {
		return tls.Certificate{}, err
	}
	leaf, err := x509.ParseCertificate(der)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// verify reports why a client that trusts these CAs would not accept a chain for each host. It judges
// the chain as of its own last day if it has expired, since renewal is a separate step.
func verify(chain [][]byte, trusted []*x509.Certificate, now time.Time, hosts ...string) error {
	if len(chain) == 0 {
		return errors.New("there is no certificate")
	}
	options := x509.VerifyOptions{Roots: pool(trusted), Intermediates: x509.NewCertPool(), CurrentTime: now}
	var leaf *x509.Certificate
	for _, der := range chain {
		c, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		if leaf == nil {
			leaf = c
		}
		options.Intermediates.AddCert(c)
	}
	if leaf.NotAfter.Before(now) {
		options.CurrentTime = leaf.NotAfter
	}
	if _, err := leaf.Verify(options); err != nil {
		return err
	}
	return verifyHosts(leaf, hosts)
}

func verifyHosts(leaf *x509.Certificate, hosts []string) error {
	for _, host := range hosts {
		if err := keystore.VerifyHost(leaf, host); err != nil {
			return err
		}
	}
	return nil
}

// checkRoots rejects trusted CAs whose chain ends at an intermediate. Go and Java accept that, but OpenSSL does not.
func checkRoots(trusted []*x509.Certificate) error {
	subjects := map[string]bool{}
	roots := map[string]bool{}
	for _, c := range trusted {
		subjects[c.Subject.String()] = true
		if c.Subject.String() == c.Issuer.String() {
			roots[c.Subject.String()] = true
		}
	}
	for _, c := range trusted {
		// A root may also be there as signed by an older one.
		if !subjects[c.Issuer.String()] && !roots[c.Subject.String()] {
			return fmt.Errorf("--client-ca has %q, but lacks %q, which issued it, so librdkafka and Node.js could not connect: "+
				"give the root CA, and put intermediate CAs into the file of --client-cert", c.Subject, c.Issuer)
		}
	}
	return nil
}

func pool(certificates []*x509.Certificate) *x509.CertPool {
	p := x509.NewCertPool()
	for _, c := range certificates {
		p.AddCert(c)
	}
	return p
}

func raw(certificates []*x509.Certificate) (ders [][]byte) {
	for _, c := range certificates {
		ders = append(ders, c.Raw)
	}
	return ders
}

func encodeCertificates(ders [][]byte) (text []byte) {
	for _, der := range ders {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	return text
}

func encodeKey(pair tls.Certificate) ([]byte, error) {
	der, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

func decodeCertificates(text []byte) (certificates []*x509.Certificate, err error) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		c, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return nil, err
		}
		certificates = append(certificates, c)
	}
	if len(certificates) == 0 {
		return nil, errors.New("it has no PEM certificate")
	}
	return certificates, nil
}
