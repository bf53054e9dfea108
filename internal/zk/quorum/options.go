package quorum

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

// Errors that stop a node. Open returns them or Node.Failed delivers them, wrapped with
// the details.
var (
	ErrVoterList    = errors.New("quorum: wrong voter list")
	ErrDuplicateID  = errors.New("quorum: duplicate node id")
	ErrOtherCluster = errors.New("quorum: the node belongs to another cluster")
	ErrNoMetadata   = errors.New("quorum: the cluster's metadata is missing")
	ErrUnsupported  = errors.New("quorum: written by a newer version")
)

// ErrRejected wraps the leader's reason for rejecting AddVoter or RemoveVoter.
var ErrRejected = errors.New("quorum: request rejected")

// Voter is a node id with the address of its peer listener.
type Voter struct {
	ID   int32
	Addr string
}

// Options of a Node.
type Options struct {
	NodeID int32
	Dir    string
	// LogDir is Apache ZooKeeper's dataLogDir, if Dir holds its snapshots. It is only read.
	LogDir string
	// Voters is the configured list. Lists are compared by id, and these addresses take
	// precedence over all others while they work. A node that is not listed joins as a learner.
	Voters []Voter
	// Bootstrap lists addresses without ids, in place of Voters. To create a quorum, each
	// must lead to a node of its own.
	Bootstrap []string
	// Advertise is the address of this node for peers that do not list it. It defaults
	// to the node's entry in Voters or Bootstrap.
	Advertise string
	// Learner marks a ZooKeeper observer, which is never promoted.
	Learner bool
	// ClusterID is from an existing meta.properties, or "". A node that names a cluster
	// never helps to create an empty quorum and never joins another cluster's.
	ClusterID string
	// ConfiguredClusterID is the id that the operator has chosen, or "". A node without any
	// data joins no cluster that has another.
	ConfiguredClusterID string
	// Keeper configures the ZooKeeper server, the logger and the file system. Its Dir is
	// ignored.
	Keeper keeper.Options
	// Dial returns an authenticated stream whose far end is passed to Node.ServePeer.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// DialIP, optional, is Dial with the host name resolved to ip. The name is still the one
	// to authenticate.
	DialIP func(ctx context.Context, addr, ip string) (net.Conn, error)
	// SnapshotBytes is the least amount of log between two snapshots; 4 MiB.
	SnapshotBytes int64
}

func (o Options) withDefaults() (Options, error) {
	o.Keeper.Dir = o.Dir
	if o.Keeper.FS == nil {
		o.Keeper.FS = vfs.OS
	}
	if o.Keeper.Logger == nil {
		o.Keeper.Logger = slog.Default()
	}
	if o.SnapshotBytes == 0 {
		o.SnapshotBytes = 4 << 20
	}
	if len(o.Voters) > 0 {
		o.Bootstrap = nil
	}

	for i, v := range o.Voters {
		switch {
		case v.ID < 0 || v.Addr == "":
			return o, fmt.Errorf("%w: %d@%s needs an id of at least 0 and an address", ErrVoterList, v.ID, v.Addr)
		case slices.ContainsFunc(o.Voters[:i], func(w Voter) bool { return w.ID == v.ID }):
			return o, fmt.Errorf("%w: %d is listed twice", ErrDuplicateID, v.ID)
		case v.ID == o.NodeID && o.Learner:
			return o, fmt.Errorf("%w: node %d is both a voter and an observer", ErrVoterList, v.ID)
		case v.ID == o.NodeID && o.Advertise == "":
			o.Advertise = v.Addr
		}
	}

	switch {
	case o.Dir == "" || o.Dial == nil || o.NodeID < 0:
		return o, errors.New("quorum: a directory, a dialer and a node id of at least 0 are required")
	case len(o.Voters)+len(o.Bootstrap) == 0:
		return o, fmt.Errorf("%w: it is empty", ErrVoterList)
	case o.Advertise == "" && len(o.Voters) > 0:
		return o, fmt.Errorf("%w: node %d is not listed and has no address to advertise", ErrVoterList, o.NodeID)
	}
	return o, nil
}
