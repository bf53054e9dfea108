//go:build interop

package apply

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// applying makes each node start with a file, as a container does.
func applying(path string) fixture.Option {
	return func(_ testing.TB, n *fixture.Node) {
		n.In = func(cmd *exec.Cmd) *exec.Cmd {
			cmd.Args = append(cmd.Args, "--from-env")
			cmd.Env = append(os.Environ(), "BARNABAS_APPLY="+path)
			return cmd
		}
	}
}

func loggedIn(u fixture.User, name, password string) fixture.User {
	return u.As([]string{"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=SCRAM-SHA-512", fmt.Sprintf(
		"sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=%q password=%q;", name, password)})
}

func TestStartupCreatesWhatIsMissingAndUndoesNoChange(t *testing.T) {
	t.Parallel()
	const declaration = `
topics: [{name: orders, config: {retention.ms: %d}}]
schemas: [{subject: orders-value, schema: '"string"'}]
users:
  - {name: admin, password: first}
  - {name: billing, password: %s, acls: [{resource: {type: topic, name: orders}, operations: [read]}]}
`
	path := file(t, fmt.Sprintf(declaration, 1000000, "first"))
	c := fixture.Start(t, 1, applying(path), fixture.WithRegistry(), fixture.With(
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin",
		"listener.security.protocol.map=PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT", "inter.broker.listener.name=PLAINTEXT",
		"sasl.enabled.mechanisms=SCRAM-SHA-512", "sasl.mechanism.inter.broker.protocol=SCRAM-SHA-512",
		"listener.name.plaintext.scram-sha-512.sasl.jaas.config="+
			`org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="first";`))
	admin := loggedIn(c.User, "admin", "first")
	fixture.Contains(t, loggedIn(c.User, "billing", "first").Run("topics list"), "orders")
	fixture.Contains(t, admin.Run("apply "+path), noChanges)
	loggedIn(c.User, "billing", "first").Fails("export", "uthoriz")

	edited := "apply " + file(t, fmt.Sprintf(declaration, 2000000, "second"))
	fixture.Contains(t, admin.Run(edited), "change password of user billing", "3 changes")
	fixture.Check(t, os.WriteFile(path, fmt.Appendf(nil, declaration+"---\ntopics: [{name: added}]", 1000000, "first"), 0o600))
	c.Roll("")
	fixture.Contains(t, admin.Run(edited), noChanges)
	fixture.Contains(t, admin.Run("topics list"), "added")

	t.Log("a declared ACL that was removed returns, and the audit log says so")
	admin.Run("acls --remove --force --topic orders")
	c.Roll("")
	loggedIn(c.User, "billing", "second").Await("topics list", "orders")
	real.Until(t, time.Minute, "the grant as the last audit line of the ACL", func() bool {
		lines := regexp.MustCompile(`msg=audit .* resource_type=acl resource=orders .*`).FindAllString(c.Node(1).Output(), -1)
		return len(lines) > 0 && strings.Contains(lines[len(lines)-1], "client_id=barnabas-start action=CreateAcls")
	})

	admin.Run("apply --prune " + file(t,
		"{apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, metadata: {name: billing}, spec: {authentication: {type: tls}}}"))
	fixture.Lacks(t, admin.Run("export"), "billing")
	checkHiddenTopics(t, admin, loggedIn(c.User, "ops", "secret"))

	fixture.Check(t, os.WriteFile(path, []byte("topics:\n  - name: a\n    config:\n      retention.ms: long\n"), 0o600))
	check := exec.Command(real.Binary(t), "check-config", c.Node(1).File(t), "--apply", path)
	stdout, stderr, err := real.Try(t, time.Minute, check)
	if err == nil {
		t.Error("check-config accepts an invalid file")
	}
	fixture.Contains(t, stdout+stderr, path+":4")
}

//tier:release runs a cluster for a rarer case of a command
func TestStartupWaitsForTheBrokersThatATopicNeeds(t *testing.T) {
	t.Parallel()
	c := fixture.New(t, 2)
	c.Node(2).Roles = "broker"
	real.ListEachOther(c.Node(1).QuorumNode)
	c.Node(2).Voters = c.Node(1).Voters
	// The second node is not the controller, to which it must send the user.
	applying(file(t, "topics: [{name: orders, replicationFactor: 2}]"))(t, c.Node(1))
	applying(file(t, "users: [{name: billing, password: secret}]"))(t, c.Node(2))
	c.Start(c.Node(1))
	fixture.Lacks(t, c.At(c.Node(1).Addr).Run("topics list"), "orders")
	c.Start(c.Node(2))
	c.Await("export", "name: orders partitions: 1 replicationFactor: 2")
	c.Await("export", "name: billing")
}
