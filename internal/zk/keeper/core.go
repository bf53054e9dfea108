package keeper

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"time"

	"barnabas/internal/zk/jute"
)

// core is the server's state machine. It holds the committed tree, the pending changes
// on top of it, the sessions and the watches. It has no I/O, clock or lock: the Server
// calls it under Server.mu and passes in the time.
//
// A write is prepared against the pending state, which includes all earlier writes,
// and waits in pending for the next batch. Once the batch is committed, its writes
// update the tree, trigger watches and are acknowledged in zxid order.
type core struct {
	tick         time.Duration
	secret       []byte // key for session passwords
	extended     bool   // TTL nodes are enabled
	hardQuotas   bool   // quotas' hard limits are enforced
	maxMultiRead int    // bytes of data and names in one response
	maxTotal     int    // bytes of all outstanding requests
	containers   containerPolicy
	rules        *Rules // for the clients that dial this server
	nonceKey     []byte // random for each run
	replicated   bool   // see replicated.go
	following    bool   // another member leads, or none

	tree     *tree
	lastZxid int64 // of the last applied transaction

	zxid       int64 // of the last transaction that was prepared
	overlay    map[string]pendingNode
	undo       []undoEntry      // filled while a multi is prepared
	pending    []*txn           // prepared, not yet in a batch
	inFlight   *batch           // being committed
	fresh      bool             // the store is empty: the first batch writes the secret
	saved      bool             // the current epoch is in the store
	failed     bool             // a commit left the disk in an unknown state: writes are rejected
	violations []quotaViolation // to be logged

	authFailures []authFailure // to be logged

	sessions    map[int64]*session
	self        *session // issues the server's own requests
	lastSession int64
	expiry      expiryQueue

	clients map[*client]struct{}
	watches [watchKinds]watchTable
	dirty   []*client // have new output, or capacity for more requests

	numbers int64 // connections accepted so far
	bytes   int   // size of all outstanding requests
	stats   stats
}

// A connection is not read while its outstanding requests, those of all connections,
// or its unsent output exceed these limits. maxOutstanding is ZooKeeper's
// globalOutstandingLimit, applied per connection.
const (
	maxOutstanding      = 1000
	maxOutstandingBytes = 4 << 20
	maxTotalBytes       = 64 << 20
	maxUnsent           = 1 << 20
)

// minMultiReadLimit bounds a multiRead response unless jute.maxbuffer is larger.
const minMultiReadLimit = 16 << 20

// client is the core's view of a connection. The core sets out and closed, and the
// Server acts on them.
type client struct {
	rules   *Rules // set before its first frame is read
	session *session
	timeout time.Duration // granted to this connection
	auth    []jute.ID
	nonce   string // of the SASL challenge that was sent
	owner   bool   // see Server.DialAsOwner
	watches [watchKinds]map[string]struct{}
	old     bool // the client predates the read-only flag

	retained int               // bytes of its watches and identities
	verdicts map[aclCheck]bool // see may

	// Reported by the cons command.
	addr      string // of the peer, with the port
	number    int64  // sequence number of the connection
	since     time.Time
	stats     stats
	lastOp    string
	lastXid   int32
	lastZxid  int64
	lastReply time.Time

	out         []byte // frames to send
	closed      bool   // close the connection when out is sent
	gone        bool   // the connection has been closed
	dirty       bool
	outstanding int // requests without a reply
	bytes       int // their total size
}

// pendingNode is the state of a path after all prepared writes.
type pendingNode struct {
	r        *record // nil: deleted
	children int
	zxid     int64 // of the last write to the path
}

type undoEntry struct {
	path string
	was  pendingNode
	had  bool
}

