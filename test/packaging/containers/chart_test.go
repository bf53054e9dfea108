//go:build containers

package containers

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"barnabas/test/support/load"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	install    = "helm install kafka packaging/chart "
	upgrade    = "helm upgrade kafka packaging/chart --reuse-values "
	smallPods  = "--set resources.requests.cpu=50m " // so that five fit on two cores
	everyone   = "--set security.allowEveryone=true "
	partitions = 10
)

// namespace is a shell whose kubectl and helm use a new namespace, and whose $DIR is an empty directory.
type namespace struct {
	shell
	name string
}

// newNamespace enforces a Pod Security level. The caller defers remove.
func newNamespace(t *testing.T, level string) namespace {
	dir, name := t.TempDir(), fmt.Sprint("test-", time.Now().UnixMicro())
	n := namespace{shell{t, []string{"DIR=" + dir, "NS=" + name, "KUBECONFIG=" + dir + "/kubeconfig"}}, name}
	n.run("cp /run/cluster/kubeconfig $DIR && kubectl config set-context --current --namespace $NS")
	n.run("kubectl create namespace $NS && kubectl label namespace $NS pod-security.kubernetes.io/enforce=" + level)
	n.run("kubectl wait --for create configmap/kube-root-ca.crt")
	return n
}

func (n namespace) remove() {
	if n.Failed() {
		n.Log(n.try("kubectl get pods -o wide; kubectl logs -l app --prefix --tail 60 --ignore-errors"))
	}
	n.run("kubectl delete namespace $NS --wait=false && kubectl wait --for delete pod -l app=kafka --timeout 2m")
}

func (n namespace) seed() string { return "kafka-nodes." + n.name + ".svc:9092" }

// tool returns a command of barnabas that runs on the Kubernetes node.
func (n namespace) tool(args string) string {
	return "barnabas " + args + " --bootstrap-server " + n.seed()
}

func (n namespace) awaitPods() {
	n.Helper()
	n.run("kubectl rollout status statefulset/kafka --timeout 4m")
}

func (n namespace) startLoad() *load.Load {
	n.Helper()
	n.await(n.tool(fmt.Sprint("topics --create --if-not-exists --topic orders --partitions ", partitions)), "")
	producer := load.Start(n.T, "orders", partitions, []string{n.seed()}, kgo.ProducerLinger(250*time.Millisecond))
	producer.More(1000)
	return producer
}

// settle waits until every pod is current and every partition has accepted more records.
func (n namespace) settle(producer *load.Load) {
	n.Helper()
	n.awaitPods()
	n.await(n.tool("status"), "")
	producer.More(2000)
	n.Logf("the longest pause between acknowledgements was %v", producer.LongestGap())
}

func evict(pod string) string {
	return fmt.Sprintf(`echo '{"apiVersion":"policy/v1","kind":"Eviction","metadata":{"name":%q}}' |
		kubectl create --raw /api/v1/namespaces/$NS/pods/%s/eviction -f -`, pod, pod)
}

func TestUpgradesLoseNothing(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	n.run(install + everyone + "--wait")
	producer := n.startLoad()
	const retention = "configs --describe --all --broker 0"

	n.run(upgrade + `--set 'config.log\.retention\.hours=72'`)
	n.awaitPods()
	n.run("helm rollback kafka 1") // while DNS still has the old addresses
	n.settle(producer)
	n.prints(n.tool(retention), "log.retention.hours=168")

	const change = upgrade + `--set 'config.log\.retention\.hours=48' `
	// Without hooks, it is as if the pod had failed just after them.
	for _, step := range []struct{ command, hours string }{{change + "--no-hooks", "48"}, {"helm rollback kafka 2", "72"}} {
		n.run("kubectl set image pod/kafka-0 kafka=localhost/pause:1") // which cannot run the pod's command
		n.run("kubectl wait pod/kafka-0 --for condition=Ready=false --timeout 2m")
		n.fails(change, "broker 0 is down")
		n.fails(evict("kafka-1"), "disruption budget")
		n.run(step.command)
		n.await("kubectl logs kafka-2", "delaying shutdown")
		producer.More(10_000)
		n.prints("kubectl get pod kafka-2", "Terminating")
		n.run("kubectl delete pod kafka-0")
		n.settle(producer)
		n.prints(n.tool(retention), "log.retention.hours="+step.hours)
	}
	producer.Finish()
}

