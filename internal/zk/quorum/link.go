package quorum

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/wakeup"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// Each member dials every other and sends its Raft messages over that connection, a link.
// Both ends send a frame, if only an empty one, every pingInterval, and close a link that is silent.

const pingInterval = time.Second

var ping = []byte{0, 0, 0, 0}

// frame is a Raft message or a report.
type frame struct {
	msg    *pb.Message
	report *report
}

// delivery is a frame that has arrived.
type delivery struct {
	frame
	from *inbound
}

// link is the sending end.
type link struct {
	queue  chan frame
	redial wakeup.Signal // the peer has just connected
	close  context.CancelFunc
	moved  string // the peer's own word, while the usual address fails; owned by the member
}

// inbound is the receiving end. A node id has at most one.
type inbound struct {
	from peer
	nc   net.Conn
	agreement
}

// offer queues a frame and reports whether there was room.
func (l *link) offer(f frame) bool {
	select {
	case l.queue <- f:
		return true
	default:
		return false
	}
}

// addressOf prefers the configuration unless the node has moved, then the node's own word,
// then the roster.
func (m *member) addressOf(node int32) string {
	if l := m.outbound[node]; l != nil && l.moved != "" {
		return l.moved
	}
	if addr := m.n.listedAddress(node); addr != "" {
		return addr
	}
	if in := m.inbound[node]; in != nil && in.from.Addr != "" {
		return in.from.Addr
	}
	s, ok := m.roster.entryOf(node, false) // a learner is the node's newer directory
	if !ok {
		s, _ = m.roster.entryOf(node, true)
	}
	return s.Addr
}

func (n *Node) listedAddress(node int32) string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.listed[node]
}

// updateLinks keeps a link to every node that is in the roster or has connected.
func (m *member) updateLinks() {
	var peers []int32
	for _, s := range m.roster.Members {
		peers = append(peers, s.NodeID)
	}
	for node := range m.inbound {
		peers = append(peers, node)
	}

	for node, l := range m.outbound {
		if !slices.Contains(peers, node) {
			l.close()
			delete(m.outbound, node)
		}
	}

	addresses := map[int32]string{}
	for _, node := range peers {
		if node == m.n.o.NodeID {
			continue
		}
		if addresses[node] = m.addressOf(node); m.outbound[node] == nil {
			ctx, cancel := context.WithCancel(m.ctx)
			l := &link{queue: make(chan frame, 512), redial: wakeup.NewSignal(), close: cancel}
			m.outbound[node] = l
			m.wg.Go(func() { m.runLink(ctx, node, l) })
		}
	}

	m.n.mu.Lock()
	m.n.mu.members = addresses
	m.n.mu.Unlock()
}

// send queues a message, or drops it. Raft repeats what matters.
func (m *member) send(msg *pb.Message) {
	to := msg.GetTo()
	if m.hung && msg.GetType() == pb.MsgHeartbeatResp {
		return
	}
	if msg.GetType() == pb.MsgSnap { // only a hint to fetch it, to be repeated
		m.raft.ReportSnapshot(to, raft.SnapshotFailure)
	}
	node, known := m.nodeOf[to]
	if in := m.inbound[node]; known && in != nil && in.agrees() && !m.outbound[node].offer(frame{msg: msg}) {
		m.raft.ReportUnreachable(to)
	}
}

// runLink dials a node and sends its messages, until ctx ends.
func (m *member) runLink(ctx context.Context, node int32, l *link) {
	for delay := 25 * time.Millisecond; ; delay = pacing.Double(delay, time.Second) {
		var addr string
		m.post(func() { addr = m.addressOf(node) })
		nc, resp, err := m.n.openWithin(ctx, silence, addr, request{Kind: kindLink, Voter: Voter{ID: node}})
		if err == nil {
			if listed := m.n.listedAddress(node); listed != "" && listed != addr {
				m.n.log.Warn("quorum member is not at its listed address; update the voter list", "node", node, "listed", listed, "addr", addr)
			}
			var first *report
			if resp.From.speaks(2) {
				m.post(func() { first = m.reportFor(node) })
			}
			err, delay = l.pump(ctx, nc, first), 25*time.Millisecond
		} else {
			m.post(func() { m.tryOtherAddress(node, l, addr) })
		}
		m.n.log.Debug("no link to quorum member", "node", node, "addr", addr, "err", err)
		for len(l.queue) > 0 {
			<-l.queue
		}
		if !pacing.SleepOrWake(ctx, delay, l.redial) {
			return
		}
	}
}

// tryOtherAddress alternates between a node's usual address and the one that it connected
// with. A voter that has moved must count before the others restart with a new list.
func (m *member) tryOtherAddress(node int32, l *link, failed string) {
	l.moved = ""
	if in := m.inbound[node]; in != nil && in.from.Addr != failed {
		l.moved = in.from.Addr
	}
	m.updateLinks()
}

