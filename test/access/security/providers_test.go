//go:build interop && release

package security

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/internal/java/keystore"
	"barnabas/test/support/real"

	"github.com/golang-jwt/jwt/v5"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/oauth"
)

// besidePlaintext returns a broker's properties with one more listener, at addr.
func besidePlaintext(t *testing.T, protocol string, properties ...string) (file, addr string) {
	addr = "localhost:" + real.FreePort(t)
	return writeLines(t, append(properties, "listeners=PLAINTEXT://127.0.0.1:"+real.FreePort(t)+","+protocol+"://"+addr,
		"log.dirs="+t.TempDir(), "keeper.dir="+t.TempDir(), "keeper.listen=")...), addr
}

func script(t *testing.T, cmd *exec.Cmd, dir, text string) {
	cmd.Args, cmd.Dir = append(cmd.Args, "-ec", text), dir
	real.Run(t, 3*time.Minute, cmd)
}

func rejectsAtStartup(t *testing.T, file, want string) {
	t.Helper()
	if _, said, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "start", file)); err == nil || !strings.Contains(said, want) {
		t.Errorf("startup error = %v, want a failure with %q in:\n%s", err, want, said)
	}
}

func TestOneStoreForKeysAndTrustWithAConstrainedCA(t *testing.T) {
	dir := t.TempDir()
	script(t, exec.Command("sh"), dir, `
		cert() { # name, subject, extensions, issuer
			printf "[req]\ndistinguished_name=dn\nx509_extensions=e\n[dn]\n[team]\nO=TeamA\n[e]\n$3\n" >cnf
			openssl req -x509 -config cnf -newkey ed25519 -nodes -subj $2 -keyout $1.key -out $1.pem ${4:+-CA $4.pem -CAkey $4.key}
		}
		cert root /CN=root basicConstraints=CA:true; cert other /CN=other basicConstraints=CA:true
		cert team /CN=team 'basicConstraints=CA:true\nnameConstraints=critical,permitted;dirName:team' root
		cert server /CN=localhost '' root; cert inside /O=TeamA/CN=app '' team; cert outside /O=Platform/CN=admin '' team
		for name in inside outside; do cat $name.key $name.pem team.pem >$name; done
		(cat server.key server.pem; sed 3d root.pem) >broken
		openssl pkcs12 -export -inkey server.key -in server.pem -nomac -out store -passout pass:secret
		k='keytool -J-XX:TieredStopAtLevel=1 -noprompt -storepass secret'
		for ca in root other; do $k -importcert -keystore cas -alias $ca -file $ca.pem; done
		$k -importkeystore -srckeystore cas -srcstorepass secret -destkeystore store`)
	path := func(name string) string { return filepath.Join(dir, name) }
	file, addr := besidePlaintext(t, "SSL", "ssl.client.auth=required", "ssl.keystore.location="+path("store"), "ssl.keystore.password=secret",
		"ssl.truststore.location="+path("store"), "ssl.truststore.password=secret")
	startUntilReady(t, file)
	for name, want := range map[string]bool{"inside": true, "outside": false} {
		config := keystore.ForHost(must(keystore.Files(path(name), path("root.pem")).Client()), "localhost")
		if err := ping(t, addr, kgo.DialTLSConfig(config)); (err == nil) != want {
			t.Errorf("connecting with the certificate %q: error = %v, want accepted: %t", name, err, want)
		}
	}
	file, _ = besidePlaintext(t, "SSL", "ssl.keystore.location="+path("broken"))
	rejectsAtStartup(t, file, "certificate 2 is corrupt")
}

func TestOAuthBehindAProxy(t *testing.T) {
	p := real.StartOAuthProvider(t) // it serves any host name, so it is its own proxy
	file, addr := besidePlaintext(t, "SASL_PLAINTEXT", append(oauthProperties(p, "sasl_plaintext"), "sasl.enabled.mechanisms=OAUTHBEARER",
		"listener.name.sasl_plaintext.oauthbearer.sasl.oauthbearer.jwks.endpoint.url=http://127.0.0.1:"+real.FreePort(t)+"/keys")...)
	t.Setenv("KAFKA_OPTS", "-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=")
	rejectsAtStartup(t, file, "is not listed")
	t.Setenv("KAFKA_OPTS", "-Dhttp.nonProxyHosts= -Dhttp.proxyHost=127.0.0.1 -Dhttp.proxyPort="+p.URL[strings.LastIndexByte(p.URL, ':')+1:])
	startUntilReady(t, file)
	for _, claims := range []jwt.MapClaims{nil, {"nbf": 1e19}, {"iat": "1"}, {"iat": -5}} {
		if err := ping(t, addr, kgo.SASL(oauth.Auth{Token: p.Token(jwt.SigningMethodRS256, claims)}.AsMechanism())); (err == nil) != (claims == nil) {
			t.Errorf("login with the claims %v: error = %v, want accepted: %t", claims, err, claims == nil)
		}
	}
}

func TestKerberosWithKeytabsFromKtutil(t *testing.T) {
	kdc, dir := real.StartKDC(t), t.TempDir()
	script(t, kdc.Command(t, "sh"), dir, `
		add() { # keytab, principal, encryption type
			/usr/sbin/kadmin.local addprinc -pw pw -kvno 4 +requires_preauth -e $3:normal $2
			printf "addent -password -p $2 -k 1 -e $3\npw\nwkt $1\n" | ktutil
		}
		add alice alice aes256-cts; add kafka kafka/localhost aes256-cts; add weak weak/localhost rc4-hmac
		/usr/sbin/kadmin.local setstr weak/localhost session_enctypes aes256-cts`)
	conf := strings.Replace(string(must(os.ReadFile(kdc.Config))), "= {", "=\n{\nauth_to_local_names = {\na = b\n}", 1)
	must(0, os.WriteFile(filepath.Join(dir, "krb5.conf"), []byte(conf), 0o600))
	t.Setenv("KAFKA_OPTS", "-Djava.security.krb5.conf="+filepath.Join(dir, "krb5.conf"))
	login := func(keytab, principal string) string {
		return `sasl.jaas.config=com.sun.security.auth.module.Krb5LoginModule required useKeyTab=true storeKey=true keyTab="` +
			filepath.Join(dir, keytab) + `" principal="` + principal + `";`
	}
	for service, want := range map[string]bool{"kafka": true, "weak": false} {
		name := "sasl.kerberos.service.name=" + service
		file, addr := besidePlaintext(t, "SASL_PLAINTEXT", name, "listener.name.sasl_plaintext.gssapi."+login(service, service+"/localhost"))
		broker := startUntilReady(t, file)
		_, said, err := real.Try(t, time.Minute, exec.Command(real.Binary(t), "topics", "--list", "--bootstrap-server", addr,
			"--command-config", writeLines(t, "security.protocol=SASL_PLAINTEXT", name, login("alice", "alice"))))
		if (err == nil) != want {
			t.Errorf("login to the service %s: error = %v, want accepted: %t\n%s", service, err, want, said)
		} else if !want {
			broker.UntilRunning(time.Minute, "logs the cause", func() bool { return strings.Contains(broker.Output(), "does not permit encryption type 23") })
		}
	}
}
