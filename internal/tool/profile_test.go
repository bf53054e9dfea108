package tool

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"barnabas/internal/clientconn"
	"barnabas/internal/tool/cli"
)

// execute runs a command line, and returns both of its output streams.
func execute(t *testing.T, line string) (string, error) {
	var out bytes.Buffer
	words := strings.Fields(line)
	err := Find(words[0]).Execute(&cli.Call{Context: t.Context(), Out: &out, Err: &out}, words[1:])
	return out.String(), err
}

func mustExecute(t *testing.T, line string) string {
	t.Helper()
	out, err := execute(t, line)
	if err != nil {
		t.Fatalf("command %q failed: %v\n%s", line, err, out)
	}
	return out
}

// saveProd saves the profile prod for the servers a:1 and b:1, and returns its file.
func saveProd(t *testing.T) string {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("XDG_CONFIG_HOME", dir)
	t.Setenv(cli.ServerVariable, "")
	props := map[string]string{
		"bootstrap.servers": "a:1,b:1", "security.protocol": "SASL_PLAINTEXT", "ssl.truststore.location": "ca.pem",
	}
	text := cli.FormatProperties(clientconn.WithLogin(props, "SCRAM-SHA-512", "admin", "secret"))
	if err := os.WriteFile("admin.properties", []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	mustExecute(t, "profile save prod --command-config admin.properties")
	return filepath.Join(dir, "barnabas", "profiles", "prod.properties")
}

type connection struct{ line, servers, file string }

func checkConnections(t *testing.T, cases []connection) {
	t.Helper()
	for _, want := range cases {
		call := parsed(t, want.line)
		if call == nil {
			t.Errorf("%s is rejected, want it to run", want.line)
			continue
		}
		a := call.Args
		servers := strings.TrimSpace(a.Text("bootstrap-server") + " " + a.Text("broker-list"))
		got := connection{want.line, servers, a.Text("command-config")}
		if got != want {
			t.Errorf("connection options = %+v, want %+v", got, want)
		}
	}
}

func TestAProfilesCredentialsGoOnlyToItsOwnAddresses(t *testing.T) {
	file := saveProd(t)
	t.Setenv(cli.ServerVariable, "env:1")
	checkConnections(t, []connection{
		{"topics delete --topic t --profile prod", "a:1,b:1", file},
		{"topics create --topic t --config k=v --profile prod", "a:1,b:1", file},
		{"log-dirs describe --broker-list 1,2 --profile prod", "a:1,b:1 1,2", file},
		{"replica-verification --profile prod", "a:1,b:1", file},
		{"topics list --profile prod --bootstrap-server B:1", "B:1", file},
		{"topics list --profile prod --bootstrap-server a:1,other:1", "a:1,other:1", ""},
		{"topics list --profile prod --command-config own", "a:1,b:1", "own"},
		{"cluster cluster-id --profile prod --config own", "a:1,b:1", ""},
		{"console-producer --profile prod --broker-list other:1", "other:1", ""},
		{"console-producer --profile prod --producer-property bootstrap.servers=other:1", "other:1", ""},
		{"metadata-quorum describe --profile prod --bootstrap-controller other:1", "", ""},
		{"schemas list --profile prod --registry-url http://other:1", "a:1,b:1", ""},
	})
	for _, line := range []string{
		"topics list --profile absent",
		"topics list --profile=",
		"topics list --profile ../profiles/prod",
		"topics list --profile prod --profile prod",
		"topics list --profile prod --zookeeper z:1",
		"kafka-topics --list --profile prod",
	} {
		if parsed(t, line) != nil {
			t.Errorf("%s is accepted, want a usage error", line)
		}
	}
}

func TestTheDefaultProfileAimsNoDeletion(t *testing.T) {
	file := saveProd(t)
	checkConnections(t, []connection{{"topics list", cli.DefaultServer, ""}})
	mustExecute(t, "profile use prod")
	checkConnections(t, []connection{
		{"topics list", "a:1,b:1", file},
		{"users create app", "a:1,b:1", file},
		{"users delete app", "", ""},
		{"users set-password app", "", ""},
		{"topics delete --topic t", "", ""},
		{"topics list --bootstrap-server other:1", "other:1", ""},
		{"topics list --command-config own", cli.DefaultServer, "own"},
		{"topics list --zookeeper z:1", "", ""},
		{"kafka-topics --list", "", ""},
	})
	t.Setenv(cli.ServerVariable, "env:1")
	checkConnections(t, []connection{{"topics list", "env:1", ""}})
	t.Setenv(cli.ServerVariable, "")
	mustExecute(t, "profile delete prod")
	checkConnections(t, []connection{{"topics list", cli.DefaultServer, ""}})
}

func TestAFileWithAnAddressNamesItsClusterForAnyAction(t *testing.T) {
	saveProd(t)
	t.Setenv(cli.ServerVariable, "env:1")
	const file = "admin.properties"
	checkConnections(t, []connection{
		{"topics delete --topic t --command-config " + file, "a:1,b:1", file},
		{"topics delete --topic t -b other:1 --command-config " + file, "other:1", file},
		{"accept-loss --topic t -p 0 --offsets 0-1 --command-config " + file, "a:1,b:1", file},
		{"kafka-topics --delete --topic t --command-config " + file, "", file},
	})
}

func TestASavedProfileIsPrivateAndNotOverwritten(t *testing.T) {
	file := saveProd(t)
	if info, err := os.Stat(file); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("profile's file info = %+v, %v; want mode 0600", info, err)
	}
	if p, err := cli.LoadProfile("prod"); err != nil || !filepath.IsAbs(p.Properties["ssl.truststore.location"]) {
		t.Errorf("loaded profile = %+v, %v; want an absolute path of the trust store", p, err)
	}
	for line, want := range map[string]string{
		"profile save prod --bootstrap-server c:1": "--replace",
		"profile save other":                       "needs HOST:PORT",
		"profile use other":                        "There is no profile other",
		"profile delete prod --replace":            "only for save",
	} {
		if out, err := execute(t, line); err == nil || !strings.Contains(out, want) {
			t.Errorf("command %q = %q, %v; want a failure that says %q", line, out, err, want)
		}
	}
	out := mustExecute(t, "profile list") + mustExecute(t, "profile list --output json")
	if !strings.Contains(out, "prod     admin  a:1,b:1") || strings.Contains(out, "secret") {
		t.Errorf("profile list = %q, want prod with its user and servers, and no secret", out)
	}
}

func TestEveryClientCommandTakesCommandConfigAndProfile(t *testing.T) {
	for _, c := range Commands() {
		has := func(name string) bool {
			_, ok := c.Option(name)
			return ok
		}
		client := has("bootstrap-server") || has("broker-list") || has("producer-props")
		if client && c.Name != "profile" && !(has("command-config") && has("profile")) {
			t.Errorf("%s lacks one of them", c.Name)
		}
	}
	for line, own := range map[string]string{
		"kafka-console-producer --command-config f": "producer.config",
		"console-consumer --command-config f":       "consumer.config",
		"consumer-perf-test --command-config f":     "consumer.config",
		"leader-election --command-config f":        "admin.config",
	} {
		if got := parsed(t, line).Args.Text(own); got != "f" {
			t.Errorf(`%s: value of --%s = %q, want "f"`, line, own, got)
		}
		if parsed(t, line+" --"+own+" g") != nil {
			t.Errorf("%s accepts two files", line)
		}
	}
}
