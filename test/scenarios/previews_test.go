package scenarios

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"barnabas/test/support/fixture"

	"github.com/twmb/franz-go/pkg/kgo"
)

func previewFile(t *testing.T, name, text string) string {
	file := filepath.Join(t.TempDir(), name)
	fixture.Check(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

func TestAPreviewNamesTheGroupsThatLoseUnreadRecords(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.CreateTopic("clicks", 1)
	c.CreateTopic("other", 1)

	// Offsets 0 to 59 are two days old, and 60 to 99 are new.
	var records []*kgo.Record
	for i := range 100 {
		r := &kgo.Record{Topic: "clicks", Value: []byte(strings.Repeat("x", 1000))}
		if i < 60 {
			r.Timestamp = time.Now().Add(-48 * time.Hour)
		}
		records = append(records, r)
	}
	c.SendRecords(c.Client(kgo.ProducerBatchCompression(kgo.NoCompression())), records...)
	c.Commit("behind", "clicks", 0, 10)
	c.Commit("recent", "clicks", 0, 90)
	c.Commit("finished", "clicks", 0, 100)
	c.Commit("unrelated", "other", 0, 0)

	lower := previewFile(t, "lower.yaml", "topics:\n  - name: clicks\n    config:\n      retention.ms: 86400000\n")
	below := previewFile(t, "offsets.json", `{"version": 1, "partitions": [{"topic": "clicks", "partition": 0, "offset": 91}]}`)
	for command, want := range map[string][]string{
		"topics empty clicks":                                                    {"behind may lose 90 unread records", "recent may lose 10 unread records"},
		"topics delete clicks,other":                                             {"behind may lose 90 unread records", "recent may lose 10 unread records"},
		"delete-records -f " + below:                                             {"behind may lose 81 unread records", "recent may lose 1 unread record"},
		"configs set clicks retention.ms=1d":                                     {"behind may lose 50 unread records"},
		"configs set clicks retention.bytes=50000":                               {"behind may lose 41 unread records"},
		"configs set clicks retention.ms=3d":                                     nil,
		"configs alter --broker-defaults --add-config log.retention.ms=86400000": {"behind may lose 50 unread records"},
		"apply --allow-record-loss " + lower:                                     {"behind may lose 50 unread records"},
		"configs set clicks retention.ms=1d cleanup.policy=compact":              nil,
		"configs set clicks retention.ms=30d retention.bytes=100000000000":       nil,
	} {
		var got []string
		for line := range strings.Lines(c.Succeeds(command + " --dry-run")) {
			if rest, isLoss := strings.CutPrefix(line, "Warning: Group "); isLoss {
				got = append(got, strings.TrimSuffix(rest, " of topic clicks.\n"))
			}
		}
		if fmt.Sprint(got) != fmt.Sprint(want) {
			t.Errorf("%s: losses = %q, want %q", command, got, want)
		}
	}

	c.Fails("apply "+lower, "Group behind may lose 50 unread records", "--allow-record-loss allows it")
	c.Succeeds("delete-records -f "+below, "Group behind may lose 81 unread records")
	c.Succeeds("topics empty clicks", "Group behind may lose 9 unread records")
	fixture.Lacks(t, c.Succeeds("topics delete clicks"), "unread")
}

func TestGrowingACompactedTopicWarnsOfItsKeys(t *testing.T) {
	t.Parallel()
	c := fixture.Start(t, 1)
	c.Run("topics create prices -p 1 -c cleanup.policy=compact")
	c.CreateTopic("clicks", 1)

	const warning = "The key then has two current values"
	file := previewFile(t, "prices.yaml", "topics:\n  - name: prices\n    partitions: 2\n")
	c.Succeeds("apply --allow-more-partitions --dry-run "+file, warning)
	c.Succeeds("topics alter prices -p 2 --dry-run", warning)
	fixture.Lacks(t, c.Succeeds("topics alter clicks -p 2"), warning)
}

func TestEndingAUsersAccessNamesItsConnectedClient(t *testing.T) {
	t.Parallel()
	c := fixture.Init(t, 1)
	const password = "correct-horse-battery"
	c.CreateTopic("orders", 1)
	for _, user := range []string{"billing", "retired"} {
		c.Run("users create " + user + " --consume orders --group billing --password-file " + previewFile(t, "password", password))
	}
	c.Login("billing", password).Client(kgo.ClientID("invoices"), kgo.ConsumeTopics("orders"))
	c.Await("clients", "invoices")

	const warning = "Warning: Client invoices on 127.0.0.1 (User:billing) is connected now."
	file := previewFile(t, "users.yaml", "users:\n  - name: billing\n")
	c.Succeeds("users delete billing --dry-run", warning)
	c.Succeeds("acls remove --topic orders --dry-run", warning)
	c.Succeeds("apply --prune --dry-run "+file, warning)
	fixture.Lacks(t, c.Succeeds("users delete retired"), "connected now")
	c.Succeeds("acls remove --topic orders --allow-principal User:billing --operation Read --yes", warning)
}
