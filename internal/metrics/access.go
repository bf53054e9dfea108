package metrics

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"crypto/subtle"
	"crypto/tls"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/sys/semaphore"

	"go.yaml.in/yaml/v3"
)

// access is the httpServer section of a rule file.
type access struct {
	tls   *tls.Config // nil for plain HTTP
	login *login      // nil without authentication
	path  string      // of the metrics, besides /metrics
}

// section holds YAML settings by their dotted paths. Reading one removes it, so
// that what remains is what is not understood.
type section map[string]string

// maxSectionDepth is deeper than any setting, and ends recursive aliases.
const maxSectionDepth = 4

func (s section) add(path string, n *yaml.Node) {
	if n.Alias != nil {
		n = n.Alias
	}
	if n.Kind == yaml.MappingNode && len(n.Content) > 0 && strings.Count(path, ".") < maxSectionDepth {
		for entry := range slices.Chunk(n.Content, 2) {
			s.add(strings.TrimPrefix(path+"."+entry[0].Value, "."), entry[1])
		}
		return
	}
	if n.Tag != "!!null" {
		s[path] = n.Value
	} else {
		s[path] = ""
	}
	for _, item := range n.Content {
		s[path] += item.Value + ","
	}
}

// take returns a setting; ${NAME} stands for an environment variable.
func (s section) take(path string) string {
	value := s[path]
	delete(s, path)
	if name, ok := variableName(value); ok {
		return strings.TrimSpace(os.Getenv(name))
	}
	return value
}

func variableName(value string) (string, bool) {
	name, opens := strings.CutPrefix(value, "${")
	name, closes := strings.CutSuffix(name, "}")
	return strings.TrimSpace(name), opens && closes
}

// emptyVariables returns a remark for errors: a likely cause.
func (s section) emptyVariables() (remark string) {
	for _, value := range slices.Sorted(maps.Values(s)) {
		if name, ok := variableName(value); ok && os.Getenv(name) == "" {
			remark += "; the environment variable " + name + " is empty"
		}
	}
	return remark
}

func (s section) has(parent string) bool {
	for path := range s {
		if path == parent || strings.HasPrefix(path, parent+".") {
			return true
		}
	}
	return false
}

// readAccess returns an error unless all of the section can be enforced.
func readAccess(n *yaml.Node, jvm config.JVMOptions, log *slog.Logger) (a access, err error) {
	s := section{}
	s.add("", n)
	maps.DeleteFunc(s, func(path, value string) bool {
		return path+value == "" || strings.HasPrefix(path, "threads") || path == "maximumRequestSeconds"
	})
	remark := s.emptyVariables()
	a.path = s.take("metrics.path")
	if s.has("authentication.basic") {
		if a.login, err = readLogin(s); err != nil {
			return a, fmt.Errorf("httpServer.authentication.basic: %w%s", err, remark)
		}
	}
	if s.has("ssl") {
		if a.tls, err = readTLS(s, jvm, log); err != nil {
			return a, fmt.Errorf("httpServer.ssl: %w%s", err, remark)
		}
	}
	if len(s) > 0 {
		return a, fmt.Errorf("unsupported setting httpServer.%s", slices.Sorted(maps.Keys(s))[0])
	}
	return a, nil
}

func readTLS(s section, jvm config.JVMOptions, log *slog.Logger) (*tls.Config, error) {
	store := func(name string) keystore.Store {
		get := func(key, property string) string {
			return cmp.Or(s.take("ssl."+name+"."+key), jvm.Property("javax.net.ssl."+name+property))
		}
		return keystore.Store{Location: get("filename", ""), Password: get("password", "Password"), Type: get("type", "Type")}
	}
	list := func(path string) []string { return strings.Fields(strings.ReplaceAll(s.take(path), ",", " ")) }
	settings := keystore.Settings{Keys: store("keyStore"), Trusted: store("trustStore"), Protocols: list("ssl.protocols"), CipherSuites: list("ssl.ciphers")}
	clientAuth := tls.RequireAndVerifyClientCert
	if slices.Contains([]string{"", "false", "no", "off"}, strings.ToLower(s["ssl.mutualTLS"])) {
		clientAuth, settings.Trusted = tls.NoClientCert, keystore.Store{}
	}
	delete(s, "ssl.mutualTLS")
	loaded, err := settings.Load()
	if err != nil {
		return nil, err
	}
	if alias := s.take("ssl.certificate.alias"); alias != "" && len(loaded.KeyPairs) > 1 {
		return nil, fmt.Errorf("key store %s has %d keys, and selecting one by certificate.alias is not supported; copy %q to a store of its own", settings.Keys, len(loaded.KeyPairs), alias)
	}
	for _, warning := range loaded.Warnings {
		log.Warn("TLS setting of the metrics endpoint is not fully applied", "detail", warning)
	}
	return loaded.Server(clientAuth)
}

