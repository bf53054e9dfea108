package diagnosis

import (
	"context"
	"fmt"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/storage/layout"
)

var (
	setAsideFiles = problem.Define(problem.Definition{
		Code: "set-aside-files", Severity: problem.Warning,
		Meaning: "A follower has truncated its log and [set aside](../recover/set-aside.md) records that may have been committed: " +
			"after an unclean election, a possible loss, or the drill or failover of a standby. " +
			"The uncommitted records that a clean change of leader leaves are not reported, nor are records that a link has copied again.",
		Remedy: "Read the files, and restore only what the topic lacks with `barnabas restore-records`: " +
			"neither the records of a drill, nor output that applications write again after a failover. " +
			"Then delete the files, or let them expire.",
		Runbook: "docs/recover/set-aside.md",
	})
	heldFiles = problem.Define(problem.Definition{
		Code: "held-files", Severity: problem.Warning,
		Meaning: "A broker has [quarantined](../recover/damage.md#quarantine) bytes that may be the last copy of records. " +
			"They never expire.",
		Remedy:  "Inspect the `*.held.cut` files with `barnabas dump-log`, and delete them.",
		Runbook: "docs/recover/damage.md",
	})
	strayLogs = problem.Define(problem.Definition{
		Code: "stray-logs", Severity: problem.Warning,
		Meaning: "A broker has [quarantined](../recover/damage.md#quarantine) the log of an earlier topic of the same name, " +
			"or of a removed replica whose partition was offline or reported a possible loss. It never expires.",
		Remedy:  "Inspect the directories with `barnabas dump-log`, and remove them while the broker is stopped.",
		Runbook: "docs/recover/damage.md",
	})
)

// keptFilesLast spaces the listings of large log directories. The history would have one made every ten seconds.
func (b *Broker) keptFilesLast() time.Duration {
	const perLog, most = 10 * time.Millisecond, 5 * time.Minute
	return min(time.Duration(len(b.Storage.Logs()))*perLog, most)
}

func (b *Broker) checkKeptFiles(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	for _, kept := range b.Storage.KeptFiles() {
		add := func(d problem.Definition, count int, what, advice string) {
			if count == 0 {
				return
			}
			cause := fmt.Sprintf("%s on broker %d keeps %s (%d)", kept.Dir, b.ID, what, count)
			remedy := problem.Remedy{Loss: "They may be the only copy of their records.", Text: advice}
			problems = append(problems, d.New(problem.Node(b.ID), cause, remedy))
		}
		add(setAsideFiles, kept.SetAside+b.countInDoubt(kept.Uncommitted), "files of truncated records",
			"Read the files set-aside.* with barnabas dump-log. Restore only what the topic lacks, with barnabas restore-records: "+
				"producers may have sent the records again. Restore neither the records of a drill, nor output that "+
				"applications write again after a failover. Then delete the files, or let them expire.")
		add(heldFiles, kept.Held, "quarantined files",
			"Inspect the files *.held.cut with barnabas dump-log, and then delete them. Most are in partition directories.")
		add(strayLogs, kept.Stray, "logs of earlier topics or removed replicas",
			"Inspect the directories *stray* with barnabas dump-log, and then remove them while the broker is stopped.")
	}
	return problems, nil
}

// countInDoubt counts the files whose partition reports a possible loss. A leader serves before its
// loss is in ZooKeeper, so a follower may have marked them as uncommitted without knowing of it.
func (b *Broker) countInDoubt(uncommitted []layout.SetAsideFile) int {
	count := 0
	for _, f := range uncommitted {
		entry, lost := b.Losses.Reported(f.Partition)
		if !lost {
			continue
		}
		if topic := b.Metadata.Topic(entry.Topic); topic != nil && topic.ID.String() == entry.TopicID {
			count++
		}
	}
	return count
}
