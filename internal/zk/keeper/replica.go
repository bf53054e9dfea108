package keeper

import (
	"net"
	"time"
)

// Replication connects a Replica to the other members. Its methods are called without
// a lock, from any goroutine.
type Replication interface {
	// Forward waits for a leader. If that is another member, it relays the connection,
	// starting with hello, until it closes. It returns true if the Replica should serve
	// the connection itself, and what it has read from it meanwhile.
	Forward(nc net.Conn, from Origin, hello []byte) (early []byte, local bool)
	// Report describes the member for the four-letter words.
	Report() Report
	// DiskUsage returns the size of the snapshots and of the logs.
	DiskUsage() (snapshots, logs int64)
}

// Report is a member's part in the output of four-letter words.
type Report struct {
	Mode     string // "leader", "follower" or "observer"; "" while it cannot serve
	ServerID int32
	Monitor  string // further lines of mntr
}

// Origin identifies the client of a connection.
type Origin struct {
	Addr    string // IP address
	Peer    string // with the port
	Owner   string `json:",omitempty"` // see Server.DialAsOwner
	X509    string `json:",omitempty"` // subject of its verified certificate
	Outside bool   // not from within the process that accepted it
	Hops    int    // members that have relayed it
	// Rules is nil if a member that speaks the first quorum protocol has relayed it. The
	// leader's own then apply.
	Rules *Rules `json:",omitempty"`
}

// Replica is a Server whose writes are ordered and stored by its caller. It starts as a
// follower with an empty tree. One goroutine at a time may call Restore, NextEpoch, Lead,
// Follow, TakeBatch, Apply and Snapshot.
type Replica struct{ *Server }

// OpenReplica starts a replica. Options.Dir is only reported.
func OpenReplica(o Options, r Replication) (*Replica, error) {
	o, err := o.withDefaults()
	if err != nil {
		return nil, err
	}
	s := newServer(o)
	s.store, s.replication = replicaStore{r: r}, r
	s.mu.core = newCore(image{}, newSecret(), o, s.started)
	s.mu.core.replicated, s.mu.core.following = true, true
	s.registerLimits()
	s.wg.Go(s.expireLoop)
	s.wg.Go(s.containerLoop)
	return &Replica{s}, nil
}

type replicaStore struct {
	memoryStore
	r Replication
}

func (s replicaStore) size() (snapshots, logs int64) { return s.r.DiskUsage() }

// Restore replaces the state of a follower. It takes ownership of st.
func (r *Replica) Restore(st *State) {
	r.step(func(c *core, _ time.Time) { c.restore(st.core) })
}

// NextEpoch starts the next zxid epoch. Every member calls it at the same position in
// the log, as a follower.
func (r *Replica) NextEpoch() { r.step(func(c *core, _ time.Time) { c.skipEpochs(1) }) }

// Lead makes the replica serve clients. It must have applied every batch that can still
// be committed.
func (r *Replica) Lead() {
	r.step((*core).lead)
	r.timer.Wake()
}

// Follow discards the uncommitted writes and closes the connections of a leader. It must
// precede Close.
func (r *Replica) Follow() { r.step((*core).follow) }

// Work is signalled when TakeBatch may have a batch.
func (r *Replica) Work() <-chan struct{} { return r.work }

// TakeBatch returns the leader's next writes, or nil if there are none or the previous
// batch has not been applied.
func (r *Replica) TakeBatch() []byte {
	r.mu.Lock()
	b, digest := r.mu.core.takeReplicated(), r.mu.core.tree.digest
	r.mu.Unlock()
	if b == nil {
		return nil
	}
	return encodeBatch(b, digest)
}

// Apply applies a committed batch. On a leader that is the one from TakeBatch. same is
// false if the tree differed from the leader's before the batch.
func (r *Replica) Apply(batch []byte) (same bool, err error) {
	r.step(func(c *core, now time.Time) {
		if c.inFlight == nil {
			same, err = c.replay(batch)
			return
		}
		same = true
		c.committed(c.inFlight, now)
	})
	return same, err
}

// Snapshot starts a snapshot of the applied state, which may be written while the
// replica continues.
func (r *Replica) Snapshot() *Snapshot {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.core.startSnapshot(func(f func()) {
		r.mu.Lock()
		defer r.mu.Unlock()
		f()
	})
}

// Digest returns the digest of the applied tree.
func (r *Replica) Digest() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mu.core.tree.digest
}

// ServeRelayed serves a connection that another member has accepted and admitted. On
// success it takes ownership of nc.
func (r *Replica) ServeRelayed(nc net.Conn, from Origin) error {
	from.Hops = max(from.Hops, 1)
	return r.attachFrom(nc, from)
}