// login verifies HTTP basic authentication.
type login struct {
	user   string
	secret []byte
	derive func(password string) []byte // yields secret for the right password

	// PBKDF2 is slow by design. The accepted password is remembered by its digest,
	// and wrong ones can occupy only one CPU.
	accepted atomic.Pointer[[sha256.Size]byte]
	deriving semaphore.Semaphore
}

// passwordHashes are the exporter's algorithms; those with iterations are PBKDF2.
var passwordHashes = map[string]struct {
	new        func() hash.Hash
	iterations string
}{
	"SHA-1": {sha1.New, ""}, "SHA-256": {sha256.New, ""}, "SHA-512": {sha512.New, ""},
	"PBKDF2WithHmacSHA1": {sha1.New, "1300000"}, "PBKDF2WithHmacSHA256": {sha256.New, "600000"}, "PBKDF2WithHmacSHA512": {sha512.New, "210000"},
}

func readLogin(s section) (*login, error) {
	get := func(key string) string { return s.take("authentication.basic." + key) }
	l := &login{user: get("username"), deriving: semaphore.New(1)}
	algorithm, password, digits, salt, rounds := get("algorithm"), get("password"), strings.ReplaceAll(get("passwordHash"), ":", ""), get("salt"), get("iterations")
	get("keyLength") // in bits or in bytes, depending on the exporter's version; the hash has that length

	if algorithm == "" || strings.EqualFold(algorithm, "plaintext") {
		if l.user == "" || password == "" {
			return nil, errors.New("username and password are required")
		}
		l.derive = func(password string) []byte { return new(sha256.Sum256([]byte(password)))[:] }
		l.secret = l.derive(password)
		return l, nil
	}

	h, known := passwordHashes[algorithm]
	if !known {
		return nil, fmt.Errorf("unsupported algorithm %q", algorithm)
	}
	if l.user == "" || digits == "" || salt == "" {
		return nil, errors.New("username, passwordHash and salt are required")
	}

	if h.iterations == "" {
		digits = strings.Repeat("0", max(0, 2*h.new().Size()-len(digits))) + digits // old exporters need it without leading zeros
		l.derive = func(password string) []byte {
			digest := h.new()
			digest.Write([]byte(salt + ":" + password))
			return digest.Sum(nil)
		}
	} else {
		iterations, err := strconv.Atoi(cmp.Or(rounds, h.iterations))
		if err != nil || iterations < 1 {
			return nil, fmt.Errorf("invalid iterations %q", rounds)
		}
		l.derive = func(password string) []byte {
			key, _ := pbkdf2.Key(h.new, password, []byte(salt), iterations, len(l.secret)) // nil matches no secret
			return key
		}
	}

	var err error
	if l.secret, err = hex.DecodeString(digits); err != nil || len(l.secret) < 8 {
		return nil, errors.New("passwordHash is not a hexadecimal hash")
	}
	return l, nil
}

func (l *login) accepts(ctx context.Context, user, password string) bool {
	if subtle.ConstantTimeCompare([]byte(user), []byte(l.user)) != 1 {
		return false
	}
	digest := sha256.Sum256([]byte(password))
	if accepted := l.accepted.Load(); accepted != nil && subtle.ConstantTimeCompare(digest[:], accepted[:]) == 1 {
		return true
	}
	if l.deriving.Acquire(ctx) != nil {
		return false
	}
	defer l.deriving.Release()

	if subtle.ConstantTimeCompare(l.derive(password), l.secret) != 1 {
		return false
	}
	l.accepted.Store(&digest)
	return true
}
