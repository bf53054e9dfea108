//go:build interop

package groups

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"barnabas/test/support/raw"
	"barnabas/test/support/real"
)

// busy is what a tool of Kafka's gets for a request instead of 5 s: its JVM may
// need longer for the first one.
var busy = []string{"--timeout", "120000"}

// consumerGroups returns what kafka-consumer-groups of a release prints.
func consumerGroups(t *testing.T, version, addr string, args ...string) string {
	t.Helper()
	return real.RunTool(t, version, groupCommand(version), slices.Concat([]string{"--bootstrap-server", addr}, args, busy)...)
}

func groupCommand(version string) string {
	if version < "3" {
		return "kafka.admin.ConsumerGroupCommand"
	}
	return "org.apache.kafka.tools.consumer.group.ConsumerGroupCommand"
}

var port = regexp.MustCompile(`127\.0\.0\.1:[0-9]+`)

// plain makes the output of a tool comparable: ids, ports and columns.
func plain(s string) string {
	var lines []string
	for line := range strings.SplitSeq(s, "\n") {
		line = strings.Join(strings.Fields(port.ReplaceAllString(uuid.ReplaceAllString(line, "UUID"), "ADDR")), " ")
		if line != "" && !strings.Contains(line, "SLF4J") {
			lines = append(lines, line)
		}
	}
	slices.Sort(lines) // the order of partitions is not fixed
	return strings.Join(lines, "\n")
}

// TestConsumerGroupCommand runs Kafka's tool through the same steps on both
// brokers; its output is the same.
//
//tier:release runs the tools of two Kafka releases many times; TestAdminCallsAndToolsOfKafka4 stays in CI
func TestConsumerGroupCommand(t *testing.T) {
	t.Parallel()
	raw.Compare(t, "consumer-groups", func(t *testing.T, addr string) (steps, outputs []string) {
		for _, version := range []string{"2.8.2", "4.1.0"} {
			topic, other := "words-"+version, "other-"+version
			raw.CreateTopic(t, addr, topic, 3)
			raw.CreateTopic(t, addr, other, 1)
			produce(t, addr, topic, 0, 30)
			group := "g-" + version
			raw.Coordinated(t, addr, group)
			m := kcat(t, addr, group, topic)
			settled(t, addr, group, topic, 1, 3)
			real.Until(t, patience, "all to be read", func() bool { return missing([]func() string{m.output}, 30) == 0 })
			c, dir := raw.Dial(t, addr), t.TempDir()
			run := func(args ...string) {
				line := slices.Concat([]string{"--bootstrap-server", addr}, args, busy)
				out, _, _ := real.StartTools(t, version).Try(t, groupCommand(version), line...) // some steps are rejected
				outputs = append(outputs, plain(out))
				steps = append(steps, version+" "+strings.ReplaceAll(strings.Join(args, " "), dir, ""))
			}
			real.Until(t, patience, "all to be committed", func() bool {
				sum := int64(0)
				for _, o := range fetchOffsets(t, addr, group, topic, 0, 1, 2) {
					sum += o
				}
				return sum == 30
			})
			run("--list")
			if version > "4" {
				run("--list", "--type", "classic")
			}
			run("--describe", "--group", group)
			run("--describe", "--group", group, "--state")
			run("--describe", "--group", group, "--members", "--verbose")
			run("--reset-offsets", "--group", group, "--topic", topic, "--to-earliest", "--execute")
			run("--delete", "--group", group)
			run("--delete-offsets", "--group", group, "--topic", topic)
			m.leave()
			real.Until(t, patience, "the group to be empty", func() bool { return describe(t, addr, group).State == "Empty" })
			for p := range int32(3) {
				if code := commit(c, commitRequest(6, group, topic, p, 5, "")); code != 0 {
					t.Fatalf("OffsetCommit error code = %d, want 0", code)
				}
			}
			if code := commit(c, commitRequest(6, group, other, 0, 0, "")); code != 0 {
				t.Fatalf("OffsetCommit error code = %d, want 0", code)
			}
			run("--describe", "--group", group)
			run("--describe", "--group", group, "--state")
			run("--describe", "--group", group, "--offsets")
			run("--list", "--state")
			run("--describe", "--all-groups", "--members")
			for _, how := range [][]string{{"--to-earliest"}, {"--to-latest"}, {"--to-offset", "4"}, {"--shift-by", "-2"}, {"--by-duration", "PT10M"},
				{"--to-datetime", "2020-01-01T00:00:00.000"}, {"--to-current"}} {
				run(append([]string{"--reset-offsets", "--group", group, "--topic", topic, "--execute"}, how...)...)
			}
			run("--reset-offsets", "--group", group, "--all-topics", "--to-earliest", "--dry-run")
			file := filepath.Join(dir, "offsets.csv")
			if err := os.WriteFile(file, fmt.Appendf(nil, "%s,0,2\n%s,2,3\n", topic, topic), 0o644); err != nil {
				t.Fatal(err)
			}
			run("--reset-offsets", "--group", group, "--from-file", file, "--execute")
			run("--reset-offsets", "--group", group, "--topic", topic+":0,1", "--to-offset", "3", "--export", "--execute")
			run("--delete-offsets", "--group", group, "--topic", other)
			run("--describe", "--group", group)
			run("--delete", "--group", group)
			if version != "4.1.0" { // its DescribeGroups v6, which Kafka 3.9 lacks, has an error for this
				run("--describe", "--group", group)
			}
			run("--list")
		}
		return steps, outputs
	})
}
