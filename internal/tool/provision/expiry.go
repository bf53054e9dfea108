package provision

import (
	"crypto/x509"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"time"
)

// expiryNotice is as long as that of barnabas status.
const expiryNotice = 30 * 24 * time.Hour

// checkExpiry fails if a node's chain has expired, and returns a warning for each that soon will. It reads
// the directory, because a node with an expired certificate cannot be asked.
func (d *directory) checkExpiry(c *cluster, now time.Time) (warnings []string, err error) {
	var expired []error
	for _, r := range c.roles() {
		ca, err := d.caCertificates(r.name, r.authority.Current)
		if err != nil {
			return nil, err
		}
		for _, n := range c.Nodes {
			file := filepath.Join(n.directory(), r.keyFile)
			first, err := d.firstToExpire(file, ca)
			if err != nil {
				return nil, err
			}
			describe := func(verb string) string {
				return fmt.Sprintf("the certificate %q in the chain of %s %s at %s: %s", first.Subject.String(), d.join(file),
					verb, first.NotAfter.UTC().Format(time.RFC3339), r.renewal(slices.ContainsFunc(ca, first.Equal)))
			}
			if first.NotAfter.Before(now) {
				expired = append(expired, errors.New(describe("expired")))
			} else if first.NotAfter.Sub(now) <= expiryNotice {
				warnings = append(warnings, describe("expires"))
			}
		}
	}
	return warnings, errors.Join(expired...)
}

// firstToExpire follows a file's chain up to the CA. Of equal dates it takes the issuer's, which must be renewed first.
func (d *directory) firstToExpire(file string, ca []*x509.Certificate) (*x509.Certificate, error) {
	text, err := d.read(file)
	if err != nil {
		return nil, err
	}
	chain, err := decodeCertificates(text)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", d.join(file), err)
	}
	first := chain[0]
	current := chain[0]
	for range chain {
		// A bundle may have certificates that clients do not need, such as an old cross-signature.
		issuers := slices.DeleteFunc(slices.Concat(ca, chain[1:]), func(issuer *x509.Certificate) bool {
			return current.CheckSignatureFrom(issuer) != nil
		})
		if len(issuers) == 0 || slices.ContainsFunc(ca, current.Equal) {
			break
		}
		current = slices.MaxFunc(issuers, func(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) })
		if !current.NotAfter.After(first.NotAfter) {
			first = current
		}
	}
	return first, nil
}

func (r role) renewal(ofCA bool) string {
	switch external := r.authority.Current.External; {
	case external && ofCA:
		return ownCASteps
	case external:
		return "get a new chain from your CA, and give it with --client-cert and --client-key"
	case ofCA:
		return "change the CA with --rotate-ca"
	}
	return "issue a new one with --renew"
}
