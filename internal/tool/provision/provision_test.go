package provision

import (
	"cmp"
	"crypto/tls"
	"errors"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"barnabas/internal/config"
	"barnabas/internal/java/keystore"
	"barnabas/internal/tool/cli"
)

// site is a directory for init.
type site struct {
	t   *testing.T
	out string
}

func newSite(t *testing.T, line string) site {
	s := site{t, filepath.Join(t.TempDir(), "cluster")}
	if line != "" {
		s.run(line)
	}
	return s
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s site) try(line string) (string, error) {
	var out strings.Builder
	call := &cli.Call{Context: s.t.Context(), Out: &out, Err: &out}
	err := Command().Execute(call, append(strings.Fields(line), "--out", s.out))
	return out.String(), err
}

func (s site) run(line string) string {
	s.t.Helper()
	out, err := s.try(line)
	if err != nil {
		s.t.Fatalf("command %q failed: %v\n%s", line, err, out)
	}
	return out
}

// rejects also checks that no file has changed.
func (s site) rejects(line, message string) {
	s.t.Helper()
	before := s.files()
	out, err := s.try(line)
	if err == nil || !strings.Contains(out, message) {
		s.t.Errorf("%s: expected the error %q, but got %v:\n%s", line, message, err, out)
	}
	if !maps.Equal(before, s.files()) {
		s.t.Errorf("%s has changed files", line)
	}
}

func (s site) files() map[string]string {
	files := map[string]string{}
	_ = fs.WalkDir(os.DirFS(s.out), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			data, err := os.ReadFile(filepath.Join(s.out, name))
			check(s.t, err)
			files[name] = string(data)
		}
		return nil
	})
	return files
}

// changes runs a command line, and checks which existing files it has changed.
func (s site) changes(line string, want ...string) {
	s.t.Helper()
	before := s.files()
	s.run(line)
	after := s.files()
	var changed []string
	for name, text := range before {
		if after[name] != text {
			changed = append(changed, name)
		}
	}
	slices.Sort(changed)
	if !slices.Equal(changed, want) {
		s.t.Errorf("%s has changed %q, not %q", line, changed, want)
	}
}

