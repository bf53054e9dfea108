package simulation

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"

	"barnabas/internal/protocol/wire"
	"barnabas/internal/zk/znode"
)

// Unless transactions were fsynced, a possible loss aborts each open one that is not provably committed
// (docs/internals/rejoining.md). The cluster cannot know whether any record is gone, so it also does that
// when none is. This file finds the records to which that may happen: they are "in doubt".

// lossReported handles a new child of znode.Losses. A partition's loss concerns the transactions
// that are open in it, and a coordinator's loss concerns those of every partition.
func (w *world) lossReported(data []byte) {
	if w.ledger.durableTransactions {
		return
	}
	losses, err := znode.DecodeLosses(data)
	w.must(err)
	lost := map[wire.TopicPartition]bool{}
	for _, loss := range losses {
		lost[wire.TopicPartition{Topic: loss.Topic, Partition: loss.Partition}] = true
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, p := range w.tree.partitions() {
		if lost[p.TopicPartition] || lost[transactionsPartition] {
			w.ledger.doubt(p.partitionID, w.mostCompleteLogLocked(p))
		}
	}
}

// mostCompleteLogLocked returns the replica's log that ends in the latest epoch, at the highest
// offset. A commit marker in it leaves no doubt, whichever replica is elected.
func (w *world) mostCompleteLogLocked(p partition) entries {
	var best entries
	for _, m := range w.machines {
		if !slices.Contains(p.Replicas, int32(m.host)) {
			continue
		}
		log := m.imageLocked().logLocked(p.partitionID)
		if log.endsAfter(best) {
			best = log
		}
	}
	return best
}

func (log entries) endsAfter(other entries) bool {
	if len(log) == 0 || len(other) == 0 {
		return len(log) > 0
	}
	a := log[len(log)-1]
	b := other[len(other)-1]
	return cmp.Or(cmp.Compare(a.leaderEpoch, b.leaderEpoch), cmp.Compare(a.offset, b.offset)) > 0
}

// doubt notes the transactional records that a log has not committed. Those that it has aborted
// count too, because a leader may write the marker before ZooKeeper has the report.
func (l *ledger) doubt(p partitionID, log entries) {
	l.mu.Lock()
	defer l.mu.Unlock()
	visible := log.committed()
	lastIsCommitted := map[int64]bool{} // by producer id
	for _, e := range log {
		if !e.transactional || e.marker != noMarker {
			continue
		}
		_, isCommitted := visible.at(e.offset)
		lastIsCommitted[e.producer] = isCommitted
		if !isCommitted {
			l.accountLocked(p).inDoubt[placement{e.offset, e.id}] = true
		}
	}
	if p.TopicPartition != offsetsPartition {
		return
	}
	// The record of an offset commit has no id. Only its producer's latest can be open.
	for producer, isCommitted := range lastIsCommitted {
		latest := l.latestCommitLocked(producer)
		if latest != nil && !isCommitted {
			latest.inDoubt = true
		}
	}
}

// latestCommitLocked returns the last offset commit in a transaction of a producer id, or nil.
func (l *ledger) latestCommitLocked(producer int64) *offsetCommit {
	var latest *offsetCommit
	for _, commits := range l.commits {
		for _, c := range commits {
			if c.txn == nil || c.txn.producer != producer {
				continue
			}
			if latest == nil || c.sent.After(latest.sent) {
				latest = c
			}
		}
	}
	return latest
}

// inDoubt reports whether a record may be aborted although its transaction was committed.
func (a audit) inDoubt(p partitionID, at placement) bool { return a.accountLocked(p).inDoubt[at] }

func TestAReportedLossExcusesOnlyTheAbortOfAnOpenTransaction(t *testing.T) {
	data := entry{offset: 0, id: 1, producer: 7, transactional: true}
	commit := entry{offset: 1, producer: 7, transactional: true, marker: commitMarker}
	abort := entry{offset: 1, producer: 7, transactional: true, marker: abortMarker}
	for _, c := range []struct {
		name          string
		topic         string
		outcome       outcome
		atLoss, atEnd entries
		violates      string
	}{
		{"open and aborted", eventsTopic, committed, entries{data}, entries{data, abort}, ""},
		{"aborted before the report", eventsTopic, committed, entries{data, abort}, entries{data, abort}, ""},
		{"aborted and compacted", compactedTopic, committed, entries{data}, entries{abort}, ""},
		{"begun after the report", eventsTopic, committed, nil, entries{data, abort}, atomicity},
		{"a replica had the marker", eventsTopic, committed, entries{data, commit}, entries{data, abort}, atomicity},
		{"the same, compacted", compactedTopic, committed, entries{data, commit}, entries{abort}, durability},
		{"the record is gone", eventsTopic, committed, entries{data}, entries{abort}, durability},
		{"never committed, but visible", eventsTopic, aborted, entries{data}, entries{data, commit}, atomicity},
	} {
		t.Run(c.name, func(t *testing.T) {
			a := audit{newLedger(), &history{}, &tree{}}
			p := partitionID{Topic: c.topic}
			m := &message{to: p.TopicPartition, timestamp: time.Now(), txn: &transaction{outcome: c.outcome}}
			a.register(m)
			a.acknowledge(p, []*message{m}, data.offset, true)
			a.doubt(p, c.atLoss)
			a.checkView(view{partitionID: p, log: c.atEnd, visible: c.atEnd.committed()})
			got, _, _ := strings.Cut(strings.Join(a.violations, "\n"), ":")
			if got != c.violates {
				t.Errorf("violations %q, want %q", a.violations, c.violates)
			}
		})
	}
}

func TestAReportedLossExcusesOnlyAnOpenOffsetCommit(t *testing.T) {
	log := entries{
		{offset: 0, producer: 7, transactional: true},
		{offset: 1, producer: 7, transactional: true, marker: commitMarker},
	}
	of := groupPartition{group: "g"}
	for length, wantViolations := range map[int]int{1: 0, 2: 1} {
		a := audit{newLedger(), &history{}, &tree{}}
		a.newCommit(of, &transaction{producer: 7, outcome: committed}).acked = time.Now()
		a.doubt(partitionID{TopicPartition: offsetsPartition}, log[:length])
		a.checkOffset(of, -1)
		if len(a.violations) != wantViolations {
			t.Errorf("with %d entries at the loss: violations %q, want %d", length, a.violations, wantViolations)
		}
	}
}
