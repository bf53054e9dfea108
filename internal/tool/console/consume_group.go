package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"time"

	"barnabas/internal/operation/records"
	"barnabas/internal/sys/pacing"
	"barnabas/internal/tool/cli"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// commitDelay is how long the reader must outlive taking a record before that is committed. A reader
	// that wants only the first line takes many, and exits within that time.
	commitDelay = 300 * time.Millisecond
	// commitInterval is the pause between two commits.
	commitInterval = 2 * commitDelay
	// observeInterval is the pause between two looks at the reader's progress.
	observeInterval = 50 * time.Millisecond
	// readerPatience is how long a member keeps its partitions for a reader that takes nothing.
	// It is the default of Java's max.poll.interval.ms.
	readerPatience = 5 * time.Minute
	// handoverPatience is how long a member without partitions waits for some. The cooperative
	// protocols hand them over only in a later rebalance.
	handoverPatience = 7 * time.Second
	// joinPatience is how long attempts to join may fail, unless the command follows.
	joinPatience = time.Minute
)

// errStalled ends a membership after readerPatience.
var errStalled = errors.New("the reader of the output has taken nothing for five minutes")

// connector returns a client for the command's cluster.
type connector func(more ...kgo.Opt) (*kgo.Client, error)

// member is one run of consume --group. The membership's client only joins and commits. A records.Query
// does the reading, because it knows how far it has read also where a log ends with offsets that yield no record.
//
// The command's goroutine owns the member. It changes nothing that the reading goroutine uses while that runs.
type member struct {
	c       *cli.Call
	group   string
	query   records.Query
	props   map[string]string // of the clients
	connect connector
	sink    *groupSink
	ledger  *ledger
	commits *commits

	reader     *kgo.Client // that of the first membership, which the command closes
	membership *membership

	partitions   int       // of the topic, at the start
	owned        []int32   // by this member
	failingSince time.Time // zero unless the last attempt to join has failed

	// Once -n is reached or the query has failed, with result, the member stays only to commit what the reader takes.
	finished bool
	result   error
}

func newMember(c *cli.Call, group string, out *printer, props map[string]string, connect connector) *member {
	l := newLedger()
	return &member{
		c: c, group: group, props: props, connect: connect,
		sink: newGroupSink(out, l), ledger: l, commits: newCommits(group),
	}
}

// newClient prepares a membership, and returns its client. That has not joined yet.
func (m *member) newClient(topic string) (*kgo.Client, error) {
	next := newMembership()
	k, err := m.connect(next.options(m.group, topic, m.props)...)
	if err != nil {
		return nil, err
	}

	next.client = k
	m.membership = next
	return k, nil
}

// run prints the group's share of a query, and commits it. It follows a call of newClient.
func (m *member) run(query records.Query) error {
	m.reader = m.membership.client
	m.query = query
	defer m.close()
	if err := m.check(); err != nil {
		return err
	}

	err := m.participate()
	for errors.Is(err, errStalled) && m.outlastsStall() {
		if err = m.leaveUntilReaderResumes(); err == nil {
			err = m.participate()
		}
	}
	return m.finish(cmp.Or(err, m.result))
}

func (m *member) check() (err error) {
	if m.partitions, err = countPartitions(m.c.Context, m.reader, m.query.Topic); err != nil {
		return err
	}
	g, err := checkGroup(m.c, m.reader, m.group)
	if err != nil {
		return err
	}
	return cautionOfApplications(m.c, m.reader, m.group, g)
}

// close ends the present membership.
func (m *member) close() {
	m.membership.end()
	if k := m.membership.client; k != m.reader {
		leave(k)
	}
}

func (m *member) follows() bool { return m.query.Follow && !m.finished }

// outlastsStall reports whether the command waits for a reader that has stalled. One that has taken a record
// may be busy with a long job, and must not fail the command. Where the bytes in the output cannot be counted,
// that holds for any reader.
func (m *member) outlastsStall() bool {
	return m.follows() || !m.sink.output.isMeasured || m.sink.output.wasRead.Load()
}

// leaveUntilReaderResumes gives the partitions to the other members, and prepares the next membership.
func (m *member) leaveUntilReaderResumes() error {
	m.commitAndRelease()
	m.owned = nil
	m.membership.leaveGroup()
	m.close()

	// Standard error may be the same pipe and block, so the note follows the leaving.
	m.c.Notef("Left group %s, because %v. The command joins again when the reader resumes.", m.group, errStalled)
	for m.ledger.isStalled(time.Now()) {
		if !pacing.Sleep(m.c.Context, observeInterval) {
			return m.c.Context.Err()
		}
		m.observe()
	}

	_, err := m.newClient(m.query.Topic)
	return err
}

