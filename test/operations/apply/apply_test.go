//go:build interop

package apply

import (
	"bufio"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestMain(m *testing.M) { real.Main(m) }

const noChanges = "No changes."

func file(t testing.TB, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "cluster.yaml")
	fixture.Check(t, os.WriteFile(path, []byte(text), 0o600))
	return path
}

// withACLs leaves the anonymous user of the tests all rights.
var withACLs = []string{
	"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS",
}

const everything = `
cluster:
  config: {message.max.bytes: 2097152}
topics:
  - {name: orders, partitions: 2, replicationFactor: 1, config: {retention.ms: 6.048e+08, segment.ms: 3600000}}
  - {name: table, config: {cleanup.policy: [compact, delete], min.cleanable.dirty.ratio: 0.0001}}
groups:
  - {name: shipping, config: {share.auto.offset.reset: earliest}}
users:
  - name: billing
    password: hunter2
    acls:
      - {resource: {type: topic, name: orders}, operations: [read, describeConfigs]}
      - {resource: {type: group, name: billing-, patternType: prefixed}, operations: [read]}
    quotas: {consumerByteRate: 1.048576e+07, requestPercentage: 12.5}
acls:
  - {principal: "User:CN=a b,O=c", resource: {type: cluster}, operations: [alter], type: deny, host: 10.0.0.1}
  - {principal: "User:*", resource: {type: topic, name: "*"}, operations: [describe]}
quotas:
  - {user: <default>, clientId: "a/b", producerByteRate: 1024}
  - {ip: 10.0.0.1, connectionCreationRate: 20}
`

const changed = `
topics:
  - {name: orders, partitions: 3, config: {retention.ms: 1000}}
  - {name: later}
users:
  - name: billing
    mechanisms: [SCRAM-SHA-512]
    acls: [{resource: {type: topic, name: later}, operations: [all]}]
    quotas: {consumerByteRate: 5}
`

// exercise takes a new cluster through both files, and returns what the commands printed.
func exercise(t *testing.T, u fixture.User) (transcript []string) {
	run := func(line string) string {
		t.Helper()
		transcript = append(transcript, u.Run(line))
		return transcript[len(transcript)-1]
	}
	// Kafka gives itself a default of min.insync.replicas.
	const export = "export --only topics,groups,users,acls,quotas,schemas"
	first := "apply " + file(t, everything)
	empty := run(export)
	fixture.Contains(t, run(first+" --dry-run"), "create topic orders", "retention.ms=604800000", "Nothing was changed.")
	invalid := file(t, everything+"---\ntopics:\n  - name: bad\n    config:\n      retention.sm: 1\n")
	u.Fails("apply "+invalid, invalid+":26: cannot create topic bad", "Nothing was changed.")
	u.Fails("apply "+file(t, "topics: [{name: fine}, {name: wide, replicationFactor: 3}]"), "too few brokers")
	fixture.Equal(t, []string{run(export)}, empty)

	fixture.Lacks(t, run(first), "hunter2")
	fixture.Contains(t, run(first+" --prune"), noChanges)
	exported := run(export)
	fixture.Contains(t, exported, "name: shipping", "ip: 10.0.0.1", "type: deny")
	whole := u.Run("export")
	fixture.Contains(t, whole, "message.max.bytes: 2097152")
	fixture.Contains(t, run("apply --prune "+file(t, whole)), noChanges)
	fixture.Contains(t, run("apply --prune "+file(t, "")), noChanges)
	fixture.Contains(t, u.Run("configs --describe --topic orders"), "retention.ms=604800000")
	fixture.Contains(t, u.Run("acls --list --group billing- --resource-pattern-type prefixed"), "User:billing")

	second := "apply --prune " + file(t, changed)
	u.Fails(second, "--allow-record-loss", "--allow-more-partitions", "Nothing was changed.")
	fixture.Equal(t, []string{run(export)}, exported)
	run(second + " --allow-record-loss --allow-more-partitions")
	fixture.Contains(t, run(second), noChanges)
	exported = run(export)
	fixture.Contains(t, exported, "name: table", "name: orders partitions: 3", "User:*", "mechanisms: [SCRAM-SHA-512]")
	fixture.Lacks(t, exported, "segment.ms", "billing-", "requestPercentage")
	return transcript
}

func TestBarnabasAndKafkaEndAlike(t *testing.T) {
	t.Parallel()
	kafka := real.Recorded(t, "alike", []string{everything, changed}, func() []string {
		return exercise(t, fixture.UserOf(t, real.KRaft(t, withACLs...).Addr))
	})
	c := fixture.Start(t, 1, fixture.With(withACLs...), fixture.With(shareGroups))
	fixture.Equal(t, exercise(t, c.User), kafka...)
}

const shareGroups = "group.coordinator.rebalance.protocols=classic,consumer,share"

