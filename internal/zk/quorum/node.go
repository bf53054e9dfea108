package quorum

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/sys/wakeup"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

const (
	// diskRetry is the pause before a node whose disk has failed tries it again.
	diskRetry = 5 * time.Second
	// diskPatience is when Await gives up on a node with neither a disk nor a leader.
	diskPatience = 30 * time.Second
)

// Node is one process's part of a quorum. Its methods may be called from any goroutine.
type Node struct {
	o       Options
	log     *slog.Logger
	dir     directory
	lock    io.Closer
	replica *keeper.Replica
	sources sources

	ctx    context.Context // ends with Close
	cancel context.CancelFunc
	work   context.Context // ends with Close or a fatal error, which is its cause
	fail   context.CancelCauseFunc
	failed chan error    // capacity 1
	news   wakeup.Signal // a peer has started or joined
	wg     sync.WaitGroup

	diskFailedAt time.Time  // the first time; owned by run
	diskless     chan error // the result of Await for a node whose disk fails; capacity 1

	closing atomic.Bool
	closed  chan struct{} // closed when Close has finished

	leaderChanges, mismatches atomic.Int64
	warnedOfRules             atomic.Bool

	// mu guards what the run goroutine publishes. It is a leaf lock.
	mu struct {
		sync.Mutex
		self      peer
		member    *member // nil while the node is not running Raft
		route     *route
		waiting   string
		listed    map[int32]string // addresses from the configuration
		members   map[int32]string // addresses of the other members; replaced, never changed
		occupants occupants
		known     map[peerState]bool
		caller    Voter // the last member that was met while this node had no quorum
		closed    bool
	}
}

// Open reads the directory and starts the node. Bootstrap, joining and elections run in
// the background.
func Open(o Options) (*Node, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}

	n := &Node{o: o, log: o.Keeper.Logger, dir: directory{o.Keeper.FS, o.Dir},
		failed: make(chan error, 1), news: wakeup.NewSignal(), closed: make(chan struct{})}
	n.mu.self = peer{NodeID: o.NodeID, Process: randomID(), Addr: o.Advertise, Observer: o.Learner, ClusterID: o.ClusterID}
	n.mu.self.Protocol, n.mu.self.ConfiguredClusterID = newestProtocol, o.ConfiguredClusterID
	n.mu.listed, n.mu.known, n.mu.route, n.mu.waiting = map[int32]string{}, map[peerState]bool{}, newRoute(NoLeader, false), "starting"
	n.diskless, n.mu.occupants = make(chan error, 1), occupants{}

	for _, v := range o.Voters {
		n.mu.listed[v.ID] = v.Addr
		n.mu.self.Voters = append(n.mu.self.Voters, v.ID)
	}
	slices.Sort(n.mu.self.Voters)
	n.mu.members = maps.Clone(n.mu.listed) // for relays, should the disk fail at once
	delete(n.mu.members, o.NodeID)

	if n.lock, err = keeper.Lock(o.Keeper.FS, o.Dir); err != nil {
		return nil, err
	}
	found, err := n.load()
	if err == nil {
		n.replica, err = keeper.OpenReplica(o.Keeper, replication{n})
	}
	if err != nil {
		return nil, errors.Join(err, n.lock.Close())
	}

	n.ctx, n.cancel = context.WithCancel(context.Background())
	n.work, n.fail = context.WithCancelCause(n.ctx)
	n.wg.Go(func() { n.run(found) })
	return n, nil
}

// randomID returns a number that is valid as a Raft id.
func randomID() uint64 {
	var b [8]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint64(b[:])>>1 | 1
}

func hashSecret(secret []byte) string { return fmt.Sprintf("%x", sha256.Sum256(secret)) }

// holdings is what a node finds on its disk.
type holdings struct {
	quorum *contents     // nil: it must join or bootstrap
	store  *keeper.State // of a single server or Apache ZooKeeper
}

