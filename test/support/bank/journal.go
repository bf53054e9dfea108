package bank

import (
	"maps"
	"slices"
	"sync"
)

// outcome is what the teller knows of a transaction.
type outcome int8

const (
	uncommitted outcome = iota // it has not asked for a commit
	undecided                  // it has asked, and got no confirmation
	committed
)

// transaction is what the teller did in one transaction.
type transaction struct {
	branch  int
	entries int
	outcome outcome
}

// history is what the application has done and was told, in all runs.
type history struct {
	acknowledged map[int64]bool        // by the id of a transfer
	transactions map[int64]transaction // by number
	checkpoints  []int64               // the numbers of the transactions that the sinks must commit
}

// journal is the history while the jobs add to it.
type journal struct {
	mu struct {
		sync.Mutex
		history
		last       int64
		rejections Findings
	}
}

func newJournal() *journal {
	j := &journal{}
	j.mu.history = history{acknowledged: map[int64]bool{}, transactions: map[int64]transaction{}}
	return j
}

// next returns a number for a transfer, transaction or schema that no run has used.
func (j *journal) next() int64 {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.last++
	return j.mu.last
}

func (j *journal) acknowledge(ids []int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	for _, id := range ids {
		j.mu.acknowledged[id] = true
	}
}

func (j *journal) record(number int64, t transaction) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.transactions[number] = t
}

func (j *journal) noteCheckpoint(number int64) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.mu.checkpoints = append(j.mu.checkpoints, number)
}

func (j *journal) copy() history {
	j.mu.Lock()
	defer j.mu.Unlock()
	return history{
		acknowledged: maps.Clone(j.mu.acknowledged),
		transactions: maps.Clone(j.mu.transactions),
		checkpoints:  slices.Clone(j.mu.checkpoints),
	}
}

// Acknowledged returns how many transfers and commits were acknowledged in all runs.
func (b *Bank) Acknowledged() (transfers, transactions int) {
	h := b.journal.copy()
	for _, t := range h.transactions {
		if t.outcome == committed {
			transactions++
		}
	}
	return len(h.acknowledged), transactions
}
