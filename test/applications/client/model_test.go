//go:build interop

package client

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"barnabas/barnabastest"
	"barnabas/client"
	"barnabas/test/support/fixture"
	"barnabas/test/support/real"
	"barnabas/test/support/testseed"
)

// TestModel runs random programs of producers and consumers through faults. A ledger notes what
// the package told them, and is compared with what franz-go reads from the brokers. The seed
// decides each goroutine's calls, but not how they interleave.
//
// With BARNABAS_MODEL_TIME, it runs new seeds for that long.
func TestModel(t *testing.T) {
	t.Parallel()
	deadline := time.Now()
	if text := os.Getenv("BARNABAS_MODEL_TIME"); text != "" {
		limit, err := time.ParseDuration(text)
		fixture.Check(t, err)
		deadline = deadline.Add(limit)
	}
	for {
		seed := testseed.New(t)
		passed := t.Run(fmt.Sprint(seed), func(t *testing.T) { runModel(t, seed) })
		if !passed || time.Now().After(deadline) {
			return
		}
	}
}

// fault is what happens during one round.
type fault string

const (
	noFault        fault = "no fault"
	brokerStops    fault = "a broker stops"
	brokersHang    fault = "the brokers hang until Close"
	sessionExpires fault = "a session expires"
	offsetExpires  fault = "an offset expires"
)

const modelBrokers, modelPartitions = 3, 4

// model belongs to the test's goroutine. The other goroutines share only the ledger.
type model struct {
	*embedded
	random *rand.Rand
	ledger *ledger

	transactions []*modelTransaction
}

func runModel(t *testing.T, seed uint64) {
	key, value, _ := strings.Cut(real.PatientPeers, "=")
	m := &model{random: rand.New(rand.NewPCG(seed, 0)), ledger: newLedger(t)}
	m.embedded = startEmbedded(t, modelPartitions, barnabastest.WithBrokers(modelBrokers),
		barnabastest.WithTopic("jobs", 1), barnabastest.WithTopic("payments", 1),
		barnabastest.WithTopic("crash", 1), barnabastest.WithTopic("idle", 1), barnabastest.WithProperty(key, value))
	m.ctx = within(t, 10*time.Minute)

	m.moveIdleOffset()
	m.crashNewGroup()
	m.runTransactions()

	faults := []fault{noFault, noFault, brokerStops, brokerStops, brokersHang, sessionExpires, offsetExpires}
	m.random.Shuffle(len(faults), func(i, j int) { faults[i], faults[j] = faults[j], faults[i] })
	for _, f := range faults {
		t.Log(f)
		m.round(f)
		if t.Failed() {
			return
		}
	}

	// The group must still deliver whatever no handler has finished.
	stored := m.stored()
	m.ledger.checkStored(stored)
	last := m.startMember(processes, math.MaxInt)
	defer last.stop()
	real.Until(t, time.Minute, "every stored record is handled", func() bool { return m.ledger.allHandled(stored) })
}

func (m *model) fork() *rand.Rand { return rand.New(rand.NewPCG(m.random.Uint64(), 0)) }

func (m *model) round(f fault) {
	defer m.checkCommits()
	steady := m.startMember(processes, math.MaxInt)
	defer steady.stop()
	var running sync.WaitGroup
	defer running.Wait()
	if f == sessionExpires {
		steady.network.freeze(m.ZooKeeper())
		m.awaitExpiry(steady.consumer)
		steady.expired.Store(true)
		defer steady.network.thaw()
		defer steady.expired.Store(false)
	}

	var programs []*producerProgram
	for _, mode := range []client.Mode{client.Sync, client.Async} {
		p := m.newProgram(mode, f)
		programs = append(programs, p)
		running.Go(p.run)
	}
	<-programs[m.random.IntN(len(programs))].faultDue
	switch f {
	case brokerStops:
		id := m.random.IntN(modelBrokers)
		stop := []func(int){m.Stop, m.Kill}[m.random.IntN(2)]
		stop(id)
		defer m.Restart(id)
	case offsetExpires:
		m.runJobWithExpiredOffset()
	case sessionExpires:
		wantError(m.t, steady.consumer.Commit(m.ctx), client.ErrNotOwner)
	}
	for _, style := range m.random.Perm(int(styles)) {
		member := m.startMember(memberStyle(style), 1+m.random.IntN(10))
		defer member.stop()
	}
	running.Wait()
}

// checkCommits fails if the group has committed a record that no handler finished.
func (m *model) checkCommits() {
	for partition := range int32(modelPartitions) {
		for offset := range m.committed("t", partition) {
			if !m.ledger.isHandled(place{partition, offset}) {
				m.t.Errorf("offset %d of partition %d is committed, and nobody handled it", offset, partition)
				break
			}
		}
	}
}

// runJobWithExpiredOffset runs a job whose records were deleted after its last commit. Its next
// run must get the records that arrive in between.
func (m *model) runJobWithExpiredOffset() {
	start := func() (*client.Consumer, *client.Stream) { return m.joinOn("jobs", client.OffsetReset(client.Largest)) }
	job, _ := start()
	job.Close()
	end := 1 + m.random.Int64N(20)
	m.fill("jobs", int(end))
	m.deleteBefore("jobs", 1+m.random.Int64N(end))

	job, _ = start()
	real.Until(m.t, time.Minute, "the job commits its reset", func() bool {
		return job.Commit(m.ctx) == nil && m.committed("jobs", 0) == end
	})
	job.Close()
	m.fill("jobs", 10)
	job, stream := start()
	defer job.Close()
	takeSome(m.t, stream, 10)
}
