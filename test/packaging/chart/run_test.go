//go:build interop

package chart

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	"barnabas/test/support/manual"
	"barnabas/test/support/real"
)

// machine runs containers as local processes. Volumes become directories, and each port
// of each pod becomes a port of the loopback interface. One test's goroutine owns it.
type machine struct {
	t       *testing.T
	dir     string
	release release                      // as installed
	secrets map[string]map[string]string // by name and key
	ports   map[string]string            // by "ID:PORT"
	pods    []*real.Process
}

func newMachine(t *testing.T, r release) *machine {
	read := func(path string) string {
		data, err := os.ReadFile(path)
		must(t, err)
		return string(data)
	}
	pem := real.PEM(t)
	m := &machine{t: t, dir: t.TempDir(), release: r, ports: map[string]string{}, secrets: map[string]map[string]string{
		"tls":    {"tls-combined.pem": read(pem.Server), "ca.crt": read(pem.Authority)},
		"backup": {"access-key-id": "id", "secret-access-key": "key", "encryption-secret": "0123456789abcdef"},
		"sasl":   {"password": "admin-secret"},
		"ui":     {"token": "0123456789abcdef", "client.properties": r["ConfigMap/kafka-client"].text("data/admin.properties")},
		"rest":   {"token": "0123456789abcdef", "client.properties": r["ConfigMap/kafka-client"].text("data/admin.properties")},
	}}
	m.addSecrets(r)
	if r["Job/kafka-init"] != nil { // the Job's own certificates are for names that do not resolve here
		m.secrets["kafka-security"] = initFiles(t)
	}
	return m
}

// addSecrets creates the Secrets that the chart renders.
func (m *machine) addSecrets(r release) {
	for _, o := range r {
		if o["kind"] != "Secret" {
			continue
		}
		values := map[string]string{}
		for key, encoded := range o["data"].(object) {
			value, err := base64.StdEncoding.DecodeString(encoded.(string))
			must(m.t, err)
			values[key] = string(value)
		}
		m.secrets[o.text("metadata/name")] = values
	}
}

func (m *machine) address(id, port string) string {
	key := id + ":" + port
	if m.ports[key] == "" {
		m.ports[key] = real.FreePort(m.t)
	}
	return "127.0.0.1:" + m.ports[key]
}

var (
	// podAddress matches a pod's name and port, or a port alone, which is the process's own.
	podAddress = regexp.MustCompile(
		`(?:kafka-(?:voter-)?(\d+)(?:\.kafka-nodes)?(?:\.ns\.svc|\.example\.test)?)?:(909\d|9404|808\d)\b`)
	mountPath = regexp.MustCompile(`/etc/barnabas/|/var/lib/kafka/|/var/run/secrets/`)
)

// patientVariables precede a container's own, since the disk may be nearly full and the processor busy.
var patientVariables = []string{"KAFKA_BALANCE_DISK_LIMIT_PERCENT=100", "KAFKA_BROKER_FAILURE_DETECTION_MS=60000"}

// command returns the process of a container in the pod with this index, or -1 for a Job's.
func (m *machine) command(workload, container object, index int) *exec.Cmd {
	id := strconv.Itoa(index)
	root := filepath.Join(m.dir, id)
	variables := map[string]string{}
	localize := func(s string) string {
		for name, value := range variables {
			s = strings.ReplaceAll(s, "$("+name+")", value)
		}
		s = podAddress.ReplaceAllStringFunc(s, func(address string) string {
			parts := podAddress.FindStringSubmatch(address)
			if parts[1] == "" {
				return m.address(id, parts[2])
			}
			return m.address(parts[1], parts[2])
		})
		return mountPath.ReplaceAllString(s, root+"$0")
	}
	for _, mount := range container.list("volumeMounts") {
		dir := root + mount.text("mountPath")
		must(m.t, os.MkdirAll(dir, 0o755))
		for name, content := range m.files(workload, mount.text("name")) {
			if utf8.ValidString(content) {
				content = localize(content)
			}
			must(m.t, os.WriteFile(filepath.Join(dir, name), []byte(content), 0o640))
		}
	}
	cmd := exec.Command(real.Binary(m.t))
	cmd.Env = slices.Clone(patientVariables)
	for _, v := range container.list("env") {
		variables[v.text("name")] = localize(m.value(v, id))
		cmd.Env = append(cmd.Env, v.text("name")+"="+variables[v.text("name")])
	}
	for _, arg := range container["command"].([]any)[1:] {
		cmd.Args = append(cmd.Args, localize(arg.(string)))
	}
	return cmd
}

