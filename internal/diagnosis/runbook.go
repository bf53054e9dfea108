package diagnosis

import (
	"slices"

	"barnabas/internal/protocol/problem"
)

// runbooks are pages below docs. A test compares them with the index in docs/recover/README.md.
var runbooks = []struct {
	page  string
	codes []problem.Code
}{
	{"recover/lost-machine.md", []problem.Code{
		"broker-down", "voter-down", "failure-detected", "partition-under-replicated",
		"partition-under-min-isr", "deletion-blocked",
	}},
	{"recover/lost-majority.md", []problem.Code{"quorum-unavailable", "zookeeper-disconnected", "no-controller"}},
	{"recover/full-disk.md", []problem.Code{"disk-full", "disk-above-limit"}},
	{"recover/expired-certificate.md", []problem.Code{"certificate-expiring", "certificate-expired"}},
	{"recover/offline-partition.md", []problem.Code{"partition-offline", "election-waits"}},
	{"recover/topic-id.md", []problem.Code{"topic-id-mismatch"}},
	{"recover/damage.md", []problem.Code{"replicas-damaged", "repair-failing", "held-files", "stray-logs"}},
	{"recover/set-aside.md", []problem.Code{"possible-loss", "set-aside-files", "late-replica-records"}},
	{"operate/copies/schemas.md#if-the-topic-is-lost", []problem.Code{"schemas-lost"}},
	{"operate/durability.md#after-a-possible-loss", []problem.Code{"transaction-aborted", "transaction-hanging", "producer-unreconciled"}},
	{"operate/scaling/README.md", []problem.Code{"log-dir-offline", "moves-stalled", "partition-depends-on-rack"}},
	{"operate/security/tls.md#change-a-ca", []problem.Code{"certificate-not-loaded"}},
	{"operate/security/oauth.md#if-a-listener-has-no-keys", []problem.Code{"oauth-keys-missing"}},
	{"operate/daily/cleanup.md#a-wrong-clock", []problem.Code{"clock-ahead", "clock-behind"}},
	{"operate/daily/cleanup.md", []problem.Code{"compaction-failed", "compaction-overdue", "future-timestamp"}},
	{"zookeeper/stored-configuration.md#suspended-cleanup", []problem.Code{"cleanup-suspended"}},
	{"operate/copies/backup.md", []problem.Code{
		"backup-failing", "backup-late", "backup-object-corrupt", "backup-unreadable", "backup-sweep-failing",
		"backup-group-stale", "backup-missing", "restore-retention-paused",
	}},
	{"operate/copies/mirroring.md", []problem.Code{
		"mirror-link", "mirror-topic", "mirror-topic-skipped", "mirror-group", "mirror-cuts-failing",
		"mirror-offsets-behind", "mirror-recovery-point", "mirror-history-grows", "mirror-secrets-unencrypted",
	}},
	{"operate/copies/standby.md", []problem.Code{"mirror-failed-over"}},
	{"operate/copies/tiered-storage.md#when-something-fails", []problem.Code{"tiered-storage-failing"}},
	{"develop/queues.md", []problem.Code{"dead-letters-stuck", "share-records-dropped", "share-limit-reached"}},
	{"operate/scaling/hardware.md#ceilings", []problem.Code{"mirror-falling-behind"}},
	{"reference/commands/protect.md", []problem.Code{
		"topic-single-copy", "topic-low-min-isr", "topic-no-spare-replica", "default-single-copy", "default-low-min-isr",
	}},
	{"operate/durability.md#fsync-everything", []problem.Code{"fsync-differs"}},
	{"operate/scaling/quorum.md", []problem.Code{"controller-port-open", "quorum-depends-on-rack", "quorum-two-voters"}},
	{"operate/migration/rolling.md#deleting-a-topic-while-a-broker-is-down", []problem.Code{"deletion-missed"}},
	{"operate/migration/rolling.md#if-a-step-fails", []problem.Code{"protocol-too-new"}},
	{"operate/upgrade.md", []problem.Code{"mixed-releases"}},
	{"operate/monitoring.md#problems", []problem.Code{"check-failed", "check-denied"}},
}

// Runbook returns the page of the manual that says how to end a problem.
func Runbook(code problem.Code) string {
	for _, r := range runbooks {
		if slices.Contains(r.codes, code) {
			return "docs/" + r.page
		}
	}
	return "docs/reference/problems.md#" + string(code) // such as a code of a later release
}
