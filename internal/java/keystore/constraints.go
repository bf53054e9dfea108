package keystore

import (
	"bytes"
	"crypto/x509"
	"encoding/asn1"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"

	"golang.org/x/text/unicode/norm"
)

var (
	oidSubjectAltName  = asn1.ObjectIdentifier{2, 5, 29, 17}
	oidNameConstraints = asn1.ObjectIdentifier{2, 5, 29, 30}
	oidEmailAddress    = asn1.ObjectIdentifier{1, 2, 840, 113549, 1, 9, 1}
)

// The forms of a GeneralName (RFC 5280, section 4.2.1.6) that can be checked.
const (
	formEmail     = 1
	formDNS       = 2
	formDirectory = 4
	formURI       = 6
	formIP        = 7
)

type subtree struct{ Base asn1.RawValue }

type nameConstraints struct {
	Permitted []subtree `asn1:"optional,tag:0"`
	Excluded  []subtree `asn1:"optional,tag:1"`
}

// checkConstraints applies the name constraints (RFC 5280, section 4.2.1.10) that
// Java checks and package x509 does not: those on directory names, and those on
// host names and addresses that stand in the subject.
func checkConstraints(chain []*x509.Certificate, usage x509.ExtKeyUsage) error {
	for i, ca := range chain {
		for _, e := range ca.Extensions {
			if i == 0 || !e.Id.Equal(oidNameConstraints) {
				continue
			}
			var limits nameConstraints
			if _, err := asn1.Unmarshal(e.Value, &limits); err != nil {
				return fmt.Errorf("the name constraints of %q are malformed", SubjectName(ca))
			}
			for j, c := range chain[:i] {
				if j > 0 && bytes.Equal(c.RawSubject, c.RawIssuer) {
					continue // a CA's key rollover
				}
				err := limits.check(c, e.Critical)
				if err == nil && j == 0 {
					err = limits.checkCommonName(c, usage)
				}
				if err != nil {
					return fmt.Errorf("certificate %q violates the name constraints of %q: %w", SubjectName(c), SubjectName(ca), err)
				}
			}
		}
	}
	return nil
}

func (limits nameConstraints) check(c *x509.Certificate, critical bool) error {
	var alternatives []asn1.RawValue
	for _, e := range c.Extensions {
		if e.Id.Equal(oidSubjectAltName) {
			if _, err := asn1.Unmarshal(e.Value, &alternatives); err != nil {
				return errors.New("its alternative names are malformed")
			}
		}
	}

	directories := [][]byte{c.RawSubject}
	if len(c.Subject.Names) == 0 && len(alternatives) > 0 {
		directories = nil
	}
	for _, name := range alternatives {
		switch name.Tag {
		case formDirectory:
			directories = append(directories, name.Bytes)
		case formEmail, formDNS, formURI, formIP: // package x509 has checked them
		default:
			if critical && slices.ContainsFunc(slices.Concat(limits.Permitted, limits.Excluded), func(s subtree) bool { return s.Base.Tag == name.Tag }) {
				return fmt.Errorf("constraints on names of form %d are not supported", name.Tag)
			}
		}
	}

	for _, name := range directories {
		rdns, ok := canonicalName(name)
		if !limits.admit(formDirectory, func(base []byte) (bool, bool) {
			prefix, valid := canonicalName(base)
			return len(prefix) <= len(rdns) && slices.Equal(prefix, rdns[:len(prefix)]), ok && valid
		}) {
			return errors.New("its distinguished name is not permitted")
		}
	}

	for _, a := range c.Subject.Names {
		if address, _ := a.Value.(string); a.Type.Equal(oidEmailAddress) && len(alternatives) == 0 &&
			!limits.admit(formEmail, func(base []byte) (bool, bool) { return inMailDomain(address, string(base)), true }) {
			return errors.New("its email address is not permitted")
		}
	}
	return nil
}

// checkCommonName treats a leaf's common name as an address or a host name, if the
// leaf has no alternative name of that form.
func (limits nameConstraints) checkCommonName(c *x509.Certificate, usage x509.ExtKeyUsage) error {
	name := c.Subject.CommonName
	if ip := net.ParseIP(name); ip != nil {
		if len(c.IPAddresses) == 0 && !limits.admit(formIP, func(base []byte) (bool, bool) {
			return (&net.IPNet{IP: base[:len(base)/2], Mask: base[len(base)/2:]}).Contains(ip), true
		}) {
			return errors.New("its common name is not a permitted address")
		}
		return nil
	}
	// VerifyHost matches a server by more names than Java takes for host names.
	isHost := isDNSName(name) || usage == x509.ExtKeyUsageServerAuth && isHostName(name)
	if isHost && len(c.DNSNames) == 0 && !limits.admit(formDNS, func(base []byte) (bool, bool) { return inDomain(name, string(base)), true }) {
		return errors.New("its common name is not a permitted host name")
	}
	return nil
}

// admit reports whether a name lies in no excluded subtree of its form, and in a
// permitted one if there is any. A name that cannot be compared is not admitted.
func (limits nameConstraints) admit(form int, within func(base []byte) (inside, comparable bool)) bool {
	for _, s := range limits.Excluded {
		if s.Base.Tag == form {
			if inside, comparable := within(s.Base.Bytes); inside || !comparable {
				return false
			}
		}
	}
	restricted := false
	for _, s := range limits.Permitted {
		if s.Base.Tag == form {
			if inside, comparable := within(s.Base.Bytes); inside && comparable {
				return true
			}
			restricted = true
		}
	}
	return !restricted
}

// canonicalName returns the relative distinguished names of a name, without the
// differences that comparison ignores: string type, case, spacing, Unicode form
// and the order within a set.
func canonicalName(der []byte) (rdns []string, ok bool) {
	var sequence []attributeSET
	if _, err := asn1.Unmarshal(der, &sequence); err != nil {
		return nil, false
	}
	for _, set := range sequence {
		var parts []string
		for _, a := range set {
			var text string
			if _, err := asn1.Unmarshal(a.Value.FullBytes, &text); err != nil {
				parts = append(parts, fmt.Sprintf("%s=#%x", a.Type, a.Value.FullBytes))
				continue
			}
			text = strings.ToLower(strings.ToUpper(norm.NFKD.String(text)))
			parts = append(parts, fmt.Sprintf("%s=%q", a.Type, strings.Fields(text)))
		}
		slices.Sort(parts)
		rdns = append(rdns, strings.Join(parts, "+"))
	}
	return rdns, true
}

// isHostName reports whether a host name could match this common name.
func isHostName(name string) bool {
	return name != "" && strings.Trim(strings.ToLower(name), "abcdefghijklmnopqrstuvwxyz0123456789.-_*") == ""
}

// isDNSName reports whether Java takes this common name for a host name.
func isDNSName(name string) bool {
	return isHostName(name) && !strings.ContainsAny(name, "_*") &&
		!slices.ContainsFunc(strings.Split(name, "."), func(label string) bool { return label == "" || label[0] == '-' })
}

func inDomain(host, domain string) bool {
	host, domain = strings.ToLower(strings.TrimSuffix(host, ".")), strings.ToLower(domain)
	return domain == "" || host == domain || strings.HasSuffix(host, "."+strings.TrimPrefix(domain, "."))
}

// inMailDomain matches an address against a mailbox, a host or a ".domain".
func inMailDomain(address, base string) bool {
	host := address[strings.LastIndexByte(address, '@')+1:]
	if strings.HasPrefix(base, ".") {
		return inDomain(host, base)
	}
	return strings.EqualFold(address, base) || strings.EqualFold(host, base)
}
