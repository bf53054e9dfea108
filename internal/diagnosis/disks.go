package diagnosis

import (
	"context"
	"errors"
	"fmt"

	"barnabas/internal/cluster/balance"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/storage"
	"barnabas/internal/sys/vfs"
)

var (
	dirOffline = problem.Define(problem.Definition{
		Code: "log-dir-offline", Severity: problem.Degraded,
		Meaning: "A log directory has failed, and its replicas are offline. The broker's log has the I/O error.",
		Remedy:  "[Replace the disk](../operate/scaling/README.md#disks), and restart the broker.",
		Runbook: "docs/operate/scaling/README.md",
	})
	diskAboveLimit = problem.Define(problem.Definition{
		Code: "disk-above-limit", Severity: problem.Degraded,
		Meaning: "The disk of a log directory is fuller than `balance.disk.limit.percent`.",
		Remedy:  "Lower the retention of the largest topics, [rebalance](../operate/scaling/README.md), or grow the disk.",
		Runbook: "docs/recover/full-disk.md",
	})
	diskFull = problem.Define(problem.Definition{
		Code: "disk-full", Severity: problem.Degraded,
		Meaning: "A log directory rejects writes for lack of disk space. Reads and retention continue.",
		Remedy:  "[Free space](../recover/full-disk.md), and writes resume. Do not remove log files, which are copied back from other replicas.",
		Runbook: "docs/recover/full-disk.md",
	})
	replicasDamaged = problem.Define(problem.Definition{
		Code: "replicas-damaged", Severity: problem.Degraded,
		Meaning: "Replicas have [missing or corrupt records](../recover/damage.md), or the id of another topic.",
		Remedy:  "The broker repairs them from other replicas. `barnabas why TOPIC` says if it cannot.",
		Runbook: "docs/recover/damage.md",
	})
	repairFailing = problem.Define(problem.Definition{
		Code: "repair-failing", Severity: problem.Degraded,
		Meaning: "No running replica can supply a range of damaged records, so fetches of that range fail.",
		Remedy: "Start any replica that is down, or put a copy of the file back. Otherwise " +
			"[give the records up](../recover/damage.md#when-no-replica-has-the-records) with `barnabas accept-loss`.",
		Runbook: "docs/recover/damage.md",
	})
	tierFailing = problem.Define(problem.Definition{
		Code: "tiered-storage-failing", Severity: problem.Degraded,
		Meaning: "A broker cannot use the remote store, or its uploads are five minutes behind.",
		Remedy:  "[Remove the cause](../operate/copies/tiered-storage.md#when-something-fails) before the disks fill.",
		Runbook: "docs/operate/copies/tiered-storage.md#when-something-fails",
	})
	deadLettersStuck = problem.Define(problem.Definition{
		Code: "dead-letters-stuck", Severity: problem.Degraded,
		Meaning: "A [share group](../develop/queues.md) cannot write to its dead-letter topic, so those records stay unfinished.",
		Remedy:  "`barnabas why TOPIC` names the group and the error. Usually the dead-letter topic is missing or offline.",
		Runbook: "docs/develop/queues.md",
	})
)

// IsFullDisk reports whether a finding is of a log directory that rejects writes for lack of space.
func (f Finding) IsFullDisk() bool { return f.Code == diskFull.Code }

