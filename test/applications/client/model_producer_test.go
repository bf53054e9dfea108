//go:build interop

package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"barnabas/client"
	"barnabas/internal/sys/pacing"
)

// A program sends fewer records than an error of Flush or Close can list.
const programGoroutines, programSteps = 6, 40

// producerProgram is several goroutines that share a producer, and then close it.
type producerProgram struct {
	*embedded
	ledger     *ledger
	random     *rand.Rand
	producer   *client.Producer
	network    *network
	mode       client.Mode
	fault      fault
	idempotent bool
	faultDue   chan struct{} // closed when the fault is due

	mu struct {
		sync.Mutex
		sent []*entry // whose asynchronous calls have returned
	}
}

func (m *model) newProgram(mode client.Mode, f fault) *producerProgram {
	p := &producerProgram{embedded: m.embedded, ledger: m.ledger, random: m.fork(), mode: mode, fault: f}
	p.network = newNetwork(m.t)
	p.faultDue = make(chan struct{})
	p.idempotent = m.random.IntN(2) == 0
	retries := 1000
	if f == brokerStops && m.random.IntN(2) == 0 {
		retries = 1
	}
	options := []client.ProducerOption{
		client.SendMode(mode),
		client.Retries(retries, 20*time.Millisecond),
		client.Queue(10+m.random.IntN(200), 1<<20),
		client.Batches(0, 2000, time.Duration(m.random.IntN(3))*time.Millisecond),
	}
	if f == brokersHang {
		options = append(options, p.network.option())
	}
	if p.idempotent {
		options = append(options, client.Idempotent())
	}
	if m.random.IntN(2) == 0 {
		options = append(options, client.OnFailed(func(err *client.SendError) { m.ledger.reportFailures(err) }))
	}
	p.producer = m.producer(options...)
	return p
}

func (p *producerProgram) run() {
	defer p.network.thaw()
	var running sync.WaitGroup
	defer running.Wait()
	finished := make(chan struct{}, programGoroutines)
	startFault := sync.OnceFunc(func() {
		p.network.freeze(p.Addrs()...) // only under brokersHang does the producer use it
		close(p.faultDue)
	})
	for range programGoroutines {
		random := rand.New(rand.NewPCG(p.random.Uint64(), 0))
		running.Go(func() {
			for step := range programSteps {
				if step == programSteps/3 {
					startFault()
				}
				p.step(random)
			}
			finished <- struct{}{}
		})
	}
	// Close may overtake some of the goroutines.
	for range programGoroutines - p.random.IntN(3) {
		<-finished
	}
	ctx, cancel := p.patience()
	defer cancel()
	before := p.sentSoFar()
	err := p.producer.Close(ctx)
	p.ledger.checkReported("Close", before)
	p.ledger.reportFailures(err)
}

// patience returns the context of a call that is not canceled on purpose.
func (p *producerProgram) patience() (context.Context, context.CancelFunc) {
	if p.fault == brokersHang {
		return context.WithTimeout(p.ctx, 20*time.Millisecond)
	}
	return context.WithCancel(p.ctx)
}

func (p *producerProgram) sentSoFar() []*entry {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.Clone(p.mu.sent)
}

// step makes one call as a request handler does, whose context ends when it returns.
func (p *producerProgram) step(random *rand.Rand) {
	ctx, cancel := p.patience()
	defer cancel()
	healthy := p.fault != brokerStops && p.fault != brokersHang
	e := &entry{idempotent: p.idempotent, healthy: healthy, mustArrive: healthy}
	switch random.IntN(20) {
	case 0:
		before := p.sentSoFar()
		err := p.producer.Flush(ctx)
		if ctx.Err() == nil {
			p.ledger.checkReported("Flush", before)
		}
		p.ledger.reportFailures(err)
	case 1:
		r := p.newRecord(e, random)
		p.ledger.reject(e)
		if err := p.producer.Send(ended(), r); !errors.Is(err, context.Canceled) {
			p.t.Errorf("Send with an ended context returned %v", err)
		}
	case 2, 3, 4:
		e.mustArrive = false
		time.AfterFunc(time.Duration(random.IntN(2000))*time.Microsecond, cancel)
		p.sendSync(ctx, p.newRecord(e, random))
	case 5, 6, 7, 8:
		e.mustArrive = false // the deferred cancel may fail it
		p.noteSent(e, p.producer.SendAsync(ctx, p.newRecord(e, random), p.callback))
	default:
		e.silent = p.mode == client.Async
		r := p.newRecord(e, random)
		if p.mode == client.Sync {
			p.sendSync(ctx, r)
			return
		}
		p.noteSent(e, p.producer.Send(ctx, r))
		overwrite(r)
	}
}

// callback takes a moment over a failure, as one does that stores the record elsewhere.
func (p *producerProgram) callback(r client.Result) {
	if r.Err != nil {
		pacing.Sleep(p.ctx, time.Millisecond)
	}
	p.ledger.report(r)
	overwrite(r.Record)
}

func (p *producerProgram) newRecord(e *entry, random *rand.Rand) *client.Record {
	padding := 8
	if random.IntN(100) == 0 {
		padding = 3000 // more than a batch
	}
	p.ledger.add(e, padding)
	value := []byte(e.value)
	return &client.Record{Topic: "t", Key: random.Int32(), Value: value, Headers: []client.Header{{Key: "copy", Value: value}}}
}

func (p *producerProgram) sendSync(ctx context.Context, r *client.Record) {
	results, _ := p.producer.SendSync(ctx, r)
	p.ledger.report(results[0])
	overwrite(r)
}

func (p *producerProgram) noteSent(e *entry, err error) {
	if err != nil {
		p.ledger.reject(e)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.sent = append(p.mu.sent, e)
}

// overwrite reuses the memory of a record.
func overwrite(r *client.Record) {
	clear(r.Value.([]byte))
	r.Topic = "overwritten"
}
