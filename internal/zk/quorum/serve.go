package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"time"

	"go.etcd.io/raft/v3"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/keeper"
)

// ServePeer serves a connection from another node, which the caller has authenticated.
// It takes ownership of nc and returns at once.
func (n *Node) ServePeer(nc net.Conn) {
	n.mu.Lock()
	closed := n.mu.closed
	if !closed {
		n.wg.Go(func() { n.servePeer(nc) })
	}
	n.mu.Unlock()
	if closed {
		_ = nc.Close()
	}
}

// peerConn is a connection whose request has been read.
type peerConn struct {
	n   *Node
	nc  net.Conn
	req request
}

func (n *Node) servePeer(nc net.Conn) {
	stop := context.AfterFunc(n.ctx, func() { _ = nc.Close() })
	defer stop()
	_ = nc.SetReadDeadline(time.Now().Add(requestTimeout))
	req, err := readRequest(nc)
	if err == nil {
		c := peerConn{n, nc, req}
		if err = c.check(); err != nil {
			c.respond(response{}, err)
		} else if req.Kind != kindRelay {
			err = c.serve()
		} else if c.respond(response{}, nil) && n.replica.ServeRelayed(nc, req.Client) == nil {
			return
		}
	}
	if errors.Is(err, errMalformed) {
		n.log.Warn("closing quorum peer connection", "peer", nc.RemoteAddr(), "err", err)
	}
	_ = nc.Close()
}

// check enforces invariant 7 before anything else is done for a request.
func (c peerConn) check() error {
	p, kind := c.req.From, c.req.Kind
	if c.req.Version > newestProtocol || !p.speaks(oldestProtocol) {
		return fmt.Errorf("node %d speaks quorum protocols %d to %d, and node %d none of them; upgrade the older node",
			c.n.o.NodeID, oldestProtocol, newestProtocol, p.NodeID)
	}
	if p.NodeID < 0 || p.Dir == raft.None || raft.IsLocalMsgTarget(p.Dir) {
		return fmt.Errorf("%w: node id %d, directory id %d", errMalformed, p.NodeID, p.Dir)
	}

	c.n.met(p)
	own := c.n.self().Quorum
	joining := p.Quorum == "" && (kind == kindSnapshot || kind == kindRelay && p.DiskFailed)
	switch {
	case kind == kindProbe:
	case conflict(c.req.Quorum, own):
		return fmt.Errorf("node %d belongs to quorum %s, not %s", c.n.o.NodeID, own, c.req.Quorum)
	case kind == kindJoin:
	case own == "":
		return errNotMember
	case p.Quorum != own && !joining:
		return fmt.Errorf("node %d belongs to quorum %s, not %q", c.n.o.NodeID, own, p.Quorum)
	case kind == kindLink && c.req.Voter.ID != c.n.o.NodeID:
		return fmt.Errorf("this is node %d, not %d", c.n.o.NodeID, c.req.Voter.ID)
	case kind == kindRelay && c.n.route().leader == NoLeader:
		return errors.New("there is no leader")
	case joining:
		return c.n.checkCluster(p)
	}
	return nil
}

// respond reports whether it has sent a response without an error.
func (c peerConn) respond(resp response, err error) bool {
	resp.From = c.n.self()
	resp.setError(err)
	_ = c.nc.SetWriteDeadline(time.Now().Add(requestTimeout))
	_, sendErr := c.nc.Write(appendJSONFrame(nil, resp))
	_ = c.nc.SetDeadline(time.Time{})
	return err == nil && sendErr == nil
}

func (c peerConn) serve() error {
	switch n := c.n; c.req.Kind {
	case kindProbe:
		leader := n.route().leader
		c.respond(response{Leads: leader == n.o.NodeID, LeaderAddr: n.memberAddresses()[leader]}, nil)
	case kindLink:
		return c.serveLink()
	case kindSnapshot:
		return c.sendSnapshot()
	case kindJoin:
		c.respond(response{}, n.admit(c.req))
	default:
		status, err := n.administer(n.work, c.req)
		c.respond(response{Status: status}, err)
	}
	return nil
}

func (c peerConn) serveLink() error {
	in := &inbound{from: c.req.From, nc: c.nc}
	var m *member
	err := c.n.call(func(running *member) error {
		m = running
		return m.accept(in)
	})
	if err == nil {
		defer m.post(func() { m.release(in) })
	}
	if !c.respond(response{}, err) {
		return err
	}
	return m.readLink(in)
}

