//go:build interop

package backup

import (
	"os"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestResumingKeepsTheRetentionThatTheOperatorChose(t *testing.T) {
	c, _, _ := single(t)
	c.CreateTopic("t", 1, "retention.ms=3600000")
	c.Produce("t", "a=1")
	takeSnapshot(c.User)
	for _, name := range []string{"raised", "validated", "kept"} {
		c.Run("restore --topic t --as " + name)
	}

	c.Run("configs alter --topic raised --add-config retention.ms=-1")
	_, err := c.Admin().ValidateAlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "validated")
	fixture.Check(t, err)
	c.Run("restore resume-retention --topic raised")
	fixture.Lacks(t, c.Succeeds("topics describe --topic raised", "retention.ms=-1"), "retention.bytes")

	c.Fails("restore --keep", "needs resume-retention")
	c.Succeeds("restore resume-retention --keep --topic kept", "retention.bytes=-1: kept", "retention.ms=-1: kept")
	c.Succeeds("restore resume-retention", "Resumed the retention of validated.")
	c.Succeeds("topics describe --topic kept", "retention.ms=-1")
	c.Succeeds("topics describe --topic validated", "retention.ms=3600000")
}

//tier:release runs a cluster to check a report
func TestTheBackupOfAnAbandonedDrillShowsItsOrigin(t *testing.T) {
	c, _, root := single(t, "log.retention.ms=3600000")
	c.CreateTopic("t", 1)
	for range 2 {
		c.Produce("t", "a=1")
		takeSnapshot(c.User)
	}
	fixture.Check(t, os.WriteFile(chunks(root)[1], []byte("corrupt"), 0o600))

	drill := fixture.Single(t, small(secret, "backup.storage.root="+root)...)
	p := real.Start(t, "restore", drill.Command("restore"))
	p.UntilRunning(time.Minute, "the problem", func() bool { return strings.Contains(p.Output(), "put it back") })
	p.Kill()
	drill.Fails("restore --give-up", "an earlier command started at", "get the override retention.ms=3600000")
	takeSnapshot(drill.User)

	choices := drill.Fails("restore --topic t --as u", "several backups")
	lines := strings.Split(choices, "--backup=")
	if len(lines) != 3 {
		t.Fatalf("%d choices, want 2:\n%s", len(lines)-1, choices)
	}
	original, _, _ := strings.Cut(lines[1], " ")
	fixture.Contains(t, lines[2], "begun at", "restored from "+original, "given up")
}
