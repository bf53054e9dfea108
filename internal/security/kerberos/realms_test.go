//go:build interop

package kerberos

import (
	"fmt"
	"net"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/security/jaas"
	"barnabas/test/support/real"
)

// The client is in realm A and the service in C. Only B shares keys with both.
func TestTicketsFollowCapaths(t *testing.T) {
	dir, addr := t.TempDir(), "127.0.0.1:"+real.FreePort(t)
	conf := "[libdefaults]\ndefault_realm = A\ndns_lookup_kdc = false\nudp_preference_limit = 1\n[domain_realm]\nlocalhost = C\n[realms]\n"
	for _, realm := range []string{"A", "B", "C"} {
		conf += fmt.Sprintf("%[1]s = {\nkdc = %[2]s\nkdc_listen = \"\"\nkdc_tcp_listen = %[2]s\ndatabase_name = %[3]s/%[1]s\nkey_stash_file = %[3]s/%[1]s.stash\n}\n", realm, addr, dir)
	}
	through := func(realm string) string { return write(t, conf+"[capaths]\nA = {\nC = "+realm+"\n}\n") }
	kdc := &real.KDC{Config: through("B")}
	admin := func(realm, command string) {
		real.Run(t, time.Minute, kdc.Command(t, "/usr/sbin/kadmin.local", append([]string{"-r", realm}, strings.Fields(command)...)...))
	}
	for realm, trusts := range map[string][]string{"A": {"B@A"}, "B": {"B@A", "C@B"}, "C": {"C@B"}} {
		real.Run(t, time.Minute, kdc.Command(t, "/usr/sbin/kdb5_util", "-r", realm, "create", "-s", "-P", "master"))
		for _, trust := range trusts {
			admin(realm, "addprinc -pw shared krbtgt/"+trust)
		}
	}
	login := func(name, realm string) jaas.Entry {
		keytab := filepath.Join(dir, realm+".keytab")
		admin(realm, "addprinc -randkey "+name+"@"+realm)
		admin(realm, "ktadd -k "+keytab+" "+name+"@"+realm)
		return must(jaas.ParseEntry(fmt.Sprintf(`com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab=%q principal="%s@%s";`, keytab, name, realm)))
	}
	alice, service := login("alice", "A"), login("kafka/localhost", "C")
	real.Start(t, "krb5kdc", kdc.Command(t, "/usr/sbin/krb5kdc", "-n", "-r", "A", "-r", "B", "-r", "C")).UntilRunning(time.Minute, "listens", func() bool {
		c, err := net.Dial("tcp", addr)
		return err == nil && c.Close() == nil
	})
	a := must(NewAcceptor(service, options(kdc.Config), new(ReplayCache)))
	if got, err := authenticate(t, must(NewClient(alice, options(kdc.Config))), "kafka", a, time.Now()); got != "alice@A" {
		t.Errorf("principal through realm B = %q, %v; want alice@A", got, err)
	}
	if _, err := authenticate(t, must(NewClient(alice, options(through("X")))), "kafka", a, time.Now()); err == nil {
		t.Error("a path through an unknown realm was not followed")
	}
}