// files returns the content of a volume.
func (m *machine) files(workload object, volume string) map[string]string {
	for _, v := range workload.list("spec/template/spec/volumes") {
		if v["name"] == volume && v["configMap"] != nil {
			files := map[string]string{}
			data, exists := m.release["ConfigMap/"+v.text("configMap/name")]["data"].(object)
			m.require(exists, v["configMap"].(object))
			for name, content := range data {
				files[name] = content.(string)
			}
			return files
		} else if v["name"] == volume && v["secret"] != nil {
			files := m.secrets[v.text("secret/secretName")]
			m.require(files != nil, v["secret"].(object))
			return files
		}
	}
	return nil
}

// require fails the test where Kubernetes would keep a pod waiting.
func (m *machine) require(exists bool, reference object) {
	if !exists && reference["optional"] != true {
		m.t.Fatalf("a pod waits for %v, which does not exist", reference)
	}
}

func (m *machine) value(variable object, id string) string {
	if ref, ok := variable.at("valueFrom/secretKeyRef").(object); ok {
		value, exists := m.secrets[ref.text("name")][ref.text("key")]
		m.require(exists, ref)
		return value
	}
	if ref, ok := variable.at("valueFrom/configMapKeyRef").(object); ok {
		value, exists := m.release["ConfigMap/"+ref.text("name")].at("data/" + ref.text("key")).(string)
		m.require(exists, ref)
		return value
	}
	switch variable.at("valueFrom/fieldRef/fieldPath") {
	case "status.podIP":
		return "127.0.0.1"
	case "metadata.labels['zone']":
		return "zone-a"
	case "metadata.namespace":
		return "ns"
	case "metadata.labels['apps.kubernetes.io/pod-index']":
		return id
	}
	return variable.text("value")
}

// apply starts and stops pods to match a release, and waits for their readiness probes.
func (m *machine) apply(r release) {
	m.release = r
	set := r["StatefulSet/kafka"]
	container, replicas := set.containers()[0], set.at("spec/replicas").(int)
	for ; len(m.pods) > replicas; m.pods = m.pods[:len(m.pods)-1] {
		m.pods[len(m.pods)-1].Stop()
	}
	for id := len(m.pods); id < replicas; id++ {
		m.pods = append(m.pods, nil)
		m.start(id)
	}
	client := http.Client{Timeout: timeout}
	for id, pod := range m.pods {
		url := "http://" + m.address(strconv.Itoa(id), "9404") + container.text("readinessProbe/httpGet/path")
		pod.UntilRunning(timeout, url, func() bool {
			response, err := client.Get(url)
			return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
		})
	}
}

func (m *machine) start(id int) {
	set := m.release["StatefulSet/kafka"]
	m.pods[id] = real.Start(m.t, fmt.Sprint("kafka-", id), m.command(set, set.containers()[0], id))
}

// hook runs the containers of a Job until one fails, and returns its name and output.
func (m *machine) hook(job object) (failure string) {
	for _, c := range job.containers() {
		if stdout, stderr, err := real.Try(m.t, timeout, m.command(job, c, -1)); err != nil {
			return c.text("name") + " failed: " + stdout + stderr
		}
	}
	return ""
}

// upgrade follows Helm's order for an upgrade or a rollback, but repeats a hook until it succeeds.
func (m *machine) upgrade(r release) {
	await := func(name string) {
		real.Until(m.t, timeout, name, func() bool {
			failure := m.hook(r[name])
			if failure != "" {
				m.t.Log(failure)
			}
			return failure == ""
		})
	}
	await("Job/kafka-check-config")
	await("Job/kafka-drain")
	await("Job/kafka-status")
	m.apply(r)
	await("Job/kafka-uncordon")
}

// tool returns a command in the first pod, as "kubectl exec" runs it.
func (m *machine) tool(args string) *exec.Cmd {
	set := m.release["StatefulSet/kafka"]
	command := []any{"barnabas"}
	for arg := range strings.FieldsSeq(args) {
		command = append(command, arg)
	}
	return m.command(set, object{"env": set.containers()[0]["env"], "command": command}, 0)
}

const (
	server      = " --bootstrap-server=kafka-0.kafka-nodes:9092"
	adminConfig = "/etc/barnabas/client/admin.properties"
	asAdmin     = server + " --command-config=" + adminConfig
)

func (m *machine) run(args string) string {
	m.t.Helper()
	return real.Run(m.t, timeout, m.tool(args))
}

// produce writes the record "first".
func (m *machine) produce(args string) {
	m.t.Helper()
	cmd := m.tool("console-producer --sync " + args)
	cmd.Stdin = strings.NewReader("first\n")
	real.Run(m.t, timeout, cmd)
}

func (m *machine) expectRecord() {
	m.t.Helper()
	const consume = "console-consumer --topic=orders --partition=0 --offset=0 --max-messages=1 --consumer.config="
	contains(m.t, m.run(consume+adminConfig+server), "first")
}

