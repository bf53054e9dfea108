package simulation

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"path"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/zookeeper"
)

// voterFaults strike the real quorum. A world that has one of them runs three voters in
// place of the ensemble model.
var voterFaults = []fault{
	onVoter("voter-kill", func(v *voter, _ *random, d time.Duration) { v.crash(vfs.KillProcess, d) }),
	onVoter("voter-restart", func(v *voter, _ *random, d time.Duration) { v.shutDown(d) }),
	onVoter("voter-power-loss", func(v *voter, _ *random, d time.Duration) { v.crash(vfs.LoseSome, d) }),
	onVoter("voter-cluster-power-loss", func(v *voter, rng *random, d time.Duration) {
		for _, v := range v.q.voters {
			v.crash(vfs.LoseSome, rng.between(d/4, d))
		}
	}),
	onVoter("voter-wipe", func(v *voter, _ *random, d time.Duration) {
		v.loseState(d, func(disk *vfs.Mem) error { return disk.RemoveAll(voterDir) })
	}),
	onVoter("voter-flip", func(v *voter, rng *random, d time.Duration) {
		v.loseState(d, func(disk *vfs.Mem) error {
			name := path.Join(voterDir, keeper.QuorumSubdir, pick(rng, "log", "snapshot"))
			b, err := vfs.ReadFile(disk, name, 1<<30)
			if err != nil {
				return err
			}
			b[rng.IntN(len(strings.TrimRight(string(b), "\x00")))] ^= 1 << rng.IntN(8)
			return vfs.WriteFile(disk, name, b, 0o600)
		})
	}),
	onVoter("voter-partition", func(v *voter, rng *random, d time.Duration) {
		for _, other := range v.q.voters {
			if other != v && rng.chance(0.7) {
				v.q.w.net.block(v.host, other.host, d)
			}
			if other != v && rng.chance(0.7) {
				v.q.w.net.block(other.host, v.host, d)
			}
		}
	}),
	onVoter("voter-pause", func(v *voter, _ *random, d time.Duration) { v.run.Load().net.pause(min(d, longestPause)) }),
	onVoter("voter-slow-fsync", func(v *voter, rng *random, d time.Duration) {
		v.trouble.Store(&diskTrouble{until: time.Now().Add(d), delay: rng.between(0, d/2)})
	}),
	onVoter("voter-full-disk", func(v *voter, _ *random, d time.Duration) {
		v.trouble.Store(&diskTrouble{until: time.Now().Add(d), full: true})
	}),
}

const voterDir = "/zookeeper"

// realQuorum is three voters on hosts of their own. Brokers reach them through a balancer
// at ZooKeeper's address, so a broker's partition from ZooKeeper still works.
type realQuorum struct {
	w       *world
	rng     *random
	voters  []*voter
	elected chan struct{} // a voter has learned of a leader; capacity 1
}

// voter is a machine. Each run has its own copy of the disk.
type voter struct {
	q       *realQuorum
	host    host
	run     atomic.Pointer[voterRun] // the latest
	trouble atomic.Pointer[diskTrouble]
}

type voterRun struct {
	*quorum.Node
	disk *vfs.Mem
	net  *endpoint
	down atomic.Bool // a fault has taken it, and will start the next run
}

type diskTrouble struct {
	until time.Time
	delay time.Duration // of each fsync
	full  bool
}

func (w *world) hasRealQuorum() bool {
	return slices.ContainsFunc(w.faults, func(f fault) bool { return strings.HasPrefix(f.name, "voter-") })
}

// startQuorum returns an ensemble without followers that lag or lose responses.
func startQuorum(w *world) *ensemble {
	q := &realQuorum{w: w, rng: w.net.rng.fork(), elected: make(chan struct{}, 1)}
	for i := range host(3) {
		q.voters = append(q.voters, &voter{q: q, host: zookeeperHost + 1 + i})
	}
	for _, v := range q.voters {
		v.start(vfs.NewMem())
	}
	e := &ensemble{w: w, leader: q, followers: map[host]follower{}}
	var err error
	e.admin, err = zookeeper.New(e.direct())
	w.must(err)
	w.must(e.admin.Start(w.ctx))
	mirrored := make(chan struct{})
	w.running.Go(func() { q.mirror(sync.OnceFunc(func() { close(mirrored) })) })
	<-mirrored
	l, err := w.net.endpoint(zookeeperHost).Listen("tcp", zookeeperAddress)
	w.must(err)
	w.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			w.running.Go(func() { q.balance(e, c.(*conn)) })
		}
	})
	w.running.Go(func() {
		<-w.ctx.Done()
		l.Close()
		e.admin.Detach()
	})
	return e
}

