package lint

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// runbooks are the rows of the index, the most urgent first. The codes of a row are those of the
// problems whose Runbook is its page, so a new problem needs a row only if its runbook is new too.
var runbooks = []struct {
	symptom, title, page string
	more                 string // in Markdown, after the link
}{
	{symptom: "One node is gone, and the cluster is degraded", title: "A lost machine", page: "docs/recover/lost-machine.md"},
	{symptom: "Most nodes are gone, and nothing can be changed", title: "A lost majority", page: "docs/recover/lost-majority.md"},
	{symptom: "Producers get `KAFKA_STORAGE_ERROR`", title: "A full disk", page: "docs/recover/full-disk.md"},
	{symptom: "A disk will soon be full", title: "Before the disk is full", page: "docs/recover/full-disk.md#before-the-disk-is-full"},
	{symptom: "A group has stopped reading, or loses records to retention", title: "A group that falls behind", page: "docs/recover/group-behind.md"},
	{symptom: "TLS handshakes fail, also for `status`", title: "An expired certificate", page: "docs/recover/expired-certificate.md"},
	{symptom: "A partition has no leader", title: "An offline partition", page: "docs/recover/offline-partition.md"},
	{symptom: "A topic is unreadable after a change of controller", title: "A lost topic id", page: "docs/recover/topic-id.md"},
	{symptom: "A topic or some of its records were deleted", title: "A deleted topic", page: "docs/recover/deleted-topic.md"},
	{symptom: "No node is left, so `status` cannot connect", title: "A lost region", page: "docs/recover/lost-region.md"},
	{symptom: "After a restore or failover, Flink restarts in a loop or Kafka Streams counts twice",
		title: "Applications after a recovery", page: "docs/recover/applications.md"},
	{symptom: "Nodes exit, and say that the ZooKeeper directories are empty or that ZooKeeper has no cluster id",
		title: "Lost metadata", page: "docs/recover/lost-metadata.md", more: ", or [older metadata](older-metadata.md) if you have a copy"},
	{symptom: "Consumers fail at one offset", title: "Corrupt files", page: "docs/recover/damage.md"},
	{symptom: "Records are missing after an election", title: "Truncated records", page: "docs/recover/set-aside.md"},
	{symptom: "Records cannot be decoded", title: "Protecting schemas", page: "docs/operate/copies/schemas.md#if-the-topic-is-lost"},
	{symptom: "A topic stores records that do not fit its schema", title: "Turn it on", page: "docs/develop/validation.md#turn-it-on"},
	{symptom: "A topic that validates schemas stores nothing, and its producers retry",
		title: "An unusable schema", page: "docs/reference/validation.md#an-unusable-schema"},
	{symptom: "Transactions hang or were aborted", title: "After a possible loss", page: "docs/operate/durability.md#after-a-possible-loss"},
	{symptom: "A disk has failed, or replicas do not move", title: "Scaling", page: "docs/operate/scaling/README.md"},
	{symptom: "A node keeps its old certificate", title: "Change a CA", page: "docs/operate/security/tls.md#change-a-ca"},
	{symptom: "OAuth clients cannot log in to a restarted node",
		title: "If a listener has no keys", page: "docs/operate/security/oauth.md#if-a-listener-has-no-keys"},
	{symptom: "A group's members have a right that an ACL denies them", title: "Groups", page: "docs/operate/security/authorization.md#groups"},
	{symptom: "Outside clients can use only some partitions", title: "Clients outside the network", page: "docs/operate/outside.md"},
	{symptom: "A node's clock is wrong", title: "A wrong clock", page: "docs/operate/daily/cleanup.md#a-wrong-clock"},
	{symptom: "Old records are not removed", title: "Retention and compaction", page: "docs/operate/daily/cleanup.md"},
	{symptom: "New records vanish within minutes", title: "Timestamps in the past", page: "docs/operate/daily/cleanup.md#timestamps-in-the-past"},
	{symptom: "Old offsets or schemas vanish", title: "Internal topics", page: "docs/operate/daily/cleanup.md#internal-topics"},
	{symptom: "A topic's configuration is invalid", title: "Suspended cleanup", page: "docs/zookeeper/stored-configuration.md#suspended-cleanup"},
	{symptom: "A config cannot be described, or an ACL is not listed",
		title: "Values that are too long", page: "docs/zookeeper/stored-configuration.md#values-that-are-too-long"},
	{symptom: "You must put back a copy of a broker's disk", title: "A broker's disk from a copy", page: "docs/recover/restored-disk.md"},
	{symptom: "The backup is behind or unreadable", title: "Backup", page: "docs/operate/copies/backup.md"},
	{symptom: "A restore stops, or asks you to choose", title: "Choices during a restore", page: "docs/recover/restore.md"},
	{symptom: "Restored topics delete no old records", title: "Resume retention", page: "docs/recover/restore.md#resume-retention"},
	{symptom: "A standby is behind", title: "A link that stops or falls behind", page: "docs/recover/mirror.md"},
	{symptom: "A link keeps too many records, or its secrets are in clear text", title: "Mirroring", page: "docs/operate/copies/mirroring.md"},
	{symptom: "A standby has failed over, and no longer copies", title: "A standby", page: "docs/operate/copies/standby.md"},
	{symptom: "A link is slower than the producers", title: "Ceilings", page: "docs/operate/scaling/hardware.md#ceilings"},
	{symptom: "The remote store fails", title: "Tiered storage", page: "docs/operate/copies/tiered-storage.md#when-something-fails"},
	{symptom: "A share group drops records, or does not finish them", title: "Queues", page: "docs/develop/queues.md"},
	{symptom: "One failure could lose records or stop writes", title: "`barnabas protect`", page: "docs/reference/commands/protect.md"},
	{symptom: "Only some nodes fsync", title: "Turning fsync off", page: "docs/operate/durability.md#turning-fsync-off"},
	{symptom: "The quorum is at risk", title: "The quorum", page: "docs/operate/scaling/quorum.md"},
	{symptom: "A Kafka broker has the logs of a deleted topic",
		title: "Deleting a topic while a broker is down", page: "docs/operate/migration/rolling.md#deleting-a-topic-while-a-broker-is-down"},
	{symptom: "A broker that has replaced Kafka replicates nothing",
		title: "Migrating from Kafka", page: "docs/operate/migration/rolling.md#if-a-step-fails"},
	{symptom: "A team cannot create or grow topics", title: "A team over its limit", page: "docs/reference/teams.md#a-team-over-its-limit"},
	{symptom: "A broker ignores the limits of teams", title: "Older brokers", page: "docs/reference/teams.md#older-brokers"},
	{symptom: "An upgrade is not finished", title: "Upgrading", page: "docs/operate/upgrade.md"},
	{symptom: "No notification arrives", title: "If no message arrives", page: "docs/reference/notifications.md#if-no-message-arrives"},
	{symptom: "`status` could not check everything", title: "Problems", page: "docs/operate/monitoring.md#problems"},
}

