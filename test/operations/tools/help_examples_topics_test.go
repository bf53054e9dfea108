//go:build interop

package tools

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/internal/tool/cli"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

var topicAndAccessCommands = examplesTested(
	"topics", "get-offsets", "delete-records", "configs", "acls", "users", "delegation-tokens", "schemas", "apply", "export", "profile",
)

//tier:release runs examples of commands that have tests of their own
func TestExamplesOfTopicsAndAccess(t *testing.T) {
	t.Parallel()
	login, registry := "127.0.0.1:"+real.FreePort(t), "127.0.0.1:"+real.FreePort(t)
	secured := real.Barnabas(t, 1,
		"listeners=PLAINTEXT://{addr},SASL_PLAINTEXT://"+login, "sasl.enabled.mechanisms=SCRAM-SHA-512",
		"authorizer.class.name=kafka.security.authorizer.AclAuthorizer", "super.users=User:admin;User:ANONYMOUS",
		"delegation.token.secret.key=secret", "schema.registry.listen="+registry,
	)
	plain := real.Barnabas(t, 1, "schema.registry.listen=127.0.0.1:"+real.FreePort(t), "offsets.topic.num.partitions=1")

	s := newExampleShell(t, plain.Addr, topicAndAccessCommands)
	s.succeeds("barnabas configs set --user admin 'SCRAM-SHA-512=[password=secret]' -b " + secured.Addr)
	writeExampleFile(s, "admin.properties", "bootstrap.servers="+login+"\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\n"+
		`sasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username="admin" password="secret";`)

	s.replacements = append(s.replacements, "https://registry.example.org", "http://"+registry)
	trySchemaExamples(s)
	tryTopicExamples(s)
	trySeveralNames(s, plain.Keeper)
	tryAlteringConfigs(s)

	// The other examples need the secured cluster.
	s.replacements = []string{cli.DefaultServer, secured.Addr}
	s.env = append(s.env, cli.ServerVariable+"="+secured.Addr)
	s.succeeds("barnabas profile save prod --replace --command-config admin.properties")
	tryAccessExamples(s)
}

