package api

import (
	"sync/atomic"
	"time"

	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"
	"barnabas/internal/service/routing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Groups runs the groups of this broker.
type Groups = coordinator.Runtime[*groups.Machine]

// groupDecision handles a request in its group's state machine.
type groupDecision func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects)

// askGroup is Coordinators.AtGroup for a request that concerns one group, and waits only until the group's records are
// committed. respond and fail run on the connection's writing goroutine and must end the request.
func (b *Broker) askGroup(q *Request, id string, respond func(response any), fail func(code wire.Code), decide groupDecision) {
	b.atGroup(q, id, b.groupCaller(q, id, respond, fail), decide)
}

// awaitMembers is askGroup for a request that also waits for other members. A shutdown cancels it at once,
// since it reads no further request of theirs.
func (b *Broker) awaitMembers(q *Request, id string, respond func(response any), fail func(code wire.Code), decide groupDecision) {
	c := b.groupCaller(q, id, respond, fail)
	q.Cancel, q.Abandon = q.Abandon, nil
	b.atGroup(q, id, c, decide)
}

func (b *Broker) atGroup(q *Request, id string, c coordinator.Caller, decide groupDecision) {
	call := func(m *groups.Machine, now time.Time, out *coordinator.Effects) { decide(m, c, now, out) }
	if q.Key == int16(kmsg.Heartbeat) {
		if partition, ok := b.Coordinators.GroupPartition(id); ok {
			b.Groups.Heartbeat(partition, c, call)
			return
		}
	}
	b.Coordinators.AtGroup(id, c, call)
}

// groupCaller returns the caller of askGroup, and sets the request's Abandon.
func (b *Broker) groupCaller(q *Request, id string, respond func(response any), fail func(code wire.Code)) coordinator.Caller {
	var ended atomic.Bool
	once := func(f func()) {
		if ended.CompareAndSwap(false, true) {
			q.Later(func(*Request) { f() })
		}
	}
	c := &routing.Callback{
		OnResponse: func(r any) { once(func() { respond(r) }) },
		OnFailure:  func(code wire.Code) { once(func() { fail(code) }) },
	}
	q.Abandon = func() {
		if partition, ok := b.Coordinators.GroupPartition(id); ok {
			b.Groups.Forget(partition, c)
		}
		if ended.CompareAndSwap(false, true) {
			q.Fail(ErrCanceled)
		}
	}
	return c
}

// gather waits for several coordinator calls. After the last, done runs on the
// connection's writing goroutine.
type gather struct {
	q    *Request
	left atomic.Int32
	done func()
}

// gatherOf returns a gather of n calls. With none, it completes at once.
func gatherOf(q *Request, n int, done func()) *gather {
	g := &gather{q: q, done: done}
	g.left.Store(int32(n))
	if n == 0 {
		done()
	}
	return g
}

// call returns the callback for one of the calls.
func (g *gather) call(respond func(response any), fail func(code wire.Code)) *routing.Callback {
	end := func() {
		if g.left.Add(-1) == 0 {
			g.q.Later(func(*Request) { g.done() })
		}
	}
	return &routing.Callback{
		OnResponse: func(r any) { respond(r); end() },
		OnFailure:  func(code wire.Code) { fail(routing.TimeoutAs(code, wire.CoordinatorNotAvailable)); end() },
	}
}

// clientHost formats a member's address as Kafka stores it: Java's
// InetAddress.toString of an address without a name.
func clientHost(q *Request) string { return "/" + q.Conn.RemoteHost }

func cloneBytes(b []byte) []byte { return append([]byte{}, b...) }
