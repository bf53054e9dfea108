package bank

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"testing"
	"testing/synctest"

	"barnabas/internal/protocol/wire"
)

// exact returns a branch of three transfers. Transactions 11 and 12 have booked the first two.
func exact() (history, snapshot) {
	h := history{
		acknowledged: map[int64]bool{1: true, 2: true, 3: true},
		transactions: map[int64]transaction{11: {entries: 2, outcome: committed}, 12: {entries: 2, outcome: committed}},
	}
	b := branch{
		transfers: []transfer{
			{id: 1, from: 0, to: 1, amount: 10, revision: 7, schemaID: 1, offset: 0},
			{id: 2, from: 1, to: 2, amount: 3, revision: 7, schemaID: 1, offset: 1},
			{id: 3, from: 2, to: 0, amount: 1, revision: 7, schemaID: 1, offset: 2},
		},
		end:      3,
		offsets:  map[Job]int64{Teller: 2, Notifier: 2, Reviewer: 2},
		balances: []balance{{0, -10, 11}, {1, 10, 11}, {1, 7, 12}, {2, 3, 12}},
		notes:    map[Job][]note{Notifier: {{1}, {2}}, Reviewer: {{2}, {1}}},
	}
	entries := []entry{{1, false, 11}, {1, true, 11}, {2, false, 12}, {2, true, 12}}
	return h, snapshot{branches: []branch{b}, entries: entries, schemas: map[int32]string{1: schemaText(7)}}
}

