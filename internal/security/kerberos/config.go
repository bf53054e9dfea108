package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"barnabas/internal/java/textfile"
	"barnabas/internal/security/jaas"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// IsLoginModule reports whether a JAAS entry is for Kerberos.
func IsLoginModule(e jaas.Entry) bool { return e.Is(LoginModule) }

// LoginModule is the class of JAAS entries for Kerberos.
const LoginModule = "com.sun.security.auth.module.Krb5LoginModule"

const (
	maxConfigSize   = 1 << 20
	maxIncludeDepth = 8
)

// Options are the arguments of [NewClient] and [NewAcceptor].
type Options struct {
	// Property looks up the system properties java.security.krb5.conf,
	// java.security.krb5.realm and java.security.krb5.kdc.
	Property func(name string) string
}

// contain turns a panic into an error: gokrb5 panics on some malformed input.
func contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("malformed Kerberos data: %v", p)
	}
}

// loadConfig reads krb5.conf. The default file may be missing.
func (o Options) loadConfig() (c *config.Config, err error) {
	defer contain(&err)
	named := cmp.Or(o.Property("java.security.krb5.conf"), os.Getenv("KRB5_CONFIG"))
	path, sections := cmp.Or(named, "/etc/krb5.conf"), map[string][]string{}
	if _, err := os.Stat(path); named != "" || !errors.Is(err, fs.ErrNotExist) {
		if err := readSections(path, sections, 0); err != nil {
			return nil, fmt.Errorf("krb5.conf: %w", err)
		}
	}
	// The first value of a setting counts, but gokrb5 takes the last.
	defaults := append(sections["[libdefaults]"], "dns_lookup_kdc = true", "default_tkt_enctypes = "+aesNames+" rc4-hmac")
	slices.Reverse(defaults)
	c, err = config.NewFromString(strings.Join(slices.Concat(
		[]string{"[libdefaults]"}, defaults, []string{"default_tgs_enctypes = " + aesNames},
		[]string{"[realms]"}, sections["[realms]"], []string{"", "[domain_realm]"}, sections["[domain_realm]"]), "\n"))
	if err != nil && !errors.As(err, new(config.UnsupportedDirective)) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if realm, hosts := o.Property("java.security.krb5.realm"), o.Property("java.security.krb5.kdc"); realm != "" && hosts != "" {
		r := config.Realm{Realm: realm}
		for host := range strings.SplitSeq(hosts, ":") {
			r.KDC = append(r.KDC, host+":88")
		}
		c.LibDefaults.DefaultRealm, c.Realms = realm, append(c.Realms, r)
	}
	return c, nil
}

// readSections merges the lines of a file and of those it includes by section,
// which gokrb5 does not do.
func readSections(path string, sections map[string][]string, depth int) error {
	if depth > maxIncludeDepth {
		return fmt.Errorf("%s: includes are nested too deeply", path)
	}
	data, err := textfile.Read(path, maxConfigSize)
	if err != nil {
		return err
	}
	section := ""
	for line := range strings.Lines(string(data)) {
		line = strings.TrimSpace(line)
		name, _, _ := strings.Cut(line, "=")
		switch words := strings.Fields(line); {
		case len(words) == 2 && words[0] == "include":
			err = readSections(words[1], sections, depth+1)
		case len(words) == 2 && words[0] == "includedir":
			var files []fs.DirEntry
			files, err = os.ReadDir(words[1])
			for _, f := range files {
				if ext := filepath.Ext(f.Name()); err == nil && !f.IsDir() && (ext == "" || ext == ".conf") {
					err = readSections(filepath.Join(words[1], f.Name()), sections, depth+1)
				}
			}
		case strings.HasPrefix(line, "["):
			section = words[0]
		case section != "[libdefaults]" || slices.Contains(usedDefaults, strings.TrimSpace(name)):
			sections[section] = append(sections[section], line)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// usedDefaults are the settings of [libdefaults] that matter here. gokrb5 rejects
// valid values of others, such as Red Hat's dns_canonicalize_hostname = fallback.
var usedDefaults = []string{
	"clockskew", "default_keytab_name", "default_realm", "default_tkt_enctypes", "dns_lookup_kdc", "ticket_lifetime", "udp_preference_limit",
}

// identity is a principal and the keytab with its keys.
type identity struct {
	name   types.PrincipalName
	realm  string
	keytab string // path
}

func (id identity) String() string { return id.name.PrincipalNameString() + "@" + id.realm }

func newIdentity(e jaas.Entry, c *config.Config) (id identity, err error) {
	if e.Options["principal"] == "" {
		return id, errors.New("the Krb5LoginModule entry has no principal option")
	}
	id.name, id.realm = types.ParseSPNString(e.Options["principal"])
	if id.realm = cmp.Or(id.realm, c.LibDefaults.DefaultRealm); id.realm == "" {
		return id, errors.New("the option principal has no realm, and krb5.conf has no default_realm")
	}
	id.keytab = filePath(cmp.Or(e.Options["keyTab"], c.LibDefaults.DefaultKeytabName))
	return id, nil
}

func filePath(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "FILE:"), "file:")
}

// hidePath replaces the path in a file error unless it has a conventional name:
// a JAAS option that names no file may hold a misplaced password.
func hidePath(err error, option string) error {
	e, ok := errors.AsType[*fs.PathError](err)
	if !ok || strings.HasSuffix(e.Path, ".keytab") || strings.HasSuffix(strings.TrimRight(e.Path, "0123456789"), "/krb5cc_") {
		return err
	}
	return fmt.Errorf("the file of %s: %w", option, e.Err)
}

// keys reads the keytab, and returns the encryption types of the principal's keys.
func (id identity) keys() (kt *keytab.Keytab, etypes []int32, err error) {
	defer contain(&err)
	data, err := os.ReadFile(id.keytab)
	if err != nil {
		return nil, nil, fmt.Errorf("keytab: %w", hidePath(err, "keyTab"))
	}
	if kt = keytab.New(); kt.Unmarshal(data) != nil { // its errors quote the file
		return nil, nil, fmt.Errorf("%s is not a valid keytab", id.keytab)
	}
	var principals []string
	for _, e := range kt.Entries {
		principals = append(principals, e.Principal.String())
		if e.Principal.String() == id.String() {
			etypes = append(etypes, e.Key.KeyType)
		}
	}
	if len(etypes) == 0 {
		slices.Sort(principals)
		return nil, nil, fmt.Errorf("keytab %s has no key for the option principal, only for %q", id.keytab, slices.Compact(principals))
	}
	return kt, etypes, nil
}
