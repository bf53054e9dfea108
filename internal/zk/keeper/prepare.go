package keeper

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"barnabas/internal/zk/jute"
)

// request is a client request, or the close of an expired session.
type request struct {
	client  *client // nil for the server's own requests
	session *session
	xid     int32
	op      jute.Op
	body    jute.Record // nil: the request has none
	bad     bool        // the body could not be decoded
	late    bool        // arrived after the session's close was prepared
	at      time.Time
	size    int  // bytes of its frame, plus the expected response of a queued read
	txn     *txn // a write; nil for a read

	expanded int // see fixACL
}

// incoming is a request as decoded from a connection.
type incoming struct {
	jute.RequestHeader
	body jute.Record // nil: the operation has none
	bad  bool        // the body could not be decoded
	size int         // bytes of the frame
}

// txn is a prepared write: its changes and its result.
type txn struct {
	zxid    int64 // 0 for a sync, which is only ordered
	session *session
	client  *client
	op      jute.Op
	xid     int32
	at      int64      // milliseconds since 1970
	err     jute.Error // of the whole request
	steps   []step     // one, one per operation of a multi, or one per ephemeral node of a closed session
}

func (t *txn) failed() bool {
	return t.err != jute.OK || len(t.steps) > 0 && t.steps[len(t.steps)-1].op == jute.OpError
}

// onlyChecks reports whether t is a multi that changes nothing, such as a broker's
// barrier. Like a failed write it needs no fsync, and so no disk space.
func (t *txn) onlyChecks() bool {
	return t.op == jute.OpMulti && !slices.ContainsFunc(t.steps, func(s step) bool { return s.op != jute.OpCheck })
}

// step is one operation of a txn. In a multi that failed, all are OpError.
type step struct {
	op     jute.Op
	err    jute.Error
	path   string
	writes []write
}

// write is the new state of one node. In a step the node itself comes first,
// then its parent.
type write struct {
	path string
	r    *record // nil: removed
}

// request handles a connection's next request. A read is served immediately, unless it
// must wait for the session's outstanding writes.
func (c *core) request(cl *client, in incoming, now time.Time) {
	c.stats.received++
	cl.stats.received++
	if cl.closed || cl.gone || cl.session == nil {
		return
	}

	cl.verdicts = nil
	s := cl.session
	if !s.closing {
		c.expiry.touch(s, now, cl.timeout)
	}

	r := &request{client: cl, session: s, xid: in.Xid, op: in.Op, body: in.body, bad: in.bad, late: s.closing, at: now, size: in.size}
	if !c.admit(r) {
		return
	}

	switch in.Op {
	case jute.OpAuth:
		c.authenticate(r)
	case jute.OpSASL:
		c.sasl(r)
	case jute.OpCreate, jute.OpCreate2, jute.OpDelete, jute.OpSetData, jute.OpSetACL, jute.OpCheck,
		jute.OpMulti, jute.OpCloseSession, jute.OpSync, jute.OpCreateContainer, jute.OpCreateTTL, jute.OpReconfig:
		c.take(r)
		c.prepare(r, now)

		// prepare may have replaced "auth" in an ACL with the connection's identities, which take memory too.
		r.size += r.expanded
		cl.bytes += r.expanded
		c.bytes += r.expanded
	case jute.OpExists, jute.OpGetData, jute.OpGetACL, jute.OpGetChildren, jute.OpGetChildren2, jute.OpMultiRead,
		jute.OpPing, jute.OpSetWatches, jute.OpSetWatches2, jute.OpAddWatch, jute.OpCheckWatches, jute.OpRemoveWatches,
		jute.OpGetEphemerals, jute.OpGetAllChildrenNumber, jute.OpWhoAmI:
		if len(s.queue) > 0 { // queued reads are served in one burst, whatever the output limit
			r.size += c.estimateResponse(cl, r.op, r.body)
		}
		c.take(r)
		c.enqueue(r, nil)
	default:
		c.send(cl, &jute.ReplyHeader{Xid: in.Xid, Err: jute.ErrUnimplemented})
		c.close(cl)
	}
}

// enqueue appends a request to its session's queue. t is nil for a read.
func (c *core) enqueue(r *request, t *txn) {
	r.txn = t
	if t != nil {
		c.pending = append(c.pending, t)
		r.session.queue = append(r.session.queue, r)
	} else if len(r.session.queue) > 0 {
		r.session.queue = append(r.session.queue, r)
	} else {
		c.serveRead(r, r.at)
	}
}