// pump writes queued frames and pings until the connection fails, the peer falls silent or ctx ends, and
// closes the connection. first is the report that opens the link. It is nil if the peer does not know
// reports, and none is sent then.
func (l *link) pump(ctx context.Context, nc net.Conn, first *report) error {
	// The peer sends only pings on this connection, and the reader discards them. Writes alone would not
	// show that the peer is gone, because they succeed for as long as the socket's buffer has room.
	// patientConn fails a read that has received nothing for the duration of silence, which ends the reader.
	silent := make(chan struct{})
	go func() {
		defer close(silent)
		_, _ = io.CopyBuffer(struct{ io.Writer }{io.Discard}, struct{ io.Reader }{patientConn{nc, silence}}, make([]byte, 64))
		_ = nc.Close() // also ends a write that is blocked
	}()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()
	defer func() { _ = nc.Close(); <-silent }()

	ticker := time.NewTicker(pingInterval)
	defer ticker.Stop()

	// The peer accepts no Raft message until it has a report to compare with its own state (invariant 8).
	if first != nil {
		if _, err := nc.Write(frame{report: first}.appendTo(nil)); err != nil {
			return err
		}
	}

	const flushAt = 64 << 10
	for buf := []byte(nil); ; {
		select {
		case <-silent:
			return net.ErrClosed
		case <-ticker.C:
			buf = append(buf, ping...)
		case f := <-l.queue:
			if f.report == nil || first != nil {
				buf = f.appendTo(buf)
			}
		}

		// Frames that are already queued share one write, up to flushAt bytes.
		if len(buf) == 0 || len(l.queue) > 0 && len(buf) < flushAt {
			continue
		}
		if _, err := nc.Write(buf); err != nil {
			return err
		}
		ticker.Reset(pingInterval)

		// A link lasts long, so it does not keep a buffer that one large message has grown.
		if buf = buf[:0]; cap(buf) > 2*flushAt {
			buf = nil
		}
	}
}

// accept registers an inbound link. While a node's link is open, no other process with
// its id gets one, so a cloned directory cannot vote beside the original.
func (m *member) accept(in *inbound) error {
	p, old := in.from, m.inbound[in.from.NodeID]
	switch s, admitted := m.roster.entry(p.Dir); {
	case p.Quorum != m.roster.Quorum:
		return fmt.Errorf("node %d belongs to quorum %s, not %s", m.n.o.NodeID, m.roster.Quorum, p.Quorum)
	case p.Dir == m.id || p.NodeID == m.n.o.NodeID || admitted && s.NodeID != p.NodeID || old != nil && old.from.Process != p.Process:
		return fmt.Errorf("another process has node id %d or its directory", p.NodeID)
	case old == nil && len(m.inbound) >= maxMembers:
		return fmt.Errorf("%d members are connected already", maxMembers)
	case old != nil:
		go old.nc.Close() // may block with TLS
	}
	m.inbound[p.NodeID], m.nodeOf[p.Dir] = in, p.NodeID
	if ip := m.n.sourceOf(in.nc, p); ip != "" {
		m.n.sources.add(p.Addr, p.NodeID, ip)
	}
	m.updateLinks()
	m.outbound[p.NodeID].redial.Wake()
	if m.status.Lead == raft.None {
		m.campaignSoon(0, stagger) // once the peer has dialed and been dialed
	}
	return nil
}

// release unregisters an inbound link. If it was the leader's, an election starts now
// rather than after the timeout.
func (m *member) release(in *inbound) {
	if m.inbound[in.from.NodeID] != in {
		return
	}
	delete(m.inbound, in.from.NodeID)
	m.updateLinks()
	if m.status.Lead == in.from.Dir {
		for len(m.inbox) > 0 { // its last messages would make it the leader again
			m.receive(<-m.inbox)
			m.advance()
		}
	}
	if m.status.Lead == in.from.Dir {
		_ = m.raft.ForgetLeader()
		m.campaignSoon(in.from.Dir, stagger/5) // once the others have noticed too
	}
}

// readLink passes the messages of an accepted link to the member.
func (m *member) readLink(in *inbound) error {
	defer context.AfterFunc(m.ctx, func() { _ = in.nc.Close() })()
	r := bufio.NewReader(&echoReader{nc: patientConn{in.nc, silence}})
	for {
		b, err := readFrame(r, maxMessage)
		if err != nil {
			return err
		}
		if len(b) == 0 {
			continue
		}
		f, err := decodeLinkFrame(b, in.from.Dir)
		if err != nil {
			return err
		}
		select {
		case m.inbox <- delivery{f, in}:
		case <-m.ctx.Done():
			return nil
		}
	}
}

// echoReader sends a ping now and then while bytes arrive, even within a long frame.
type echoReader struct {
	nc   net.Conn
	last time.Time
}

func (r *echoReader) Read(b []byte) (int, error) {
	n, err := r.nc.Read(b)
	if now := time.Now(); err == nil && now.Sub(r.last) > pingInterval/2 {
		r.last = now
		_, err = r.nc.Write(ping)
	}
	return n, err
}
