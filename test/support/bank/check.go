package bank

import (
	"maps"
	"slices"
	"strings"
)

// snapshot is what a cluster shows to read_committed.
type snapshot struct {
	branches   []branch
	entries    []entry         // of all partitions
	statements []statementLine // of all partitions
	// schemas has the text for each id that was looked up, or "" if the registry has none.
	schemas map[int32]string
}

// branch is one partition of the input, with what the jobs have made of it.
type branch struct {
	transfers []transfer
	end       int64         // of the input
	offsets   map[Job]int64 // as committed, or -1; only of the jobs that run
	due       int64         // the jobs have passed the input below it, whatever they have committed
	balances  []balance     // in the order of the log
	notes     map[Job][]note
}

// check compares what a cluster holds with what the application has done.
func check(h history, s snapshot) Findings {
	var f Findings
	checkInput(&f, h, s)
	checkTransactions(&f, h, s)
	checkEntries(&f, s)
	checkStatements(&f, h, s)
	for i, b := range s.branches {
		checkOffsets(&f, i, b)
		checkBalances(&f, i, b)
		checkNotes(&f, i, b, Notifier)
		checkNotes(&f, i, b, Reviewer)
	}
	return f
}

func checkInput(f *Findings, h history, s snapshot) {
	present := map[int64]bool{}
	for i, b := range s.branches {
		for _, t := range b.transfers {
			if present[t.id] {
				f.add(Doubled, Feeder, "transfer %d is again at offset %d of branch %d", t.id, t.offset, i)
			}
			present[t.id] = true
			text, lookedUp := s.schemas[t.schemaID]
			if lookedUp && !strings.Contains(text, revisionField(t.revision)) {
				f.add(WrongSchema, Feeder, "transfer %d has revision %d, but schema %d is %q", t.id, t.revision, t.schemaID, text)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(h.acknowledged)) {
		if !present[id] {
			f.add(Lost, Feeder, "transfer %d", id)
		}
	}
}

func checkTransactions(f *Findings, h history, s snapshot) {
	entries := map[int64]int{} // by transaction
	visible := map[int64]bool{}
	for _, e := range s.entries {
		entries[e.Transaction]++
		visible[e.Transaction] = true
	}
	for _, b := range s.branches {
		for _, state := range b.balances {
			visible[state.Transaction] = true
		}
	}
	for _, number := range slices.Sorted(maps.Keys(visible)) {
		t := h.transactions[number]
		switch {
		case t.outcome == uncommitted:
			f.add(Uncommitted, Teller, "transaction %d is visible, with %d entries", number, entries[number])
		case entries[number] < t.entries:
			f.add(Torn, Teller, "transaction %d of branch %d shows %d of its %d entries", number, t.branch, entries[number], t.entries)
		}
	}
	for _, number := range slices.Sorted(maps.Keys(h.transactions)) {
		if t := h.transactions[number]; t.outcome == committed && !visible[number] {
			f.add(Lost, Teller, "transaction %d of branch %d", number, t.branch)
		}
	}
}

// checkEntries checks that each transfer that the teller has passed has one debit and one credit,
// and that there are no others.
func checkEntries(f *Findings, s snapshot) {
	debits := map[int64]int{} // by transfer
	credits := map[int64]int{}
	unexplained := map[int64]bool{}
	for _, e := range s.entries {
		unexplained[e.Transfer] = true
		if e.Credit {
			credits[e.Transfer]++
		} else {
			debits[e.Transfer]++
		}
	}
	for i, b := range s.branches {
		for _, t := range b.transfers {
			delete(unexplained, t.id)
			const format = "transfer %d at offset %d of branch %d has %d debits and %d credits; the committed offset is %d"
			args := []any{t.id, t.offset, i, debits[t.id], credits[t.id], b.offsets[Teller]}
			most := max(debits[t.id], credits[t.id])
			switch {
			case most > 1:
				f.add(Doubled, Teller, format, args...)
			case most == 0 && b.passed(Teller, t):
				f.add(Skipped, Teller, format, args...)
			case most == 1 && t.offset >= b.offsets[Teller]:
				f.add(Torn, Teller, format, args...)
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(unexplained)) {
		f.add(Orphaned, Teller, "transfer %d", id)
	}
}

// checkStatements checks that the sinks' output is exactly what their checkpoints cover.
func checkStatements(f *Findings, h history, s snapshot) {
	seen := map[statementLine]bool{}
	lines := map[int64]int{} // by transaction
	for _, line := range s.statements {
		if seen[line] {
			f.add(Doubled, Sink, "line %d of transaction %d", line.Line, line.Transaction)
			continue
		}
		seen[line] = true
		lines[line.Transaction]++
	}
	for _, number := range h.checkpoints {
		switch {
		case lines[number] == 0:
			f.add(Lost, Sink, "transaction %d", number)
		case lines[number] < statementLines:
			f.add(Torn, Sink, "transaction %d shows %d of its %d lines", number, lines[number], statementLines)
		}
		delete(lines, number)
	}
	for _, number := range slices.Sorted(maps.Keys(lines)) {
		f.add(Uncommitted, Sink, "transaction %d is visible without a checkpoint", number)
	}
}

func (b branch) passed(job Job, t transfer) bool { return t.offset < max(b.offsets[job], b.due) }

// checkOffsets finds the jobs that would skip input that is yet to come.
func checkOffsets(f *Findings, i int, b branch) {
	for _, job := range slices.Sorted(maps.Keys(b.offsets)) {
		if b.offsets[job] > b.end {
			f.add(Skipped, job, "its offset is %d, but branch %d ends at %d", b.offsets[job], i, b.end)
		}
	}
}

func checkBalances(f *Findings, i int, b branch) {
	want := map[int64]int64{}
	for _, t := range b.transfers {
		if t.offset < b.offsets[Teller] {
			want[t.from] -= t.amount
			want[t.to] += t.amount
		}
	}
	got := latestBalances(b.balances)
	for account := range int64(accounts) {
		if got[account] != want[account] {
			f.add(WrongState, Teller, "account %d of branch %d holds %d instead of %d", account, i, got[account], want[account])
		}
	}
}

func latestBalances(log []balance) map[int64]int64 {
	amounts := map[int64]int64{}
	for _, b := range log {
		amounts[b.Account] = b.Amount
	}
	return amounts
}

// checkNotes checks an at-least-once job. It may repeat its output, and its output may outlive
// the input, because no transaction ties them together.
func checkNotes(f *Findings, i int, b branch, job Job) {
	if _, runs := b.offsets[job]; !runs {
		return
	}
	noted := map[int64]bool{}
	for _, n := range b.notes[job] {
		noted[n.Transfer] = true
	}
	for _, t := range b.transfers {
		if b.passed(job, t) && !noted[t.id] {
			f.add(Skipped, job, "transfer %d at offset %d of branch %d", t.id, t.offset, i)
		}
	}
}