// prepare validates a write against the pending state and queues it. Every write
// consumes a zxid, even if it fails.
func (c *core) prepare(r *request, now time.Time) {
	t := &txn{session: r.session, client: r.client, op: r.op, xid: r.xid, at: now.UnixMilli()}
	if c.failed && r.op != jute.OpSync { // keep serving reads, which a broker precedes with a sync or a barrier
		if m, ok := r.body.(*jute.MultiRequest); ok && !r.bad && len(m.Ops) == 1 && m.Ops[0].Op == jute.OpCheck {
			c.undo = c.undo[:0]
			c.prepareMulti(t, r, m, now)
		} else {
			t.err = jute.ErrSystemError
		}
		c.enqueue(r, t)
		return
	}

	switch r.op {
	case jute.OpSync:
		if t.err = checkSession(r); r.bad {
			t.err = jute.ErrMarshallingError
		}
		c.enqueue(r, t)
		return
	case jute.OpCloseSession:
		c.prepareClose(r, now)
		return
	case jute.OpReconfig:
		if r.bad { // ZooKeeper decodes a reconfig before it assigns a zxid
			t.err = jute.ErrMarshallingError
			c.enqueue(r, t)
			return
		}
	}

	c.zxid++
	t.zxid = c.zxid
	if r.bad {
		t.err = jute.ErrMarshallingError
		c.enqueue(r, t)
		return
	}

	c.undo = c.undo[:0]
	if m, ok := r.body.(*jute.MultiRequest); ok {
		c.prepareMulti(t, r, m, now)
	} else {
		var st step
		if st, t.err = c.prepareStep(r, r.op, r.body, now); t.err == jute.OK {
			t.steps = []step{st}
		}
	}

	// A replicated write must fit into one batch, so a larger one fails and its pending changes are undone.
	if c.replicated && t.encodedSize() > MaxBatch-entryOverhead {
		c.rollback(0)
		t.err, t.steps = jute.ErrBadArguments, nil
	}
	c.enqueue(r, t)
}

// prepareMulti prepares all operations of a multi, or none: then each result
// is an error, OK before the one that failed and RuntimeInconsistency after it.
// A read or an invalid create mode instead sets t.err, with no results.
func (c *core) prepareMulti(t *txn, r *request, m *jute.MultiRequest, now time.Time) {
	for _, op := range m.Ops {
		switch body := op.Request.(type) {
		case *jute.CreateRequest:
			if body.Mode < jute.Persistent || body.Mode > jute.Container { // TTL modes require createTTL
				t.err = jute.ErrMarshallingError
			}
		case *jute.PathWatchRequest: // reads are not allowed in a multi
			t.err = jute.ErrMarshallingError
		}
	}
	if t.err != jute.OK {
		return
	}

	t.steps = make([]step, 0, len(m.Ops))
	for i, op := range m.Ops {
		kind := op.Op
		switch body := op.Request.(type) { // in a multi the mode determines the operation (Op.Create)
		case *jute.CreateRequest:
			if body.Mode == jute.Container {
				kind = jute.OpCreateContainer
			}
		case *jute.CreateTTLRequest:
			if body.Mode == jute.Container {
				kind = jute.OpCreateContainer
			} else if !body.Mode.TTL() {
				kind = jute.OpCreate
			}
		}

		st, err := c.prepareStep(r, kind, op.Request, now)
		if err == jute.OK {
			t.steps = append(t.steps, st)
			continue
		}

		c.rollback(0)
		t.steps = t.steps[:0]
		for j := range m.Ops {
			e := jute.OK
			switch {
			case j == i:
				e = err
			case j > i:
				e = jute.ErrRuntimeInconsistency
			}
			t.steps = append(t.steps, step{op: jute.OpError, err: e})
		}
		return
	}
}

func checkSession(r *request) jute.Error {
	if r.late {
		return jute.ErrSessionExpired
	}
	return jute.OK
}

