package voters

import (
	"cmp"
	"fmt"
	"sync"

	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/znode"
)

// identity is what a voter says about its cluster when it grants a ZooKeeper stream. Either id may be "".
type identity struct {
	stored     string // in its copy of the znodes
	configured string
}

// identity fails while this voter has neither a cluster id nor a leader that shows there is none.
func (s *Service) identity() (identity, error) {
	waiting := s.Waiting()
	id, _ := znode.DecodeClusterID(s.local.Data(znode.ClusterIDPath)) // absent until a broker has started
	if id == "" && waiting != "" {
		return identity{}, fmt.Errorf("node %d has no metadata yet: %s", s.o.Config.ID(), waiting)
	}
	return identity{id, s.o.NewClusterID}, nil
}

// requestedCluster returns the id that a request names, or else this node's, if that is known.
func (s *Service) requestedCluster(named *string) *string {
	if named != nil && *named != "" {
		return named
	}
	return s.clusterID.Load()
}

// strangers tracks the addresses at which a broker-only node has found another cluster.
type strangers struct {
	failed chan error // capacity 1
	mu     struct {
		sync.Mutex
		addresses map[string]bool
		settled   bool // a voter has named this node's cluster, so any stranger is at a stale address
	}
}

// checkVoter implements invariant 5. A node that has yet to find its cluster fails once most
// of the listed addresses have led to another.
func (s *Service) checkVoter(address string, there identity) error {
	var err error
	own, configured, other := s.clusterID.Load(), s.o.NewClusterID, cmp.Or(there.stored, there.configured)
	switch {
	case own != nil && there.stored != "" && *own != there.stored:
		err = fmt.Errorf("%w: the log directories belong to cluster %s, but the voter at %s to cluster %s",
			quorum.ErrOtherCluster, *own, address, there.stored)
	case own != nil, configured == "", other == "":
	case configured != there.stored && configured != there.configured:
		err = fmt.Errorf("%w: its CLUSTER_ID is %s, but the voter at %s belongs to cluster %s",
			quorum.ErrOtherCluster, configured, address, other)
	}

	st := &s.strangers
	st.mu.Lock()
	defer st.mu.Unlock()
	if err == nil {
		if there.stored != "" {
			st.mu.settled = true
			s.clusterID.Store(&there.stored)
		}
		return nil
	}

	if st.mu.addresses == nil {
		st.mu.addresses = map[string]bool{}
	}
	st.mu.addresses[address] = true
	if !st.mu.settled && 2*len(st.mu.addresses) > len(s.o.Config.Quorum().Addresses()) {
		select {
		case st.failed <- err:
		default:
		}
	}
	return err
}
