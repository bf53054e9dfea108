package reconcile

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/cluster/loss"
	"barnabas/internal/coordinator/txn"
	"barnabas/internal/protocol/problem"
	"barnabas/internal/protocol/topicname"
)

var producerUnreconciled = problem.Define(problem.Definition{
	Code: "producer-unreconciled", Severity: problem.Degraded,
	Meaning: "A transaction was open when its partition may have lost records, and is not " +
		"[reconciled](../internals/rejoining.md#transactions-after-a-possible-loss) yet. Its producer gets a retriable error " +
		"there, and `read_committed` consumers stop before it.",
	Remedy:  "It ends by itself once the partition and all of `__transaction_state` accept writes.",
	Runbook: "docs/operate/durability.md#after-a-possible-loss",
})

var transactionHanging = problem.Define(problem.Definition{
	Code: "transaction-hanging", Severity: problem.Degraded,
	Meaning: "A partition has an open transaction that no coordinator will end, so `read_committed` consumers stop before it. " +
		"With `log.roll.by.retention.enable`, it also holds back retention until disk space is low. " +
		"Either no known loss explains it, or it was open at a loss and its coordinator may run Kafka.",
	Remedy:  "Abort it with `barnabas transactions abort`.",
	Runbook: "docs/operate/durability.md#after-a-possible-loss",
})

var transactionAborted = problem.Define(problem.Definition{
	Code: "transaction-aborted", Severity: problem.Warning,
	Meaning: "A transaction was aborted after a possible loss, because nothing proved that it was committed. If its producer " +
		"was told that it was, other partitions may show their part of it.",
	Remedy: "Check the application's last transactions. The report ends with `barnabas acknowledge-loss`, a restart of the " +
		"broker, or after 7 days.",
	Runbook: "docs/operate/durability.md#after-a-possible-loss",
})

// maxAborted bounds the reports of aborted transactions. The broker's log has all of them.
const maxAborted = 1000

// aborted is the report of an aborted transaction.
type aborted struct {
	problem.Problem
	topic string // whose acknowledgement ends it
	at    time.Time
}

func (r *Reconciler) noteEnded(f finding) {
	attrs := []any{"partition", f.Partition.String(), "producer_id", f.ID, "producer_epoch", f.Epoch, "first_offset", f.start}
	if f.verdict.Outcome == txn.Commit {
		r.o.Logger.Info("committed a transaction whose marker was lost", attrs...)
		return
	}
	r.o.Logger.Warn("aborted a transaction that was open at a possible loss", attrs...)
	r.noteAborted(problem.Topic(f.Partition.Topic), f.Partition.Topic, f.describe()+" was aborted after a possible loss")
}

// AbortedByCoordinator reports a transaction that a coordinator on this broker has aborted. It does not block.
func (r *Reconciler) AbortedByCoordinator(a txn.AbortedAfterLoss) {
	cause := fmt.Sprintf("a transaction of %q was aborted, because %s", a.TransactionalID, a.Reason)
	r.noteAborted(problem.Resource{Kind: problem.KindTransactionalID, Name: a.TransactionalID}, topicname.Transactions, cause)
}

func (r *Reconciler) noteAborted(resource problem.Resource, topic, cause string) {
	report := transactionAborted.New(resource, cause, problem.Remedy{
		Text:    "Check the application's last transactions. The command then ends this report.",
		Command: loss.Acknowledgement(topic),
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	r.mu.aborted = slices.DeleteFunc(r.mu.aborted, func(a aborted) bool { return a.Cause == report.Cause })
	r.mu.aborted = append(r.mu.aborted, aborted{Problem: report, topic: topic, at: time.Now()})
	r.mu.aborted = r.mu.aborted[max(len(r.mu.aborted)-maxAborted, 0):]
}

// Acknowledge ends the reports of a topic's aborted transactions, or of all if topic is "".
// It returns their number.
func (r *Reconciler) Acknowledge(topic string) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	before := len(r.mu.aborted)
	r.mu.aborted = slices.DeleteFunc(r.mu.aborted, func(a aborted) bool { return topic == "" || a.topic == topic })
	return before - len(r.mu.aborted)
}

// Problems is a problem.Source.
func (r *Reconciler) Problems(context.Context) ([]problem.Problem, error) {
	var problems []problem.Problem
	r.mu.Lock()
	unresolved := slices.Collect(maps.Values(r.mu.unresolved))
	for _, a := range r.mu.aborted {
		if time.Since(a.at) < loss.Retention {
			problems = append(problems, a.Problem)
		}
	}
	r.mu.Unlock()
	for _, f := range unresolved {
		report, reported := f.problem()
		if _, open := r.stillOpen(f); reported && open {
			problems = append(problems, report)
		}
	}
	slices.SortFunc(problems, func(a, b problem.Problem) int { return cmp.Compare(a.Cause, b.Cause) })
	return problems, nil
}

func (f *finding) describe() string {
	return fmt.Sprintf("the transaction of producer %d at offset %d of %s", f.ID, f.start, f.Partition)
}

// problem returns false for a transaction that may simply be running.
func (f *finding) problem() (problem.Problem, bool) {
	resource := problem.Topic(f.Partition.Topic)
	abort := problem.Remedy{
		Loss: "The transaction's records in this partition stay hidden, even if it was committed.",
		Text: "The command aborts it.",
		Command: []string{
			"transactions", "abort", "--topic", f.Partition.Topic, "--partition", strconv.Itoa(int(f.Partition.Partition)),
			"--start-offset", strconv.FormatInt(f.start, 10),
		},
	}
	switch outcome := f.verdict.Outcome; {
	case outcome == txn.Hanging:
		return transactionHanging.New(resource, f.describe()+" is open, but no coordinator will end it", abort), true
	case outcome == txn.Commit, outcome == txn.Abort:
		remedy := problem.Remedy{Text: "Bring enough replicas of the partition into sync for it to accept writes."}
		return producerUnreconciled.New(resource, f.describe()+" waits until its marker can be written", remedy), true
	case !f.Suspect:
		return problem.Problem{}, false
	case outcome == unsupported:
		abort.Text = "Finish the upgrade, which reconciles it. If it stays open beyond its timeout, the command aborts it."
		cause := f.describe() + " was open at a possible loss, and its coordinator may run Kafka"
		return transactionHanging.New(resource, cause, abort), true
	}
	abort.Text = "Start the brokers of the transaction coordinators instead, if you can. The command aborts it."
	cause := f.describe() + " was open at a possible loss, and waits for a response from every transaction coordinator"
	return producerUnreconciled.New(resource, cause, abort), true
}