// prepareStep validates one operation, updates the pending state and returns the step
// to apply (PrepRequestProcessor.pRequest2Txn). The checks are in ZooKeeper's order,
// which determines the error that a client gets.
func (c *core) prepareStep(r *request, op jute.Op, body jute.Record, now time.Time) (step, jute.Error) {
	switch body := body.(type) {
	case *jute.CreateTTLRequest:
		if op == jute.OpCreateTTL {
			return c.prepareCreate(r, op, &body.CreateRequest, body.TTL, now)
		}
		return c.prepareCreate(r, op, &body.CreateRequest, -1, now)
	case *jute.CreateRequest:
		return c.prepareCreate(r, op, body, -1, now)
	case *jute.PathRequest:
		return c.prepareDeleteContainer(body.Path)
	case *jute.ReconfigRequest:
		return step{}, jute.ErrReconfigDisabled
	case *jute.SetDataRequest:
		return c.prepareSetData(r, body, now)
	case *jute.SetACLRequest:
		return c.prepareSetACL(r, body)
	case *jute.PathVersionRequest:
		if op == jute.OpDelete {
			return c.prepareDelete(r, body)
		}
		return c.prepareCheck(r, body)
	}
	return step{}, jute.ErrMarshallingError
}

func (c *core) prepareCreate(r *request, op jute.Op, q *jute.CreateRequest, ttl int64, now time.Time) (step, jute.Error) {
	switch {
	case q.Mode < jute.Persistent || q.Mode > jute.PersistentSequentialTTL:
		return step{}, jute.ErrBadArguments
	case q.Mode.TTL() && !c.extended:
		return step{}, jute.ErrUnimplemented
	case q.Mode.TTL() != (op == jute.OpCreateTTL) || q.Mode.TTL() && (ttl <= 0 || ttl > maxTTL):
		return step{}, jute.ErrBadArguments
	case r.late:
		return step{}, jute.ErrSessionExpired
	}

	path := q.Path
	parentPath, _, ok := parentOf(path)
	if !ok || strings.Contains(path, "\x00") {
		return step{}, jute.ErrBadArguments
	}
	acl, err := fixACL(q.ACL, r.client.auth, &r.expanded)
	if err != jute.OK {
		return step{}, err
	}

	parent, ok := c.node(parentPath)
	if !ok {
		return step{}, jute.ErrNoNode
	}
	if !r.client.may(parent.r.acl, jute.PermCreate) {
		return step{}, jute.ErrNoAuth
	}

	if q.Mode.Sequential() {
		path = fmt.Sprintf("%s%010d", path, parent.r.cversion)
	}
	if !validPath(path) {
		return step{}, jute.ErrBadArguments
	}
	if _, ok := c.node(path); ok {
		return step{}, jute.ErrNodeExists
	}
	if kindOf(parent.r.owner) == sessionOwner {
		return step{}, jute.ErrNoChildrenForEphemerals
	}
	if err := c.checkQuota(path, int64(len(q.Data)), 1); err != jute.OK {
		return step{}, err
	}

	child := &record{
		path: path, data: cloneBytes(q.Data), acl: acl,
		czxid: c.zxid, mzxid: c.zxid, pzxid: c.zxid, ctime: now.UnixMilli(), mtime: now.UnixMilli(),
	}
	switch {
	case op == jute.OpCreateContainer:
		child.owner = containerValue
	case op == jute.OpCreateTTL:
		child.owner = ttlMask | ttl
	case q.Mode.Ephemeral():
		child.owner = r.session.id
	}

	p := *parent.r
	if p.cversion+1 > p.cversion { // the counter saturates, as in DataTree.createNode
		p.cversion++
		p.pzxid = c.zxid
	}
	c.setNode(p.path, pendingNode{&p, parent.children + 1, c.zxid})
	c.setNode(path, pendingNode{child, 0, c.zxid})
	return step{op: op, path: path, writes: []write{{path, child}, {p.path, &p}}}, jute.OK
}

func (c *core) prepareDelete(r *request, q *jute.PathVersionRequest) (step, jute.Error) {
	if r.late {
		return step{}, jute.ErrSessionExpired
	}
	parentPath, _, ok := parentOf(q.Path)
	if !ok || strings.Contains(q.Path, "\x00") || specialPath(q.Path) {
		return step{}, jute.ErrBadArguments
	}
	parent, ok := c.node(parentPath)
	if !ok {
		return step{}, jute.ErrNoNode
	}
	if !r.client.may(parent.r.acl, jute.PermDelete) {
		return step{}, jute.ErrNoAuth
	}
	n, ok := c.node(q.Path)
	switch {
	case !ok:
		return step{}, jute.ErrNoNode
	case q.Version != -1 && q.Version != n.r.version:
		return step{}, jute.ErrBadVersion
	case n.children > 0:
		return step{}, jute.ErrNotEmpty
	}
	return c.deleteStep(n.r, parent), jute.OK
}