// newCore creates a core from the content of a store. seed is 32 random bytes, used
// for SASL nonces and, if the store has no secret, as the secret.
func newCore(img image, seed []byte, o Options, now time.Time) *core {
	c := &core{
		tick: o.TickTime, extended: !o.NoTTLNodes, hardQuotas: o.EnforceQuota, containers: o.containers(),
		rules: o.rules(), nonceKey: seed, maxMultiRead: max(minMultiReadLimit, o.MaxBuffer),
		secret: img.secret, tree: img.tree, overlay: map[string]pendingNode{}, self: &session{},
		sessions: map[int64]*session{}, expiry: newExpiryQueue(min(o.TickTime, expiryStep)), clients: map[*client]struct{}{},
	}
	if c.maxTotal = maxTotalBytes; o.MaxMemory > 0 {
		c.maxTotal = min(c.maxTotal, o.MaxMemory/4)
	}
	for kind := range watchKinds {
		c.watches[kind].byPath = map[string]map[*client]watchMode{}
	}

	if c.secret == nil {
		c.secret, c.fresh = seed, true
	}
	if c.tree == nil {
		c.tree = firstTree()
	} else {
		// Failed writes expose zxids that are never committed. Start a new epoch, as after an
		// election, to stay above all of them.
		c.zxid = (img.zxid>>32 + 1) << 32
	}
	c.lastZxid = c.zxid
	c.tree.addFirstRecords()
	c.tree.loadQuotas()

	c.lastSession = firstSession(now) - 1
	for id, timeout := range img.sessions {
		s := &session{id: id, timeout: time.Duration(timeout) * time.Millisecond}
		s.imported = img.secret == nil // Apache ZooKeeper's files have no secret
		c.sessions[id] = s
		c.lastSession = max(c.lastSession, id)
		c.expiry.touch(s, now, s.timeout)
	}
	return c
}

// password derives the password of a session, so that it need not be stored.
func (c *core) password(id int64) []byte {
	h := hmac.New(sha256.New, c.secret)
	_ = binary.Write(h, binary.BigEndian, id)
	return h.Sum(nil)[:jute.PasswordSize]
}

// node returns the pending state of a path, which writes are validated against.
func (c *core) node(path string) (pendingNode, bool) {
	if path == "" {
		path = rootPath
	}
	if p, ok := c.overlay[path]; ok {
		return p, p.r != nil
	}
	if n := c.tree.get(path); n != nil {
		return pendingNode{r: n.record, children: n.children()}, true
	}
	return pendingNode{}, false
}

// setNode changes the pending state of a path.
func (c *core) setNode(path string, p pendingNode) {
	was, had := c.overlay[path]
	c.undo = append(c.undo, undoEntry{path, was, had})
	c.overlay[path] = p
}

// rollback undoes the calls of setNode since mark.
func (c *core) rollback(mark int) {
	for i := len(c.undo) - 1; i >= mark; i-- {
		if u := c.undo[i]; u.had {
			c.overlay[u.path] = u.was
		} else {
			delete(c.overlay, u.path)
		}
	}
	c.undo = c.undo[:mark]
}

// takeBatch returns all prepared writes, or nil. The caller commits the batch and then
// calls committed, commitRejected or commitFailed.
func (c *core) takeBatch() *batch {
	if c.inFlight != nil || len(c.pending) == 0 {
		return nil
	}
	b := &batch{txns: c.pending, zxid: c.zxid}
	c.pending = nil
	for _, t := range b.txns {
		b.durable = b.durable || t.zxid != 0 && (!c.saved || !t.failed() && !t.onlyChecks())
	}
	if b.durable && c.fresh {
		b.secret = c.secret
	}
	c.inFlight = b
	return b
}

// committed applies a batch. Each write is followed by the reads that its session had
// queued behind it.
func (c *core) committed(b *batch, now time.Time) {
	c.inFlight = nil
	if b.durable {
		c.saved, c.fresh = true, false
	}
	for _, t := range b.txns {
		c.apply(t, now)
		c.advance(t, now)
	}
}

// advance removes the completed write t from its session's queue and serves the reads
// behind it.
func (c *core) advance(t *txn, now time.Time) {
	q := t.session.queue[1:]
	for len(q) > 0 && q[0].txn == nil {
		c.serveRead(q[0], now)
		q = q[1:]
	}
	if t.session.queue = q; len(q) == 0 {
		t.session.queue = nil
	}
}

// commitFailed aborts all prepared writes. The batch may or may not be on disk, so
// their connections are closed without a reply, as in a crash. All later writes are
// rejected.
func (c *core) commitFailed(b *batch, now time.Time) {
	c.failed, c.pending = true, append(b.txns, c.pending...)
	c.abortPending(now)
}

