//go:build interop

package client

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/client"
)

// memberStyle is how a member reads, and how it ends.
type memberStyle int

const (
	processes memberStyle = iota // Process, with a handler that sometimes fails
	ranges                       // All, until a signal ends its context
	abandons                     // Next, until it abandons a record
	styles
)

var errHandler = errors.New("the handler failed")

// groupMember reads on one goroutine, and leaves the group after some records.
type groupMember struct {
	ledger   *ledger
	random   *rand.Rand
	consumer *client.Consumer
	stream   *client.Stream
	network  *network // to ZooKeeper
	left     int      // records until it leaves

	expired atomic.Bool // ZooKeeper has ended its session
	late    int         // records that it received meanwhile

	cancel  context.CancelFunc
	running sync.WaitGroup
}

func (m *model) startMember(style memberStyle, records int) *groupMember {
	g := &groupMember{ledger: m.ledger, random: m.fork(), network: newNetwork(m.t), left: records}
	interval := time.Duration(m.random.IntN(4)) * 10 * time.Millisecond
	g.consumer, g.stream = m.join(
		client.ZooKeeper(g.network.relayOf(m.ZooKeeper())),
		client.SessionTimeout(4*time.Second),
		client.AutoCommit(interval),
	)
	var ctx context.Context
	ctx, g.cancel = context.WithCancel(m.ctx)
	read := []func(context.Context){processes: g.process, ranges: g.rangeOver, abandons: g.abandon}[style]
	g.running.Go(func() {
		defer g.consumer.Close()
		read(ctx)
	})
	return g
}

func (g *groupMember) stop() {
	g.cancel()
	g.running.Wait()
}

func (g *groupMember) process(ctx context.Context) {
	for ctx.Err() == nil {
		_ = g.stream.Process(ctx, g.handle) // the ledger shows what an error has cost
	}
}

func (g *groupMember) handle(ctx context.Context, m client.Message) error {
	if g.expired.Load() {
		g.late++
		if g.late == 2 { // the first may have left the stream in time
			g.ledger.t.Error("a member receives records after its session has expired")
		}
	}
	g.left--
	if g.left == 0 {
		g.cancel()
	}
	if g.random.IntN(20) == 0 {
		_ = g.consumer.Commit(ctx) // it must not include this record
	}
	if ctx.Err() != nil || g.random.IntN(10) == 0 {
		return errHandler
	}
	g.ledger.handle(m)
	return nil
}

func (g *groupMember) rangeOver(ctx context.Context) {
	for m, err := range g.stream.All(ctx) {
		if err != nil {
			return
		}
		if g.left == 0 {
			g.ledger.t.Error("a record was yielded after the context had ended")
			return
		}
		g.ledger.handle(m)
		g.left--
		if g.left == 0 {
			g.cancel()
		}
	}
}

func (g *groupMember) abandon(ctx context.Context) {
	for ; ; g.left-- {
		m, err := g.stream.Next(ctx)
		if err != nil {
			return
		}
		if g.left > 0 {
			g.ledger.handle(m)
			continue
		}
		g.stream.Abandon()
		return
	}
}
