//go:build interop

package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"

	"github.com/twmb/franz-go/pkg/kgo"
)

// endFault is what happens while a transaction ends.
type endFault string

const (
	endsCleanly      endFault = "no fault"
	coordinatorHangs endFault = "the coordinator hangs"
	coordinatorDies  endFault = "the coordinator is killed"
	responsesAreLost endFault = "responses are lost"
	// The producer cannot always know the outcome after these.
	outageOutlasts endFault = "an outage outlasts the transaction's timeout"
	producerFenced endFault = "responses are lost, and another producer takes the id"
)

// modelTransaction is what a program was told about one transaction.
type modelTransaction struct {
	value    string
	producer *client.Producer
	calls    []string // each with its result

	confirmed bool // Commit has returned nil
	committed bool // a call has said so
	aborted   bool // likewise
}

func (x *modelTransaction) commit(ctx context.Context) {
	err := x.producer.Commit(ctx)
	x.calls = append(x.calls, fmt.Sprint("Commit: ", err))
	switch {
	case err == nil:
		x.confirmed = true
		x.committed = true
	case !errors.Is(err, client.ErrOutcomeUnknown) && ctx.Err() == nil:
		x.aborted = true
	}
}

func (x *modelTransaction) abort(ctx context.Context) {
	err := x.producer.Abort(ctx)
	x.calls = append(x.calls, fmt.Sprint("Abort: ", err))
	switch {
	case errors.Is(err, client.ErrCommitted):
		x.committed = true
	case err == nil && !x.confirmed:
		x.aborted = true
	}
}

// runTransactions ends transactions with random calls, and compares each result with what a
// read_committed consumer sees.
func (m *model) runTransactions() {
	faults := []endFault{
		endsCleanly, endsCleanly, coordinatorHangs, coordinatorHangs, coordinatorHangs, coordinatorDies,
		responsesAreLost, responsesAreLost, responsesAreLost, outageOutlasts, producerFenced,
	}

	// A producer that has told a false result may then fail the test by making no progress.
	defer m.checkTransactions()
	for _, i := range m.random.Perm(len(faults)) {
		m.runTransaction(fmt.Sprint(faults[i], " ", i), faults[i])
	}
}

func (m *model) checkTransactions() {
	visible := m.readCommitted()
	for _, x := range m.transactions {
		copies := visible[x.value]
		switch {
		case x.committed && copies != 1:
			m.t.Errorf("%s: visible copies = %d, want 1 after %q", x.value, copies, x.calls)
		case x.aborted && copies != 0:
			m.t.Errorf("%s: visible copies = %d, want 0 after %q", x.value, copies, x.calls)
		}
	}
}

func (m *model) transactor(timeout time.Duration, options ...client.ProducerOption) *client.Producer {
	return m.producer(append(options, client.Transactional("till", timeout), client.RequestTimeout(time.Minute))...)
}

// beginTransaction sends a record in a new transaction. The default retries may run out in an election.
func (m *model) beginTransaction(p *client.Producer, value string) *modelTransaction {
	real.Until(m.t, time.Minute, "a transaction has a record", func() bool {
		fixture.Check(m.t, p.Begin())
		err := p.Send(m.ctx, &client.Record{Topic: "payments", Value: value})
		if err != nil {
			_ = p.Abort(m.ctx) // the next Begin reports a failure
		}
		return err == nil
	})

	x := &modelTransaction{value: value, producer: p}
	m.transactions = append(m.transactions, x)
	return x
}

// runTransaction runs a transaction that meets a fault, and the next one of its producer.
func (m *model) runTransaction(name string, f endFault) {
	timeout := 2 * time.Minute
	if f == outageOutlasts {
		timeout = 3 * time.Second
	}
	n := newNetwork(m.t)
	p := m.transactor(timeout, n.option())
	defer p.Close(m.ctx)
	x := m.beginTransaction(p, name)

	switch f {
	case coordinatorHangs, coordinatorDies:
		n.freeze(m.Addrs()...)
	case responsesAreLost, outageOutlasts, producerFenced:
		n.losesResponses.Store(true)
	}
	if f != endsCleanly {
		x.commit(within(m.t, 50*time.Millisecond))
	}
	for range m.random.IntN(3) {
		m.endAtRandom(within(m.t, time.Duration(m.random.IntN(3))*10*time.Millisecond), x)
	}

	switch f {
	case coordinatorDies:
		coordinator := m.transactionCoordinator()
		m.Kill(coordinator)
		defer m.Restart(coordinator)
	case outageOutlasts:
		x.commit(m.ctx)
	case producerFenced:
		m.beginTransaction(m.transactor(time.Minute), "left open")
	}
	n.losesResponses.Store(false)
	n.thaw()

	for range 3 {
		m.endAtRandom(m.ctx, x)
	}
	if f == outageOutlasts || f == producerFenced {
		return
	}
	if !x.committed && !x.aborted {
		m.t.Errorf("%s: no call has told the outcome: %q", name, x.calls)
	}

	x.abort(ended())
	next := m.beginTransaction(p, name+", then")
	next.commit(m.ctx)
	if !next.committed {
		m.t.Errorf("%s: the next transaction got %q, want it committed", name, next.calls)
	}
}

func (m *model) endAtRandom(ctx context.Context, x *modelTransaction) {
	if m.random.IntN(3) == 0 {
		x.abort(ctx)
	} else {
		x.commit(ctx)
	}
}

func (m *model) transactionCoordinator() (id int) {
	real.Until(m.t, time.Minute, "the coordinator is known", func() bool {
		found := m.admin.FindTxnCoordinators(m.ctx, "till")["till"]
		id = int(found.NodeID)
		return found.Err == nil
	})
	return id
}

// readCommitted ends any open transaction, and counts the visible records by value.
func (m *model) readCommitted() map[string]int {
	last := m.beginTransaction(m.transactor(time.Minute), "last")
	fixture.Check(m.t, last.producer.Commit(m.ctx))

	reader, err := kgo.NewClient(kgo.SeedBrokers(m.Addrs()...), kgo.ConsumeTopics("payments"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	fixture.Check(m.t, err)
	defer reader.Close()

	visible := map[string]int{}
	for visible[last.value] == 0 {
		fixture.Check(m.t, m.ctx.Err())
		reader.PollFetches(m.ctx).EachRecord(func(r *kgo.Record) { visible[string(r.Value)]++ })
	}
	return visible
}
