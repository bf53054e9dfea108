package kerberos

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"barnabas/internal/security/jaas"

	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/jcmturner/gokrb5/v8/types"
)

// LoginModule is the class of JAAS entries for Kerberos.
const LoginModule = "com.sun.security.auth.module.Krb5LoginModule"

// Options are the arguments of [NewClient] and [NewAcceptor].
type Options struct {
	// Property looks up the system properties java.security.krb5.conf,
	// java.security.krb5.realm and java.security.krb5.kdc.
	Property func(name string) string
	// Tickets, optional, is where a client keeps its tickets.
	Tickets *Tickets
}

// contain turns a panic into an error: gokrb5 panics on some malformed input.
func contain(err *error) {
	if p := recover(); p != nil {
		*err = fmt.Errorf("malformed Kerberos data: %v", p)
	}
}

// settings is krb5.conf: what gokrb5 uses, and what it does not know.
type settings struct {
	*config.Config
	// permitted are the encryption types that a ticket may have.
	permitted []int32
	// paths are the realms between a client's realm and a service's.
	paths *profile
}

// loadConfig reads krb5.conf. The default file may be missing.
func (o Options) loadConfig() (c settings, err error) {
	defer contain(&err)
	named := cmp.Or(o.Property("java.security.krb5.conf"), os.Getenv("KRB5_CONFIG"))
	path, file := cmp.Or(named, "/etc/krb5.conf"), newProfile()
	if _, err := os.Stat(path); named != "" || !errors.Is(err, fs.ErrNotExist) {
		if err := file.read(path, 0); err != nil {
			return c, fmt.Errorf("krb5.conf: %w", err)
		}
	}

	defaults := file.block("libdefaults")
	lines := []string{"[libdefaults]"}
	for _, name := range usedDefaults {
		if value := defaults.first(name); value != "" {
			lines = append(lines, name+" = "+value)
		}
	}
	if c.Config, err = config.NewFromString(strings.Join(lines, "\n")); err != nil {
		return c, fmt.Errorf("%s: %w", path, err)
	}

	setClientDefaults(&c.LibDefaults, defaults)
	c.permitted, c.paths = permittedTypes(defaults), file.block("capaths")
	for domain, realms := range file.block("domain_realm").values {
		c.DomainRealm[strings.ToLower(domain)] = realms[0]
	}

	kdcs := map[string][]string{}
	for realm, block := range file.block("realms").blocks {
		kdcs[realm] = strings.Fields(strings.ReplaceAll(strings.Join(block.values["kdc"], " "), ",", " "))
	}
	if realm, hosts := o.Property("java.security.krb5.realm"), o.Property("java.security.krb5.kdc"); realm != "" && hosts != "" {
		c.LibDefaults.DefaultRealm, kdcs[realm] = realm, strings.Split(hosts, ":")
	}

	for realm, hosts := range kdcs {
		r := config.Realm{Realm: realm}
		for _, host := range hosts {
			host = strings.TrimSuffix(host, "*")
			if _, _, err := net.SplitHostPort(host); err != nil {
				host = net.JoinHostPort(strings.Trim(host, "[]"), "88")
			}
			r.KDC = append(r.KDC, host)
		}
		c.Realms = append(c.Realms, r)
	}
	return c, nil
}

// permittedTypes reads permitted_enctypes. As in Java 17, types other than AES also
// need allow_weak_crypto.
func permittedTypes(defaults *profile) []int32 {
	weak := slices.Contains([]string{"true", "yes"}, strings.ToLower(defaults.first("allow_weak_crypto")))
	return encryptionTypes(defaults.first("permitted_enctypes"), weak)
}

// encryptionTypes reads a list of types, where "" means all. gokrb5 takes neither
// commas nor upper case.
func encryptionTypes(list string, weak bool) (ids []int32) {
	all := aesNames + " rc4-hmac des3-cbc-sha1-kd"
	names := strings.NewReplacer(",", " ", "DEFAULT", all).Replace(cmp.Or(list, all))
	for word := range strings.FieldsSeq(strings.ToLower(names)) {
		family, remove := strings.CutPrefix(strings.TrimPrefix(word, "+"), "-")
		for name := range strings.FieldsSeq(cmp.Or(typeFamilies[family], family)) {
			id := etypeID.EtypeSupported(name)
			if number, err := strconv.ParseInt(name, 10, 32); err == nil {
				id = int32(number)
			}
			ids = slices.DeleteFunc(ids, func(other int32) bool { return other == id })
			if !remove && id != 0 && (weak || isAES(id)) {
				ids = append(ids, id)
			}
		}
	}
	return ids
}

// setClientDefaults applies the settings that gokrb5 reads more strictly than Java.
func setClientDefaults(d *config.LibDefaults, defaults *profile) {
	const maxUDPLimit = 32700
	permitted := defaults.first("permitted_enctypes")
	d.DefaultTktEnctypeIDs = encryptionTypes(cmp.Or(defaults.first("default_tkt_enctypes"), permitted, aesNames+" rc4-hmac"), true)
	for _, list := range []string{defaults.first("default_tgs_enctypes"), permitted, aesNames} { // session keys must be AES
		if d.DefaultTGSEnctypeIDs = encryptionTypes(list, false); list != "" && len(d.DefaultTGSEnctypeIDs) > 0 {
			break
		}
	}
	d.DNSLookupKDC = !slices.Contains([]string{"false", "no", "off", "n", "f", "0"}, strings.ToLower(defaults.first("dns_lookup_kdc")))
	if limit, err := strconv.Atoi(defaults.first("udp_preference_limit")); err == nil && limit >= 0 {
		d.UDPPreferenceLimit = min(limit, maxUDPLimit)
	}
}

// typeFamilies are the names of encryption types that gokrb5 does not know.
var typeFamilies = map[string]string{"aes": aesNames, "rc4": "rc4-hmac", "des3": "des3-cbc-sha1-kd", "des3-cbc-sha1": "des3-cbc-sha1-kd", "des3-hmac-sha1": "des3-cbc-sha1-kd"}

// path returns the realms through which a client reaches a service, the latter's last.
func (c settings) path(client, service string) (realms []string) {
	if client == service {
		return nil
	}
	for realm := range strings.FieldsSeq(strings.Join(c.paths.block(client).values[service], " ")) {
		if realm != "." && realm != service {
			realms = append(realms, realm)
		}
	}
	return append(realms, service)
}

// usedDefaults are the settings of [libdefaults] that gokrb5 gets to read. It rejects
// valid values of others, such as Red Hat's dns_canonicalize_hostname = fallback.
var usedDefaults = []string{"clockskew", "default_keytab_name", "default_realm", "ticket_lifetime"}

// identity is a principal and the keytab with its keys.
type identity struct {
	name   types.PrincipalName
	realm  string
	keytab string // path
}

func (id identity) String() string { return id.name.PrincipalNameString() + "@" + id.realm }

func newIdentity(e jaas.Entry, c settings) (id identity, err error) {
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
