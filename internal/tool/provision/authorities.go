package provision

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"
)

// role is what one of the two CAs is used for on a node.
type role struct {
	name               string
	authority          authority
	keyFile, trustFile string
	listeners          []string
}

func (c *cluster) roles() []role {
	clientListeners := []string{"CLIENT"}
	if c.hasExternal() {
		clientListeners = append(clientListeners, externalListener)
	}

	return []role{
		{nodesCA, c.NodeCA, nodeKeyFile, nodeTrustFile, []string{"INTERNAL", "CONTROLLER"}},
		{clientsCA, c.ClientCA, clientKeyFile, clientTrustFile, clientListeners},
	}
}

// hosts returns the names that a node's certificate for this role must have.
func (r role) hosts(n node) []string {
	if r.name == clientsCA && n.hasExternal() && n.External.Host != n.Host {
		return []string{n.Host, n.External.Host}
	}
	return []string{n.Host}
}

func caFile(name string, g generation, extension string) string {
	return fmt.Sprintf("ca/%s-%d.%s", name, g.Number, extension)
}

// createCA keeps a CA that an interrupted run has left.
func (d *directory) createCA(name string, g generation, now time.Time) error {
	if !d.lacks(caFile(name, g, "key")) {
		return nil
	}
	ca, err := newCA(name, now)
	if err != nil {
		return err
	}
	key, err := encodeKey(ca)
	if err != nil {
		return err
	}
	d.put(caFile(name, g, "crt"), encodeCertificates(ca.Certificate))
	d.put(caFile(name, g, "key"), key)
	return nil
}

// caCertificates returns the certificates of some generations of a CA.
func (d *directory) caCertificates(name string, generations ...generation) (all []*x509.Certificate, err error) {
	for _, g := range generations {
		file := caFile(name, g, "crt")
		text, err := d.read(file)
		if err != nil {
			return nil, err
		}
		certificates, err := decodeCertificates(text)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", d.join(file), err)
		}
		all = append(all, certificates...)
	}
	return all, nil
}

// issue returns a new certificate of a role's current CA.
func (d *directory) issue(r role, now time.Time, hosts ...string) (tls.Certificate, error) {
	certificate, err := d.read(caFile(r.name, r.authority.Current, "crt"))
	if err != nil {
		return tls.Certificate{}, err
	}
	keyFile := caFile(r.name, r.authority.Current, "key")
	key, err := d.read(keyFile)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("this needs the key of the %s' CA: %w", r.name, err)
	}
	ca, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		return tls.Certificate{}, fmt.Errorf("%s: %w", d.join(keyFile), err)
	}
	return issue(r.name, ca, now, hosts...)
}
