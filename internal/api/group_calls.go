package api

import (
	"sync/atomic"
	"time"

	"barnabas/internal/cluster/metadata"
	"barnabas/internal/coordinator"
	groups "barnabas/internal/coordinator/group"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Groups runs the groups of this broker.
type Groups = coordinator.Runtime[*groups.Machine]

// groupPartition returns the partition of __consumer_offsets that a group
// belongs to; ok is false while there is no such topic.
func (b *Broker) groupPartition(id string) (partition int32, ok bool) {
	topic := b.Metadata.Topic(OffsetsTopic)
	if topic == nil || len(topic.Partitions) == 0 {
		return 0, false
	}
	return b.coordinatorPartition(topic, id), true
}

// coordinatorPartition maps an id to a partition of a coordinator's topic. If a Kafka
// controller lets the topic grow, Kafka's brokers keep the old count until they
// restart, and so does this one. A first count below the configured one is not
// kept: it may come from a topic that was still being created.
func (b *Broker) coordinatorPartition(topic *metadata.Topic, id string) int32 {
	n := len(topic.Partitions)
	if n > topic.FirstCount {
		key := "offsets.topic.num.partitions"
		if topic.Name == TransactionsTopic {
			key = "transaction.state.log.num.partitions"
		}
		if c := b.Config.Load(); topic.Name == ShareStateTopic {
			key = shareStateKey(c, "num.partitions")
		}
		if topic.FirstCount >= b.Config.Load().Int(key) {
			n = topic.FirstCount
		}
	}
	return coordinator.PartitionOf(id, n)
}

// callback is a coordinator.Caller. Exactly one of its functions is called, once.
type callback struct {
	respond func(response any)
	fail    func(code wire.Code)
}

func (c *callback) Respond(response any) { c.respond(response) }
func (c *callback) Fail(code wire.Code)  { c.fail(code) }

// atGroup runs decide on a group's coordinator. Exactly one of c's methods is called,
// possibly before atGroup returns.
func (b *Broker) atGroup(id string, c coordinator.Caller, decide func(m *groups.Machine, now time.Time, out *coordinator.Effects)) {
	partition, ok := b.groupPartition(id)
	if !ok {
		c.Fail(wire.NotCoordinator)
		return
	}
	b.Groups.Do(partition, c, decide)
}

// askGroup is atGroup for a request that concerns one group and may wait long. respond
// and fail run on the connection's writing goroutine and must end the request.
func (b *Broker) askGroup(q *Request, id string, respond func(response any), fail func(code wire.Code),
	decide func(m *groups.Machine, c coordinator.Caller, now time.Time, out *coordinator.Effects)) {
	c := b.groupCaller(q, id, respond, fail)
	call := func(m *groups.Machine, now time.Time, out *coordinator.Effects) { decide(m, c, now, out) }
	if q.Key == int16(kmsg.Heartbeat) {
		if partition, ok := b.groupPartition(id); ok {
			b.Groups.Heartbeat(partition, c, call)
			return
		}
	}
	b.atGroup(id, c, call)
}

// groupCaller returns the caller of askGroup, and makes the request cancelable.
func (b *Broker) groupCaller(q *Request, id string, respond func(response any), fail func(code wire.Code)) coordinator.Caller {
	var ended atomic.Bool
	once := func(f func()) {
		if ended.CompareAndSwap(false, true) {
			q.Later(func(*Request) { f() })
		}
	}
	c := &callback{
		respond: func(r any) { once(func() { respond(r) }) },
		fail:    func(code wire.Code) { once(func() { fail(code) }) },
	}
	q.Cancel = func() {
		if partition, ok := b.groupPartition(id); ok {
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
func (g *gather) call(respond func(response any), fail func(code wire.Code)) *callback {
	end := func() {
		if g.left.Add(-1) == 0 {
			g.q.Later(func(*Request) { g.done() })
		}
	}
	return &callback{
		respond: func(r any) { respond(r); end() },
		fail:    func(code wire.Code) { fail(timeoutAs(code, wire.CoordinatorNotAvailable)); end() },
	}
}

// timeoutAs replaces a coordinator's REQUEST_TIMED_OUT, which means that its records
// were not replicated in time, with a code that clients retry.
func timeoutAs(code, as wire.Code) wire.Code {
	if code == wire.RequestTimedOut {
		return as
	}
	return code
}

// clientHost formats a member's address as Kafka stores it: Java's
// InetAddress.toString of an address without a name.
func clientHost(q *Request) string { return "/" + q.Conn.RemoteHost }

func cloneBytes(b []byte) []byte { return append([]byte{}, b...) }
