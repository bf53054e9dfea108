//go:build interop

package chart

import (
	"strings"
	"syscall"
	"testing"

	"barnabas/test/support/real"
)

//tier:release runs a cluster for a rarer case
func TestTerminatedPodServesWhileAnotherIsDown(t *testing.T) {
	t.Parallel()
	r := render(t, "--set", everyone)
	m := newMachine(t, r)
	m.apply(r)
	terminate := func(id int, reason string) {
		t.Helper()
		pod := m.pods[id]
		pod.Signal(syscall.SIGTERM)
		pod.UntilRunning(timeout, reason, func() bool { return strings.Contains(pod.Output(), reason) })
	}
	m.await("topics --create --if-not-exists --topic=orders" + asAdmin)
	m.pods[1].Stop()
	terminate(2, "orders-0 would have 1 in-sync replicas")
	m.produce("--topic=orders --producer.config=" + adminConfig + server)
	m.start(1)
	m.pods[2].Wait(timeout)
	m.expectRecord()

	m.run("configs --alter --topic=orders --add-config=min.insync.replicas=1" + asAdmin)
	terminate(1, "the quorum would have 1 of 3 voters")
	m.pods[0].Signal(syscall.SIGTERM) // all are stopping now, so none waits
	for id, pod := range m.pods {
		if status := pod.Wait(timeout); status != 0 {
			t.Errorf("pod %d exited with status %d", id, status)
		}
	}
}

// The names are invalid, so resolving them fails without a query.
//
//tier:release runs a cluster for a rarer case
func TestBrokersReachEachOtherWithoutDNS(t *testing.T) {
	t.Parallel()
	nodes := real.NewQuorum(t, 3)
	for _, n := range nodes {
		n.Properties = []string{real.PatientPeers, "inter.broker.ip.address=127.0.0.1",
			"advertised.listeners=PLAINTEXT://" + strings.Replace(n.Addr, "127.0.0.1", "no..name", 1)}
	}
	real.StartNodes(t, nodes...) // none is ready before the controller has reached it
}