// abortPending discards the prepared writes and closes their connections.
func (c *core) abortPending(now time.Time) {
	c.inFlight = nil
	for _, t := range c.pending {
		for _, r := range t.session.queue {
			if r.client != nil {
				c.done(r)
				c.close(r.client)
			}
		}
		t.session.queue = nil
		c.unprepare(t, now)
	}
	c.pending = nil
	clear(c.overlay)
}

// unprepare undoes the effect that preparing an aborted write had on its session.
func (c *core) unprepare(t *txn, now time.Time) {
	switch t.op {
	case jute.OpCreateSession:
		if t.session.fresh {
			c.removeSession(t.session)
		}
	case jute.OpCloseSession:
		t.session.closing = false
		c.expiry.touch(t.session, now, t.session.timeout)
	}
}

// commitRejected aborts all prepared writes after a commit that wrote nothing, as on a
// full disk. They fail with ErrSystemError, and the next commit is attempted as usual.
// A connection whose session could not be created is closed; a session that could not
// be closed stays open.
func (c *core) commitRejected(b *batch, now time.Time) {
	c.inFlight = nil
	all := append(b.txns, c.pending...)
	c.pending = nil
	clear(c.overlay)
	for _, t := range all {
		c.unprepare(t, now)
	}
	for _, t := range all {
		queue := t.session.queue
		t.session.queue = nil
		for _, r := range queue {
			switch {
			case r.client == nil:
			case r.txn == nil:
				c.serveRead(r, now)
			case r.op == jute.OpCreateSession:
				c.close(r.client)
			case r.op == jute.OpSync:
				c.reply(r, jute.OK, r.body, now)
			default:
				c.reply(r, jute.ErrSystemError, nil, now)
			}
		}
	}
}

// send queues a frame of records.
func (c *core) send(cl *client, records ...jute.Record) {
	if cl == nil || cl.gone || cl.closed {
		return
	}
	e := jute.Encoder{B: cl.out}
	start := e.BeginFrame()
	for _, r := range records {
		if r != nil {
			r.Encode(&e)
		}
	}
	e.EndFrame(start)
	cl.out = e.B
	c.stats.sent++
	cl.stats.sent++
	c.mark(cl)
}

// close marks a connection to be closed once its queued output is sent.
func (c *core) close(cl *client) {
	if cl != nil && !cl.gone && !cl.closed {
		cl.closed = true
		c.mark(cl)
	}
}

func (c *core) mark(cl *client) {
	if !cl.dirty {
		cl.dirty = true
		c.dirty = append(c.dirty, cl)
	}
}

// connected registers a connection. addr is the peer's IP address, and peer includes
// the port.
func (c *core) connected(addr, peer string, now time.Time) *client {
	c.numbers++
	cl := &client{auth: []jute.ID{{Scheme: "ip", ID: addr}}, addr: peer, number: c.numbers, since: now, lastXid: -1, lastOp: "NA"}
	cl.rules = c.rules
	c.clients[cl] = struct{}{}
	return cl
}

// disconnected removes a connection and its watches. Its session stays open.
func (c *core) disconnected(cl *client) {
	cl.gone = true
	cl.out = nil
	delete(c.clients, cl)
	c.unwatchAll(cl)
	if cl.session != nil && cl.session.client == cl {
		cl.session.client = nil
	}
}

// take counts a request as outstanding, until done is called.
func (c *core) take(r *request) {
	r.client.outstanding++
	r.client.bytes += r.size
	c.bytes += r.size
}

func (c *core) done(r *request) {
	if r.op == jute.OpCreateSession || r.op == opRejectSession {
		return // it was not counted
	}
	r.client.outstanding--
	r.client.bytes -= r.size
	c.bytes -= r.size
	c.mark(r.client) // its reader may be paused
}

// full reports whether a connection must wait before its next request is read. The
// global limit never blocks a connection without outstanding requests.
func (c *core) full(cl *client) bool {
	switch {
	case cl.closed || cl.gone:
		return false
	case len(cl.out) >= maxUnsent:
		return true
	}
	return cl.outstanding >= maxOutstanding || cl.bytes >= maxOutstandingBytes || cl.outstanding > 0 && c.bytes >= c.maxTotal
}
