package simulation

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"sync"
	"time"

	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
)

var zookeeperAddress = zookeeperHost.addr(2181).String()

// ensemble models a ZooKeeper ensemble in which each broker is attached to its
// own follower. The keeper is the leader. A follower that lags serves reads from
// an old snapshot and holds back events; writes wait until it catches up. Some
// serve sync at once, as a deposed leader does.
type ensemble struct {
	w      *world
	leader interface {
		Dial(context.Context) (net.Conn, error)
	}
	admin *zookeeper.Client // attached to the leader, without latency or faults

	mu        sync.Mutex
	followers map[host]follower
}

type follower struct {
	lag          *lag
	loseResponse bool                 // to the next write
	session      jute.ConnectResponse // the broker's latest
	// beforeBatch, if set, runs before each batched request, and says whether its response is lost.
	beforeBatch func(op jute.Op, paths []string) (lose bool)
}

type lag struct {
	until   time.Time
	tree    *tree
	zxid    int64
	deposed bool
}

func startEnsemble(w *world) *ensemble {
	if w.hasRealQuorum() {
		return startQuorum(w)
	}
	leader, err := keeper.Open(keeper.Options{TickTime: time.Second, Logger: slog.New(slog.DiscardHandler)})
	w.must(err)
	e := &ensemble{w: w, leader: leader, followers: map[host]follower{}}
	e.admin, err = zookeeper.New(e.direct())
	w.must(err)
	w.must(e.admin.Start(w.ctx))
	_, err = e.admin.Do(w.ctx, zookeeper.AddWatchOp("/", jute.WatchPersistentRecursive))
	w.must(err)
	w.running.Go(func() { w.tree.follow(w.ctx, e.admin, w.znodeChanged, func() {}) })
	l, err := w.net.endpoint(zookeeperHost).Listen("tcp", zookeeperAddress)
	w.must(err)
	w.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			w.running.Go(func() { e.serve(c.(*conn)) })
		}
	})
	w.running.Go(func() {
		<-w.ctx.Done()
		l.Close()
		e.admin.Close()
		leader.Close()
	})
	return e
}

func (e *ensemble) direct() zookeeper.Options {
	return zookeeper.Options{Connect: zookeeperAddress, Dial: func(ctx context.Context, _ string) (net.Conn, error) { return e.leader.Dial(ctx) }}
}

func (e *ensemble) follower(h host) follower {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.followers[h]
}

func (e *ensemble) update(h host, change func(*follower)) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := e.followers[h]
	change(&f)
	e.followers[h] = f
}

// lagging returns the follower's lag, or nil if it is up to date.
func (e *ensemble) lagging(h host) *lag {
	if l := e.follower(h).lag; l != nil && time.Now().Before(l.until) {
		return l
	}
	return nil
}

// delay makes a broker's follower lag for d.
func (e *ensemble) delay(h host, d time.Duration) {
	// At an instant of its own, no change is on its way to the mirror.
	wait(e.w.ctx, e.w.net.rng.between(1, 100*time.Microsecond))
	if e.lagging(h) == nil {
		e.w.history.add("fault", "the ZooKeeper server of broker %d lags for %v", h, brief(d))
		snapshot, zxid := e.w.tree.snapshot()
		e.update(h, func(f *follower) { f.lag = &lag{time.Now().Add(d), snapshot, zxid, e.w.net.rng.chance(0.5)} })
	}
}

// expire ends a broker's session.
func (e *ensemble) expire(h host) {
	o, session := e.direct(), e.follower(h).session
	o.SessionID, o.Password = session.SessionID, session.Password
	zk, err := zookeeper.New(o)
	e.w.must(err)
	_ = zk.Start(e.w.ctx) // it may have expired already
	zk.Close()
}

// frames delivers the length-prefixed frames of c, prefix included.
func (e *ensemble) frames(ctx context.Context, c io.Reader) <-chan []byte {
	out := make(chan []byte)
	e.w.running.Go(func() {
		defer close(out)
		var size [4]byte
		for {
			if _, err := io.ReadFull(c, size[:]); err != nil {
				return
			}
			frame := append(size[:], make([]byte, binary.BigEndian.Uint32(size[:]))...)
			if _, err := io.ReadFull(c, frame[4:]); err != nil {
				return
			}
			select {
			case out <- frame:
			case <-ctx.Done():
				return
			}
		}
	})
	return out
}

func frame(records ...jute.Record) []byte {
	var e jute.Encoder
	start := e.BeginFrame()
	for _, r := range records {
		r.Encode(&e)
	}
	e.EndFrame(start)
	return e.B
}

// relay is one connection to a follower; serve's goroutine owns it. Write errors
// are ignored, since the next read fails too.
type relay struct {
	e              *ensemble
	host           host
	client, leader net.Conn
	requests       <-chan []byte
	responses      <-chan []byte
}

