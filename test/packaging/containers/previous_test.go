//go:build containers

package containers

import (
	"strings"
	"testing"

	"barnabas/test/support/real"
)

// The Makefile runs this test before the cluster starts, which has no compiler and no route out.
func TestPreviousReleaseIsBuilt(t *testing.T) {
	_, binary := real.ReleaseAt(t, real.PreviousRelease)
	shell{T: t}.prints(binary+" --version", "0.")
}

// previousChart gives the node an image of the previous release, and returns its chart and its version.
func (n namespace) previousChart() (chart, version string) {
	source, binary := real.ReleaseAt(n.T, real.PreviousRelease)
	chart = source + "/packaging/chart"
	version = strings.TrimSpace(n.run("sed -n 's/^appVersion: //p' " + chart + "/Chart.yaml"))
	image := "localhost/barnabas:" + version
	n.write("image/Dockerfile", "FROM localhost/barnabas:latest\nCOPY barnabas /usr/bin/barnabas\n")
	n.run("docker image inspect " + image + " >/dev/null || { cp " + binary + " $DIR/image && docker build --quiet --tag " + image +
		" $DIR/image && docker save " + image + " | ctr -n k8s.io images import -; }")
	return chart, version
}

const policy = "kubectl get networkpolicy kafka -o jsonpath={.spec}"

func TestPreviousReleaseUpgradesAndRollsBack(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	chart, version := n.previousChart()
	n.run("helm install kafka " + chart + " " + smallPods + "--wait")
	producer := n.startLoad()
	pods, open := n.run(voters), n.run(policy)

	const next = "helm upgrade kafka packaging/chart --reset-then-reuse-values --wait "
	n.run(next + "--set image.tag=" + version)
	n.prints(voters, pods)
	n.run(next + "--set image.tag=")
	n.settle(producer)
	n.fails("kubectl exec kafka-0 -- barnabas --version | grep -F "+version, "")
	n.prints(policy, open)
	n.fails("kubectl get secret kafka-security", "NotFound")

	n.run("helm rollback kafka 1 --wait")
	n.settle(producer)
	n.prints("kubectl exec kafka-0 -- barnabas --version", version)
	producer.Finish()

	n.run("helm uninstall kafka --wait && kubectl wait --for delete pod -l app=kafka --timeout 3m")
	n.fails(install, "set security.allowEveryone=true")
	n.run(install + smallPods + everyone + "--wait")
	n.await(n.tool("status"), "")
	if report := producer.Check(); !report.Clean() {
		t.Errorf("after the reinstallation: %+v, want every acknowledged record", report)
	}
}

func TestPreviousReleaseUpgradesAndRollsBackInArgosOrder(t *testing.T) {
	n := newNamespace(t, "restricted")
	defer n.remove()
	chart, version := n.previousChart()
	previous, next := "sync-like-argo kafka "+chart+" "+smallPods, "sync-like-argo kafka packaging/chart "+smallPods
	n.run(previous)
	producer := n.startLoad()
	pods, open := n.run(voters), n.run(policy)

	n.fails(next, "add the value security.allowEveryone=true")
	n.prints("kubectl get secret,role", "No resources")
	n.run(next + everyone + "--set image.tag=" + version)
	n.prints(voters, pods)
	n.run(next + everyone)
	n.settle(producer)
	n.fails("kubectl exec kafka-0 -- barnabas --version | grep -F "+version, "")
	n.prints(policy, open)

	n.run(previous)
	n.settle(producer)
	n.prints("kubectl exec kafka-0 -- barnabas --version", version)
	producer.Finish()
}
