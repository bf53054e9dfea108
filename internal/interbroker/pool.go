package interbroker

import (
	"context"
	"sync"

	"barnabas/internal/protocol/peer"
	"barnabas/internal/sys/semaphore"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// poolSize bounds the concurrent requests of one Pool to one broker.
const poolSize = 16

// Pool sends requests that wait for replication, several at a time to each broker. It
// opens a connection only when the others are busy.
type Pool struct {
	c       *Client
	purpose string
	mu      struct {
		sync.Mutex
		brokers map[int32]*pooled
		closed  bool
	}
}

type pooled struct {
	slots semaphore.Semaphore
	idle  []*peer.Conn // guarded by Pool.mu
}

// NewPool returns a Pool whose client id ends in purpose. Close must be called.
func (c *Client) NewPool(purpose string) *Pool {
	p := &Pool{c: c, purpose: purpose}
	p.mu.brokers = map[int32]*pooled{}
	return p
}

// Request sends r at its version.
func (p *Pool) Request(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
	p.mu.Lock()
	to := p.mu.brokers[broker]
	if to == nil {
		to = &pooled{slots: semaphore.New(poolSize)}
		p.mu.brokers[broker] = to
	}
	p.mu.Unlock()
	if err := to.slots.Acquire(ctx); err != nil {
		return nil, err
	}
	defer to.slots.Release()

	conn := p.take(broker, to)
	defer p.put(to, conn)
	conn.Eager() // the caller's pace is the backoff
	return conn.Request(ctx, r)
}

// OrLocal returns a Request that passes the requests for this broker to local, so that they
// need neither a listener nor a login.
func (p *Pool) OrLocal(
	local func(context.Context, kmsg.Request) (kmsg.Response, error),
) func(context.Context, int32, kmsg.Request) (kmsg.Response, error) {
	return func(ctx context.Context, broker int32, r kmsg.Request) (kmsg.Response, error) {
		if broker == p.c.o.BrokerID {
			return local(ctx, r)
		}
		return p.Request(ctx, broker, r)
	}
}

func (p *Pool) take(broker int32, from *pooled) (conn *peer.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if n := len(from.idle); n > 0 {
		conn, from.idle = from.idle[n-1], from.idle[:n-1]
		return conn
	}
	return p.c.Route().To(broker, p.c.optionsFor(p.purpose))
}

func (p *Pool) put(to *pooled, conn *peer.Conn) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.mu.closed {
		conn.Close()
		return
	}
	to.idle = append(to.idle, conn)
}

// Close closes the idle connections, and the others when their requests end.
func (p *Pool) Close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.mu.closed = true
	for _, to := range p.mu.brokers {
		for _, conn := range to.idle {
			conn.Close()
		}
		to.idle = nil
	}
}