// finish makes the last commit, completes the output, and returns the result of the command.
func (m *member) finish(err error) error {
	m.sink.bar.End()
	m.awaitSettled()
	unconfirmed := m.commits.finishAt(m.c, m.membership.client, m.expect(m.ledger.due()))

	// A rebalance may have taken the partitions while a write was blocked. The group must not wait for it.
	if !m.sink.output.isFlushed() && !errors.Is(err, errStalled) {
		m.membership.leaveGroup()
		err = cmp.Or(m.flush(), err)
	}

	switch {
	case errors.Is(err, errStalled):
	case m.hasLostReader():
		m.noteLostReader(unconfirmed == nil)
	case !m.ledger.isSettled() && m.sink.output.isMeasured:
		m.c.Notef("The reader of the output has yet to take the last records, so group %s gets them again.", m.group)
	case err == nil && len(m.owned) > 0 && len(m.owned) < m.partitions:
		m.c.Notef("Other members of group %s have %d of the %d partitions.", m.group, m.partitions-len(m.owned), m.partitions)
	}
	return cmp.Or(err, unconfirmed)
}

// noteLostReader says where the group resumes. The record on which the reader has failed may lie before that.
func (m *member) noteLostReader(isConfirmed bool) {
	note := "The reader of the output has exited."
	if offsets := m.ledger.settledOffsets(); isConfirmed && len(offsets) > 0 {
		note += fmt.Sprintf(" Group %s resumes %s, whether or not the reader has finished any earlier records.",
			m.group, describeOffsets(m.query.Topic, offsets))
	}

	switch {
	case !m.c.Args.Has("count"):
		note += " To take only some, use -n."
	case !m.ledger.isSettled():
		note += " To commit all records of -n, let the reader run until its input ends."
	}
	m.c.Notef("%s", note)
}

// describeOffsets returns a list as in "jobs-0 at offset 5, jobs-1 at its beginning".
func describeOffsets(topic string, offsets map[int32]int64) string {
	var places []string
	for _, p := range slices.Sorted(maps.Keys(offsets)) {
		place := "its beginning"
		if offsets[p] != noOffset {
			place = fmt.Sprint("offset ", offsets[p])
		}
		places = append(places, fmt.Sprintf("%s-%d at %s", topic, p, place))
	}
	return strings.Join(places, ", ")
}

// flush waits for the writes that go on in the background. After a signal, the output limits that wait itself.
func (m *member) flush() error {
	for !m.sink.output.isFlushed() {
		m.observe()
		if m.ledger.isStalled(time.Now()) && m.sink.output.isMeasured {
			return errStalled
		}
		time.Sleep(observeInterval)
	}
	return nil
}

// participate joins, and reads one assignment after another until one has been read to its end and taken.
func (m *member) participate() error {
	m.membership.client.AddConsumeTopics(m.query.Topic)
	next, err := m.awaitRebalance(nil)
	for next != nil {
		m.apply(next)
		switch {
		case m.finished && m.ledger.isCommitted():
			return nil
		case !next.assigns:
			next, err = m.awaitRebalance(nil)
		case len(m.owned) > 0:
			next, err = m.read()
		case m.finished:
			next, err = m.awaitRebalance(time.After(handoverPatience))
		case m.query.Follow:
			m.c.Notef("Other members of group %s have all partitions. Waiting for one.", m.group)
			next, err = m.awaitRebalance(make(chan time.Time))
		default:
			next, err = m.awaitRebalance(time.After(handoverPatience))
			if next == nil && err == nil {
				m.c.Notef("Other members of group %s have all partitions, so there is nothing to read.", m.group)
			}
		}
	}
	return err
}

// awaitRebalance returns the client's next callback, or nil at the limit. A member that is joining has no limit.
func (m *member) awaitRebalance(limit <-chan time.Time) (*rebalance, error) {
	var slow <-chan time.Time
	if limit == nil {
		slow = time.After(handoverPatience)
	}

	for {
		select {
		case r := <-m.membership.rebalances:
			return r, nil
		case <-limit:
			return nil, nil
		case <-m.c.Context.Done():
			return nil, m.c.Context.Err()
		case <-slow:
			m.c.Notef("Waiting to join group %s. A member that was killed holds that up until its session expires.", m.group)
		case err := <-m.membership.failures:
			if m.failingSince.IsZero() {
				m.failingSince = time.Now()
			}
			if !cli.Retriable(err) || !m.follows() && time.Since(m.failingSince) > joinPatience {
				return nil, err
			}
		}
	}
}

// apply commits what the reader has taken, and lets the client go on.
func (m *member) apply(r *rebalance) {
	defer close(r.handled)
	m.commitAndRelease()

	m.owned = slices.DeleteFunc(m.owned, func(p int32) bool { return slices.Contains(r.partitions, p) })
	if r.assigns {
		m.owned = append(m.owned, r.partitions...)
		m.failingSince = time.Time{}
	}
}

// commitAndRelease is the last commit before other members may move the group's offsets.
func (m *member) commitAndRelease() {
	m.awaitSettled()
	if err := m.commit(); err != nil {
		m.c.Warnf("the commit before a rebalance failed, so the last records may be read again: %s", cli.ErrorText(err))
	}
	m.ledger.release()
}

