//go:build interop && release

package chart

import (
	"strings"
	"testing"

	"barnabas/test/support/real"
)

func TestARestartRevivesNoDeletedAdmin(t *testing.T) {
	t.Parallel()
	const asNode = " --bootstrap-server=kafka-0.kafka-nodes:9094 --command-config=/etc/barnabas/client/node.properties"
	r := render(t, "--set", "security.certManager=true,replicas=1,sasl.secret=sasl")
	m := newMachine(t, release{})
	m.sync(r, issue(t, r))
	contains(t, m.run("users list"+asAdmin), "admin")
	m.run("users delete admin" + asNode)
	m.pods[0].Stop()
	m.start(0)
	m.apply(r)
	if users := m.run("users list" + asNode); strings.Contains(users, "admin") {
		t.Errorf("users after a restart = %q, want no admin", users)
	}
}

func TestSecureClusterInstallsGrowsAndShrinksInArgosOrder(t *testing.T) {
	t.Parallel()
	const values = `security.secret=init,registry.enabled=true,ui.login=true,config.delegation\.token\.secret\.key=k`
	schemas := `apply.files={"schemas.yaml": "schemas: [{subject: orders-value, file: o.avsc}]", "o.avsc": "\"string\""}`
	with := func(more string) release {
		return render(t, "--set", values+more, "--set-json", declared, "--set-json", schemas)
	}
	three, four := with(""), with(",replicas=4")
	four["StatefulSet/kafka"].expect(t, "spec/template", three["StatefulSet/kafka"].text("spec/template"))
	m := newMachine(t, release{})
	m.secrets["init"] = initFiles(t)
	m.secrets["billing"] = map[string]string{"password": "secret"}
	m.sync(three, nil)
	billing := m.billing("security/ca.pem")
	m.await("topics --describe --topic=orders --command-config=" + billing + server)
	m.produce("--topic=orders --property=value.format=text --producer.config=" + billing + server)
	contains(t, m.run("schemas list"+asAdmin), "orders-value")
	_, stderr, _ := real.Try(t, timeout, m.tool("topics --create --topic=other --command-config="+billing+server))
	contains(t, stderr, "not authorized")

	contains(t, m.preSync(with(",replicas=1")), "changes voters from 3 to 1")
	contains(t, m.preSync(render(t)), "changes protocol")

	m.sync(four, nil)
	m.await("topics --create --if-not-exists --topic=last --replica-assignment=3:0:1" + asAdmin)
	m.sync(three, nil)
	real.Until(t, timeout, "the drained topic", func() bool {
		_, replicas, _ := strings.Cut(m.run("topics --describe --topic=last"+asAdmin), "Replicas: ")
		return !strings.Contains(strings.Fields(replicas)[0], "3")
	})
	m.expectRecord()
}