// deleteStep removes a node from the pending state. Only the parent's pzxid changes,
// because its cversion counts creates.
func (c *core) deleteStep(r *record, parent pendingNode) step {
	p := *parent.r
	p.pzxid = max(p.pzxid, c.zxid)
	c.setNode(p.path, pendingNode{&p, parent.children - 1, c.zxid})
	c.setNode(r.path, pendingNode{nil, 0, c.zxid})
	return step{op: jute.OpDelete, path: r.path, writes: []write{{r.path, nil}, {p.path, &p}}}
}

func (c *core) prepareSetData(r *request, q *jute.SetDataRequest, now time.Time) (step, jute.Error) {
	n, err := c.target(r, q.Path, jute.PermWrite)
	if err == jute.OK {
		err = c.checkQuota(q.Path, int64(len(q.Data)-len(n.r.data)), 0)
	}
	if err != jute.OK {
		return step{}, err
	}
	if q.Version != -1 && q.Version != n.r.version {
		return step{}, jute.ErrBadVersion
	}
	next := *n.r
	next.data = cloneBytes(q.Data)
	next.version++
	next.mzxid, next.mtime = c.zxid, now.UnixMilli()
	return c.changeStep(jute.OpSetData, &next, n.children), jute.OK
}

func (c *core) prepareSetACL(r *request, q *jute.SetACLRequest) (step, jute.Error) {
	if err := checkSession(r); err != jute.OK {
		return step{}, err
	}
	if !validPath(q.Path) {
		return step{}, jute.ErrBadArguments
	}
	acl, err := fixACL(q.ACL, r.client.auth, &r.expanded)
	if err != jute.OK {
		return step{}, err
	}
	n, err := c.target(r, q.Path, jute.PermAdmin)
	if err != jute.OK {
		return step{}, err
	}
	if q.Version != -1 && q.Version != n.r.aversion {
		return step{}, jute.ErrBadVersion
	}
	next := *n.r
	next.acl = acl
	next.aversion++
	return c.changeStep(jute.OpSetACL, &next, n.children), jute.OK
}

func (c *core) prepareCheck(r *request, q *jute.PathVersionRequest) (step, jute.Error) {
	n, err := c.target(r, q.Path, jute.PermRead)
	if err != jute.OK {
		return step{}, err
	}
	if q.Version != -1 && q.Version != n.r.version {
		return step{}, jute.ErrBadVersion
	}
	return step{op: jute.OpCheck, path: q.Path}, jute.OK
}

// target returns the pending state of the node that a request addresses.
func (c *core) target(r *request, path string, perm int32) (pendingNode, jute.Error) {
	if r.late {
		return pendingNode{}, jute.ErrSessionExpired
	}
	if !validPath(path) {
		return pendingNode{}, jute.ErrBadArguments
	}
	n, ok := c.node(path)
	if !ok {
		return n, jute.ErrNoNode
	}
	if !r.client.may(n.r.acl, perm) {
		return n, jute.ErrNoAuth
	}
	return n, jute.OK
}

func (c *core) changeStep(op jute.Op, next *record, children int) step {
	c.setNode(next.path, pendingNode{next, children, c.zxid})
	return step{op: op, path: next.path, writes: []write{{next.path, next}}}
}

// prepareClose prepares the close of a session and the deletion of its ephemeral
// nodes.
func (c *core) prepareClose(r *request, now time.Time) {
	c.zxid++
	t := &txn{zxid: c.zxid, session: r.session, client: r.client, op: jute.OpCloseSession, xid: r.xid, at: now.UnixMilli()}
	paths := maps.Clone(c.tree.ephemerals[r.session.id])
	if paths == nil {
		paths = map[string]struct{}{}
	}
	for path, p := range c.overlay {
		if p.r != nil && p.r.owner == r.session.id {
			paths[path] = struct{}{}
		} else {
			delete(paths, path)
		}
	}
	c.undo = c.undo[:0]
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		n, _ := c.node(path)
		parentPath, _, _ := parentOf(path)
		parent, _ := c.node(parentPath)
		t.steps = append(t.steps, c.deleteStep(n.r, parent))
	}
	r.session.closing = true
	c.enqueue(r, t)
}