// read prints the member's partitions, waits until the reader has taken them, and commits meanwhile.
// It returns the rebalance that interrupted it, if any.
func (m *member) read() (next *rebalance, err error) {
	ctx, cancel := context.WithCancel(m.c.Context)
	var result error
	done := make(chan struct{})
	go func() { // read waits for it
		defer close(done)
		result = m.printOwned(ctx)
	}()

	next, err = m.commitUntil(func() bool { return isClosed(done) })
	cancel()
	<-done

	isInterrupted := next != nil || err != nil
	switch {
	case m.sink.isFull() && !m.finished: // an error is only that of looking past the last record
		m.finished = true
	case result == nil:
		// These partitions are at their ends, but a rebalance may still bring others that nobody has read.
	case !isInterrupted || !errors.Is(result, context.Canceled):
		m.finished = true
		m.result = cmp.Or(m.result, result)
	}

	if isInterrupted {
		return next, err
	}
	m.sink.bar.End()
	return m.commitUntil(m.ledger.isSettled)
}

// commitUntil commits what the reader takes until a condition holds, or something interrupts the member.
func (m *member) commitUntil(condition func() bool) (*rebalance, error) {
	ticker := time.NewTicker(observeInterval)
	defer ticker.Stop()

	for lastCommit := time.Now(); !condition(); {
		select {
		case r := <-m.membership.rebalances:
			return r, nil
		case <-m.c.Context.Done():
			return nil, m.c.Context.Err()
		case <-ticker.C:
		}

		m.observe()
		if m.ledger.isStalled(time.Now()) {
			return nil, errStalled
		}
		if time.Since(lastCommit) >= commitInterval && m.c.Context.Err() == nil {
			_ = m.commit() // the next commit has these offsets too, and the last one reports its failure
			lastCommit = time.Now()
		}
	}
	return nil, nil
}

// printOwned runs the query on the member's partitions. If that follows, it outlasts an outage.
func (m *member) printOwned(ctx context.Context) error {
	for warned := false; ; warned = true {
		err := m.printFromOffsets(ctx)
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !m.follows() || !cli.Retriable(err):
			return err
		case !warned:
			m.sink.Warning("waiting for the cluster: " + cli.ErrorText(err))
		}
		pacing.Sleep(ctx, time.Second)
	}
}

func (m *member) printFromOffsets(ctx context.Context) error {
	committed, err := committedOffsets(ctx, m.reader, m.group, m.query.Topic)
	if err != nil {
		return err
	}

	query := m.query
	query.Partitions = m.owned
	query.Passed = m.sink.passed
	query.Resume = map[int32]int64{}
	for _, p := range m.owned {
		offset, ok := committed[p]
		if !ok {
			offset = noOffset
		}
		if next := m.ledger.claim(p, offset); next != noOffset {
			query.Resume[p] = next
		}
	}
	if m.finished {
		return nil
	}

	m.sink.begin(ctx)
	return query.Run(ctx, m.reader, m.sink)
}

func (m *member) hasLostReader() bool { return errors.Is(context.Cause(m.c.Context), syscall.EPIPE) }

// observe looks at the reader, and settles the records that it took long enough ago.
func (m *member) observe() {
	before := time.Now() // the reader was running then, unless the observation finds that it has exited
	m.sink.observe()

	switch cause := context.Cause(m.c.Context); {
	case cause == nil:
		m.ledger.settle(before.Add(-commitDelay))
	case !errors.Is(cause, syscall.EPIPE):
		// Ctrl-C ends the reader too, so its exit says nothing about the records that it took.
		m.ledger.settle(time.Now())
	}
}

// awaitSettled waits as long as a reader that keeps up needs for the last records to settle.
func (m *member) awaitSettled() {
	deadline := time.Now().Add(commitDelay + 2*observeInterval)
	for m.observe(); !m.ledger.isSettled() && !m.hasLostReader() && time.Now().Before(deadline); m.observe() {
		time.Sleep(observeInterval)
	}
}

// expect returns some offsets as those of a commit, which the command from now on has to get confirmed.
func (m *member) expect(due map[int32]int64) groupOffsets {
	if len(due) == 0 {
		return nil
	}

	offsets := map[int32]kgo.EpochOffset{}
	for p, next := range due {
		offsets[p] = kgo.EpochOffset{Epoch: -1, Offset: next}
		m.commits.expect(m.query.Topic, p, next)
	}
	return groupOffsets{m.query.Topic: offsets}
}

func (m *member) commit() error {
	due := m.ledger.due()
	if len(due) == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(context.WithoutCancel(m.c.Context), cli.ShutdownTimeout)
	defer cancel()
	err := m.commits.commit(ctx, m.membership.client, m.expect(due))
	if err == nil {
		m.ledger.confirm(due)
	}
	return err
}