func TestTheCheckerFindsEachKindOfFault(t *testing.T) {
	of := func(job Job, kind Kind) string { return fmt.Sprintf("%s: %s", job, kind) }
	undoSecond := func(s *snapshot, b *branch) {
		s.entries = s.entries[:2]
		b.balances = b.balances[:2]
	}
	for _, c := range []struct {
		name   string
		change func(h *history, s *snapshot, b *branch)
		want   []string
	}{
		{"nothing is wrong", func(*history, *snapshot, *branch) {}, nil},
		{"compaction has removed an old balance", func(_ *history, _ *snapshot, b *branch) {
			b.balances = slices.Delete(b.balances, 1, 2)
		}, nil},
		{"receipts repeat and outlive their input", func(_ *history, _ *snapshot, b *branch) {
			b.notes[Notifier] = append(b.notes[Notifier], note{2}, note{99})
		}, nil},
		{"unconfirmed commits may go either way", func(h *history, _ *snapshot, _ *branch) {
			h.transactions[12] = transaction{entries: 2, outcome: undecided}
			h.transactions[13] = transaction{entries: 2, outcome: undecided}
		}, nil},
		{"no queue runs", func(_ *history, _ *snapshot, b *branch) {
			delete(b.offsets, Reviewer)
			delete(b.notes, Reviewer)
			b.due = 2
		}, nil},
		{"the newest input is gone", func(_ *history, _ *snapshot, b *branch) {
			b.transfers = b.transfers[:2]
		}, []string{of(Feeder, Lost)}},
		{"the newest transaction is wholly gone", func(_ *history, s *snapshot, b *branch) {
			undoSecond(s, b)
			b.offsets[Teller] = 1
		}, []string{of(Teller, Lost)}},
		{"only the offset of a transaction is left", func(_ *history, s *snapshot, b *branch) {
			undoSecond(s, b)
		}, []string{of(Teller, Lost), of(Teller, Skipped), of(Teller, WrongState)}},
		{"the jobs have finished without the last transfer", func(_ *history, _ *snapshot, b *branch) {
			b.due = 3
		}, []string{of(Teller, Skipped), of(Notifier, Skipped), of(Reviewer, Skipped)}},
		{"a receipt is missing", func(_ *history, _ *snapshot, b *branch) {
			b.notes[Notifier] = b.notes[Notifier][:1]
		}, []string{of(Notifier, Skipped)}},
		{"an offset is beyond the input", func(_ *history, _ *snapshot, b *branch) {
			b.notes[Reviewer] = append(b.notes[Reviewer], note{3})
			b.offsets[Reviewer] = 4
		}, []string{of(Reviewer, Skipped)}},
		{"a transfer is booked twice", func(h *history, s *snapshot, _ *branch) {
			h.transactions[13] = transaction{entries: 2, outcome: committed}
			s.entries = append(s.entries, entry{2, false, 13}, entry{2, true, 13})
		}, []string{of(Teller, Doubled)}},
		{"a transfer is in the input twice", func(_ *history, _ *snapshot, b *branch) {
			b.transfers = append(b.transfers, b.transfers[2])
		}, []string{of(Feeder, Doubled)}},
		{"a booked transfer is not in the input", func(h *history, s *snapshot, _ *branch) {
			h.transactions[13] = transaction{entries: 2, outcome: committed}
			s.entries = append(s.entries, entry{4, false, 13}, entry{4, true, 13})
		}, []string{of(Teller, Orphaned)}},
		{"a credit is missing", func(_ *history, s *snapshot, _ *branch) {
			s.entries = s.entries[:3]
		}, []string{of(Teller, Torn)}},
		{"a transaction lacks its offset", func(_ *history, _ *snapshot, b *branch) {
			b.offsets[Teller] = 1
		}, []string{of(Teller, Torn), of(Teller, WrongState)}},
		{"an unfinished transaction shows", func(h *history, _ *snapshot, _ *branch) {
			delete(h.transactions, 12)
		}, []string{of(Teller, Uncommitted)}},
		{"a checkpoint is committed", func(h *history, s *snapshot, _ *branch) {
			h.checkpoints = []int64{20}
			s.statements = []statementLine{{20, 0}, {20, 2}, {20, 1}, {20, 3}}
		}, nil},
		{"a checkpoint is aborted", func(h *history, _ *snapshot, _ *branch) {
			h.checkpoints = []int64{20}
		}, []string{of(Sink, Lost)}},
		{"a line of a statement takes the place of another", func(h *history, s *snapshot, _ *branch) {
			h.checkpoints = []int64{20}
			s.statements = []statementLine{{20, 0}, {20, 2}, {20, 1}, {20, 1}}
		}, []string{of(Sink, Doubled), of(Sink, Torn)}},
		{"a statement shows without a checkpoint", func(_ *history, s *snapshot, _ *branch) {
			s.statements = []statementLine{{20, 0}}
		}, []string{of(Sink, Uncommitted)}},
		{"a balance is stale", func(_ *history, _ *snapshot, b *branch) {
			b.balances = slices.Delete(b.balances, 2, 3)
		}, []string{of(Teller, WrongState)}},
		{"a schema id was given out again", func(_ *history, s *snapshot, _ *branch) {
			s.schemas[1] = schemaText(70)
		}, []string{of(Feeder, WrongSchema)}},
		{"a schema is gone", func(_ *history, s *snapshot, _ *branch) {
			s.schemas[1] = ""
		}, []string{of(Feeder, WrongSchema)}},
	} {
		t.Run(c.name, func(t *testing.T) {
			h, s := exact()
			c.change(&h, &s, &s.branches[0])
			findings := check(h, s)
			var got []string
			for _, f := range findings {
				got = append(got, of(f.Job, f.Kind))
			}
			if !slices.Equal(got, c.want) {
				t.Errorf("findings = %q, want %q:\n%v", got, c.want, findings.Err())
			}
		})
	}
}

func TestAnOpenTransactionIsFoundAsHanging(t *testing.T) {
	for _, err := range []error{(&consumer{stable: 3}).noProgress(5), wire.UnstableOffsetCommit} {
		if f := unreadable(err); f.Kind != Hanging {
			t.Errorf("finding for %v = %v, want the kind Hanging", err, f)
		}
	}
}

func TestAClusterThatIsDownIsNeverExact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		down := Cluster{Bootstrap: "127.0.0.1:1", Dial: func(context.Context, string, string) (net.Conn, error) {
			return nil, errors.New("down")
		}}
		findings := New(Options{Partitions: 1}).Start(t.Context(), down).Finish()
		var jobs []Job
		for _, f := range findings.Only(Stalled) {
			jobs = append(jobs, f.Job)
		}
		if !slices.Equal(jobs, []Job{Feeder, Teller, Notifier, Reviewer, Checker}) || findings.Without(Stalled).Err() != nil {
			t.Errorf("stalled jobs = %v, want all five and no other finding:\n%v", jobs, findings.Err())
		}
	})
}
