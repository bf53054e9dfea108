//go:build interop

package security

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// workstation runs command lines in a directory of its own, which also holds its profiles.
type workstation struct {
	t   *testing.T
	dir string
}

// newWorkstation saves the cluster's administrator as the profile prod.
func newWorkstation(t *testing.T, c *fixture.Secured) workstation {
	w := workstation{t, t.TempDir()}
	w.run("profile save prod --command-config " + filepath.Join(c.Out, "admin.properties"))
	return w
}

func (w workstation) command(line string) *exec.Cmd {
	cmd := exec.Command(real.Binary(w.t), strings.Fields(line)...)
	cmd.Dir = w.dir
	cmd.Env = append(os.Environ(), "XDG_CONFIG_HOME="+w.dir)
	return cmd
}

func (w workstation) run(line string) string {
	w.t.Helper()
	return real.Run(w.t, time.Minute, w.command(line))
}

// try returns both output streams, and whether the command succeeded.
func (w workstation) try(line string) (string, bool) {
	stdout, stderr, err := real.Try(w.t, time.Minute, w.command(line))
	return stdout + stderr, err == nil
}

func (w workstation) fails(line string, parts ...string) {
	w.t.Helper()
	output, ok := w.try(line)
	if ok {
		w.t.Fatalf("%s succeeded, want a failure:\n%s", line, output)
	}
	fixture.Contains(w.t, output, parts...)
}

func (w workstation) await(line, text string) (output string) {
	w.t.Helper()
	real.Until(w.t, time.Minute, line+" prints "+text, func() bool {
		output, _ = w.try(line)
		return strings.Contains(output, text)
	})
	return output
}

func TestOneUsersCreateGivesWorkingSettingsToJavaAndPython(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 3, fixture.With("group.initial.rebalance.delay.ms=0"))
	w := newWorkstation(t, c)
	c.CreateTopic("orders", 1)
	created := w.run("users create app --produce orders --consume orders --group app --profile prod --out app")
	fixture.Contains(t, created, "Topic orders: Create, Describe, DescribeConfigs, Read, Write", "Group app: Read", "registry.properties")

	const schema = `{"type":"record","name":"Order","fields":[{"name":"client","type":"string"}]}`
	dir := filepath.Join(w.dir, "app")
	if got := real.Run(t, 3*time.Minute, real.Python(t, "testdata/with_settings.py", dir, "orders", schema)); got != "python\n" {
		t.Errorf("Python read %q", got)
	}
	program := real.Java(t, "3.9.1", "testdata/WithSettings.java", filepath.Join(dir, "java.properties"), "orders", schema)
	if got := real.Run(t, 3*time.Minute, program); got != "java\n" { // Python has committed its own record
		t.Errorf("Java read %q", got)
	}
	const asApp = " --command-config app/java.properties"
	fixture.Contains(t, w.run("console-consumer --topic orders --partition 0 --offset 0 --max-messages 2 --property value.format=schema"+asApp),
		`{"client":"python"}`, `{"client":"java"}`)
	w.run("console-producer --topic orders" + asApp)
	w.fails("topics create --topic other"+asApp, "not authorized")
	w.fails("users create accomplice"+asApp, "not authorized")

	// A remedy runs as it is printed.
	w.run("topics create --topic fragile --replication-factor 1 --profile prod")
	status := w.await("status --profile prod", "barnabas protect")
	remedy := regexp.MustCompile(`(?m)^ +barnabas (protect .*--profile prod)$`).FindStringSubmatch(status)
	if remedy == nil {
		t.Fatalf("status has no remedy \"barnabas protect ... --profile prod\":\n%s", status)
	}
	fixture.Contains(t, w.run(remedy[1]), "fragile")
}

