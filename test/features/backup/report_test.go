//go:build interop

package backup

import (
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/backup/backupreq"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

//tier:release runs a cluster to check a report
func TestARestoreNamesWhatApplicationsMustKnow(t *testing.T) {
	c, _, root := single(t)
	c.CreateTopic("credit", 1)
	c.CreateTopic("word-count-totals-changelog", 1)
	c.Produce("credit", "a=plain")
	c.Produce("word-count-totals-changelog", "a=1")
	c.Commit("word-count", "word-count-totals-changelog", 0, 1)
	k := c.Client(kgo.TransactionalID("tx"), kgo.TransactionTimeout(10*time.Minute))
	fixture.Check(t, k.BeginTransaction())
	c.Send(k, "credit", 0, "b=first", "c=second")
	cut := takeSnapshot(c.User)
	c.Run("topics delete --topic credit")
	fixture.Check(t, k.EndTransaction(c.Context(), kgo.TryCommit))

	report := c.Await("restore --topic credit", "Restored from")
	fixture.Contains(t, report, "credit-0: within offsets 1 to 2", "may have committed")
	read := regexp.MustCompile(`barnabas console-consumer .*(--topic .*)`).FindStringSubmatch(report)[1]
	c.Succeeds("console-consumer "+read, "Offset:1 b first", "Offset:2 c second")

	from := " --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	report = fixture.Single(t, small()...).Succeeds("restore --output json --time " + cut + from)
	fixture.Contains(t, strings.Join(strings.Fields(report), ""),
		`"kind":"cut"`, `"exact":true`, `"first_offset":1`, `"streams_applications":["word-count"]`, "remove-local-state",
		`"inexact_topics":[]`, `"retention_paused":true`)
	if strings.Count(report, `"aborted"`) != 1 {
		t.Errorf("the aborted transactions are not listed once:\n%s", report)
	}
	fixture.Lacks(t, report, "may have committed")
}

func TestTheBackupOfAStandbyIsNoConsistentCut(t *testing.T) {
	standby, _, root := single(t)
	primary := fixture.Single(t, small()...)
	primary.CreateTopic("t", 1)
	primary.Produce("t", "a=1")
	standby.Run("mirror create --name primary --topics t --source " + primary.Bootstrap)
	standby.Read("t", 0)
	takeSnapshot(standby.User)
	from := " --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	report := fixture.Single(t, small()...).Succeeds("restore"+from, "may be torn")
	fixture.Lacks(t, report, "transactions are whole", "resume exactly")
}

func TestDeniedObjectsAreAProblemAndARestoreCanPassThem(t *testing.T) {
	var denying atomic.Bool
	store := real.StartS3(t).Behind(func(r *http.Request) int {
		if denying.Load() && r.Method == http.MethodGet && strings.Contains(r.URL.Path, "/00000000000000000000-") {
			return http.StatusForbidden
		}
		return 0
	})
	c := fixture.Single(t, small(append(store.Properties("backup."), secret)...)...)
	c.CreateTopic("t", 1)
	for _, record := range []string{"a=archived", "b=recent"} {
		c.Produce("t", record)
		takeSnapshot(c.User)
	}
	c.Node(1).Stop()
	denying.Store(true)
	c.Node(1).Restart(t) // a new controller sweeps at once
	c.Await("status", "backup-unreadable")
	fixture.Lacks(t, c.Exits(2, "backup status", "denies access"), "Backup: complete")
	c.Fails("restore --topic t --as part --skip-bad-objects", "lacks offsets 0 to 0, whose object cannot be read", "AccessDenied")
	fixture.Equal(t, c.Read("part", 0), "1:b=recent")

	denying.Store(false)
	takeSnapshot(c.User)
	c.Run("restore --topic t --as whole")
	fixture.Equal(t, c.Read("whole", 0), "0:a=archived", "1:b=recent")
}

//tier:release runs a cluster to check a report
func TestADryRunAndARestoreAgreeAndNameTheQueues(t *testing.T) {
	c, _, root := single(t, "backup.max.lag.ms=3600000")
	for _, topic := range []string{"jobs", "scratch"} {
		c.CreateTopic(topic, 1)
		c.Produce(topic, "a=1")
	}
	c.Await("share-groups reset-offsets --group workers --topic jobs --to-earliest --execute", "workers jobs 0 0")
	takeSnapshot(c.User)

	// Whether the cut of this time has the second record depends on the rounds. Both commands must agree on it.
	c.Produce("scratch", "b=2")
	c.DeleteRecords("scratch", 0, 1)
	purged := time.Now().UTC().Format(backupreq.TimeFormat)
	empty := fixture.Single(t, small()...)
	restore := "restore --time " + purged + " --from " + fixture.PropertiesFile(t, secret, "backup.storage.root="+root)
	preview := empty.Succeeds(restore + " --dry-run --removed-records include")
	end := regexp.MustCompile(`scratch, with 1 partition and about (\d+) offsets`).FindStringSubmatch(preview)
	if end == nil {
		t.Fatalf("the dry run does not count the offsets of scratch:\n%s", preview)
	}
	empty.Succeeds(restore+" --removed-records include", "scratch 0 0 "+end[1]+" ",
		"unless they use a topic or group below", "Share groups whose finished jobs can run again (1): workers")
}
