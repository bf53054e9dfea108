package weblogin

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"strings"

	"barnabas/internal/java/keystore"
	"barnabas/internal/java/textfile"
	"barnabas/internal/sys/loopback"
)

const minTokenLength = 16

// Port is where a server listens. That decides whether it needs a token or a login, and whether
// those would cross the network in clear text.
type Port struct {
	Listen       string   // HOST:PORT
	AllowedHosts []string // further names under which it is reached
	// TLSCertFile is a PEM certificate chain; empty serves plain HTTP. TLSKeyFile
	// may be empty if the key is in the same file.
	TLSCertFile, TLSKeyFile string
}

// Host returns the host of Listen, which is empty for every interface.
func (p Port) Host() string {
	host, _, _ := net.SplitHostPort(p.Listen)
	return host
}

func (p Port) onLoopback() bool { return loopback.IsHost(strings.ToLower(p.Host())) }

// Local reports whether only this machine reaches the server. Allowed hosts on a
// loopback address mean that a proxy forwards to it.
func (p Port) Local() bool { return p.onLoopback() && len(p.AllowedHosts) == 0 }

// Unencrypted reports whether credentials and data cross the network in clear text.
func (p Port) Unencrypted() bool { return !p.onLoopback() && p.TLSCertFile == "" }

// Check validates the address and the allowed hosts.
func (p Port) Check() error {
	_, port, _ := net.SplitHostPort(p.Listen)
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("listen address %q: expected HOST:PORT", p.Listen)
	}
	for _, host := range p.AllowedHosts {
		isName := host != "" && !strings.ContainsAny(host, ":/* ")
		if !isName && net.ParseIP(host) == nil {
			return fmt.Errorf("allowed host %q: expected a host name without scheme, port or wildcard", host)
		}
	}
	return nil
}

// LoadTLS reads the certificate. It returns nil for plain HTTP.
func (p Port) LoadTLS() (*tls.Config, error) {
	key := p.TLSKeyFile
	switch {
	case p.TLSCertFile == "" && key == "":
		return nil, nil
	case p.TLSCertFile == "":
		return nil, errors.New("a TLS key file is set without a certificate file")
	case key == "":
		key = p.TLSCertFile
	}

	settings, err := keystore.ServePEM(p.TLSCertFile, key)
	if err != nil {
		return nil, fmt.Errorf("TLS certificate %s: %w", p.TLSCertFile, err)
	}
	return settings, nil
}

// URL returns the server's scheme, host and bound port, without a path. Under TLS it prefers an
// allowed host to localhost, since the certificate must have the name.
func (p Port) URL(bound net.Addr) string {
	_, port, _ := net.SplitHostPort(bound.String())
	host := p.Host()
	if p.TLSCertFile == "" {
		return "http://" + Dialable(net.JoinHostPort(host, port))
	}

	if isEveryInterface(host) && len(p.AllowedHosts) > 0 {
		host = p.AllowedHosts[0]
	}
	return "https://" + Dialable(net.JoinHostPort(host, port))
}

// Dialable replaces a wildcard host with localhost.
func Dialable(address string) string {
	if host, port, err := net.SplitHostPort(address); err == nil && isEveryInterface(host) {
		return net.JoinHostPort("localhost", port)
	}
	return address
}

func isEveryInterface(host string) bool { return host == "" || net.ParseIP(host).IsUnspecified() }

// ReadToken reads an access token from its file, in any encoding that a properties file may have.
func ReadToken(file string) (string, error) {
	const maxSize = 1 << 20
	data, err := textfile.Read(file, maxSize)
	if err != nil {
		return "", fmt.Errorf("token file: %w", err)
	}

	token := strings.TrimSpace(string(data))
	if len(token) < minTokenLength || strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return "", fmt.Errorf("token file %s: expected at least %d ASCII characters without spaces, as from \"openssl rand -hex 32\"", file, minTokenLength)
	}
	return token, nil
}

// GenerateToken writes a token to a private temporary file whose name has a prefix,
// because standard output often ends up in a log.
func GenerateToken(prefix string) (path string, err error) {
	file, err := os.CreateTemp("", prefix)
	if err != nil {
		return "", err
	}

	_, err = fmt.Fprintln(file, rand.Text())
	if err := errors.Join(err, file.Close()); err != nil {
		return "", errors.Join(err, os.Remove(file.Name()))
	}
	return file.Name(), nil
}

// SameSecret compares hashes, so that its timing shows neither a secret's content nor its length.
func SameSecret(got, want string) bool {
	a, b := sha256.Sum256([]byte(got)), sha256.Sum256([]byte(want))
	return subtle.ConstantTimeCompare(a[:], b[:]) == 1
}
