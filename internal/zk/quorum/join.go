package quorum

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"strings"
	"sync"
	"time"

	"barnabas/internal/sys/pacing"
	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/keeper"
)

const (
	probeTimeout     = 2 * time.Second
	ownProbeTimeout  = 300 * time.Millisecond // the node's own entry may be unreachable from itself
	requestTimeout   = 10 * time.Second       // for a request that the leader must commit
	snapshotPatience = 2 * time.Minute        // for the receiver of a snapshot to read more of it
	soleSeedDelay    = 2 * time.Second        // members redial a lost peer every second
	reportInterval   = 10 * time.Second       // between log lines of a node that waits
)

// search looks for a leader. One goroutine owns it.
type search struct {
	n        *Node
	rounds   int // since the last news
	reported time.Time
}

// wait publishes the reason and pauses before the next round. It reports whether ctx is
// still active.
func (s *search) wait(ctx context.Context, reason string) bool {
	s.n.setWaiting(reason)
	if s.reported.IsZero() { // nodes that start together do not wait for long
		s.reported = time.Now().Add(time.Second - reportInterval)
	}
	if time.Since(s.reported) >= reportInterval && ctx.Err() == nil {
		s.reported = time.Now()
		s.n.log.Warn("waiting for the quorum", "reason", reason)
	}
	s.rounds++
	select {
	case <-s.n.news:
		s.rounds = 0
	case <-time.After(min(time.Duration(s.rounds)*25*time.Millisecond, 500*time.Millisecond)):
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

// survey probes the configured addresses, all at once, and returns the next step that decide chooses from
// the results: to join a leader, to create the quorum, to wait or to stop.
func (n *Node) survey(ctx context.Context) verdict {
	probes := make([]probe, 0, len(n.o.Voters)+len(n.o.Bootstrap))
	for _, v := range n.o.Voters {
		probes = append(probes, probe{Voter: v})
	}
	for _, addr := range n.o.Bootstrap {
		probes = append(probes, probe{Voter: Voter{anyID, addr}})
	}

	// Voters may have been added to a list of one. If that node then loses its directory, it would create a
	// second quorum, so it also probes the last member that it has met.
	listed, voters := len(probes), 0
	n.mu.Lock()
	if listed == 1 && n.mu.self.Quorum == "" && n.mu.caller.Addr != "" {
		probes = append(probes, probe{Voter: n.mu.caller})
	}
	n.mu.Unlock()

	// The quorum may have more voters than this node lists. The majority that can stop a member (invariant 11)
	// is counted against the larger number. A node that is not a running member knows only its list.
	_ = n.call(func(m *member) error { voters = len(m.roster.Wanted); return nil })

	var wg sync.WaitGroup
	for i := range probes {
		wg.Go(func() {
			p, timeout := &probes[i], probeTimeout
			if p.ID == n.o.NodeID {
				timeout = ownProbeTimeout
			}
			resp, err := n.ask(ctx, timeout, p.Addr, request{Kind: kindProbe})
			// A leader reports no address for itself. It is at the address at which the probe reached it.
			if p.from, p.leaderAddr, p.err = resp.From, resp.LeaderAddr, err; resp.Leads {
				p.leaderAddr = p.Addr
			}
		})
	}
	wg.Wait()

	// A new quorum does not wait for the voters that the operator has excluded (invariant 13).
	configured, absent := withoutExcluded(n.self(), probes[:listed])
	var problem string
	if len(n.o.Bootstrap) > 0 {
		problem = n.resolve(configured, absent)
	}

	v := decide(n.self(), append(configured, probes[listed:]...), max(listed, voters))
	if v.wait != "" && problem != "" {
		v.wait += "; " + problem
	}
	return v
}

// resolve learns the node ids of the bootstrap addresses, and returns what is wrong with them.
// absent are the voters at the addresses that probes omits.
func (n *Node) resolve(probes []probe, absent []int32) (problem string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	voters, problem := n.mu.occupants.record(probes)
	if voters != nil {
		voters = slices.Sorted(slices.Values(append(voters, absent...)))
	}
	if voters != nil || problem != "" {
		n.mu.self.Voters = voters
	}
	for _, p := range probes {
		if p.err != nil {
			continue
		}
		n.mu.listed[p.from.NodeID] = p.Addr
		if p.from.Process == n.mu.self.Process && n.o.Advertise == "" {
			n.mu.self.Addr = p.Addr
		}
	}
	return problem
}

// enter creates the quorum directory, as the seed or from the leader's snapshot. st is
// the state of the node's earlier store, or nil.
func (n *Node) enter(st *keeper.State) error {
	for s, start := (search{n: n}), time.Now(); ; {
		v := n.survey(n.work)
		switch {
		case errors.Is(v.fatal, ErrNoMetadata):
			return fmt.Errorf("%w (it is %s)", v.fatal, n.o.Dir)
		case v.fatal != nil:
			return v.fatal
		case v.seed != nil && len(n.self().Voters) == 1 && time.Since(start) < soleSeedDelay:
			v.wait = "this is the only listed voter; waiting briefly for members of an existing quorum"
		case v.seed != nil:
			return n.seed(st, v.seed.excluded)
		case v.join != nil:
			err := n.join(v.join)
			if err == nil || isFatal(err) {
				return err
			}
			v.wait = fmt.Sprintf("cannot join through the leader at %s: %v", v.join.addr, err)
			if _, disk := errors.AsType[*fs.PathError](err); disk { // each attempt costs the leader a snapshot
				n.setWaiting(v.wait)
				n.bypassDisk(err, v)
				pacing.Sleep(n.work, diskRetry)
			}
		}
		if !s.wait(n.work, v.wait) {
			return nil
		}
	}
}

// seed creates the quorum. It serves no client until all voters have joined.
func (n *Node) seed(st *keeper.State, excluded []int32) error {
	if st == nil {
		st = keeper.NewState()
	}
	self := n.self()
	n.log.Info("creating the quorum", "voters", idList(self.Voters), "znodes", st.Znodes(), "zxid", fmt.Sprintf("%#x", st.Header().Zxid))
	sole := len(self.Voters) == 1
	return n.dir.found(rosterEntry{NodeID: self.NodeID, Dir: self.Dir, Addr: self.Addr},
		roster{Origin: st.Header().Zxid, Wanted: self.Voters, Formed: sole, Sole: sole, Excluded: excluded}, st)
}

// join changes the disk only after the leader has committed this node's admission.
func (n *Node) join(at *invitation) error {
	leader, err := n.ask(n.work, requestTimeout, at.addr, at.request())
	if err != nil {
		return err
	}
	self := n.self()
	n.log.Info("joining the quorum", "leader", leader.From.NodeID, "quorum", leader.From.Quorum)
	return n.dir.create(self.NodeID, self.Dir, func(name string) (snapshotHeader, error) {
		return n.fetchSnapshot(n.work, at.addr, at.quorum, name)
	})
}

// fetchSnapshot stores and verifies the snapshot of another member.
func (n *Node) fetchSnapshot(ctx context.Context, addr, quorum, name string) (snapshotHeader, error) {
	nc, resp, err := n.open(ctx, addr, request{Kind: kindSnapshot, Quorum: quorum})
	if err != nil {
		return snapshotHeader{}, errors.New(err.Error()) // never fatal: the leader may have changed
	}
	defer nc.Close()
	defer context.AfterFunc(ctx, func() { _ = nc.Close() })()

	err = writeFile(n.dir.fs, name, func(f vfs.File) error {
		const syncInterval = 1 << 20 // bounds the dirty pages that other fsyncs wait for
		for at := int64(0); at < resp.Size; at += syncInterval {
			if _, err := io.CopyN(io.NewOffsetWriter(f, at), patientConn{nc, requestTimeout}, min(syncInterval, resp.Size-at)); err != nil {
				return err
			}
			if err := f.Sync(); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return snapshotHeader{}, err
	}

	c, err := readSnapshot(n.dir.fs, name)
	if err != nil {
		return snapshotHeader{}, err
	}
	if q := c.snapshot.Roster.Quorum; q != quorum {
		return snapshotHeader{}, fmt.Errorf("the snapshot from %s is of quorum %s", addr, q)
	}
	return c.snapshot, nil
}

// watch runs beside a member. While that has no leader, it finds out why, and asks for
// admission in case it has been removed from the roster.
func (n *Node) watch(ctx context.Context) {
	for {
		r := n.route()
		if r.leader != NoLeader {
			n.awaitRecovery(ctx)
			if !pacing.SleepOrWake(ctx, reportInterval, r.done) {
				return
			}
			n.checkOwnAddress(ctx)
			if r.local && len(n.memberAddresses()) == 0 { // a sole member hears from nobody
				if v := n.survey(ctx); errors.Is(v.fatal, ErrOtherCluster) {
					n.fail(v.fatal)
				}
			}
			continue
		}

		if !pacing.SleepOrWake(ctx, 3*tickInterval, r.done) { // most elections end sooner
			return
		}

		for s := (search{n: n}); n.route().leader == NoLeader; {
			v := n.survey(ctx)
			if v.join != nil {
				_, err := n.ask(ctx, requestTimeout, v.join.addr, v.join.request())
				if v.wait = "waiting to hear from the leader at " + v.join.addr; isFatal(err) {
					v.fatal = err
				} else if err != nil {
					v.wait += ": " + err.Error()
				}
			}

			if v.fatal != nil {
				n.fail(v.fatal)
			}
			if n.route().leader == NoLeader && !s.wait(ctx, v.wait) {
				return
			}
		}
	}
}

// awaitRecovery reports for which nodes a recovered voter waits, until it may serve. It
// stops the node if a majority belongs to another quorum.
func (n *Node) awaitRecovery(ctx context.Context) {
	recovering := func() (yes bool) {
		_ = n.call(func(m *member) error { yes = m.recovering(); return nil })
		return yes
	}
	for s := (search{n: n}); recovering(); {
		v, reason := n.survey(ctx), awaitingMajority
		if v.fatal != nil {
			n.fail(v.fatal)
		}
		if absent, ok := strings.CutPrefix(v.wait, noMajority); ok {
			reason += "; waiting for " + absent
		}
		if !s.wait(ctx, reason) {
			return
		}
	}
}

const awaitingMajority = "this node was recovered, and serves once a majority of the listed voters has joined it"

// checkOwnAddress stops a copy of a member that the others reach only at the IP address that
// it connects from, once the original is back at their common name.
func (n *Node) checkOwnAddress(ctx context.Context) {
	self := n.self()
	if !hasName(self.Addr) {
		return
	}
	there, err := n.probeByName(ctx, self.Addr)
	if err == nil && there.Quorum == self.Quorum && there.NodeID == self.NodeID && there.Process != self.Process {
		n.fail(fmt.Errorf("%w: the node at %s also has id %d", ErrDuplicateID, self.Addr, self.NodeID))
	}
}
