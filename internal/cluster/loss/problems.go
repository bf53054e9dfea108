package loss

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/storage/layout"
	"barnabas/internal/sys/prose"
	"barnabas/internal/zk/znode"
)

var possibleLoss = problem.Define(problem.Definition{
	Code: "possible-loss", Severity: problem.Warning,
	Meaning: "A partition's leader may lack acknowledged records, because no complete replica was left: after a power loss " +
		"without fsync, a corrupt or restored log, or an unclean election. The partition is served, in a new leader epoch.",
	Remedy:  "Check what the applications wrote last. The report ends with `barnabas acknowledge-loss`, or after 7 days.",
	Runbook: "docs/recover/set-aside.md",
})

var recordsHeld = problem.Define(problem.Definition{
	Code: "late-replica-records", Severity: problem.Warning,
	Meaning: "A replica had records that the leader elected after a possible loss lacks, or its redo file had records that " +
		"could not be put into their partition. They may have been acknowledged, so they were set aside and do not expire.",
	Remedy:  "[Read or restore](../recover/set-aside.md) the records. After `barnabas acknowledge-loss` the file expires like any other.",
	Runbook: "docs/recover/set-aside.md",
})

// Acknowledgement returns the arguments of barnabas that acknowledge a topic's losses.
func Acknowledgement(topic string) []string { return []string{"acknowledge-loss", "--topic", topic} }

// Problems returns one problem for each topic with a loss that is still reported. exists
// reports whether the topic of an entry does.
func (l *Ledger) Problems(now time.Time, exists func(znode.Loss) bool) []problem.Problem {
	l.mu.RLock()
	entries := slices.Collect(maps.Values(l.mu.index.reported))
	l.mu.RUnlock()
	byTopic := map[string][]znode.Loss{}
	for _, entry := range entries {
		if !expired(entry, now) && exists(entry) {
			byTopic[entry.Topic] = append(byTopic[entry.Topic], entry)
		}
	}
	coordinatorsIntact := !l.Transactions().HasTopic(topicname.Transactions)
	var problems []problem.Problem
	for _, topic := range slices.Sorted(maps.Keys(byTopic)) {
		cause := describe(byTopic[topic])
		if coordinatorsIntact && !slices.ContainsFunc(byTopic[topic], l.mayAffectTransactions) {
			cause += "; its transactions were fsynced and are intact, so only records outside them can be missing"
		}
		problems = append(problems, possibleLoss.New(problem.Topic(topic), cause, problem.Remedy{
			Text: "Check what the applications wrote last, and rewind any group that had committed an offset in the lost records: " +
				"it can skip new records up to there. The command then ends this report.",
			Command: Acknowledgement(topic),
		}))
	}
	return problems
}

// mayAffectTransactions also counts the partition's other entries, which the reported one may hide.
func (l *Ledger) mayAffectTransactions(entry znode.Loss) bool {
	other, found := l.Transactions().Latest(wire.TopicPartition{Topic: entry.Topic, Partition: entry.Partition})
	return found && other.TopicID == entry.TopicID
}

// maxListed is how many partitions a problem names.
const maxListed = 10

// describe names a topic's partitions, and gives the details of the first. A certain loss has
// a reason of its own, and goes before the many partitions that share one.
func describe(entries []znode.Loss) string {
	slices.SortFunc(entries, func(a, b znode.Loss) int { return cmp.Compare(a.Partition, b.Partition) })
	var listed []int32
	sharing := map[string]int{}
	for _, entry := range entries {
		sharing[entry.Reason]++
		if len(listed) < maxListed {
			listed = append(listed, entry.Partition)
		}
	}
	first := slices.MinFunc(entries, func(a, b znode.Loss) int { return cmp.Compare(sharing[a.Reason], sharing[b.Reason]) })
	when := time.UnixMilli(first.Timestamp).UTC().Format(time.RFC3339)
	details := fmt.Sprintf("on broker %d at %s, %s", first.Broker, when, first.Reason)
	if len(entries) == 1 {
		return fmt.Sprintf("partition %s-%d may have lost acknowledged records: %s", first.Topic, first.Partition, details)
	}
	partitions := prose.AndMore(fmt.Sprint(listed), len(entries)-len(listed))
	return fmt.Sprintf("partitions %s of %s may have lost acknowledged records; partition %d: %s",
		partitions, first.Topic, first.Partition, details)
}

// HeldProblem returns the problem of a held set-aside file on a broker.
func HeldProblem(broker int32, f layout.SetAsideFile) problem.Problem {
	cause := fmt.Sprintf("broker %d has set aside offsets %d-%d of %s, which the leader may lack, in %s",
		broker, f.First, f.Last, f.Partition, f.Path)
	return recordsHeld.New(problem.Topic(f.Partition.Topic), cause, problem.Remedy{
		Loss: "The file is then deleted once it is older than log.set.aside.retention.ms.",
		Text: "Read the file with dump-log, and append what the topic lacks with restore-records, whose --from-offset skips the earlier records. " +
			"The command then ends this report.",
		Command: Acknowledgement(f.Partition.Topic),
	})
}
