package quorum

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/zookeeper"
	"barnabas/internal/zk/zookeeper/digestmd5"
)

func (m *machine) recover() {
	m.c.Helper()
	_, err := Recover(m.disk, dataDir)
	m.c.must(err)
}

func (c *cluster) killAll() {
	for _, m := range c.all() {
		m.kill(vfs.KillProcess)
	}
}

func (c *cluster) makeLeader(want *machine) {
	c.Helper()
	for lead := c.startAll(); lead != want; lead = c.startAll() {
		c.must(lead.call(func(m *member) error {
			s, _ := m.roster.entryOf(want.options.NodeID, true)
			m.raft.TransferLeader(s.Dir)
			return nil
		}))
		elapse(time.Second)
	}
}

// healthy requires that the machines serve and that none has stopped.
func (c *cluster) healthy(machines ...*machine) {
	c.Helper()
	elapse(2 * reportInterval)
	for _, m := range machines {
		if s := m.Status(); !s.Serving || len(m.Failed()) > 0 {
			c.Fatalf("status of machine %d = %+v, want it serving without a failure", m.host, s)
		}
	}
}

func TestRestoreDrillStopsNoNodeOfTheOriginal(t *testing.T) {
	for name, test := range map[string]struct {
		originalRuns, inPlace bool
	}{"beside the original": {true, false}, "while the original is down": {}, "in its place": {false, true}} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				c.put(c.startAll(), "/a")
				running, drill := c.all(), c.machines[3]
				if !test.originalRuns {
					running = running[:2]
					drill.stop()
				}
				if !test.inPlace {
					backup := drill.disk.Backup()
					drill = c.add(13, 1, 2, 3)
					drill.options.NodeID, drill.disk = 3, backup
				}
				drill.recover()
				drill.start()
				drill.fails(ErrOtherCluster, "which still has a majority")
				c.healthy(running...)
				c.put(running[0], "/b")
			})
		})
	}
}

func TestEmptyNodeJoinsTheMajorityRatherThanARecoveredCopy(t *testing.T) {
	self, old := peer{NodeID: 4, Process: 4}, peer{Quorum: "old"}
	probes := []probe{{ID: 5, from: peer{NodeID: 5, Quorum: "new", Supersedes: []string{"old"}}, leaderAddr: "m5"}}
	for old.NodeID = 1; old.NodeID <= 3; old.NodeID++ {
		probes = append(probes, probe{ID: old.NodeID, from: old, leaderAddr: "m1"})
	}
	if v := decide(self, probes, 5); v.join == nil || v.join.quorum != "old" {
		t.Fatalf(`decision = %+v with join %+v, want to join the quorum "old"`, v, v.join)
	}
}

func TestRecoveringEveryNodeGivesAtMostOneCluster(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.put(c.startAll(), "/a")
		c.settled(c.all()...)
		c.killAll()
		for _, m := range c.all() {
			m.recover()
			m.start()
		}
		for _, m := range c.all() {
			m.waits("was recovered too")
		}
		first, second, third := c.machines[1], c.machines[2], c.machines[3]
		third.stop()
		second.wipe()
		second.start()
		c.has(second, "/a")
		third.start()
		third.fails(ErrOtherCluster, "but that of nodes 1, 2 is")
		c.healthy(first, second)
	})
}

func TestRecoveredVoterThatListsOnlyItselfServesOnlyThen(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		m := c.startAll()
		c.killAll()
		m.recover()
		m.options.Voters = voters(m.host)
		m.start()
		c.put(m, "/repeated")
		m.stop()
		m.options.Voters = voters(1, 2, 3)
		m.start()
		m.waits("serves once a majority of the listed voters has joined it")
		stale, empty := c.others(m)[0], c.others(m)[1]
		stale.start()
		m.waits("predates the recovery")
		empty.wipe()
		empty.start()
		c.has(empty, "/repeated")
		stale.fails(ErrOtherCluster, "has recovered the quorum without this node")
	})
}

func TestRecoveredVoterTakesItsVotersFromItsList(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.put(c.startAll(), "/a")
		c.settled(c.all()...)
		c.killAll()
		delete(c.machines, 2)
		delete(c.machines, 3)
		c.machines[1].recover()
		c.machines[1].options.Voters = voters(1, 4, 5)
		c.add(4, 1, 4, 5)
		c.add(5, 1, 4, 5)
		if s := c.startAll().Status(); idList(s.Voters) != "1, 4, 5" {
			c.Fatalf("status after the recovery = %+v, want the voters 1, 4 and 5", s)
		}
		c.has(c.machines[5], "/a")
	})
}