func TestPasswordsAreChangedAndUsersDeletedThroughAProfile(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	w := newWorkstation(t, c)
	printed := w.run("users create app --produce logs.* --transactional-id app-* --profile prod")
	fixture.Contains(t, printed, "Topic logs.*: Create, Describe, DescribeConfigs, Write", "TransactionalId app-*: Describe, Write",
		"sasl.jaas.config=", "sasl.password=", "ssl.ca.location="+filepath.Join(c.Out, "ca.pem"), "schema.registry.url=https://")
	if strings.Contains(printed, c.Password) {
		t.Errorf("the administrator's password was printed:\n%s", printed)
	}
	first := regexp.MustCompile(`sasl.password=(.*)`).FindStringSubmatch(printed)[1]
	c.Login("app", first).Run("topics create --topic logs.web")
	w.run("producer-perf-test --topic logs.web --num-records 1 --record-size 1 --throughput -1 --profile prod")
	w.run("reassign-partitions list --profile prod")

	w.run("users set-password app --profile prod --out second")
	w.run("topics list --command-config second/java.properties")
	c.Login("app", first).Fails("topics list", "uthentication failed")
	for line, reason := range map[string]string{
		"users create app --profile prod":                    "User app exists",
		"users create * --consume * --profile prod":          "Invalid user name",
		"users create new --produce a,b --profile prod":      "Repeat the option",
		"users create new --profile prod --out second":       "never overwritten",
		"users set-password app --profile prod --out second": "never overwritten",
		"users set-password new --profile prod":              "There is no SCRAM user new",
		"users delete admin --profile prod":                  "lock you out",
		"users delete app":                                   "Name one with --profile",
	} {
		w.fails(line, reason)
	}
	w.run("topics list --command-config second/java.properties")

	// The profile follows its own user's password, and a node's certificate resets a lost one.
	w.run("users set-password admin --profile prod")
	c.Fails("topics list", "uthentication failed")
	fixture.Contains(t, w.run("users list --profile prod"), "admin", "Topic logs.*")
	reset := w.command("users set-password admin --password-file - --command-config node.properties --bootstrap-server " +
		c.Address(1, fixture.InternalPort))
	reset.Dir = c.Node(1).Home()
	reset.Stdin = strings.NewReader(c.Password + "\n")
	real.Run(t, time.Minute, reset)
	c.Await("topics list", "logs.web")

	c.Run("acls --add --deny-principal User:app --operation Read --topic secrets")
	fixture.Contains(t, c.Run("users delete app"), "Deleted user app and 6 ACLs")
	w.await("topics list --command-config second/java.properties", "uthentication failed")
	if left := c.Run("acls --list"); strings.Contains(left, "ALLOW") || !strings.Contains(left, "DENY") {
		t.Errorf("ACLs after the deletion:\n%s", left)
	}
}

//tier:release runs a cluster to check a report
func TestNoCommandWarnsOfTheSettingsOfUsersCreate(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	w := newWorkstation(t, c)
	c.CreateTopic("orders", 1)
	c.Produce("orders", "k=v")
	c.Succeeds("users create app --produce orders --consume orders --group app --out "+w.dir, "enable.idempotence=true")
	fixture.Equal(t, strings.Fields(w.run("console-consumer orders --max-messages 1 --command-config java-consumer.properties")), "v")
	for _, line := range []string{
		"topics list",
		"produce orders",
		"console-producer --topic orders",
		"producer-perf-test --topic orders --num-records 1 --record-size 1 --throughput -1",
		"consume orders",
		"console-consumer --topic orders --from-beginning --max-messages 1",
		"profile save app",
	} {
		output, ok := w.try(line + " --command-config java.properties")
		if !ok || strings.Contains(output, "Warning") {
			t.Errorf("output of %q = %q, want success without a warning", line, output)
		}
	}
}

func TestRightsThatNoAuthorizerWouldEnforceAreRejected(t *testing.T) {
	t.Parallel()
	admin := fixture.UserOf(t, saslOnly(t).Addr).As([]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
		"sasl.jaas.config=" + plainModule + ` required username="admin" password="of admin";`})
	out := filepath.Join(t.TempDir(), "app")
	admin.Succeeds("users create other", "every user may do everything")

	for _, line := range []string{"users create app --consume orders --out " + out, "users grant other --produce orders"} {
		admin.Fails(line, "no authorizer", "authorizer.class.name")
		admin.Fails(line+" --dry-run", "no authorizer", "authorizer.class.name")
	}
	fixture.Lacks(t, admin.Run("users list"), "app")
	if _, err := os.Stat(out); err == nil {
		t.Errorf("%s exists, want no settings of a user who was not created", out)
	}
}

func TestAGroupWithTheSettingsOfUsersCreateSkipsNoRecord(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1, fixture.With("offsets.topic.num.partitions=1", "group.initial.rebalance.delay.ms=0"))
	dir := t.TempDir()
	c.CreateTopic("orders", 2)
	c.Run("users create app --consume orders --group * --out " + dir)

	// Each group has run while partition 1 was empty, and so has no offset there.
	c.Send(c.Client(), "orders", 0, "k=read")
	c.Commit("java", "orders", 0, 1)
	c.Commit("librdkafka", "orders", 0, 1)
	c.Send(c.Client(), "orders", 1, "k=first", "k=second")

	kcat := real.Kcat(t, "-F", filepath.Join(dir, "librdkafka-consumer.properties"), "-G", "librdkafka", "-c", "2", "orders")
	fixture.Equal(t, strings.Fields(real.Run(t, 2*time.Minute, kcat)), "first", "second")

	java := real.RunTool(t, "3.9.1", "org.apache.kafka.tools.consumer.ConsoleConsumer", "--bootstrap-server", c.Bootstrap,
		"--consumer.config", filepath.Join(dir, "java-consumer.properties"), "--topic", "orders", "--group", "java",
		"--max-messages", "2", "--timeout-ms", "120000")
	fixture.Equal(t, strings.Fields(java), "first", "second")
}