func TestSingleNodeServes(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", variants["single"]+","+everyone)
	m := newMachine(t, r)
	m.apply(r)
	m.run("topics --create --topic=orders" + asAdmin)
	m.produce("--topic=orders --producer.config=" + adminConfig + server)
	m.expectRecord()
}

func TestJobsConnectToAListenerThatRequiresCertificates(t *testing.T) {
	t.Parallel()
	const required = `tls.secret=tls,config.ssl\.client\.auth=required`
	r := render(t, "--set", required+",replicas=1")
	m := newMachine(t, r)
	m.apply(r)

	// Only a larger cluster has this Job. Its first address is that of the single node.
	if failure := m.hook(render(t, "--set", required)["Job/kafka-status"]); failure != "" {
		t.Errorf("got %s, want a healthy cluster", failure)
	}
}

func TestOutsideClientProducesWithSCRAM(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", everything+",replicas=1")
	m := newMachine(t, r)
	m.apply(r)
	m.run("topics --create --topic=orders" + asAdmin)
	m.run("configs --alter --user=alice --add-config=SCRAM-SHA-512=[password=secret]" + asAdmin)
	config := filepath.Join(t.TempDir(), "alice.properties")
	must(t, os.WriteFile(config, []byte(`security.protocol=SASL_SSL
		ssl.truststore.type=PEM
		ssl.truststore.location=`+m.dir+`/0/etc/barnabas/tls/ca.crt
		sasl.mechanism=SCRAM-SHA-512
		sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required \
		  username="alice" password="secret";`), 0o600))
	const outside = " --bootstrap-server=kafka-0.example.test:9094"
	m.await("topics --list --command-config=" + config + outside)
	m.produce("--topic=orders --producer.config=" + config + outside)
	m.expectRecord()
}

// await repeats a command until it succeeds.
func (m *machine) await(args string) {
	m.t.Helper()
	real.Until(m.t, timeout, args, func() bool {
		_, _, err := real.Try(m.t, timeout, m.tool(args))
		return err == nil
	})
}

//tier:release runs a cluster for a rarer case
func TestHooksDrainAndUncordon(t *testing.T) {
	t.Parallel()
	three, five := render(t, "--set", everything), render(t, "--set", variants["all"])
	m := newMachine(t, three)
	m.apply(three)
	m.upgrade(five)
	m.await("topics --create --if-not-exists --topic=orders --replica-assignment=3:4:0" + asAdmin)
	m.produce("--topic=orders --producer.config=" + adminConfig + server)

	m.upgrade(three)
	drained := regexp.MustCompile(`Replicas: [0-2],[0-2],[0-2]\s`)
	if out := m.run("topics --describe --topic=orders" + asAdmin); !drained.MatchString(out) {
		t.Errorf("the removed brokers still have replicas:\n%s", out)
	}
	m.expectRecord()

	// A cordoned broker gets no new partition, and three brokers cannot hold this one.
	m.upgrade(five)
	m.await("topics --create --if-not-exists --topic=wide --replication-factor=5" + asAdmin)
	m.produce("--topic=wide --producer.config=" + adminConfig + server)
	contains(t, m.hook(three["Job/kafka-drain"]), "drain failed")
}

func TestHookRejectsAnUnsafeUpdate(t *testing.T) {
	t.Parallel()
	// The release is the one that the manual installs and checks.
	const page = "docs/operate/kubernetes.md"
	r := render(t, strings.Fields(manual.Arguments(t, page, "helm install kafka packaging/chart")[0])...)
	job := r["Job/kafka-status"]
	job.expect(t, "metadata/annotations", `{"helm.sh/hook":"pre-upgrade",`+
		`"helm.sh/hook-delete-policy":"before-hook-creation,hook-succeeded",`+
		`"helm.sh/hook-output-log-policy":"hook-failed","helm.sh/hook-weight":"3"}`)
	m := newMachine(t, r)
	m.apply(r)
	status := manual.Arguments(t, page, "kubectl exec kafka-0 -- barnabas")[0]
	contains(t, m.run(status), "The cluster is healthy: 3 brokers")
	m.upgrade(r)

	failure := m.hook(render(t, "--set", `config.num\.partitions=many`)["Job/kafka-check-config"])
	contains(t, failure, "check-config failed")
	contains(t, failure, "num.partitions")
	failure = m.hook(render(t, "--set", `config.num\.partition=3`)["Job/kafka-check-config"])
	contains(t, failure, "unknown property num.partition ")

	m.pods[0].Stop()
	real.Until(t, timeout, "the hook to fail", func() bool { return strings.HasPrefix(m.hook(job), "status failed") })
}