// writeExampleFile creates a file that an example names.
func writeExampleFile(s *exampleShell, name, text string) {
	path := filepath.Join(s.dir, name)
	fixture.Check(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	fixture.Check(s.t, os.WriteFile(path, []byte(text), 0o600))
}

// awaitOutput repeats a line until it succeeds and prints a text. A broker learns of a change after its response.
func awaitOutput(s *exampleShell, line, text string) {
	s.t.Helper()
	real.Until(s.t, time.Minute, line+" to print "+text, func() bool {
		output, status := s.try(line)
		return status == 0 && strings.Contains(output, text)
	})
}

func trySchemaExamples(s *exampleShell) {
	const order = `{"type": "record", "name": "Order", "fields": [{"name": "id", "type": "long"}]}`
	writeExampleFile(s, "order.avsc", order)
	writeExampleFile(s, "schemas/orders/order.avsc", order)
	writeExampleFile(s, "old.properties", "basic.auth.user.info=admin:secret")
	awaitOutput(s, `echo '"string"' | barnabas schemas register notes -f - --type avro --command-config admin.properties`, "has id 1")
	awaitOutput(s, "barnabas schemas ls -o json", "[]")

	s.runExamples("schemas copy", "schemas register", "schemas check", "schemas list", "schemas describe", "schemas set-compatibility")
	s.succeeds("barnabas schemas ls", "notes\norders-value\n")
	s.succeeds("barnabas schemas get orders-value", `"Order"`)
	s.exits(1, "barnabas schemas set-compatibility notes --level NONE", "does not use the default cluster")
	s.succeeds("barnabas schemas --set-compatibility none notes --profile prod", "level of notes is NONE")
	s.exits(1, "barnabas schemas set-compatibility FULL --profile prod", "--level is missing. For example")

	s.runExamples("schemas delete", "schemas accept-loss")
	fixture.Lacks(s.t, s.succeeds("barnabas schemas ls"), "orders-value")
}

func tryTopicExamples(s *exampleShell) {
	s.runExamples("topics create", "topics list")
	awaitOutput(s, "barnabas topics describe invoices refunds customers", "cleanup.policy=compact")
	s.runExamples("topics describe", "topics delete-key")
	s.succeeds("barnabas topics describe refunds orders", "PartitionCount: 3", "retention.ms=604800000", "retention.bytes=10737418240")

	s.succeeds("printf 'a\\nb\\nc\\n' | barnabas produce orders --partition 0")
	s.runExamples("get-offsets")
	writeExampleFile(s, "offsets.json", `{"partitions": [{"topic": "orders", "partition": 0, "offset": 2}]}`)
	s.runExamples("delete-records")
	s.succeeds("barnabas get-offsets orders -p 0 --time earliest", "orders:0:2\n")

	// The second example removes what the first has set.
	alter := s.examplesOf("topics alter")
	s.succeeds(alter[0], "Updated config for topic orders.")
	awaitOutput(s, "barnabas configs orders", "retention.ms=2592000000")
	s.succeeds(alter[1])
	s.succeeds(alter[2], "now has 6 partitions")

	set := s.examplesOf("configs alter")
	s.succeeds(set[0])
	awaitOutput(s, "barnabas configs get orders", "retention.bytes=10737418240")
	s.succeeds(set[1])
	s.succeeds(set[2])
	awaitOutput(s, "barnabas configs get --user billing", "producer_byte_rate=5242880")
	s.succeeds(set[3], "would set log.retention.ms=1209600000")
	s.runExamples("configs describe")

	awaitOutput(s, "barnabas get-offsets orders -p 5", "orders:5:0")
	s.runExamples("topics empty")
	s.succeeds("barnabas get-offsets orders -p 0 --time earliest", "orders:0:3\n")

	s.runExamples("export", "topics delete")
	awaitOutput(s, "barnabas topics ls --topic '[cior].*' -o json", `{"topics":["customers"]}`)
	s.runExamples("apply")
	awaitOutput(s, "barnabas topics describe invoices orders", "PartitionCount: 6")
}

func trySeveralNames(s *exampleShell, keeper string) {
	s.exits(1, "barnabas topics create input orders output -o json", `"created":["input","output"]`, `"failed":{"orders":`)
	awaitOutput(s, "barnabas topics describe input output", "Topic: output")
	s.exits(1, "barnabas topics describe input absent output", "Topic: input", "Topic: output", "'absent' does not exist")
	s.succeeds("barnabas topics describe input absent --if-exists", "Topic: input")
	s.succeeds("barnabas topics create input input --if-not-exists -o json", `{"created":[]}`)

	s.succeeds("barnabas topics create old1 old2 -p 1 -r 1 -c retention.ms=1h --zookeeper "+keeper, "Created topic old1.\nCreated topic old2.\n")
	s.exits(1, "barnabas topics describe old1 absent old2 --zookeeper "+keeper, "Topic: old1", "Topic: old2", "retention.ms=3600000", "'absent'")

	for line, want := range map[string]string{
		"never retention.ms=7d":                    "-c retention.ms=VALUE",
		"never -- dry-run":                         "looks like --dry-run",
		"never ''":                                 "is empty",
		"never -c retention.bytes=10GB":            "write 10GiB",
		"never -c retention.ms=7d,segment.ms=1000": "its own -c",
	} {
		s.exits(1, "barnabas topics create "+line, want)
	}
	fixture.Lacks(s.t, s.succeeds("barnabas topics ls"), "never")
}

func tryAlteringConfigs(s *exampleShell) {
	s.succeeds("barnabas topics alter input,output retention.ms=2d cleanup.policy=compact,delete -o json --profile prod", `{"altered":["input","output"]}`)
	awaitOutput(s, "barnabas configs output", "cleanup.policy=compact,delete")
	s.succeeds("barnabas topics alter 'output|customers' --delete-config retention.ms --dry-run -o json", `"steps":["remove retention.ms from topic output"]`)

	// A unit shows that a short retention is meant, but it still deletes records.
	s.succeeds("echo a | barnabas produce orders")
	fixture.Lacks(s.t, s.succeeds("barnabas topics alter orders -c retention.ms=0s --dry-run", "may delete records that topic orders has now"), "is in milliseconds")

	// The default of seven days comes from log.retention.hours, and keeps these new records.
	s.succeeds("barnabas topics create daily -c retention.ms=1d && echo new | barnabas produce daily")
	fixture.Lacks(s.t, s.succeeds("barnabas topics alter daily --delete-config retention.ms --dry-run", "would remove"), "may delete")
	s.exits(1, "barnabas topics alter daily -c retention=1 --dry-run", "Did you mean retention.")
	s.succeeds("barnabas topics alter orders -c retention.ms=7 --dry-run", "is in milliseconds")
	s.succeeds("barnabas topics alter orders -c retention.ms=6m --dry-run", "is 6 minutes")

	s.succeeds("barnabas consumer-groups reset-offsets readers --topic orders --to-earliest --execute --profile prod")
	s.succeeds("barnabas topics alter '__cons.*' -c retention.ms=1d --profile prod", "Skipping the internal topic __consumer_offsets")
	s.succeeds("barnabas topics alter __consumer_offsets -c retention.ms=1d --dry-run", "would set retention.ms=86400000")

	for line, want := range map[string]string{
		"topics alter input -c retention.ms=1d":                            "does not use the default cluster",
		"topics alter input -c retention.ms=1d -p 2 --profile prod":        "separate commands",
		"topics alter input --delete-config segment.ms --profile prod":     "Not set: segment.ms",
		"topics alter input -c retention.m=1 --profile prod":               "Did you mean retention.ms?",
		"topics alter 'input|_schemas' -c cleanup.policy=x --profile prod": "nothing was changed",
		"configs unset input retention.ms":                                 "--delete-config NAME",
		"configs list":                                                     "--entity-type topics",
		"configs set":                                                      "Topic 'set' does not exist",
	} {
		s.exits(1, "barnabas "+line, want)
	}
	s.succeeds("barnabas topics describe input", "PartitionCount: 1", "retention.ms=172800000")
}

func tryAccessExamples(s *exampleShell) {
	s.runExamples("profile save", "profile list", "profile use", "profile delete")
	fixture.Lacks(s.t, s.succeeds("barnabas profile ls", "staging", "admin"), "dev")

	s.runExamples("users create", "users grant", "users list", "users describe", "users set-password")
	awaitOutput(s, "barnabas users describe billing", "refunds")
	s.runExamples("users delete")
	s.succeeds("barnabas users rm reports --profile prod", "Deleted user reports")

	s.runExamples("acls add", "acls list")
	awaitOutput(s, "barnabas acls ls --topic orders", "User:intern")
	s.runExamples("acls remove")
	awaitOutput(s, "barnabas acls ls --topic invoices -o json", `{"acls":[]}`)

	created := s.succeeds(s.examplesOf("delegation-tokens create")[0], "max-life-time-period :604800000")
	s.env = append(s.env, "HMAC="+regexp.MustCompile(`\S{86}==`).FindString(created))
	awaitOutput(s, s.examplesOf("delegation-tokens describe")[0], "User:scheduler")
	s.runExamples("delegation-tokens renew", "delegation-tokens expire")
	awaitOutput(s, "barnabas delegation-tokens ls --profile prod", "tokens : 0")
}
