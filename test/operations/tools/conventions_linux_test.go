//go:build interop

package tools

import (
	"cmp"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestConventionsOfDailyCommands(t *testing.T) {
	cluster := fixture.Start(t, 1)
	c := commands{t: t, broker: cluster.Bootstrap, dir: t.TempDir()}
	for _, topic := range []string{"orders.v1", "orders-v1", "tmp1"} {
		cluster.Produce(topic, "k=v")
	}
	cluster.Commit("billing", "orders-v1", 0, 1)
	cluster.Commit("red\x1b[31m", "orders-v1", 0, 1)
	cluster.Run("configs alter --user alice --add-config SCRAM-SHA-256=[password=secret]")
	c.file("beyond.json", `{"partitions":[{"topic":"orders-v1","partition":0,"offset":9}]}`)
	c.file("absent.json", `{"partitions":[{"topic":"orders-v1","partition":0,"offset":0},{"topic":"gone","partition":0,"offset":0}]}`)
	c.file("plan.json", `{"partitions":[{"topic":"gone","partition":0,"replicas":[1]}]}`)
	const at = " --bootstrap-server @B"

	for line, want := range map[string]string{
		"topics" + at + " delete orders":        "orders-v1\norders.v1\n:",
		"get-offsets" + at + " t":               "tmp1\n:",
		"users" + at + " describe a":            "alice\n:",
		"configs" + at + " t":                   "tmp1\n:",
		"configs" + at + " set t":               "tmp1\n:",
		"consumer-groups" + at + " describe ''": "billing\n:",
		"topics" + at + " de":                   "describe\ndelete\ndelete-key\n:",
	} {
		if got := c.run("__complete "+line, ""); !strings.HasPrefix(got, want) {
			t.Errorf("completions of %q = %q, want the prefix %q", line, got, want)
		}
	}

	const alterAlice = "configs alter --user alice "
	cluster.Fails(alterAlice+"--delete-config SCRAM-SHA-1 --dry-run", "There is no mechanism SCRAM-SHA-1")
	cluster.Fails(alterAlice+"--delete-config SCRAM-SHA-1", "There is no mechanism SCRAM-SHA-1")

	// A command with an invalid quota stores no password. The last quota is one that only the broker rejects.
	const withPassword = alterAlice + "--add-config SCRAM-SHA-512=[password=other]"
	cluster.Fails(withPassword+",bogus=1", "There is no quota bogus")
	cluster.Fails(withPassword+",producer_byte_rate=fast", "takes a number")
	cluster.Fails(withPassword+" --delete-config producer_byte_rate", "Not set: producer_byte_rate")
	cluster.Fails(withPassword+",producer_byte_rate=1.5", "producer_byte_rate")
	fixture.Lacks(t, cluster.Run("configs describe --user alice"), "SCRAM-SHA-512")
	cluster.Run(withPassword + ",producer_byte_rate=1024")
	cluster.Await("configs describe --user alice", "SCRAM-SHA-512", "producer_byte_rate=1024")

	p := sit(t, c.args("groups list"+at)...)
	p.sees(`red\x1b[31m`)
	p.ends(0)
	p = sit(t, c.args("configs alter orders-v1 --add-config retention.ms=7"+at)...)
	p.sees("in milliseconds")
	p.sees("Are you sure?")
	p.types("no\r")
	p.ends(1)

	// As with Kafka 3.9.1, these succeed and select nothing. The steps below need the topics.
	for _, action := range []string{"--delete", "--alter --partitions 2", "--describe"} {
		script := c.command(action + " --topic ''" + at)
		script.Args[0] = "kafka-topics"
		fixture.Equal(t, strings.Fields(real.Run(t, time.Minute, script)))
	}

	// The streams are regular expressions, and "" means empty.
	for _, step := range []struct {
		line           string
		status         int
		stdout, stderr string
	}{
		{"configs orders-v1", 0, "^Dynamic configs for topic orders-v1 are:\n$", ""},
		{"configs describe --entity-type brokers 1", 0, "^Dynamic configs for broker 1 are:\n$", ""},
		{"configs --describe --broker 1 tmp1", 0, "broker 1", `"tmp1" is ignored`},
		{"configs tmp2", 1, ".", `Did you mean tmp1\?`},
		{"configs alter tmp1 --add-config retention.ms=86400000,retention.bytes=9999999", 0, "^Completed", "^Warning: .* is below its segment.bytes.*\n$"},
		{"configs alter tmp1 --add-config retention.ms=0", 0, "^Completed", "may delete records that topic tmp1 has now"},
		{"configs alter tmp1 --add-config retention.m=9 --dry-run", 1, "", `Did you mean retention.ms\?`},
		{"get-offsets orders.v1", 0, "^orders.v1:0:1\n$", ""},
		{"get-offsets orders.v1 --time 90m", 0, "^orders.v1:0:0\n$", ""},
		{"console-consumer orders.v1 --from-beginning --max-messages 1 --timeout-ms 1m", 0, "^v\n$", "."},
		{"decommission 7", 1, "", "broker 7 is not running"},
		{"status --version", 0, "^3.9.1\n$", `^barnabas version \d`},
		{"delete-records --offset-json-file @D/beyond.json", 1, "error: The", "orders-v1-0 failed"},
		{"delete-records --offset-json-file @D/beyond.json --dry-run", 1, "", "beyond the end"},
		{"delete-records --offset-json-file @D/absent.json", 0, "low_watermark: 0", "gone-0 does not exist"},
		{"reassign-partitions execute --reassignment-json-file @D/plan.json", 1, "", "^Topic gone not found"},
		{"consumer-groups reset-offsets billing --all-topics --to-earliest --execute=false", 1, "", "takes no value"},
		{"topics delete --topic tmp1 --topic __.* --dry-run", 0, "would delete", "only the last --topic.*\n.*internal topic"},
		{"topics delete tap2", 1, "", "as expected.\n"},
		{"topics alter tmp1 --partitions 2", 0, "", "now has 2 partitions"},
		{"topics delete --topic ''", 1, "", "is empty"},
		{"topics delete ''", 1, "", "is empty"},
		{"topics delete --topic orders.v1 --dry-run --output json", 0, `"wouldDelete":\["orders.v1"\]`, ""},
		{"topics empty orders.v1", 0, "^Emptied topic orders.v1.\n$", ""},
		{"topics delete orders.v1,tmp.*,gone", 0, "", "\"gone\" does not exist.\nDeleted topic orders.v1.\nDeleted topic tmp1.\n$"},
		{"get-offsets orders-v1 --time earliest", 0, "^orders-v1:0:0\n$", ""},
	} {
		cmd := c.command(step.line + at)
		stdout, stderr, _ := real.Try(t, time.Minute, cmd)
		matches := func(pattern, text string) bool { return regexp.MustCompile(cmp.Or(pattern, "^$")).MatchString(text) }
		if status := cmd.ProcessState.ExitCode(); status != step.status || !matches(step.stdout, stdout) || !matches(step.stderr, stderr) {
			t.Errorf("%s: status %d\nstdout: %s\nstderr: %s", step.line, status, stdout, stderr)
		}
	}
}
