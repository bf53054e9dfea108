package bank

import (
	"context"
	"errors"
	"slices"

	"barnabas/internal/protocol/wire"
)

// Check checks what a cluster holds while no run is at work on it, such as right after a restore.
// A job owes output only for the input below its committed offset. Check waits for open
// transactions, so after Stop on the same cluster it waits until they time out.
func (b *Bank) Check(ctx context.Context, cluster Cluster) Findings {
	return b.inspect(ctx, cluster, nil)
}

// inspect reads the cluster and checks it. due, optional, is where each branch's jobs have stopped.
func (b *Bank) inspect(ctx context.Context, cluster Cluster, due []int64) Findings {
	ctx, cancel := context.WithTimeout(ctx, b.o.Patience)
	defer cancel()
	c := newClient(ctx, cluster, b.Group(Checker), func(error) {})
	defer c.close()
	s, err := b.read(c)
	if err != nil {
		return Findings{unreadable(err)}
	}
	for i := range due {
		s.branches[i].due = due[i]
	}
	return check(b.journal.copy(), s)
}

// unreadable returns the finding for an error of the checker, which never counts as an empty topic.
func unreadable(err error) Finding {
	if errors.Is(err, errOpenTransaction) || errors.Is(err, wire.UnstableOffsetCommit) {
		return Finding{Kind: Hanging, Job: Teller, Count: 1, Detail: err.Error()}
	}
	return Finding{Kind: Stalled, Job: Checker, Count: 1, Detail: err.Error()}
}

func (b *Bank) read(c *client) (snapshot, error) {
	s := snapshot{schemas: map[int32]string{}}
	for i := range b.o.Partitions {
		br, err := b.readBranch(c, i)
		if err != nil {
			return s, err
		}
		s.branches = append(s.branches, br)
		entries, err := readJSON[entry](c, b.partition(Entries, i))
		if err != nil {
			return s, err
		}
		s.entries = slices.Concat(s.entries, entries)
		if b.o.Sink {
			lines, err := readJSON[statementLine](c, b.partition(Statements, i))
			if err != nil {
				return s, err
			}
			s.statements = slices.Concat(s.statements, lines)
		}
		if err := readSchemas(c, br.transfers, s.schemas); err != nil {
			return s, err
		}
	}
	return s, nil
}

func (b *Bank) readBranch(c *client, i int) (branch, error) {
	br := branch{offsets: map[Job]int64{}, notes: map[Job][]note{}}
	input := b.partition(Transfers, i)
	var err error
	for _, job := range b.readers() {
		br.offsets[job], err = b.offsetOf(c, job, input)
		if err != nil {
			return br, err
		}
	}
	var messages []message
	messages, br.end, err = c.newConsumer(input, nowhere).readAll()
	if err != nil {
		return br, err
	}
	br.transfers, err = decodeTransfers(messages)
	if err != nil {
		return br, err
	}
	br.balances, err = readJSON[balance](c, b.partition(Balances, i))
	if err != nil {
		return br, err
	}
	br.notes[Notifier], err = readJSON[note](c, b.partition(Receipts, i))
	if err != nil || b.o.NoQueue {
		return br, err
	}
	br.notes[Reviewer], err = readJSON[note](c, b.partition(Reviews, i))
	return br, err
}

func (b *Bank) offsetOf(c *client, job Job, input wire.TopicPartition) (int64, error) {
	if job == Reviewer {
		return c.shareStart(b.Group(job), input)
	}
	at, err := c.committed(b.Group(job), input)
	return at.offset, err
}

func readJSON[T jsonRecord](c *client, tp wire.TopicPartition) ([]T, error) {
	messages, _, err := c.newConsumer(tp, nowhere).readAll()
	if err != nil {
		return nil, err
	}
	return decodeJSON[T](messages)
}

// readSchemas adds the schemas that the transfers name.
func readSchemas(c *client, transfers []transfer, schemas map[int32]string) error {
	if len(c.cluster.Registries) == 0 {
		return nil
	}
	for _, t := range transfers {
		if _, known := schemas[t.schemaID]; known || t.revision == 0 {
			continue
		}
		text, err := c.schema(t.schemaID)
		if err != nil {
			return err
		}
		schemas[t.schemaID] = text
	}
	return nil
}