// storageProblems are those of one broker's log directories. diskLimit is in percent.
func storageProblems(b *balance.Broker, diskLimit int) []problem.Problem {
	var problems []problem.Problem
	add := func(d problem.Definition, cause, advice string) {
		problems = append(problems, d.New(problem.Node(b.ID), cause, problem.Remedy{Text: advice}))
	}

	if b.TierProblem != "" {
		add(tierFailing, fmt.Sprintf("tiered storage on broker %d: %s", b.ID, b.TierProblem),
			"Remove the cause before the disks fill. Transfers then resume by themselves.")
	}
	if len(b.StuckLetters) > 0 {
		add(deadLettersStuck,
			fmt.Sprintf("broker %d cannot write dead letters; see barnabas why TOPIC for %s", b.ID, Some(b.StuckLetters)),
			"Create the group's dead-letter topic, or bring it online. The letters are then written by themselves.")
	}

	for _, d := range b.Dirs {
		where := fmt.Sprintf("%s on broker %d", d.Path, b.ID)
		if d.Offline {
			add(dirOffline, where+" is offline", "Read the I/O error in the broker's log, replace the disk, and restart the broker.")
		} else if d.UsedPercent() > diskLimit {
			add(diskAboveLimit, fmt.Sprintf("%s is %d%% full", where, d.UsedPercent()),
				"Grow the disk, or remove files from it that are not logs. If neither is possible, lower a topic's retention, "+
					"which deletes whole segments at the next check (log.retention.check.interval.ms).")
		}
		if d.Damaged > 0 {
			add(replicasDamaged,
				fmt.Sprintf("%s has %d replicas with missing or corrupt records; see barnabas why TOPIC for %s",
					where, d.Damaged, Some(d.DamagedTopics)),
				"Keep the other replicas running, since the broker copies the records from them.")
		}
	}
	return problems
}

func (b *Broker) checkDisks(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	own := &balance.Broker{ID: b.ID}
	limit := b.Config.Load().Int("balance.disk.limit.percent")
	for _, d := range b.Storage.DirStats() {
		integrity := b.Dirs.Integrity(d.Path)
		own.TierProblem = integrity.TierProblem
		own.StuckLetters = integrity.StuckLetters
		dir := balance.Dir{Path: d.Path, Offline: d.Offline, Damaged: integrity.Damaged, DamagedTopics: integrity.DamagedTopics}
		if d.TotalBytes > 0 {
			dir.Total = max(d.TotalBytes-vfs.Reserved(d.Path), d.FreeBytes)
			dir.Usable = d.FreeBytes
		}
		own.Dirs = append(own.Dirs, dir)

		var largeSegments []problem.Problem
		if !d.Offline && (d.Full || dir.UsedPercent() > limit) {
			largeSegments = b.segmentProblems(dir)
			problems = append(problems, largeSegments...)
		}

		if d.Full && !d.Offline {
			cause := fmt.Sprintf("%s on broker %d rejects writes, because its disk is full", d.Path, own.ID)
			if vfs.LacksInodes(d.Path) {
				cause += ": it has free bytes, but is out of inodes (df -i)"
			}
			remedy := problem.Remedy{Text: fullDiskAdvice(len(largeSegments) > 0)}
			problems = append(problems, diskFull.New(problem.Node(own.ID), cause, remedy))
		}
	}
	return append(problems, storageProblems(own, limit)...), nil
}

// checkDamage reports the ranges whose repair has failed, with the command that gives each up.
func (b *Broker) checkDamage(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	for _, log := range b.Storage.DamagedLogs() {
		tp := log.Partition()
		p := b.Replicas.Partition(tp)
		if p == nil {
			continue
		}
		failure := p.RepairError()
		if failure == nil {
			continue
		}

		ranges := log.Damage()
		for _, d := range ranges[:min(len(ranges), mostNamed)] {
			if d.First == d.End {
				continue
			}
			offsets := fmt.Sprintf("%d-%d", d.First, d.End-1)
			cause := fmt.Sprintf("broker %d cannot repair offsets %s of %s: %v", b.ID, offsets, tp, failure)
			remedy := problem.Remedy{
				Loss:    fmt.Sprintf("The command gives up offsets %s for good.", offsets),
				Text:    "First start any replica that is down, or restore the file from a backup.",
				Command: []string{"accept-loss", "--topic", tp.Topic, "--partition", fmt.Sprint(tp.Partition), "--offsets", offsets},
			}
			if errors.Is(failure, storage.ErrOutcomeLost) {
				remedy.Loss += " It aborts the transactions whose outcome is lost, even those that had committed."
				remedy.Command = append(remedy.Command, "--transactions", "abort")
			}
			problems = append(problems, repairFailing.New(problem.Topic(tp.Topic), cause, remedy))
		}
	}
	return problems, nil
}
