package bank

import (
	"maps"
	"slices"
	"time"

	"barnabas/internal/protocol/wire"
)

// abortEvery says which of its transactions a teller aborts on purpose.
const abortEvery = 5

// teller is the exactly-once job of a branch.
type teller struct {
	*worker
	producer     *producer // nil after an error
	input        *consumer
	balances     map[int64]int64 // as committed, by account
	transactions int

	offsetSource source
	stateSource  source
}

// batch is the records of a transaction for one partition.
type batch struct {
	to       wire.TopicPartition
	messages []message
}

// begin ends what the transactional id has left open, and takes up the committed offset and state.
func (t *teller) begin() error {
	strays := t.client.strays
	producer, err := t.client.newProducer(&t.client.name, t.protocol(), transactionTimeout)
	if t.client.strays != strays {
		t.bank.mayFenceItself[t.branch] = true
	}
	if err != nil {
		return err
	}
	input := t.bank.partition(Transfers, t.branch)
	at, offsetSource, err := t.client.committedWithSource(t.bank.Group(Teller), input)
	if err != nil {
		return err
	}
	t.input = t.client.newConsumer(input, at)
	t.offsetSource = offsetSource

	state := t.bank.partition(Balances, t.branch)
	messages, end, err := t.client.newConsumer(state, nowhere).readAll()
	if err != nil {
		return err
	}
	t.stateSource = source{tp: state, leaderEpoch: t.client.routes[state].leaderEpoch}
	t.bank.o.Logf("%s: resuming at input offset %d (read in leader epoch %d) and state offset %d (in %d)",
		t.client.name, at.offset, t.offsetSource.leaderEpoch, end, t.stateSource.leaderEpoch)
	stored, err := decodeJSON[balance](messages)
	if err != nil {
		return err
	}
	t.balances = latestBalances(stored)
	t.producer = producer
	return nil
}

func (t *teller) step() (done bool, err error) {
	end := t.run.end(t.branch)
	if t.producer == nil {
		if err := t.begin(); err != nil {
			return false, err
		}
	}
	began := time.Now()
	if err := t.process(); err != nil {
		fencingIsFair := t.bank.mayFenceItself[t.branch] || time.Since(began) >= transactionTimeout
		if rejectionOf(err) != Fenced || !fencingIsFair {
			t.bank.journal.noteRejection(Teller, err)
		}
		t.producer = nil
		return false, err
	}
	return t.input.at.offset >= end, nil
}

// process runs one transaction, if there is input.
func (t *teller) process() error {
	before := *t.input
	messages, err := t.input.poll(pollWait)
	if err != nil || len(messages) == 0 {
		return err
	}
	transfers, err := decodeTransfers(messages)
	if err != nil {
		return err
	}
	strays := t.client.strays
	number := t.bank.journal.next()
	balances := maps.Clone(t.balances)
	if err := t.write(t.book(number, transfers, balances)); err != nil {
		return err
	}
	t.keepOpen()

	t.transactions++
	commit := t.transactions%abortEvery != 0
	if err := t.end(number, 2*len(transfers), commit); err != nil {
		return err
	}
	if commit {
		t.balances = balances
		t.progress()
	} else {
		*t.input = before
	}
	// Under protocol 1, a late copy of a request would join or end the next transaction, on Kafka
	// too (KAFKA-17754). A new epoch fences it.
	if t.protocol() == 1 && t.client.strays != strays {
		t.producer = nil
	}
	return nil
}

// book applies transfers to balances, and returns the records that say so.
func (t *teller) book(number int64, transfers []transfer, balances map[int64]int64) []batch {
	debits := batch{to: t.bank.partition(Entries, t.branch)}
	credits := batch{to: t.bank.partition(Entries, (t.branch+1)%t.bank.o.Partitions)}
	changed := map[int64]bool{}
	for _, tr := range transfers {
		balances[tr.from] -= tr.amount
		balances[tr.to] += tr.amount
		changed[tr.from] = true
		changed[tr.to] = true
		debits.messages = append(debits.messages, encodeJSON(tr.id, entry{Transfer: tr.id, Transaction: number}))
		credits.messages = append(credits.messages, encodeJSON(tr.id, entry{Transfer: tr.id, Credit: true, Transaction: number}))
	}
	state := batch{to: t.bank.partition(Balances, t.branch)}
	for _, account := range slices.Sorted(maps.Keys(changed)) {
		b := balance{Account: account, Amount: balances[account], Transaction: number}
		state.messages = append(state.messages, encodeJSON(account, b))
	}
	return []batch{debits, state, credits}
}

// write fails if what begin has read may be stale. The next begin then aborts the transaction.
func (t *teller) write(batches []batch) error {
	var partitions []wire.TopicPartition
	for _, b := range batches {
		if !slices.Contains(partitions, b.to) {
			partitions = append(partitions, b.to)
		}
	}
	if err := t.producer.addPartitions(partitions); err != nil {
		return err
	}
	for _, b := range batches {
		if _, err := t.producer.produce(b.to, b.messages); err != nil {
			return err
		}
		if b.to != t.stateSource.tp {
			continue
		}
		if err := t.stateSource.confirm(t.client, t.client.routes[b.to].address); err != nil {
			return err
		}
	}
	group := t.bank.Group(Teller)
	if err := t.producer.sendOffset(group, t.input.tp, t.input.at); err != nil {
		return err
	}
	return t.offsetSource.confirm(t.client, t.client.coordinators[ofGroup(group)])
}

func (t *teller) end(number int64, entries int, commit bool) error {
	if err := t.client.ctx.Err(); err != nil {
		return err // the journal must not say that a commit was asked for
	}
	record := transaction{branch: t.branch, entries: entries, outcome: undecided}
	if commit {
		t.bank.journal.record(number, record)
	}
	t.bank.o.Logf("%s: ending transaction %d of producer %d, epoch %d, at input offset %d; commit: %t",
		t.client.name, number, t.producer.id, t.producer.epoch, t.input.at.offset, commit)
	if err := t.producer.end(commit); err != nil {
		return err
	}
	if commit {
		record.outcome = committed
		t.bank.journal.record(number, record)
	}
	return nil
}