func (s site) write(name, text string) string {
	path := filepath.Join(s.out, name)
	check(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	check(s.t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

func (s site) has(name string, lines ...string) {
	s.t.Helper()
	for _, line := range lines {
		if text := s.files()[name]; !slices.Contains(strings.Split(text, "\n"), line) {
			s.t.Errorf("%s lacks %q:\n%s", name, line, text)
		}
	}
}

func TestEveryKindOfAddressGivesAValidConfiguration(t *testing.T) {
	for _, nodes := range []string{
		"kafka1", "localhost", "::1", "a.example,b.example,c.example,d.example", "10.0.0.1,10.0.0.2,[2001:db8::3]:19092",
		"localhost:9092,localhost:9192,localhost:9292", "a,b,c,d,e,f",
	} {
		s := newSite(t, "--nodes "+nodes)
		files, err := filepath.Glob(filepath.Join(s.out, "node-*", serverFile))
		check(t, err)
		if len(files) != strings.Count(nodes, ",")+1 {
			t.Errorf("--nodes %s: properties files = %q, want one for each node", nodes, files)
		}
		for _, file := range files {
			loader := config.NewLoader()
			check(t, loader.ReadFile(file))
			checked := loader.Check(config.JVMOptions{})
			if len(checked.Errors)+len(checked.Warnings)+len(checked.NoEffect) > 0 {
				t.Fatalf("--nodes %s: errors = %v, warnings = %v, properties without effect = %v; want none", nodes, checked.Errors, checked.Warnings, checked.NoEffect)
			}
			if voters := len(checked.Config.Quorum().Voters); voters%2 == 0 {
				t.Errorf("--nodes %s: voters = %d, want an odd number", nodes, voters)
			}
		}
	}
}

func TestSecretsArePrivateAndStayWhereTheyBelong(t *testing.T) {
	s := newSite(t, "--nodes a,b,c")
	files := s.files()
	password := regexp.MustCompile(`password="(.{20,})"`).FindStringSubmatch(files[adminFile])[1]
	for name, text := range files {
		info, err := os.Stat(filepath.Join(s.out, name))
		check(t, err)
		if name != clientTrustFile && info.Mode().Perm()&0o077 != 0 {
			t.Errorf("mode of %s = %v, want no access for group and others", name, info.Mode())
		}
		if name != adminFile && strings.Contains(text, password) {
			t.Errorf("%s contains the password, want it only in %s", name, adminFile)
		}
		for _, key := range []string{"ca/nodes-1.key", "ca/clients-1.key"} {
			if name != key && strings.Contains(text, files[key]) {
				t.Errorf("%s contains the private key %s, want that only in its own file", name, key)
			}
		}
	}
	if other := newSite(t, "--nodes a,b,c").files(); strings.Contains(other[adminFile], password) {
		t.Error("two clusters have the same password")
	}
	path := filepath.Join(s.out, "node-2", nodeKeyFile)
	pair, err := keystore.LoadPEM(path, path)
	check(t, err)
	if pair.Leaf.NotAfter.Before(time.Now().AddDate(10, 0, -1)) || !slices.Equal(pair.Leaf.DNSNames, []string{"b"}) {
		t.Errorf("the certificate is for %q until %v", pair.Leaf.DNSNames, pair.Leaf.NotAfter)
	}
	s.has("node-2/server.properties", "http.listen=127.0.0.1:9404", "min.insync.replicas=2", "default.replication.factor=3")
}

func TestALaterRunChangesOnlyWhatItMust(t *testing.T) {
	s := newSite(t, "--nodes a")
	s.changes("--nodes a")
	s.changes("--renew", "node-1/node.pem", "node-1/server.pem")
	s.changes("--rotate-ca trust --ca nodes --skip-check", stateFile, "node-1/node-ca.pem")
	s.changes("--rotate-ca trust --ca nodes --skip-check")
	s.rejects("--rotate-ca drop --skip-check", "run --rotate-ca reissue first")
	s.changes("--rotate-ca reissue --skip-check", stateFile, "node-1/node.pem")
	s.rejects("--rotate-ca trust --skip-check", "run --rotate-ca drop first")
	s.changes("--rotate-ca drop --skip-check", stateFile, "node-1/node-ca.pem")
	s.rejects("--rotate-ca reissue --skip-check", "run --rotate-ca trust first")

	s.changes("--nodes a,b,c", adminFile, stateFile, "node-1/server.properties")
	s.has("node-1/server.properties", "controller.quorum.voters=1@a:9093,2@b:9093,3@c:9093", "min.insync.replicas=1")
	s.changes("--nodes d,a,b,c", stateFile)
	secret := regexp.MustCompile(`password.encoder.secret=.{20,}`).FindString(s.files()["node-1/server.properties"])
	s.has("node-4/server.properties", "process.roles=broker", cmp.Or(secret, "a secret"))
	s.rejects("--remove a", "is a voter")
	s.changes("--remove d", stateFile)
	s.changes("--nodes a,b,c,e", stateFile)
	s.has("node-5/server.properties", "node.id=5")
}

func TestEditsSurviveANewAddress(t *testing.T) {
	s := newSite(t, "--nodes a,b,c")
	s.write("node-3/server.properties", strings.Replace(s.files()["node-3/server.properties"], "log.dirs=data", "log.dirs=/disk", 1))
	s.write("node-1/server.properties", strings.Replace(s.files()["node-1/server.properties"], "voters=", "voters = ", 1))
	const voters = "controller.quorum.voters=1@a:9093,2@b:9093,3@d:9093"
	if out := s.run("--replace c=d"); !strings.Contains(out, "node-1/server.properties has been edited, so set this there yourself:\n  "+voters) {
		t.Errorf("the line that was not changed is not reported:\n%s", out)
	}
	s.has("node-3/server.properties", "log.dirs=/disk", voters, "advertised.listeners=CLIENT://d:9092,INTERNAL://d:9094")
	s.has(adminFile, "bootstrap.servers=a:9092,b:9092,d:9092")
}

func TestMistakesAreRejectedBeforeAnythingIsWritten(t *testing.T) {
	s := newSite(t, "")
	for line, message := range map[string]string{
		"":                                "has no cluster",
		"--renew":                         "has no cluster",
		"--check":                         "has no cluster",
		"--nodes a,b":                     "two nodes",
		"--nodes a,b,A":                   "lists a twice",
		"--nodes a,,b":                    "not a host name",
		"--nodes a, b, c":                 "Unexpected argument",
		"--nodes 10.0.0.300":              "not a host name",
		"--nodes 0.0.0.0":                 "can connect to",
		"--nodes SSL://a:9092":            "leave out the protocol",
		"--nodes a:80":                    "must be between",
		"--nodes a:9092,a:9093,b":         "would both listen on a:",
		"--nodes localhost,127.0.0.1,::1": "would both listen on 127.0.0.1:",
		"--nodes localhost,b,c":           "only one is a loopback address",
		"--nodes a --rotate-ca now":       "expected one of trust, reissue, drop",
		"--nodes a --ca nodes":            "need --rotate-ca",
	} {
		s.rejects(line, message)
	}
	if _, err := os.Stat(s.out); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("Stat of the directory after rejected commands: error = %v, want ErrNotExist", err)
	}
	s.run("--nodes a,b,c")
	s.rejects("--nodes a,b,d", "--nodes lacks c")
	s.rejects("--replace d=e", "not a node of this cluster")
	s.rejects("--replace a=b", "would both listen")
	s.rejects("--replace a", "expected OLD=NEW")

	check(t, os.Remove(filepath.Join(s.out, "ca/nodes-1.key")))
	s.changes("--nodes a,b,c")
	s.rejects("--renew", "needs the key of the nodes' CA")
	s.write("node-1/server.pem", newSite(t, "--nodes a").files()["node-1/server.pem"])
	s.rejects("--nodes a,b,c", "is not of this cluster's CA")
	check(t, os.Remove(filepath.Join(s.out, stateFile)))
	s.rejects("--nodes a,b,c", "choose another --out")
}

func TestOwnCertificatesGoToTheNodesThatTheyName(t *testing.T) {
	given := newSite(t, "")
	now := time.Now()
	ca, err := newCA("own", now.AddDate(-1, 0, 0))
	check(t, err)
	flags := func(host string, issuer tls.Certificate, name string) string {
		pair, err := issue(clientsCA, issuer, now, host)
		check(t, err)
		key, err := encodeKey(pair)
		check(t, err)
		chain := given.write(name+".crt", string(encodeCertificates(pair.Certificate)))
		return " --client-cert " + chain + " --client-key " + given.write(name+".key", string(key))
	}
	trust := " --client-ca " + given.write("ca.crt", string(encodeCertificates(ca.Certificate)))
	wildcard := flags("*.example", ca, "wildcard")
	single := flags("c.other", ca, "single")
	stranger, err := newCA("stranger", now)
	check(t, err)

	s := newSite(t, "")
	const nodes = "--nodes a.example,b.example,c.other"
	s.rejects(nodes+wildcard, "needs --client-ca")
	s.rejects(nodes+trust+wildcard, "node 3 needs a certificate of your CA for c.other")
	s.rejects(nodes+trust+wildcard+flags("c.other", stranger, "foreign"), "clients would reject")
	s.rejects(nodes+trust+wildcard+single+flags("d.other", ca, "stray"), "of no node")
	s.run(nodes + trust + wildcard + single)
	if files := s.files(); !strings.HasSuffix(files["node-3/server.pem"], given.files()["single.crt"]) || files["ca/clients-1.key"] != "" {
		t.Error("node 3 lacks its certificate, or there is a key of the clients' CA")
	}
	s.changes(flags("c.other", ca, "renewed"), "node-3/server.pem")
	s.changes("--renew", "node-1/node.pem", "node-2/node.pem", "node-3/node.pem")
	s.changes("--rotate-ca trust --skip-check", stateFile, "node-1/node-ca.pem", "node-2/node-ca.pem", "node-3/node-ca.pem")
}

func TestTheReportNamesWhatAChangeLeavesOutsideTheCluster(t *testing.T) {
	s := newSite(t, "--nodes a,b,c,d")
	for _, step := range []struct{ line, want string }{
		{"--remove d", "Erase the files of node 4"},
		{"--rotate-ca trust --skip-check", "mirror update --source-config"},
		{"--rotate-ca reissue --skip-check", "--rotate-ca drop"},
		{"--rotate-ca drop --skip-check", "restart the nodes, one at a time"},
	} {
		if out := s.run(step.line); !strings.Contains(out, step.want) {
			t.Errorf("%s does not print %q:\n%s", step.line, step.want, out)
		}
	}
}

func TestTheStepsForThePackageRestartARunningService(t *testing.T) {
	steps := regexp.MustCompile(`sudo (install|systemctl) .*`)
	printed := steps.FindAllString(newSite(t, "").run("--nodes a,b,c"), -1)
	page, err := os.ReadFile("../../../docs/start/installation.md")
	check(t, err)
	if !strings.Contains(string(page), strings.Join(printed, "\n")) {
		t.Errorf("the manual lacks the steps %q", printed)
	}
	if last := printed[len(printed)-1]; !strings.Contains(last, "systemctl restart") {
		t.Errorf("the last step is %q", last)
	}
}

func TestThePrintedCommandsNameEveryVoter(t *testing.T) {
	out := newSite(t, "--nodes a").run("--nodes a,b,c")
	if !strings.Contains(out, "--bootstrap-server a:9092,b:9092,c:9092 ") {
		t.Errorf("a command depends on one node:\n%s", out)
	}
}

func TestACheckNamesTheNodeThatIsDown(t *testing.T) {
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	check(t, err)
	port := socket.Addr().(*net.TCPAddr).Port + clientPort - internalPort
	s := newSite(t, "--nodes 127.0.0.1:"+strconv.Itoa(port))
	check(t, socket.Close())
	s.rejects("--check", "node 1 at "+socket.Addr().String()+" could not be asked")
}
