//go:build interop

package keystore

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/real"
)

// workshop is a directory in which openssl and keytool make files.
type workshop struct {
	*testing.T
	dir string
}

func (w workshop) path(name string) string { return filepath.Join(w.dir, name) }

func (w workshop) run(line string, more ...string) {
	w.Helper()
	words := append(strings.Fields(line), more...)
	cmd := exec.Command(words[0], words[1:]...)
	cmd.Dir = w.dir
	real.Run(w, time.Minute, cmd)
}

func (w workshop) read(names ...string) (text string) {
	for _, name := range names {
		data, err := os.ReadFile(w.path(name))
		if err != nil {
			w.Fatal(err)
		}
		text += string(data)
	}
	return text
}

func (w workshop) write(name, text string) {
	if err := os.WriteFile(w.path(name), []byte(text), 0o600); err != nil {
		w.Fatal(err)
	}
}

// certificate makes NAME.key and NAME.pem, self-signed if issuer is empty.
func (w workshop) certificate(name, subject, issuer, extensions string, more ...string) {
	w.write("openssl.cnf", "[req]\ndistinguished_name=dn\nx509_extensions=ext\n[dn]\n[team]\nO=TeamA\n[policy]\npolicyIdentifier=1.2.3.4\nCPS.1=http://localhost/\n[ext]\n"+extensions+"\n")
	if issuer != "" {
		more = append(more, "-CA", issuer+".pem", "-CAkey", issuer+".key")
	}
	w.run("openssl req -x509 -config openssl.cnf -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2 -keyout "+name+".key -out "+name+".pem",
		append(more, "-subj", subject)...)
}

const authority = "basicConstraints=critical,CA:true\n"

func TestNameConstraintsBindClientsAndServers(t *testing.T) {
	w := workshop{t, t.TempDir()}
	w.certificate("root", "/CN=root", "", authority)
	w.certificate("free", "/CN=localhost", "root", "")
	const local = "subjectAltName=DNS:localhost"
	for _, c := range []struct {
		constraint, subject, extensions string
		want                            bool
	}{
		{"permitted;dirName:team", "/O=TeamA/CN=app", local, true},
		{"permitted;dirName:team", "/O=teama/CN=app", local, true},
		{"permitted;dirName:team", "/O=Platform/CN=admin", local, false},
		{"permitted;dirName:team", "/CN=admin/O=TeamA", local, false},
		{"excluded;dirName:team", "/O=TEAMA/CN=app", local, false},
		{"excluded;dirName:team", "/O=Platform/CN=app", local, true},
		{"permitted;DNS:localhost", "/CN=localhost", "", true},
		{"permitted;DNS:team.test", "/CN=localhost", "", false},
		{"permitted;email:team.test", "/CN=localhost/emailAddress=a@team.test", "", true},
		{"permitted;email:team.test", "/CN=localhost/emailAddress=a@other.test", "", false},
	} {
		for _, critical := range []string{"", "critical,"} {
			w.certificate("ca", "/CN=ca", "root", authority+"nameConstraints="+critical+c.constraint)
			w.certificate("leaf", c.subject, "ca", c.extensions)
			limited := Settings{Keys: Store{PEM: w.read("leaf.key", "leaf.pem", "ca.pem")}, Trusted: Store{PEM: w.read("root.pem")}}
			for _, anchor := range []string{"root.pem", "ca.pem"} {
				peer := Settings{Keys: Store{PEM: w.read("free.key", "free.pem")}, Trusted: Store{PEM: w.read(anchor)}}
				if got := negotiate(t, peer, limited) != ""; got != c.want {
					t.Errorf("client %+v, %s under %s: accepted is %v", c, critical, anchor, got)
				}
				if got := negotiate(t, limited, peer) != ""; got != c.want {
					t.Errorf("server %+v, %s under %s: accepted is %v", c, critical, anchor, got)
				}
			}
		}
	}
}

// Each verdict is that of Kafka 3.9.1 on Java 17. The chain is root, ca, leaf.
func TestClientChainsAsKafkaJudgesThem(t *testing.T) {
	w := workshop{t, t.TempDir()}
	const serverOnly, unknown = "extendedKeyUsage=serverAuth", "1.2.3.4=critical,ASN1:NULL"
	const domain, network = "nameConstraints=critical,permitted;DNS:team.test", "nameConstraints=critical,permitted;IP:10.0.0.0/255.0.0.0"
	files := real.PEM(t)
	for _, c := range []struct {
		root, ca, leaf, name string
		want                 bool
	}{
		{root: serverOnly, want: true}, {ca: serverOnly, want: true}, {leaf: serverOnly},
		{root: unknown, want: true}, {ca: unknown}, {leaf: unknown},
		{root: "basicConstraints=critical,CA:true,pathlen:0", want: true},
		{root: "keyUsage=digitalSignature"}, {ca: "keyUsage=digitalSignature"},
		{root: "basicConstraints=CA:false"}, {ca: "basicConstraints=CA:false"},
		{leaf: "subjectAltName=critical,otherName:1.3.6.1.4.1.311.20.2.3;UTF8:a@b", want: true},
		{leaf: "certificatePolicies=critical,@policy"},
		{ca: domain, name: "alice"}, {ca: domain, name: "svc_app", want: true}, {ca: domain, name: "10.1.1.1", want: true},
		{ca: network, name: "11.1.1.1"},
	} {
		w.certificate("root", "/CN=root", "", authority+c.root)
		w.certificate("ca", "/CN=ca", "root", authority+c.ca)
		w.certificate("leaf", "/CN="+cmp.Or(c.name, "app"), "ca", c.leaf)
		client := Files("", files.Authority)
		client.Keys.PEM = w.read("leaf.key", "leaf.pem", "ca.pem")
		if got := negotiate(t, Files(files.Server, w.path("root.pem")), client) != ""; got != c.want {
			t.Errorf("%+v: chain accepted = %t, want %t", c, got, c.want)
		}
	}
}