// load reads the directory, changes nothing, and publishes the node's identity. The node is a member only if
// it has an intact quorum directory of its own. Otherwise h.quorum is nil, and the node must join or bootstrap.
// A node that has lost its state is marked as Former, so that it helps to create no new quorum (invariant 9).
func (n *Node) load() (h holdings, err error) {
	// The node has a new directory id unless an intact quorum directory supplies one below. Under its old id,
	// a node that has forgotten its votes could elect a leader that lacks a committed write (invariant 6).
	d, self := n.dir, n.self()
	self.Dir, self.Quorum, self.Supersedes, self.Store, self.Former = randomID(), "", nil, nil, IsDir(d.fs, d.root)

	// The voters compare their stores to choose the seed, and to check that they are of one cluster.
	if info, err := d.fs.Stat(d.store()); err == nil && info.IsDir() {
		var own bool
		if h.store, own, err = keeper.ReadStore(d.fs, d.root, n.o.LogDir, n.log); err != nil {
			return h, err
		}
		if h.store != nil {
			self.Store = &store{Zxid: h.store.Header().Zxid}
		}
		// Apache ZooKeeper's files have no secret, and the one that ReadStore makes up identifies nothing.
		// The position of a KRaft import describes a store only until a server has written to it.
		if own {
			self.Store.Secret = hashSecret(h.store.Header().Secret)
		} else if h.store != nil && self.Store.Zxid == keeper.FirstZxid {
			self.Store.KRaft = znode.DecodeKRaftImport(h.store.Data(znode.KRaftImportPath))
		}
	}

	// Lost or corrupt data can be copied from the other voters. A sole voter has none, so it fails instead.
	sole := slices.Equal(self.Voters, []int32{self.NodeID})
	if h.store == nil && !self.Former {
		if err := keeper.CheckUnused(d.fs, d.root); errors.Is(err, keeper.ErrCorrupt) && !sole {
			n.log.Error("this node has lost its data; it can join a quorum, but will not create one", "err", err)
			self.Former = true
		} else if err != nil {
			return h, err
		}
	}

	member, err := vfs.Exists(d.fs, d.quorum())
	if member {
		h.quorum, err = readContents(d.fs, d.quorum())
	}
	switch c := h.quorum; {
	case errors.Is(err, keeper.ErrCorrupt) && !sole:
		n.log.Error("quorum directory is corrupt; this node will set it aside and rejoin as a new member", "err", err)
		h.quorum = nil
	case errors.Is(err, keeper.ErrCorrupt):
		return h, fmt.Errorf("%w; no other voter is listed to copy it from: restore a backup, or move %s away to start without any znodes", err, d.root)
	case err != nil:
		return h, err
	case c == nil:
	case c.log.NodeID != self.NodeID:
		return h, fmt.Errorf("%w: %s belongs to node %d, but this node has id %d", ErrVoterList, d.root, c.log.NodeID, self.NodeID)
	case self.Store != nil && self.Store.Zxid > c.snapshot.Roster.Origin:
		// The quorum started from an older state of the store, so it lacks the writes that the store has had since.
		return h, fmt.Errorf("%w: a single server has written to %s since %s was created; remove the one that is obsolete", ErrOtherCluster, d.store(), d.quorum())
	default:
		// The quorum directory supersedes any store beside it.
		h.store, self.Store, self.Former = nil, nil, false
		self.Dir, self.Quorum, self.Supersedes = c.log.Dir, c.log.Quorum, c.snapshot.Roster.Supersedes
		if s, ok := c.snapshot.Roster.entry(self.Dir); ok && self.Addr == "" {
			self.Addr = s.Addr
		}
	}

	n.mu.Lock()
	n.mu.self = self
	n.mu.Unlock()
	return h, nil
}

// run takes the node from its directory to a running member, and again after every
// change of the directory or failure of the disk.
func (n *Node) run(h holdings) {
	for err := error(nil); ; {
		switch {
		case err != nil:
		case h.quorum == nil:
			err = n.enter(h.store)
		default:
			err = n.runMember(h.quorum)
		}
		if isFatal(err) {
			n.fail(err)
		}
		if err != nil && n.work.Err() == nil {
			n.log.Error("quorum storage failed; this node does not vote until it works again", "dir", n.o.Dir, "err", err)
			n.setWaiting(fmt.Sprintf("this node's disk has failed: %v", err))
			n.bypassDisk(err, n.survey(n.work))
			pacing.Sleep(n.work, diskRetry)
		}
		if n.work.Err() != nil {
			break
		}
		h, err = n.load()
	}
	if err := context.Cause(n.work); isFatal(err) {
		n.log.Error("quorum member stopped", "err", err)
		n.setWaiting(err.Error())
		n.failed <- err
	}
}

// bypassDisk lets a node whose disk has failed relay to the leader that v names. Its broker
// must be able to start: on a full disk, only that can delete anything.
func (n *Node) bypassDisk(cause error, v verdict) {
	n.mu.Lock()
	n.mu.self.DiskFailed = true
	members := maps.Clone(n.mu.listed)
	maps.Copy(members, n.mu.members)
	delete(members, n.o.NodeID)
	n.mu.members = members
	n.mu.Unlock()
	if n.diskFailedAt.IsZero() {
		n.diskFailedAt = time.Now()
	}
	var result error
	if v.join == nil {
		if time.Since(n.diskFailedAt) < diskPatience {
			return
		}
		result = fmt.Errorf("quorum: %s cannot be written, and no other node leads: %w", n.o.Dir, cause)
	}
	select {
	case n.diskless <- result:
	default:
	}
}

// Await returns once clients of this node reach a leader. It waits for other nodes
// without limit, but not for its own disk. It is for one caller, at startup.
func (n *Node) Await(ctx context.Context) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for !n.Status().Serving {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case err := <-n.diskless:
			return err
		case <-tick.C:
		}
	}
	return nil
}