func (e *ensemble) serve(c *conn) {
	defer c.Close()
	requests := serveVersion(c)
	if requests == nil {
		return
	}
	ctx, cancel := context.WithCancel(e.w.ctx)
	defer cancel()
	leader, err := e.leader.Dial(ctx)
	if err != nil {
		return
	}
	defer leader.Close()
	r := &relay{e, c.peer.e.host, c, leader, e.frames(ctx, requests), e.frames(ctx, leader)}
	for live := r.handshake(ctx); live; {
		var request, event []byte
		select {
		case request, live = <-r.requests:
		case event, live = <-r.responses:
		}
		var watches *jute.SetWatchesRequest
		if l := e.lagging(r.host); l != nil && live {
			request, watches = r.serveStale(ctx, l, request)
		}
		c.Write(event)
		if watches != nil { // the leader fires those whose nodes have changed since
			live = r.roundTrip(frame(&jute.RequestHeader{Xid: jute.XidSetWatches, Op: jute.OpSetWatches}, watches)) != nil
		}
		if live && request != nil {
			live = r.forward(request)
		}
	}
}

func (r *relay) handshake(ctx context.Context) bool {
	var request []byte
	select {
	case request = <-r.requests:
	case <-ctx.Done():
	}
	if request == nil {
		return false
	}
	if l := r.e.lagging(r.host); l != nil {
		wait(ctx, time.Until(l.until))
	}
	r.leader.Write(request)
	response := <-r.responses
	var session jute.ConnectResponse
	if response == nil || jute.Unmarshal(response[4:], &session) != nil {
		return false
	}
	r.e.update(r.host, func(f *follower) { f.session = session })
	r.client.Write(response)
	return true
}

// roundTrip returns the leader's response, and passes on the events before it.
func (r *relay) roundTrip(request []byte) []byte {
	r.leader.Write(request)
	for response := range r.responses {
		if int32(binary.BigEndian.Uint32(response[4:])) != jute.XidNotification {
			return response
		}
		r.client.Write(response)
	}
	return nil
}

func (r *relay) forward(request []byte) bool {
	if op, paths := batchOf(request); paths != nil {
		return r.forwardBatch(request, op, paths)
	}

	response := r.roundTrip(request)
	switch op := jute.Op(binary.BigEndian.Uint32(request[8:])); op {
	case jute.OpCreate, jute.OpCreate2, jute.OpDelete, jute.OpSetData, jute.OpMulti:
		// Barriers are frequent, and would leave few of these faults to real writes.
		if r.e.follower(r.host).loseResponse && (!isBarrier(request) || r.e.w.net.rng.chance(0.05)) {
			r.e.update(r.host, func(f *follower) { f.loseResponse = false })
			r.e.w.history.add("fault", "broker %d loses ZooKeeper's response to a %v", r.host, op)
			return false
		}
	}
	r.client.Write(response)
	return response != nil
}

func isBarrier(request []byte) bool {
	var multi jute.MultiRequest
	return jute.Op(binary.BigEndian.Uint32(request[8:])) == jute.OpMulti && jute.Unmarshal(request[12:], &multi) == nil &&
		len(multi.Ops) == 1 && multi.Ops[0].Op == jute.OpCheck
}

// serveStale serves reads from the snapshot until the lag ends, starting with
// request if there is one. It returns the first request that needs the leader,
// and the watches that the reads have set.
func (r *relay) serveStale(ctx context.Context, l *lag, request []byte) ([]byte, *jute.SetWatchesRequest) {
	watches := &jute.SetWatchesRequest{RelativeZxid: l.zxid, Data: []string{}, Exist: []string{}, Child: []string{}}
	for live := true; live; {
		if request != nil {
			response := l.read(request, watches)
			if response == nil {
				break
			}
			r.client.Write(response)
		}
		select {
		case request, live = <-r.requests:
		case <-time.After(time.Until(l.until)):
			return nil, watches
		}
	}
	wait(ctx, time.Until(l.until))
	return request, watches
}

// read returns the response to a request, or nil unless it is a read.
func (l *lag) read(request []byte, watches *jute.SetWatchesRequest) []byte {
	var h jute.RequestHeader
	var q jute.PathWatchRequest
	d := jute.NewDecoder(request[4:])
	h.Decode(d)
	reply := &jute.ReplyHeader{Xid: h.Xid, Zxid: l.zxid}
	switch h.Op {
	case jute.OpPing:
		return frame(reply)
	case jute.OpSync:
		if !l.deposed {
			return nil
		}
		return frame(reply, &jute.PathRequest{Path: "/"})
	case jute.OpMultiRead:
		return frame(reply, l.readBatch(request))
	case jute.OpExists, jute.OpGetData, jute.OpGetChildren, jute.OpGetChildren2:
		q.Decode(d)
	default:
		return nil
	}
	watch := func(list *[]string) {
		if q.Watch {
			*list = append(*list, q.Path)
		}
	}
	switch n := l.tree.node(q.Path); {
	case n == nil:
		if h.Op == jute.OpExists {
			watch(&watches.Exist)
		}
		reply.Err = jute.ErrNoNode
		return frame(reply)
	case h.Op == jute.OpExists:
		watch(&watches.Data)
		return frame(reply, &n.Stat)
	case h.Op == jute.OpGetData:
		watch(&watches.Data)
		return frame(reply, n)
	case h.Op == jute.OpGetChildren:
		watch(&watches.Child)
		return frame(reply, &jute.GetChildrenResponse{Children: l.tree.children(q.Path)})
	default:
		watch(&watches.Child)
		return frame(reply, &jute.GetChildren2Response{Children: l.tree.children(q.Path), Stat: n.Stat})
	}
}