func TestScalingLosesNothing(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	n.run(install + everyone + smallPods + "--wait")
	producer := n.startLoad()
	admin := load.NewAdmin(t, []string{n.seed()})
	for _, shrink := range []string{upgrade + "--set replicas=3", "helm rollback kafka 1"} {
		n.run(upgrade + "--set replicas=5")
		for _, broker := range []string{"3", "4"} {
			n.await(n.tool("topics --describe --topic orders")+" | grep -E 'Isr: [0-9,]*"+broker+"'", "")
		}
		n.run(shrink)
		n.run("kubectl wait --for delete pod/kafka-3 pod/kafka-4 --timeout 2m")
		n.settle(producer)
		load.UntilInSync(t, admin, "orders", partitions, 3)
		for _, p := range load.Describe(t, admin, "orders") {
			if slices.Max(p.Replicas) > 2 {
				t.Errorf("a removed broker still has a replica: %v", p)
			}
		}
	}
	n.fails(upgrade+"--set replicas=1", "number of voters")
	producer.Finish()
	n.run("helm uninstall kafka --wait")
	n.prints("kubectl get pvc | grep -c Bound", "5")
	n.fails(install+everyone+"--set replicas=1", "cluster of three voters")
}

func TestLostPodsAndVolumesLoseNothing(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	n.run(install + everyone + smallPods + "--set podServices=true --wait")
	producer := n.startLoad()
	for _, fault := range []string{
		"kubectl rollout restart statefulset/kafka",
		"kubectl delete pod -l app=kafka",
		"kubectl delete pvc data-kafka-1 --wait=false && kubectl delete pod kafka-1",
	} {
		n.run(fault)
		n.settle(producer)
	}
	// The new volume has each partition from its first record on.
	n.run(`for p in {0..9}; do kubectl exec kafka-1 -- barnabas dump-log \
		--files /var/lib/kafka/data/logs/orders-$p/00000000000000000000.log | grep 'baseOffset: 0 '; done`)
	producer.Finish()
}

func TestPlainManifestAppliesOverTheLastRelease(t *testing.T) {
	n := newNamespace(t, "baseline")
	defer n.remove()
	const apply = " | sed 's/cpu: 500m/cpu: 50m/' | kubectl apply -f -"
	n.run("git -c safe.directory='*' show c7284a5:packaging/kubernetes/statefulset.yaml" + apply)
	n.awaitPods()
	producer := n.startLoad()
	n.run("cat packaging/kubernetes/statefulset.yaml" + apply)
	n.settle(producer)
	n.run("kubectl scale statefulset/kafka --replicas 4")
	n.settle(producer)
	n.prints(n.tool("cluster list-endpoints"), "kafka-3.")
	producer.Finish()
}

func TestWrongValuesFailTheInstallation(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	for value, want := range map[string]string{
		"replicas=2":                  "replicas: two nodes",
		"tls.secret=absent":           "tls.secret: namespace",
		`config.num\.partitions=many`: "num.partitions",
		`config.num\.partition=3`:     "unknown property num.partition ",
	} {
		n.fails(install+"--set '"+value+"'", want)
		n.fails("kubectl get statefulset/kafka", "NotFound")
		n.run("helm uninstall kafka --ignore-not-found")
	}
}

func TestSingleNodeTakesItsZoneAsRack(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	n.run(install + everyone + smallPods + "--set replicas=1 --wait")
	producer := n.startLoad()
	n.run(upgrade + "--set rackLabel=topology.kubernetes.io/zone")
	n.settle(producer)
	n.prints(n.tool("cluster list-endpoints"), "zone-a")
	producer.Finish()
}