func TestNodeWithOneMistypedAddressIsNotAdmitted(t *testing.T) {
	for _, id := range []int32{3, 4} {
		simulate(t, 3, func(c *cluster) {
			c.startAll()
			restarting := c.machines[3]
			restarting.stop()
			stranger := c.add(13)
			stranger.options.NodeID, stranger.options.Voters = id, []Voter{{1, peerAddr(1)}, {2, peerAddr(12)}, {id, peerAddr(13)}}
			stranger.start()
			stranger.waits("has found only node 1 of the voters 1, 2, 3")
			restarting.start()
			if s := c.settled(c.all()[:3]...).Status(); len(s.Members) != 3 || len(stranger.files()) > 0 {
				c.Fatalf("quorum status = %+v, want 3 members, and no files on the mistyped node", s)
			}
		})
	}
}

// The other cluster has the same node ids.
func TestStaleAddressOfAnotherClusterStopsNobody(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		ours := c.all()
		lead := c.startAll()
		foreign := c.add(11)
		foreign.options.NodeID, foreign.options.Voters = lead.host, []Voter{{lead.host, peerAddr(11)}}
		foreign.start()
		c.settled(foreign)
		for _, wiped := range []bool{false, true} {
			for _, m := range ours {
				if m.stop(); wiped {
					m.wipe()
				}
				fresh := time.Now().Add(10 * time.Second)
				m.resolve = func(addr string) string {
					if time.Now().Before(fresh) && addr == peerAddr(lead.host) && !(m == lead && wiped) {
						return peerAddr(11)
					}
					return addr
				}
				m.start()
				c.healthy(c.all()...)
				c.settled(ours...)
			}
		}
		if s := foreign.Status(); len(s.Members) != 1 {
			c.Fatalf("status of the other cluster = %+v, want 1 member", s)
		}
	})
}

func TestRulesOfTheDialedPortApplyWhicheverVoterLeads(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		strict, open := c.machines[3], c.machines[2]
		strict.options.Keeper = keeper.Options{MaxBuffer: 20 << 10, Auth: keeper.Authentication{
			Passwords:       map[string]string{"admin": "a", "user": "u"},
			RequiredSchemes: []string{"sasl"}, SuperUsers: []jute.ID{{Scheme: "sasl", ID: "admin"}},
		}}
		open.options.Keeper.Auth.Passwords = map[string]string{"admin": "other"}
		c.startAll()
		private := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "sasl", ID: "nobody"}}}
		_, err := c.client(open).Do(c.context(), zookeeper.CreateOp("/private", nil, jute.Persistent, private...))
		c.must(err)
		set := func(m *machine, login, path string, size int) error {
			o := zookeeper.Options{Connect: fmt.Sprintf("m%d:2181", m.host), Dial: c.clients.dial}
			if user, password, ok := strings.Cut(login, ":"); ok {
				o.SASL = func(context.Context, string, string) (zookeeper.SASLSession, []byte, error) {
					return &digestmd5.Client{Username: user, Password: password}, nil, nil
				}
			}
			zk, err := zookeeper.New(o)
			c.must(err)
			defer zk.Detach()
			if err = zk.Start(c.context()); err == nil {
				_, err = zk.Set(c.context(), path, make([]byte, size), -1)
			}
			return err
		}
		for _, want := range c.all() {
			c.makeLeader(want)
			for _, test := range []struct {
				via         *machine
				login, path string
				size        int
				want        error
			}{
				{strict, "", "/", 0, jute.ErrSessionClosedRequireSASLAuth},
				{strict, "admin:other", "/", 0, jute.ErrAuthFailed},
				{strict, "user:u", "/", 16 << 10, nil},
				{strict, "user:u", "/", 32 << 10, jute.ErrConnectionLoss},
				{strict, "user:u", "/private", 0, jute.ErrNoAuth},
				{strict, "admin:a", "/private", 0, nil},
				{open, "", "/", 32 << 10, nil},
				{open, "admin:other", "/private", 0, jute.ErrNoAuth},
			} {
				if err := set(test.via, test.login, test.path, test.size); !errors.Is(err, test.want) {
					c.Errorf("node %d leads; %q sets %s through node %d: %v, expected %v",
						want.host, test.login, test.path, test.via.host, err, test.want)
				}
			}
		}
	})
}
