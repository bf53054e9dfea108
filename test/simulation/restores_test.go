package simulation

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"sync"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/quorum"
	"barnabas/internal/zk/zookeeper"
)

var restoreFaults = []fault{onVoter("voter-restore", restoreVoters), onVoter("voter-stranger", startStranger)}

func init() { voterFaults = append(voterFaults, restoreFaults...) }

func TestRestoredAndForeignVoters(t *testing.T) {
	for _, f := range restoreFaults {
		t.Run(f.name, func(t *testing.T) { runSeed(t, settings{faults: []fault{f}}, 1, &totals{}) })
	}
}

// inSync returns an error unless every voter is up, is in the roster and has applied the log.
func (q *realQuorum) inSync() error {
	_, lead := q.leader()
	for _, v := range q.voters {
		run := v.run.Load()
		s := run.Status()
		admitted := slices.ContainsFunc(lead.Members, func(m quorum.Member) bool {
			return m.Voter && m.DirectoryID == s.DirectoryID && m.Lag == 0
		})
		if run.down.Load() || !admitted || !s.Serving || s.Applied < lead.Commit {
			return fmt.Errorf("voter %d is not in sync with the leader's index %d: %+v", v.host, lead.Commit, s)
		}
	}
	return nil
}

// verifyVoters requires that no voter stays behind.
func (c *client) verifyVoters() {
	if q, ok := c.w.zk.leader.(*realQuorum); ok {
		c.eventually(q.inSync)
	}
}

// restoreVoters kills all voters and starts them from copies of different age. No broker has
// seen what only the newer copies have, so it may be lost.
func restoreVoters(v *voter, rng *random, d time.Duration) {
	q, w := v.q, v.q.w
	if q.inSync() != nil {
		return
	}
	var disks []*vfs.Mem
	for _, v := range q.voters {
		run := v.run.Load()
		run.down.Store(true)
		run.net.dead.Store(true)
		run.net.exit()
		w.running.Go(func() { run.Close() })
	}
	for _, v := range q.voters {
		disks = append(disks, v.run.Load().disk.Backup())
	}
	w.running.Go(func() {
		order := rng.Perm(len(disks))
		copies, written := q.copyWhileWriting(disks, order, rng)
		if rng.chance(0.2) {
			rng.Shuffle(len(order), func(i, j int) { order[i], order[j] = order[j], order[i] })
		}
		for n, i := range order {
			if n == len(order)-1 && !wait(w.ctx, d) || w.ctx.Err() != nil {
				return
			}
			q.voters[i].start(copies[i])
		}
		q.checkOneHistory(written)
	})
}

// checkOneHistory requires that no voter keeps reporting that it serves while it has a znode
// that the leader lacks. It ends such a voter, which would reject entries in a tight loop.
func (q *realQuorum) checkOneHistory(paths []string) {
	const samples, tolerated = 6, 3 // a second apart
	ahead := map[*voterRun]int{}
	for range samples {
		if !wait(q.w.ctx, time.Second) {
			return
		}
		lead, status := q.leader()
		for _, v := range q.voters {
			run := v.run.Load()
			extra := func(path string) bool { return run.Data(path) != nil && lead.run.Load().Data(path) == nil }
			if !status.Serving || run.down.Load() || !run.Status().Serving || !slices.ContainsFunc(paths, extra) {
				ahead[run] = 0
			} else if ahead[run]++; ahead[run] > tolerated {
				q.w.history.violate(agreement, "voter %d serves although it has znodes that the leader lacks", v.host)
				v.crash(vfs.KillProcess, time.Hour)
			}
		}
	}
}