// Dial connects to any voter that is up.
func (q *realQuorum) Dial(ctx context.Context) (net.Conn, error) {
	if run := pick(q.rng, q.voters...).run.Load(); !run.net.dead.Load() {
		return run.Dial(ctx)
	}
	return nil, syscall.ECONNREFUSED
}

// balance passes a broker's connection to a voter, and notes its session.
func (q *realQuorum) balance(e *ensemble, c *conn) {
	defer c.Close()
	requests := serveVersion(c)
	if requests == nil {
		return
	}
	far, err := q.Dial(q.w.ctx)
	if err != nil {
		return
	}
	defer far.Close()
	q.w.running.Go(func() {
		_, _ = io.Copy(far, requests)
		far.Close()
	})
	first := true
	for response := range e.frames(q.w.ctx, far) {
		var session jute.ConnectResponse
		if first && jute.Unmarshal(response[4:], &session) == nil {
			e.update(c.peer.e.host, func(f *follower) { f.session = session })
		}
		first = false
		c.Write(response)
	}
}

// electionHandler signals when a voter logs a new leader, which spares the mirror polling.
type electionHandler struct {
	logHandler
	elected chan struct{}
}

func (h electionHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Message == "quorum has a leader" {
		select {
		case h.elected <- struct{}{}:
		default:
		}
	}
	return h.logHandler.Handle(ctx, r)
}

func (v *voter) start(disk *vfs.Mem) {
	w, run := v.q.w, &voterRun{disk: disk, net: v.q.w.net.endpoint(v.host)}
	o := quorum.Options{NodeID: int32(v.host), Dir: voterDir, SnapshotBytes: 16 << 10,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) { return run.net.Dial(ctx, "tcp", addr) }}
	for _, other := range v.q.voters {
		o.Voters = append(o.Voters, quorum.Voter{ID: int32(other.host), Addr: other.host.addr(9093).String()})
	}
	o.Keeper = keeper.Options{TickTime: time.Second, FS: vfs.NewFaulty(disk, v.beforeIO),
		Logger: slog.New(electionHandler{logHandler{history: w.history, source: fmt.Sprint("voter ", v.host), net: run.net}, v.q.elected})}
	l, err := run.net.Listen("tcp", v.host.addr(9093).String())
	w.must(err)
	run.Node, err = quorum.Open(o)
	w.must(err)
	v.run.Store(run)
	w.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			run.ServePeer(c)
		}
	})
	w.running.Go(func() {
		select {
		case err := <-run.Failed():
			w.history.violate(liveness, "voter %d has stopped: %v", v.host, err)
		case <-w.ctx.Done():
		}
		l.Close()
		run.Close()
	})
}

func (v *voter) beforeIO(op vfs.Op, _ string, n int) error {
	switch t := v.trouble.Load(); {
	case t == nil || time.Now().After(t.until):
	case op == vfs.OpSync:
		wait(v.q.w.ctx, t.delay)
	case op == vfs.OpWrite && t.full:
		return &vfs.ShortWrite{Written: n / 2, Err: syscall.ENOSPC}
	}
	return nil
}

// leader returns the live voter that leads the highest term, or nil.
func (q *realQuorum) leader() (lead *voter, status quorum.Status) {
	for _, v := range q.voters {
		if run := v.run.Load(); !run.net.dead.Load() {
			if s := run.Status(); s.Role == quorum.Leader && s.Term > status.Term {
				lead, status = v, s
			}
		}
	}
	return lead, status
}

// onVoter aims a fault at a voter, mostly the leader.
func onVoter(name string, inject func(*voter, *random, time.Duration)) fault {
	return fault{name, func(m *machine, rng *random, d time.Duration) {
		q := m.w.zk.leader.(*realQuorum)
		v, _ := q.leader()
		if v == nil || rng.chance(0.3) {
			v = pick(rng, q.voters...)
		}
		m.w.history.add("fault", "%s on host %d for %v", name, v.host, brief(d))
		inject(v, rng, d)
	}}
}

// crash ends the run, unless it has ended, and starts the next after d.
func (v *voter) crash(how vfs.Crash, d time.Duration, edits ...func(*vfs.Mem) error) {
	if run := v.run.Load(); !run.down.Swap(true) {
		v.end(run, how, d, edits...)
	}
}

