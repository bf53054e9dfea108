//go:build containers

package containers

import (
	"crypto/tls"
	"crypto/x509"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

const (
	voters  = "kubectl get pod kafka-0 kafka-1 kafka-2 -o jsonpath={..containerID}"
	secrets = "kubectl get secret kafka-security kafka-init -o jsonpath={..metadata.uid}{..data} | sha256sum"
	asAdmin = " --command-config /etc/barnabas/client/admin.properties"
)

// stranger runs a command of barnabas in a pod that has no credentials, and returns what it printed. It must fail.
func (n namespace) stranger(args string) string {
	n.Helper()
	n.run("kubectl delete pod stranger --ignore-not-found")
	n.run("kubectl run stranger --image localhost/barnabas:latest --image-pull-policy Never --restart Never " +
		`--override-type strategic --overrides '{"spec": {
			"securityContext": {"runAsNonRoot": true, "runAsUser": 1000, "seccompProfile": {"type": "RuntimeDefault"}},
			"containers": [{"name": "stranger", "securityContext": {"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}}}]}}' ` +
		"--command -- barnabas " + args)
	n.run("kubectl wait pod/stranger --for jsonpath={.status.phase}=Failed --timeout 3m")
	return n.run("kubectl logs stranger")
}

// startSecureLoad is startLoad as the admin whose files the notes have put in $DIR.
func (n namespace) startSecureLoad() *load.Load {
	n.Helper()
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(n.run("cat $DIR/ca.pem")))
	admin := scram.Auth{User: "admin", Pass: n.run(`sed -n 's/.*password="\(.*\)";/\1/p' $DIR/admin.properties | tr -d '\n'`)}
	login := []kgo.Opt{kgo.Dialer(nil), kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(admin.AsSha512Mechanism())}

	n.run("barnabas topics create orders --partitions 10 --profile kafka")
	seeds := []string{"kafka-0." + n.name + ".svc:9092", "kafka-1." + n.name + ".svc:9092"}
	producer := load.Start(n.T, "orders", partitions, seeds, append(login, kgo.ProducerLinger(250*time.Millisecond))...)
	producer.ReadOptions = login
	producer.More(1000)
	return producer
}

func TestDefaultsAreSecureAndSurviveGrowthAndReinstallation(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	n.env = append(n.env, "XDG_CONFIG_HOME="+t.TempDir())
	_, notes, _ := strings.Cut(n.run(install+"--wait"), "NOTES:")
	var printed []string
	for line := range strings.Lines(notes) {
		if strings.HasPrefix(line, "  ") {
			printed = append(printed, n.run("cd $DIR;"+strings.TrimSuffix(line, "\n")))
		}
	}
	if len(printed) < 3 || printed[2] != "hello\n" {
		t.Fatalf("the commands of the notes printed %q, want the record from the third", printed)
	}
	n.prints("kubectl get role,rolebinding,job", "No resources")

	for _, port := range []string{"9092", "9094"} {
		t.Log(n.stranger("topics delete greetings --yes -b kafka-0.$NS.svc:" + port))
	}
	n.write("tls.properties", "security.protocol=SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n")
	n.fails("cd $DIR; barnabas consume greetings --command-config tls.properties -b kafka-0.$NS.svc:9092", "SASL")
	n.fails("echo typo | barnabas produce greeting --profile kafka", "greeting")
	n.prints("barnabas consume greetings --profile kafka", "hello")

	producer := n.startSecureLoad()
	producer.LongestGap()
	n.run("kubectl rollout restart statefulset/kafka")
	n.awaitPods()
	producer.More(2000)
	t.Logf("a rolling restart paused the producer for at most %v, at a load of %s", producer.LongestGap(), n.run("cat /proc/loadavg"))

	// The next upgrade replaces the pods anyway: five of the default size do not fit on two cores.
	keys := n.run(secrets)
	n.await("barnabas status --profile kafka", "")
	n.run(upgrade + smallPods + "--wait")
	n.await("barnabas status --profile kafka", "")
	before := n.run(voters)
	n.run(upgrade + "--set replicas=5 --wait")
	n.await("barnabas topics describe orders --profile kafka | grep -E 'Isr: [0-9,]*4'", "")
	n.prints(voters, before)
	producer.Finish()

	n.run("helm uninstall kafka --wait && kubectl wait --for delete pod -l app=kafka --timeout 3m")
	n.run(install + smallPods + "--set replicas=5 --wait")
	n.await("barnabas consume greetings --profile kafka", "hello")
	n.prints(secrets, keys)
	if report := producer.Check(); !report.Clean() {
		t.Errorf("after the reinstallation: %+v, want every acknowledged record", report)
	}
}

func TestDefaultsAreSecureAndGrowInArgosOrder(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	const sync = "sync-like-argo kafka packaging/chart " + smallPods
	n.prints(sync, "Created the Secret kafka-security")
	n.run("kubectl exec kafka-0 -- barnabas topics create greetings" + asAdmin)
	n.run("echo hello | kubectl exec -i kafka-0 -- barnabas produce greetings" + asAdmin)
	const mayI = "kubectl auth can-i --as system:serviceaccount:$NS:kafka-init "
	n.prints(mayI+"create secrets", "yes")
	for _, verb := range []string{"get", "list", "update", "delete"} {
		n.fails(mayI+verb+" secrets", "no")
	}

	keys, before := n.run(secrets), n.run(voters)
	n.fails(sync+"--set security.allowEveryone=true", "changes protocol")
	n.prints(sync+"--set replicas=5", "exists, and stays as it is")
	n.await("kubectl exec kafka-4 -- barnabas topics create wide --if-not-exists --replication-factor 5"+asAdmin, "")
	n.prints("kubectl exec kafka-4 -- barnabas consume greetings"+asAdmin, "hello")
	n.prints(voters, before)
	n.prints(secrets, keys)
}