func TestTheManualsFileAppliesAndExports(t *testing.T) {
	t.Parallel()
	page, err := os.ReadFile("../../../docs/operate/daily/apply.md")
	fixture.Check(t, err)
	example := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindStringSubmatch(string(page))[1]
	c := fixture.Start(t, 3, fixture.WithRegistry(), fixture.With(withACLs...), fixture.With(shareGroups))
	cmd := c.Command("apply - --wait 60")
	cmd.Stdin = strings.NewReader(example)
	cmd.Env = append(os.Environ(), "BILLING_PASSWORD=secret")
	fixture.Contains(t, real.Run(t, 3*time.Minute, cmd), "register schema in subject orders-value")

	references := file(t, `schemas:
- {subject: a, schema: '["null", "B"]', references: [{name: B, subject: b}]}
- {subject: b, schema: '{"type": "fixed", "name": "B", "size": 1}'}
- {subject: c, type: PROTOBUF, schema: 'syntax = "proto3"; message C {}'}
- {subject: ":.team:d", type: JSON, schema: '{"type": "object"}'}`)
	c.Run("apply " + references)
	fixture.Contains(t, c.Run("apply "+references), noChanges)
	c.Fails("apply "+file(t, `{topics: [{name: never}], schemas: [{subject: orders-value, schema: '"int"'}]}`),
		"incompatible", "Nothing was changed.")
	c.Fails("apply "+file(t, `{topics: [{name: never}], schemas: [{subject: new, schema: '"nit"'}]}`), "invalid schema")

	c.Run("apply " + file(t, "topics: [{name: growing, partitions: 2, replicationFactor: 1}]"))
	c.Await("topics describe --topic growing", "Partition: 1")
	c.Run("apply " + file(t, "topics: [{name: growing, replicationFactor: 3}]"))
	exported := c.Await("export", "name: growing partitions: 2 replicationFactor: 3")
	fixture.Contains(t, exported, "compatibility: FULL", ":.team:d", "subject: b version: 1")
	fixture.Lacks(t, exported, "never", "_schemas")
	c.Await("apply --dry-run --prune "+file(t, exported), noChanges)
}

func TestTheRetentionThatARestorePausedStaysPaused(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With("backup.storage.root="+t.TempDir(), "backup.encryption.secret=0123456789abcdef0123456789abcdef"))
	c.Produce("orders", "key=value")
	c.Run("backup now")
	c.Run("restore --topic orders --as restored")
	line := "apply --prune --allow-record-loss " + file(t, "topics: [{name: restored, config: {retention.ms: 5000000}}]")
	fixture.Contains(t, c.Output(line), "a restore has paused")
	fixture.Contains(t, c.Run("configs --describe --topic restored"), "retention.ms=-1")
	c.Run("restore resume-retention")
	fixture.Contains(t, c.Run(line), "retention.ms=5000000")
}

func manyTopics(prefix string, n int) string {
	var text strings.Builder
	text.WriteString("topics:\n")
	for i := range n {
		fmt.Fprintf(&text, "  - {name: %s%d, partitions: 1, config: {retention.ms: 1000000}}\n", prefix, i)
	}
	return text.String()
}

//tier:release runs a cluster for a rarer case of a command
func TestKilledAndConcurrentRunsComplete(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1, fixture.With(withACLs...), fixture.With(shareGroups))
	line := "apply " + file(t, everything)
	// Each run is killed as soon as it has printed a step, until one has none left.
	for first := ""; first != noChanges; {
		cmd := c.Command(line)
		out, err := cmd.StdoutPipe()
		fixture.Check(t, err)
		fixture.Check(t, cmd.Start())
		first, err = bufio.NewReader(out).ReadString('\n')
		first = strings.TrimSpace(first)
		_ = cmd.Process.Kill() // it may have ended
		_ = cmd.Wait()
		fixture.Check(t, err)
	}
	fixture.Contains(t, c.Run("export"), "name: table", "mechanisms: [SCRAM-SHA-256, SCRAM-SHA-512]", "type: deny")

	line = "apply --allow-more-partitions --allow-record-loss --prune " + file(t, changed+"---\n"+manyTopics("t", 10))
	failures := make(chan string)
	for range 3 {
		cmd := c.Command(line)
		go func() {
			out, err := cmd.CombinedOutput()
			if err == nil {
				out = nil
			}
			failures <- string(out)
		}()
	}
	fixture.Equal(t, []string{<-failures, <-failures, <-failures}, "", "", "")
	fixture.Contains(t, c.Run(line), noChanges)
}

// BenchmarkThousandTopics times the creation of 1,000 topics on one broker.
func BenchmarkThousandTopics(b *testing.B) {
	c := fixture.Start(b, 1)
	for round := 0; b.Loop(); round++ {
		c.Run("apply " + file(b, manyTopics(fmt.Sprint("round", round, "-"), 1000)))
	}
}