func (v *voter) end(run *voterRun, how vfs.Crash, d time.Duration, edits ...func(*vfs.Mem) error) {
	w := v.q.w
	for _, other := range v.q.voters {
		if how != vfs.KillProcess {
			w.net.block(v.host, other.host, d)
		}
	}
	run.net.dead.Store(true)
	run.net.exit()
	disk := run.disk.CrashClone(how, v.q.rng.Rand)
	for _, edit := range edits {
		w.must(edit(disk))
		w.must(disk.SyncAll("/"))
	}
	w.running.Go(func() { run.Close() })
	w.running.Go(func() {
		if wait(w.ctx, d) {
			v.start(disk)
		}
	})
}

func (v *voter) shutDown(d time.Duration) {
	if run := v.run.Load(); !run.down.Swap(true) {
		v.q.w.running.Go(func() {
			run.Close()
			v.end(run, vfs.KillProcess, d)
		})
	}
}

// loseState crashes the voter and edits its disk, if the other two can replace it.
func (v *voter) loseState(d time.Duration, edit func(*vfs.Mem) error) {
	_, lead := v.q.leader()
	for _, other := range v.q.voters {
		run := other.run.Load()
		dir := run.Status().DirectoryID
		if run.down.Load() || !slices.ContainsFunc(lead.Members, func(m quorum.Member) bool { return m.Voter && m.DirectoryID == dir && m.Lag == 0 }) {
			return
		}
	}
	v.crash(vfs.KillProcess, d, edit)
}

// mirror keeps the world's tree attached to the leader, without latency. It calls ready
// once it is.
func (q *realQuorum) mirror(ready func()) {
	w := q.w
	o := zookeeper.Options{Connect: zookeeperAddress}
	var term uint64
	stop := func() {}
	for ; w.ctx.Err() == nil; func() {
		select {
		case <-q.elected:
		case <-w.ctx.Done():
		}
	}() {
		lead, status := q.leader()
		if status.Term <= term {
			continue
		}
		stop()
		term = status.Term
		o.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return lead.run.Load().Dial(ctx) }
		ctx, cancel := context.WithCancel(w.ctx)
		var following sync.WaitGroup
		following.Go(func() {
			// A new leader may close a connection before it serves, and a session may have expired.
			for again := true; again; again = wait(ctx, 10*time.Millisecond) {
				zk, err := zookeeper.New(o)
				w.must(err)
				if err := zk.Start(ctx); errors.Is(err, jute.ErrSessionExpired) {
					o.SessionID, o.Password = 0, nil
				} else if err == nil {
					o.SessionID, o.Password = zk.SessionID(), zk.Password()
					if _, err := zk.Do(ctx, zookeeper.AddWatchOp("/", jute.WatchPersistentRecursive)); err == nil && w.reloadTree(ctx, zk) {
						ready()
						w.tree.follow(ctx, zk, w.znodeChanged, func() { w.reloadTree(ctx, zk) })
					}
				}
				zk.Detach()
			}
		})
		stop = func() { cancel(); following.Wait() }
	}
	stop()
}

// reloadTree brings the tree up to date, and reports whether it could.
func (w *world) reloadTree(ctx context.Context, zk *zookeeper.Client) bool {
	nodes := map[string]*jute.GetDataResponse{}
	for queue := []string{"/"}; len(queue) > 0; queue = queue[1:] {
		name := queue[0]
		data, stat, err := zk.Get(ctx, name)
		if err == nil && stat.NumChildren > 0 {
			var children []string
			children, _, err = zk.Children(ctx, name)
			for _, child := range children {
				queue = append(queue, path.Join(name, child))
			}
		}
		if err == nil {
			nodes[name] = &jute.GetDataResponse{Data: data, Stat: stat}
		} else if !zookeeper.IsNodeError(err) {
			return false
		}
	}
	w.tree.mu.Lock()
	old := w.tree.nodes
	w.tree.nodes = maps.Clone(nodes)
	w.tree.mu.Unlock()
	for name := range old {
		if nodes[name] == nil {
			w.znodeChanged(name, nil)
		}
	}
	for _, name := range slices.SortedFunc(maps.Keys(nodes), func(a, b string) int { return cmp.Compare(nodes[a].Stat.Mzxid, nodes[b].Stat.Mzxid) }) {
		if n := nodes[name]; old[name] == nil || n.Stat.Mzxid > old[name].Stat.Mzxid {
			w.znodeChanged(name, n)
		} else if n.Stat.Mzxid < old[name].Stat.Mzxid {
			w.history.violate(durability, "the new leader of the quorum has lost a write to %s", name)
		}
	}
	return true
}