// copyWhileWriting runs the voters out of the brokers' reach, and copies their disks in the
// given order, with writes and perhaps an election in between.
func (q *realQuorum) copyWhileWriting(disks []*vfs.Mem, order []int, rng *random) (copies []*vfs.Mem, written []string) {
	var nodes sync.Map // by address
	dial := func(_ context.Context, addr string) (net.Conn, error) {
		n, ok := nodes.Load(addr)
		if !ok {
			return nil, syscall.ECONNREFUSED
		}
		near, far := net.Pipe()
		n.(*quorum.Node).ServePeer(far)
		return slowPipe{near, q.w.ctx}, nil
	}
	running := make([]*quorum.Node, len(disks))
	start := func(i int) {
		o := q.options(q.voters[i].host, disks[i])
		o.Dial = dial
		var err error
		running[i], err = quorum.Open(o)
		q.w.must(err)
		nodes.Store(o.Voters[i].Addr, running[i])
	}
	for i := range disks {
		start(i)
		defer func() { running[i].Close() }()
	}
	copies = make([]*vfs.Mem, len(disks))
	for _, i := range order {
		zk, err := zookeeper.New(zookeeper.Options{Connect: zookeeperAddress, Logger: slog.New(slog.DiscardHandler),
			Dial: func(ctx context.Context, _ string) (net.Conn, error) { return running[i].Dial(ctx) }})
		q.w.must(err)
		if zk.Start(q.w.ctx) == nil {
			for range rng.IntN(10) {
				path := fmt.Sprintf("/restored-%x", rng.Uint64())
				written = append(written, path)
				_, _, _ = zk.Create(q.w.ctx, path, []byte{1}, jute.Persistent) // fails at the end of the world
			}
		}
		zk.Close()
		copies[i] = disks[i].Backup()
		if restarted := rng.IntN(2 * len(disks)); restarted < len(disks) {
			running[restarted].Close()
			start(restarted)
		}
	}
	return copies, written
}

// slowPipe delays each write, so that an endless exchange cannot stop virtual time.
type slowPipe struct {
	net.Conn
	ctx context.Context
}

func (p slowPipe) Write(b []byte) (int, error) {
	wait(p.ctx, time.Millisecond)
	return p.Conn.Write(b)
}

// options are those of a silent node that lists the voters and has no dialer yet.
func (q *realQuorum) options(id host, disk *vfs.Mem) quorum.Options {
	o := quorum.Options{NodeID: int32(id), Dir: voterDir, SnapshotBytes: 16 << 10,
		Keeper: keeper.Options{TickTime: time.Second, FS: disk, Logger: slog.New(slog.DiscardHandler)}}
	for _, v := range q.voters {
		o.Voters = append(o.Voters, quorum.Voter{ID: int32(v.host), Addr: v.host.addr(9093).String()})
	}
	return o
}

// startStranger kills a voter, and meanwhile runs a node of another cluster that has its id.
// No voter may stop, which voter.start checks, and the stranger may neither join nor serve.
func startStranger(v *voter, rng *random, d time.Duration) {
	q, w := v.q, v.q.w
	if q.inSync() != nil {
		return
	}
	const strangerHosts = 10 // the distance from the voters' hosts
	at := (v.host + strangerHosts).addr(9093).String()
	network := w.net.endpoint(v.host + strangerHosts)
	l, err := network.Listen("tcp", at)
	if err != nil { // the previous stranger still runs
		return
	}
	disk, ours := vfs.NewMem(), v.run.Load().Status().QuorumID
	drill := rng.chance(0.4)
	if drill {
		disk = v.run.Load().disk.Backup()
		_, err = quorum.Recover(disk, voterDir)
		w.must(err)
	}
	o := q.options(v.host, disk)
	o.Dial = func(ctx context.Context, addr string) (net.Conn, error) { return network.Dial(ctx, "tcp", addr) }
	if own := slices.Index(q.voters, v); !drill {
		o.ConfiguredClusterID = pick(rng, "", "staging")
		o.Voters[own].Addr = at
		o.Voters[(own+1+rng.IntN(2))%len(o.Voters)].Addr = (v.host + strangerHosts).addr(1).String()
	}
	v.crash(vfs.KillProcess, d)
	stranger, err := quorum.Open(o)
	w.must(err)
	w.running.Go(func() {
		for c, err := l.Accept(); err == nil; c, err = l.Accept() {
			stranger.ServePeer(c)
		}
	})
	w.running.Go(func() {
		wait(w.ctx, d)
		if s := stranger.Status(); s.Serving || s.QuorumID == ours {
			w.history.violate(agreement, "a stranger with the id of voter %d serves or has joined: %+v", v.host, s)
		}
		l.Close()
		stranger.Close()
	})
}
