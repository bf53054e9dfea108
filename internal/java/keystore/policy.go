package keystore

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// policy is the protocol versions and cipher suites that connections may use.
type policy struct {
	min, max uint16
	suites   []uint16 // nil means Go's defaults
}

var tls13Suites = []uint16{tls.TLS_AES_128_GCM_SHA256, tls.TLS_AES_256_GCM_SHA384, tls.TLS_CHACHA20_POLY1305_SHA256}

func isTLS13(suite uint16) bool { return slices.Contains(tls13Suites, suite) }

func newPolicy(protocols, suites []string) (p policy, warnings []string, err error) {
	tls12, tls13 := len(protocols) == 0, len(protocols) == 0
	var retired, unsupported []string
	for _, name := range protocols {
		switch name {
		case "TLSv1.2":
			tls12 = true
		case "TLSv1.3":
			tls13 = true
		case "TLSv1.1", "TLSv1", "SSLv3", "SSLv2Hello":
			retired = append(retired, name)
		default:
			return p, nil, fmt.Errorf("ssl.enabled.protocols: unknown protocol %s; use TLSv1.2, TLSv1.3 or both", name)
		}
	}
	if !tls12 && !tls13 {
		return p, nil, errors.New("ssl.enabled.protocols lists only retired versions; use TLSv1.2, TLSv1.3 or both")
	}
	if len(retired) > 0 {
		warnings = append(warnings, "ssl.enabled.protocols: retired versions are not offered: "+strings.Join(retired, ", "))
	}

	for _, name := range suites {
		if id, ok := suiteID(name); ok {
			p.suites = append(p.suites, id)
		} else {
			unsupported = append(unsupported, name)
		}
	}
	if len(suites) > 0 { // a version without a listed suite is off, as in Java
		tls13 = tls13 && slices.ContainsFunc(p.suites, isTLS13)
		tls12 = tls12 && slices.ContainsFunc(p.suites, func(id uint16) bool { return !isTLS13(id) })
	}
	if !tls12 && !tls13 {
		return p, nil, fmt.Errorf("ssl.cipher.suites: none of %s is supported with the enabled protocols", strings.Join(suites, ", "))
	}
	if len(unsupported) > 0 {
		warnings = append(warnings, "ssl.cipher.suites: unsupported suites are not offered: "+strings.Join(unsupported, ", "))
	}
	if tls13 && slices.ContainsFunc(tls13Suites, p.excludes) {
		warnings = append(warnings, "ssl.cipher.suites lists only some TLS 1.3 suites: outgoing connections offer all three, and fail if the server picks one that is not listed")
	}

	p.min, p.max = tls.VersionTLS12, tls.VersionTLS13
	if !tls12 {
		p.min = tls.VersionTLS13
	}
	if !tls13 {
		p.max = tls.VersionTLS12
	}
	return p, warnings, nil
}

// suiteID finds a suite that Go implements and that Java 17 has not disabled.
func suiteID(name string) (uint16, bool) {
	for _, s := range append(tls.CipherSuites(), tls.InsecureCipherSuites()...) {
		if s.Name == name && !strings.Contains(name, "RC4") && !strings.Contains(name, "3DES") {
			return s.ID, true
		}
	}
	return 0, false
}

func (p policy) excludes(suite uint16) bool {
	return p.suites != nil && !slices.Contains(p.suites, suite)
}

// narrow hides excluded TLS 1.3 suites from the server's choice. Go has no setting
// for them, but chooses from the very slice that hello shows. That is not
// documented: a test pins it, and verify enforces the list regardless. A handshake
// that needs a HelloRetryRequest fails once a suite was hidden.
func (p policy) narrow(hello *tls.ClientHelloInfo) {
	const grease = 0x0a0a // RFC 8701: never negotiated
	for i, suite := range hello.CipherSuites {
		if isTLS13(suite) && p.excludes(suite) {
			hello.CipherSuites[i] = grease
		}
	}
}

func (p policy) verify(s tls.ConnectionState) error {
	if p.excludes(s.CipherSuite) {
		return fmt.Errorf("negotiated cipher suite %s is not in ssl.cipher.suites", tls.CipherSuiteName(s.CipherSuite))
	}
	return nil
}
