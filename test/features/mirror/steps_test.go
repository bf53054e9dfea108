//go:build interop

package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

// runSteps gives a shell the commands of the numbered steps in a text, and returns what they have saved.
func runSteps(c fixture.User, text string) (saved string) {
	t := c.T()
	t.Helper()
	dir := t.TempDir()
	steps := regexp.MustCompile(`(?m)^.*\n {7}barnabas (.*)$`).FindAllStringSubmatch(text, -1)
	if len(steps) == 0 {
		t.Fatalf("there are no steps in:\n%s", text)
	}
	for _, step := range steps {
		run := func() error {
			shell := exec.CommandContext(c.Context(), "sh", "-c", `exec "$0" `+step[1], real.Binary(t))
			shell.Dir = dir
			output, err := shell.CombinedOutput()
			return expect(step[1]+": "+string(output), err, nil)
		}
		switch {
		case strings.HasPrefix(step[1], "mirror promote"):
		case strings.Contains(step[0], "If you keep both logs"): // the alternative to copying a topic again
		case strings.Contains(step[0], "Repeat this if"):
			c.Eventually(run)
		default:
			fixture.Check(t, run())
		}
	}
	files, err := os.ReadDir(dir)
	fixture.Check(t, err)
	for _, file := range files {
		data, err := os.ReadFile(filepath.Join(dir, file.Name()))
		fixture.Check(t, err)
		saved += string(data)
	}
	return saved
}

//tier:release runs a cluster for a rarer case
func TestThePrintedStepsOfAFailbackRemoveTheDifferences(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, authorizer...)
	standby, _ := single(t, authorizer...)
	const acl = " --allow-principal User:o'neil --operation DescribeConfigs --topic t --group g --resource-pattern-type prefixed"
	primary.CreateTopic("t.1", 1)
	primary.Succeeds("acls --add" + acl)
	primary.Succeeds("acls --add --allow-principal User:former-admin --operation Alter --cluster")
	writeBatches(primary, "t.1", "a", "b", "c")
	createLink(standby, "t", primary, "--acls")
	promoteLink(standby, "t")

	standby.Succeeds("acls --remove --force" + acl)
	standby.Succeeds("acls --add --allow-principal User:new --operation IdempotentWrite --cluster")
	standby.Succeeds("configs --alter --group workers --add-config share.auto.offset.reset=earliest")
	commit(standby, "g", "t.1", 1)
	fixture.Check(t, trim(primary, "t.1", 2))
	primary.Succeeds("mirror follow --name t --topics t.* --acls --source " + standby.Bootstrap)
	runSteps(primary, primary.Await("mirror promote --name t --timeout 1ms", "group g has yet to read", "topics --delete"))

	report := promoteLink(primary, "t")
	fixture.Contains(t, report, "all records of the source", "resume exactly.")
	fixture.Lacks(t, report, "will not carry over", "only here", "Not compared")
	awaitValues(primary, "t.1", "a b c")
	primary.AwaitCommitted("g", "t.1", 1)
	fixture.Lacks(t, primary.Succeeds("acls --list", "User:new"), "neil", "former-admin")
}

func TestACompactedPartitionKeepsHistoryThatItsSourceLacks(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, _ := single(t)
	primary.CreateTopic("t", 1, "cleanup.policy=compact,delete")
	writeBatches(primary, "t", "old=1", "k=1")
	createLink(standby, "t", primary)
	promoteLink(standby, "t")
	fixture.Check(t, trim(primary, "t", 1))
	standby.Succeeds("configs --alter --topic t --add-config segment.ms=1,min.cleanable.dirty.ratio=0")
	writeBatches(standby, "t", "k=drill")
	fillers := 0
	standby.Eventually(func() error {
		fillers++
		writeBatches(standby, "t", fmt.Sprintf("filler%d=1", fillers))
		return contains(valuesOf(standby, "t"), "old=1 k=drill")
	})

	standby.Succeeds("mirror follow --name t --truncate")
	standby.Await("mirror status", "t stopped", "the source lacks its oldest records", "--follow-deletions")
	fixture.Contains(t, valuesOf(standby, "t"), "old=1")
	standby.Succeeds("mirror resume --name t --topics t --truncate --follow-deletions")
	awaitValues(standby, "t", "k=1")
}

func TestThePrintedFailoverOfAStoppedPartitionKeepsItsRecords(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, "mirror.cut.interval.ms=200")
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	writeBatches(primary, "t", "before-cut")
	commit(primary, "g", "t", 1)
	createLink(standby, "t", primary, "--consistent")
	standby.AwaitCommitted("g", "t", 1)
	primary.Succeeds(setCutInterval + "0")
	standby.Await("mirror status", "the source takes no cuts")
	writeBatches(primary, "t", "after-cut")
	awaitValues(standby, "t", "before-cut after-cut")
	primary.Succeeds("topics --delete --topic t")
	awaitSuccess(primary, "topics --create --topic t --partitions 1")

	const offer = "To keep them and allow writes:"
	standby.Await("mirror status", offer)
	_, rest, _ := strings.Cut(standby.Output("mirror status"), offer+"\n  ")
	line, _, _ := strings.Cut(rest, "\n")
	runSteps(standby, offer+"\n       "+line)
	writeBatches(standby, "t", "new")
	fixture.Check(t, expect("the records", valuesOf(standby, "t"), "before-cut after-cut new"))
}

func TestAFailoverDoesNotClaimASkippedTopic(t *testing.T) {
	t.Parallel()
	primary, _ := single(t, "mirror.cut.interval.ms=200")
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	primary.CreateTopic("t-both", 1)
	standby.CreateTopic("t-both", 1)
	createLink(standby, "t", primary, "--consistent")
	standby.Await("mirror status", "The recovery point is")
	standby.Succeeds("mirror pause --name t")
	standby.Await("mirror status", "since the link was paused have not been compared")
	standby.Succeeds("mirror failover --name t", "unless they use a topic", "Topics that are not at this point (1): t-both")
}

func TestAFailoverFailsWithATopicThatWasReplacedDuringADrill(t *testing.T) {
	t.Parallel()
	primary, _ := single(t)
	standby, _ := single(t)
	primary.CreateTopic("t", 1)
	primary.CreateTopic("t-replaced", 1)
	writeBatches(primary, "t-replaced", "a")
	createLink(standby, "t", primary)
	awaitValues(standby, "t-replaced", "a")
	standby.Succeeds("mirror failover --name t")

	primary.Succeeds("topics delete --topic t-replaced")
	primary.Await("topics create --topic t-replaced", "Created topic")
	primary.Await("get-offsets --topic t-replaced", "t-replaced:0:0")
	standby.Succeeds("mirror follow --name t --truncate")
	standby.Await("mirror status", "this copy cannot follow", "as an old copy")
	standby.Fails("mirror failover --name t", "written at the source since then: t-replaced")
}
