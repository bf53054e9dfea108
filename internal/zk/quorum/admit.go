package quorum

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// admit adds a node to the roster, once it is certain that the node is no stranger and that the
// leader's messages will reach that very process. It goes by names alone: an empty node
// with a copy of a voter's configuration connects from somewhere too.
func (n *Node) admit(req request) error {
	p, listed := req.From, n.listedAddress(req.From.NodeID)
	var addr string
	var vacant bool        // no process with its id is connected
	var unidentified error // why it may be admitted only at its listed address
	err := n.call(func(m *member) error {
		if addr, vacant = m.addressOf(p.NodeID), m.inbound[p.NodeID] == nil; vacant && listed == "" {
			addr = p.Addr
		}
		unidentified = m.identify(req)
		return m.checkJoin(p)
	})
	if err != nil {
		return err
	}

	there, err := n.probeByName(n.work, addr)
	gone := err != nil || there.NodeID != p.NodeID
	if gone && vacant && p.Addr != addr && slices.Contains(p.Voters, p.NodeID) {
		addr = p.Addr // a replacement, which only its own list has yet
		there, err = n.probeByName(n.work, addr)
	}

	switch {
	case err != nil:
		return fmt.Errorf("the leader cannot reach node %d at %q: %v", p.NodeID, addr, err)
	case there.NodeID != p.NodeID:
		return fmt.Errorf("the leader expects node %d at %s, but finds node %d", p.NodeID, addr, there.NodeID)
	case there.Process != p.Process && p.Quorum != "" && there.Quorum != p.Quorum:
		return fmt.Errorf("the leader expects node %d at %s, but finds a stranger with that id", p.NodeID, addr)
	case there.Process != p.Process:
		return fmt.Errorf("%w: the node at %s also has id %d", ErrDuplicateID, addr, p.NodeID)
	case addr != listed && unidentified != nil:
		return unidentified
	}

	return n.commit(n.work, func(m *member) error { return m.admit(p) })
}

// identify returns an error unless a joining node shows that it means this quorum: one
// mistyped address must not be enough (invariant 11).
func (m *member) identify(req request) error {
	p := req.From
	named := p.Quorum != "" || p.ClusterID != "" && p.ClusterID == m.n.clusterID() || m.n.configuredAlike(p)
	if named || !p.speaks(2) {
		return nil
	}
	var voters []int32
	found := 0
	for _, s := range m.roster.Members {
		if !s.Voter {
			continue
		}
		if voters = append(voters, s.NodeID); slices.Contains(req.Found, s.NodeID) {
			found++
		}
	}
	if 2*found > len(voters) {
		return nil
	}
	return fmt.Errorf("the leader does not list node %d at %s, and that node has found only %s of the voters %s; "+
		"check its voter list", p.NodeID, p.Addr, nodes(req.Found), idList(voters))
}

// configuredAlike reports whether a peer is configured with this cluster's id. This node's
// own setting counts too, since a cluster that is older than the setting keeps its id.
func (n *Node) configuredAlike(p peer) bool {
	id := p.ConfiguredClusterID
	return id != "" && (id == n.clusterID() || id == n.o.ConfiguredClusterID)
}

// checkCluster rejects a node whose logs or configuration name another cluster.
func (n *Node) checkCluster(p peer) error {
	own := n.clusterID()
	if conflict(p.ClusterID, own) {
		return fmt.Errorf("%w: its logs are of cluster %s, but this is cluster %s", ErrOtherCluster, p.ClusterID, own)
	}
	if own == "" {
		own = n.o.ConfiguredClusterID
	}
	if p.empty() && conflict(p.ConfiguredClusterID, own) && !n.configuredAlike(p) {
		return fmt.Errorf("%w: its CLUSTER_ID is %s, but this is cluster %s", ErrOtherCluster, p.ConfiguredClusterID, own)
	}
	return nil
}

// checkJoin rejects a node that belongs to another cluster.
func (m *member) checkJoin(p peer) error {
	if m.status.Lead != m.id {
		return errNotLeader
	}
	if err := m.n.checkCluster(p); err != nil {
		return err
	}
	switch {
	case p.Process == m.n.self().Process:
		return errors.New("the node has become the leader itself")
	case p.NodeID == m.n.o.NodeID:
		return fmt.Errorf("%w: the leader also has id %d", ErrDuplicateID, p.NodeID)
	case p.Quorum != "" && p.Quorum != m.roster.Quorum:
		return fmt.Errorf("%w: its directory is of quorum %s, not %s", ErrOtherCluster, p.Quorum, m.roster.Quorum)
	case p.Store != nil && (p.Store.Zxid > m.roster.Origin || conflict(p.Store.Secret, m.secret)):
		return fmt.Errorf("%w: it has a ZooKeeper store that this quorum did not start from; move its directory away to join", ErrOtherCluster)
	}
	return m.checkImport(p)
}

// admit adds a directory to the roster as a learner.
func (m *member) admit(p peer) error {
	if _, ok := m.roster.entry(p.Dir); ok {
		return nil
	}
	if len(m.roster.Members) >= maxMembers {
		return fmt.Errorf("the quorum has %d members already", maxMembers)
	}
	m.heard[p.Dir] = time.Now()
	c := m.roster.admit(rosterEntry{NodeID: p.NodeID, Dir: p.Dir, Addr: p.Addr})
	if c.learner == 0 {
		return m.change(c, "remove earlier learner", p.NodeID)
	}
	return m.change(c, "add learner", p.NodeID)
}
