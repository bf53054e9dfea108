//go:build interop

package tools

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
)

func TestKafkasScriptsDoOnlyWhatTheyAreAsked(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	script := func(line, input string) (string, error) {
		cmd := asScript(t, strings.Fields(line+" --bootstrap-server "+c.Bootstrap))
		cmd.Stdin = strings.NewReader(input)
		out, said, err := real.Try(t, time.Minute, cmd)
		return out + said, err
	}
	c.CreateTopic("orders.v1", 1)
	c.CreateTopic("orders-v1", 1, "max.message.bytes=100")
	c.Commit("g", "orders-v1", 0, 0)
	c.Run("share-groups reset-offsets queue --topic orders-v1 --to-earliest --execute")

	for _, line := range []string{
		"consumer-groups --delete --group g", "consumer-groups --delete-offsets --group g --topic orders-v1",
		"share-groups --delete --group queue", "share-groups --delete-offsets --group queue --topic orders-v1",
	} {
		output, err := script(line+" --dry-run", "")
		fixture.Check(t, err)
		fixture.Contains(t, output, "Dry run: would delete")
	}
	c.Succeeds("groups describe g", "orders-v1")
	c.Succeeds("groups describe queue", "orders-v1")

	if output, err := script("console-producer --topic orders-v1", strings.Repeat("x", 200)+"\n"); err == nil {
		t.Errorf("the producer succeeded after a rejected record, want status 1:\n%s", output)
	}

	for _, line := range []string{"topics --alter --partitions 2 --topic orders.v1", "topics --delete --topic orders.v1"} {
		_, err := script(line, "")
		fixture.Check(t, err)
	}
	c.AwaitGone("topics list", "orders.v1")
	c.Succeeds("topics describe orders-v1", "PartitionCount: 1")
}

func TestALinkTakesATopicsNameLiterally(t *testing.T) {
	t.Parallel()
	source, standby := fixture.Start(t, 1), fixture.Start(t, 1)
	for _, topic := range []string{"orders.v1", "orders-v1", "refunds.v1", "refunds-v1"} {
		source.CreateTopic(topic, 1)
	}

	standby.Run("mirror create --name link --topics orders.v1 --source " + source.Bootstrap)
	standby.Await("mirror status", "orders.v1")
	standby.Run("mirror update --name link --topics orders.v1,refunds.v1")
	standby.Await("mirror status", `(pattern orders\.v1|refunds\.v1)`, "refunds.v1")
	fixture.Lacks(t, standby.Run("topics list"), "-v1")
}

func TestAPastedCommandTakesAGroupsNameLiterally(t *testing.T) {
	t.Parallel()
	const name = "night jobs;touch made;true"
	c := fixture.Start(t, 1)
	s := newExampleShell(t, c.Bootstrap, nil)
	s.succeeds("barnabas share-groups create '" + name + "' --topic jobs --dead-letter-topic dlq.night && echo job | barnabas produce jobs")
	s.succeeds("barnabas console-share-consumer jobs -g '" + name + "' -n 1 --reject")

	why := "barnabas why --interval 1ms --group '" + name + "'"
	awaitOutput(s, why, "1 record to replay")
	s.succeeds(regexp.MustCompile(`barnabas share-groups replay [^"]*`).FindString(s.succeeds(why)), "Sent 1 dead letter")
	if _, err := os.Stat(filepath.Join(s.dir, "made")); err == nil {
		t.Error("a part of the group's name ran as a command")
	}
}
