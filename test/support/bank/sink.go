package bank

import (
	"fmt"
	"time"

	"barnabas/internal/protocol/wire"
)

const (
	// longestTimeout is the default of transaction.max.timeout.ms. Flink's users ask for as much,
	// because a timeout loses the records of a checkpoint.
	longestTimeout = 15 * time.Minute
	// restoreEvery says after how many checkpoints a sink restores without a reason.
	restoreEvery = 3
	// statementLines is the number of records in each of a sink's transactions.
	statementLines = 4
)

// sink is the two-phase job of a branch. Like Flink's, it gives each transaction an id of its own.
type sink struct {
	*worker
	state       *sinkState
	restored    bool
	checkpoints int
}

// sinkState outlives a run, as Flink's checkpoint storage does. The branch's running sink owns it.
type sinkState struct {
	checkpoint *checkpoint // the latest
	// abandoned are the transactional ids that may be open, and that no checkpoint will commit.
	abandoned []string
}

// checkpoint is all that a sink keeps of a transaction. It cannot write the records again.
type checkpoint struct {
	transactionalID string
	producerID      int64
	epoch           int16
}

func (s *sink) step() (done bool, err error) {
	last := s.run.finishing.Load()
	if !s.restored || last {
		if err := s.restore(); err != nil {
			return false, err
		}
	}
	if last {
		return true, nil
	}
	s.restored = false
	if err := s.prepare(); err != nil {
		s.bank.journal.noteRejection(Sink, err)
		return false, err
	}
	s.keepOpen()
	if err := s.commit(); err != nil {
		return false, err
	}
	s.checkpoints++
	s.restored = s.checkpoints%restoreEvery != 0
	s.progress()
	wait(s.client.ctx, s.bank.o.Interval)
	return false, nil
}

// restore commits the latest checkpoint, even if that has succeeded before, and aborts what came later.
func (s *sink) restore() error {
	if s.state.checkpoint != nil {
		if err := s.commit(); err != nil {
			return err
		}
	}
	for _, id := range s.state.abandoned {
		if _, err := s.client.newProducer(&id, s.protocol(), longestTimeout); err != nil {
			return err
		}
	}
	s.state.abandoned = nil
	return nil
}

// prepare writes a statement, and takes a checkpoint once all of its lines are acknowledged.
func (s *sink) prepare() error {
	number := s.bank.journal.next()
	id := fmt.Sprint(s.client.name, "-", number)
	strays := s.client.strays
	producer, err := s.client.newProducer(&id, s.protocol(), longestTimeout)
	if err != nil {
		return err
	}
	if s.client.strays != strays {
		return fmt.Errorf("a late copy of InitProducerId could fence %s", id)
	}
	s.state.abandoned = []string{id}
	for line := range statementLines {
		tp := s.bank.partition(Statements, (s.branch+line)%s.bank.o.Partitions)
		if err := producer.addPartitions([]wire.TopicPartition{tp}); err != nil {
			return err
		}
		m := encodeJSON(number, statementLine{Transaction: number, Line: line})
		if _, err := producer.produce(tp, []message{m}); err != nil {
			return err
		}
		wait(s.client.ctx, s.bank.o.Interval/statementLines) // so that a fault often falls between two sequence numbers
	}
	s.bank.o.Logf("%s: checkpoint of transaction %d, producer %d", s.client.name, number, producer.id)
	s.bank.journal.noteCheckpoint(number)
	*s.state = sinkState{checkpoint: &checkpoint{transactionalID: id, producerID: producer.id, epoch: producer.epoch}}
	return nil
}

// commit resumes the checkpoint's producer without InitProducerId, which would abort its transaction.
func (s *sink) commit() error {
	c := s.state.checkpoint
	resumed := producer{
		client: s.client, transactionalID: &c.transactionalID, protocol: s.protocol(),
		id: c.producerID, epoch: c.epoch,
	}
	err := resumed.end(true)
	if rejectionOf(err) != "" {
		// Flink would restart until an operator discards the checkpoint. The checker reports what that loses.
		s.bank.journal.noteRejection(Sink, err)
		s.state.abandoned = append(s.state.abandoned, c.transactionalID)
		s.state.checkpoint = nil
	}
	return err
}