// errInternal wraps a broken invariant, after which the member must not continue.
var errInternal = errors.New("quorum: internal error")

func isFatal(err error) bool {
	return slices.ContainsFunc([]error{ErrVoterList, ErrDuplicateID, ErrOtherCluster, ErrNoMetadata, ErrUnsupported, errInternal},
		func(kind error) bool { return errors.Is(err, kind) })
}

func (n *Node) self() peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.mu.self
}

// peerState is what must change about a peer for it to be worth probing again at once.
type peerState struct {
	process uint64
	quorum  string
	voters  int
}

// maxKnown bounds the states that are remembered.
const maxKnown = 1024

// met records what a peer said about itself.
func (n *Node) met(p peer) {
	n.mu.Lock()
	defer n.mu.Unlock()
	own := n.mu.self
	if own.Quorum == "" && p.Quorum != "" && p.Addr != "" && p.NodeID != own.NodeID {
		n.mu.caller = Voter{p.NodeID, p.Addr}
	}
	if len(n.mu.known) >= maxKnown {
		clear(n.mu.known)
	}
	if state := (peerState{p.Process, p.Quorum, len(p.Voters)}); !n.mu.known[state] {
		n.mu.known[state] = true
		n.news.Wake()
	}
}

// setWaiting publishes why the node has no leader.
func (n *Node) setWaiting(reason string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.mu.waiting = reason
}

// errNotMember is returned while the node is not running Raft.
var errNotMember = errors.New("the node is not a running member of the quorum")

// call runs f on the member's goroutine.
func (n *Node) call(f func(*member) error) error {
	n.mu.Lock()
	m := n.mu.member
	n.mu.Unlock()
	if m == nil {
		return errNotMember
	}
	return m.call(func() error { return f(m) })
}

// Status returns this node's view. Only the leader's has the progress of the members.
func (n *Node) Status() Status {
	n.mu.Lock()
	s := Status{NodeID: n.o.NodeID, QuorumID: n.mu.self.Quorum, Role: Joining, Leader: NoLeader, Waiting: n.mu.waiting,
		LeaderChanges: n.leaderChanges.Load(), DigestMismatches: n.mismatches.Load()}
	n.mu.Unlock()
	_ = n.call(func(m *member) error { m.describe(&s); return nil })
	return s
}

// Yield starts to hand leadership to another voter, if this one leads.
func (n *Node) Yield() {
	_ = n.call(func(m *member) error { // a node that is no member does not lead
		if m.status.Lead == m.id && m.transfer() {
			n.log.Warn("this node's broker is failing; transferring leadership of the quorum")
		}
		return nil
	})
}

// Failed delivers the error that has stopped the node for good. It must still be closed.
func (n *Node) Failed() <-chan error { return n.failed }

// Dial is keeper.Server.Dial. The connection is held while there is no leader.
func (n *Node) Dial(ctx context.Context) (net.Conn, error) { return n.replica.Dial(ctx) }

// DialAsOwner is keeper.Server.DialAsOwner.
func (n *Node) DialAsOwner(ctx context.Context, owner string) (net.Conn, error) {
	return n.replica.DialAsOwner(ctx, owner)
}

// Serve is keeper.Server.Serve.
func (n *Node) Serve(l net.Listener) error { return n.replica.Serve(l) }

// ServeTLS is keeper.Server.ServeTLS.
func (n *Node) ServeTLS(l net.Listener, c *tls.Config) error { return n.replica.ServeTLS(l, c) }

// Data is keeper.Server.Data for this member's copy of the tree, which may lag.
func (n *Node) Data(path string) []byte { return n.replica.Data(path) }

// clusterID returns the id of the Kafka cluster in this member's copy of the tree, or "".
func (n *Node) clusterID() string {
	id, _ := znode.DecodeClusterID(n.Data(znode.ClusterIDPath)) // absent until a broker has started
	return id
}

// Usage describes this member's copy of the tree. Only the leader has watches and requests.
func (n *Node) Usage() keeper.Usage { return n.replica.Usage() }

// Close hands leadership to another voter, waiting at most a second, and stops the node.
func (n *Node) Close() error {
	if n.closing.Swap(true) {
		<-n.closed
		return nil
	}
	defer close(n.closed)
	ctx, cancel := context.WithTimeout(n.work, time.Second)
	defer cancel()
	for errors.Is(n.call((*member).resign), errPending) && pacing.Sleep(ctx, 2*time.Millisecond) {
	}
	n.mu.Lock()
	n.mu.closed = true
	n.mu.Unlock()
	n.cancel()
	n.wg.Wait()
	// The directory's lock is released even if the replica fails to close.
	return errors.Join(n.replica.Close(), n.lock.Close())
}
