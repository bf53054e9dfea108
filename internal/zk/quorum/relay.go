package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/zk/keeper"
)

const (
	// holdTimeout bounds a client connection's wait for a leader.
	holdTimeout = 10 * time.Second
	// detourAfter is when a node without a leader asks other members to relay for it.
	detourAfter = time.Second
	// maxHops allows one detour.
	maxHops = 2
)

// route says where client connections go. It is immutable.
type route struct {
	leader int32 // or NoLeader
	local  bool  // this node serves them
	since  time.Time
	done   chan struct{} // closed when the route is replaced
}

func newRoute(leader int32, local bool) *route {
	return &route{leader, local, time.Now(), make(chan struct{})}
}

func (n *Node) route() *route {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.route
}

func (n *Node) setRoute(leader int32, local bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if r := n.mu.route; r.leader != leader || r.local != local {
		close(r.done)
		n.mu.route = newRoute(leader, local)
	}
}

// memberAddresses returns the addresses of the other members by node id. The map is
// immutable.
func (n *Node) memberAddresses() map[int32]string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.members
}

// replication implements keeper.Replication.
type replication struct{ *Node }

func (n replication) Forward(nc net.Conn, from keeper.Origin, hello []byte) (early []byte, local bool) {
	ctx, cancel := context.WithTimeout(n.work, holdTimeout)
	defer cancel()
	start := time.Now()
	// The connect request of a client that has moved on would take its session back.
	present := func() (ok bool) {
		if ok = time.Since(start) <= tickInterval; !ok {
			early, ok = readAhead(nc, early)
		}
		return ok
	}
	for present() {
		r := n.route()
		if r.local {
			return early, true
		}
		if far := n.openRelay(ctx, r, from); far != nil {
			if present() {
				n.relay(nc, far, append(hello, early...), r)
			}
			_ = far.Close()
			break
		}
		if !pacing.SleepOrWake(ctx, 2*tickInterval, r.done) {
			break
		}
	}
	return nil, false
}

// readAhead appends what a client has sent behind its connect request, up to a bound, and
// reports whether its connection may still be open.
func readAhead(nc net.Conn, early []byte) ([]byte, bool) {
	const bound = 16 << 10
	_ = nc.SetReadDeadline(time.Now().Add(time.Millisecond))
	defer func() { _ = nc.SetReadDeadline(time.Time{}) }()
	more, err := io.ReadAll(io.LimitReader(nc, int64(bound-len(early))))
	early = append(early, more...)
	return early, len(early) == bound || errors.Is(err, os.ErrDeadlineExceeded)
}

// openRelay connects to the leader, or else to a member that can reach it. It returns nil
// if there is none.
func (n *Node) openRelay(ctx context.Context, r *route, from keeper.Origin) net.Conn {
	if r.leader == n.o.NodeID || from.Hops >= maxHops {
		return nil
	}

	members := n.memberAddresses()
	var targets []int32
	if r.leader != NoLeader {
		targets = append(targets, r.leader)
	}
	if from.Hops == 0 && time.Since(r.since) >= detourAfter {
		targets = append(targets, slices.DeleteFunc(slices.Sorted(maps.Keys(members)), func(id int32) bool { return id == r.leader })...)
	}

	ctx, cancel := r.bound(ctx)
	defer cancel()
	from.Hops++
	for _, node := range targets {
		far, resp, err := n.openWithin(ctx, probeTimeout, members[node], request{Kind: kindRelay, Client: from})
		if err != nil {
			continue
		}

		// Protocol 1 does not carry Origin.Rules, so a node that speaks only that would not require authentication.
		restricted := from.Outside && from.Rules != nil && len(from.Rules.RequiredSchemes) > 0
		if !restricted || resp.From.speaks(2) {
			return far
		}
		_ = far.Close()
		if !n.warnedOfRules.Swap(true) {
			n.log.Warn("not relaying ZooKeeper clients to a node that would ignore this port's required authentication; "+
				"they must connect to the leader until it is upgraded", "node", node)
		}
	}
	return nil
}

// bound returns a context that also ends with the route.
func (r *route) bound(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	go func() {
		select {
		case <-r.done:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ctx, cancel
}

// relay copies bytes in both directions until one ends or the route changes.
func (n *Node) relay(near, far net.Conn, hello []byte, r *route) {
	ended := make(chan struct{}, 2)
	pipe := func(to, from net.Conn, first []byte) {
		defer func() { ended <- struct{}{} }()
		if len(first) > 0 {
			if _, err := to.Write(first); err != nil {
				return
			}
		}
		// The wrappers keep io from splicing, which would cost four descriptors per client.
		_, _ = io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, make([]byte, 8<<10))
	}
	go pipe(far, near, hello)
	go pipe(near, far, nil)
	running := 2
	select {
	case <-ended:
		running--
	case <-r.done:
	case <-n.ctx.Done():
	}
	_, _ = near.Close(), far.Close()
	for range running {
		<-ended
	}
}

func (n replication) Report() keeper.Report {
	s := n.Status()
	r := keeper.Report{ServerID: s.NodeID}
	switch {
	case !s.Serving:
		return r
	case s.Role == Learner:
		r.Mode = "observer"
	default:
		r.Mode = string(s.Role)
	}

	var voters, followers, observers, connected int
	for _, m := range s.Members {
		if m.Voter {
			voters++
		}
		if m.DirectoryID == s.DirectoryID || time.Since(m.LastContact) > silence {
			continue
		}
		switch connected++; {
		case time.Since(m.LastCaughtUp) > silence:
		case m.Voter:
			followers++
		default:
			observers++
		}
	}

	var b strings.Builder
	fmt.Fprintf(&b, "zk_quorum_size\t%d\nzk_leader_id\t%d\nzk_digest_mismatches_count\t%d\n", voters, s.Leader, s.DigestMismatches)
	if s.Role == Leader {
		fmt.Fprintf(&b, "zk_learners\t%d\nzk_synced_followers\t%d\nzk_synced_observers\t%d\n", connected, followers, observers)
	}
	r.Monitor = b.String()
	return r
}

func (n replication) DiskUsage() (snapshots, logs int64) {
	size := func(name string) int64 {
		if info, err := n.dir.fs.Stat(n.dir.file(name)); err == nil {
			return info.Size()
		}
		return 0
	}
	return size(snapshotFile), size(logFile)
}