const runbookIndexHead = `<!-- This table is generated by internal/lint/runbooks_test.go; do not edit it. -->

| You see | Problem codes | Runbook |
|---|---|---|
`

func TestRunbookIndex(t *testing.T) {
	codes := map[string][]string{} // by page
	_, sources := parse(t)
	for _, s := range sources {
		if s.test {
			continue
		}
		for _, literal := range problemDefinitions(s.file) {
			fields := fieldTexts(literal)
			codes[fields["Runbook"]] = append(codes[fields["Runbook"]], "`"+fields["Code"]+"`")
		}
	}

	table := runbookIndexHead
	for _, r := range runbooks {
		link, err := filepath.Rel("docs/recover", r.page)
		if err != nil {
			t.Fatal(err)
		}
		slices.Sort(codes[r.page])
		table += fmt.Sprintf("| %s | %s | [%s](%s)%s |\n", r.symptom, strings.Join(codes[r.page], ", "), r.title, link, r.more)
		delete(codes, r.page)
	}
	for _, page := range slices.Sorted(maps.Keys(codes)) {
		t.Errorf("the Runbook of %s is %q, want a literal that is a page of `runbooks` in internal/lint/runbooks_test.go; add a row for a new one",
			codes[page], page)
	}

	// The rest of the page is written by hand.
	file := filepath.Join(root(t), "docs/recover/README.md")
	have, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	generated := regexp.MustCompile(regexp.QuoteMeta(runbookIndexHead) + `(?:\|.*\n)*`)
	if !generated.Match(have) {
		t.Fatalf("%s has no index, want a table that begins with:\n%s", file, runbookIndexHead)
	}
	page := generated.ReplaceAllLiteralString(string(have), table)

	if *update {
		if err := os.WriteFile(file, []byte(page), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if string(have) != page {
		t.Errorf("%s is out of date: go test ./internal/lint -run TestRunbookIndex -update", file)
	}
}