// sendSnapshot sends a new snapshot, so that corruption of the old file does no harm. If
// that cannot be written, it sends the old one.
func (c peerConn) sendSnapshot() error {
	var ended <-chan struct{}
	taken := make(chan struct{})
	err := c.n.call(func(m *member) error {
		if _, ok := m.roster.entry(c.req.From.Dir); !ok {
			return fmt.Errorf("the directory of node %d is not a member of the quorum", c.req.From.NodeID)
		}
		m.requests, ended = append(m.requests, taken), m.ctx.Done()
		return nil
	})
	if err != nil {
		c.respond(response{}, err)
		return err
	}

	// The pings keep the requester's read from timing out while the new snapshot is being written.
	for waiting := true; waiting; {
		select {
		case <-taken:
			waiting = false
		case <-ended:
			waiting = false
		case <-time.After(pingInterval):
			if _, err := (patientConn{c.nc, silence}).Write(ping); err != nil {
				return err
			}
		}
	}

	f, err := c.n.dir.fs.OpenFile(c.n.dir.file(snapshotFile), os.O_RDONLY, 0)
	var size int64
	if err == nil {
		defer f.Close()
		size, err = f.Size()
	}
	if c.respond(response{Size: size}, err) {
		_, err = io.Copy(patientConn{c.nc, snapshotPatience}, io.NewSectionReader(f, 0, size))
	}
	return err
}

// commit calls f on the leader until it no longer returns errPending.
func (n *Node) commit(ctx context.Context, f func(*member) error) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout/2)
	defer cancel()
	for {
		err := n.call(func(m *member) error {
			if m.status.Lead != m.id {
				return errNotLeader
			}
			return f(m)
		})
		if !errors.Is(err, errPending) || !pacing.Sleep(ctx, 5*time.Millisecond) {
			return err
		}
	}
}

// administer handles an operator's request on the leader.
func (n *Node) administer(ctx context.Context, req request) (*Status, error) {
	switch v := req.Voter; req.Kind {
	case kindDescribe:
		if s := n.Status(); s.Role == Leader {
			return &s, nil
		}
		return nil, errNotLeader
	case kindAddVoter:
		if v.Addr != "" {
			there, err := n.ask(ctx, probeTimeout, v.Addr, request{Kind: kindProbe})
			if err != nil {
				return nil, fmt.Errorf("the leader cannot reach node %d at %s: %v", v.ID, v.Addr, err)
			}
			if there.From.NodeID != v.ID {
				return nil, fmt.Errorf("%w: the node at %s has id %d, not %d", ErrRejected, v.Addr, there.From.NodeID, v.ID)
			}
		}
		return nil, n.commit(ctx, func(m *member) error { return m.addVoter(v) })
	case kindRemoveVoter:
		return nil, n.commit(ctx, func(m *member) error {
			if !m.mayChange() {
				return errPending
			}
			if !slices.Contains(m.roster.Wanted, v.ID) {
				return nil
			}
			return m.removeVoter(v.ID)
		})
	}
	return nil, fmt.Errorf("%w: unknown request %q", ErrRejected, req.Kind)
}

// toLeader has the leader handle a request. It retries until ctx ends.
func (n *Node) toLeader(ctx context.Context, req request) (*Status, error) {
	var last error
	for {
		var resp response
		var err error
		r := n.route()
		switch r.leader {
		case NoLeader:
			err = errors.New(n.Status().Waiting)
		case n.o.NodeID:
			resp.Status, err = n.administer(ctx, req)
		default:
			resp, err = n.ask(ctx, requestTimeout, n.memberAddresses()[r.leader], req)
		}
		if err == nil || errors.Is(err, ErrRejected) {
			return resp.Status, err
		}
		if last == nil || ctx.Err() == nil {
			last = err
		}
		if n.work.Err() != nil {
			return nil, keeper.ErrClosed
		}
		if !pacing.SleepOrWake(ctx, tickInterval, r.done) {
			return nil, fmt.Errorf("quorum: %v: %w", last, ctx.Err())
		}
	}
}

// Describe returns the leader's Status.
func (n *Node) Describe(ctx context.Context) (Status, error) {
	s, err := n.toLeader(ctx, request{Kind: kindDescribe})
	if err == nil && s == nil {
		err = errMalformed
	}
	if err != nil {
		return Status{}, err
	}
	return *s, nil
}

// AddVoter promotes a running node, which has joined as a learner by itself, once it has
// caught up. v.Addr may be empty. It succeeds if the node is a voter already.
func (n *Node) AddVoter(ctx context.Context, v Voter) error {
	_, err := n.toLeader(ctx, request{Kind: kindAddVoter, Voter: v})
	return err
}

// RemoveVoter removes a node from the voters, unless the others would have no majority.
// If the node keeps running, it becomes a learner.
func (n *Node) RemoveVoter(ctx context.Context, id int32) error {
	s, err := n.Describe(ctx)
	if err != nil {
		return err
	}
	if !slices.Contains(s.Voters, id) {
		return fmt.Errorf("%w: node %d is not a voter; the voters are %s", ErrRejected, id, idList(s.Voters))
	}
	_, err = n.toLeader(ctx, request{Kind: kindRemoveVoter, Voter: Voter{ID: id}})
	return err
}
