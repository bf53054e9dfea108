package quorum

import (
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper/keepertest"
	"barnabas/internal/zk/zookeeper"
)

func TestFailoverNeedsNoElectionTimeout(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, down := range []func(*machine){(*machine).stop, func(m *machine) { m.kill(vfs.KillProcess) }} {
			for range 3 {
				lead, start := c.startAll(), time.Now()
				down(lead)
				c.awaitLeader(c.all()...)
				if took := time.Since(start); took > 100*time.Millisecond {
					c.Fatalf("failover took %v of virtual time", took)
				}
			}
		}
	})
}

func TestSessionsAndWatchesSurviveALeaderChange(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		rest := c.others(lead)
		zk := c.client(rest[0])
		_, _, err := zk.Create(c.context(), "/e", []byte("/e"), jute.Ephemeral)
		c.must(err)
		_, _, err = zk.ExistsW(c.context(), "/watched")
		c.must(err)
		lead.kill(vfs.LoseUnsynced)
		c.awaitLeader(rest...)
		c.put(rest[1], "/watched")
		for e := range zk.Events() {
			if e.State == jute.StateExpired {
				c.Fatal("the session expired")
			}
			if e.Type == jute.EventNodeCreated {
				break
			}
		}
		c.has(rest[1], "/e")
	})
}

// session creates a session of four seconds through a machine.
func (c *cluster) session(m *machine) (*keepertest.Client, jute.ConnectRequest) {
	c.Helper()
	zk, err := c.connect(m.host, jute.ConnectRequest{Timeout: 4000}, patience)
	c.must(err)
	c.Cleanup(zk.Close)
	return zk, jute.ConnectRequest{Timeout: 4000, SessionID: zk.Resp.SessionID, Password: zk.Resp.Password}
}

func TestSessionsExpireOnlyWithAQuorum(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		_, kept := c.session(lead)
		_, abandoned := c.session(lead)
		for _, m := range c.others(lead) {
			m.kill(vfs.KillProcess)
		}
		elapse(20 * time.Second)
		c.startAll()
		elapse(3 * time.Second)
		if !c.resumes(lead.host, kept) {
			c.Error("a session expired although its timer should have restarted")
		}
		elapse(2 * time.Second)
		if c.resumes(lead.host, abandoned) {
			c.Error("an abandoned session did not expire")
		}
	})
}

// Invariants 1, 2 and 3, on a leader that has not noticed its successor.
func TestDeposedLeaderConfirmsNothing(t *testing.T) {
	for name, ask := range map[string]func(c *cluster, old *machine, zk *keepertest.Client, newer jute.ConnectRequest) bool{
		"sync": func(_ *cluster, _ *machine, zk *keepertest.Client, _ jute.ConnectRequest) bool {
			_, _, err := zk.Call(jute.OpSync, &jute.PathRequest{Path: "/"})
			return err == nil
		},
		"write": func(_ *cluster, _ *machine, zk *keepertest.Client, _ jute.ConnectRequest) bool {
			_, _, err := zk.Call(jute.OpCreate, &jute.CreateRequest{Path: "/lost", ACL: jute.WorldACL()})
			return err == nil
		},
		"expiry": func(c *cluster, old *machine, _ *keepertest.Client, newer jute.ConnectRequest) bool {
			_, err := c.connect(old.host, newer, patience)
			return errors.Is(err, jute.ErrSessionExpired)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				old := c.startAll()
				zk, _ := c.session(old)
				old.isolate(500 * time.Millisecond)
				_, newer := c.session(c.awaitLeader(c.others(old)...))
				if leader(old) == nil {
					c.Fatal("the old leader has already stepped down")
				}
				if ask(c, old, zk, newer) {
					c.Fatal("the deposed leader responded")
				}
				c.settled(c.all()...)
			})
		})
	}
}

func TestRelayKeepsTheIdentityOfTheClient(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		via := c.others(c.startAll())[0]
		identities := func(nc net.Conn, err error) string {
			c.must(err)
			zk, err := keepertest.Connect(nc, jute.ConnectRequest{Timeout: 4000})
			c.must(err)
			defer zk.Close()
			f, _, err := zk.Call(jute.OpWhoAmI, nil)
			c.must(err)
			return fmt.Sprint(f.Body.(*jute.WhoAmIResponse).IDs)
		}
		if got := identities(c.clients.dial(c.context(), fmt.Sprintf("m%d:2181", via.host))); !strings.Contains(got, "127.0.1.100") || strings.Contains(got, "super") {
			c.Errorf("identities of a relayed client = %s, want its address 127.0.1.100 and no super", got)
		}
		if got := identities(via.DialAsOwner(c.context(), "broker")); !strings.Contains(got, "super") || !strings.Contains(got, "broker") {
			c.Errorf("identities of the owner = %s, want super and broker", got)
		}
	})
}

func TestFollowerCutOffFromTheLeaderRelaysThroughAnother(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		via := c.others(lead)[0]
		c.net.block(lead.host, via.host, time.Hour)
		c.net.block(via.host, lead.host, time.Hour)
		c.put(via, "/a")
		if leader(lead) == nil {
			c.Fatal("the leader was deposed")
		}
	})
}

func TestFourLetterWordsAreServedByEachMember(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		expect := func(m *machine, word, want string) {
			c.Helper()
			nc, err := m.Dial(c.context())
			c.must(err)
			defer nc.Close()
			_, err = io.WriteString(nc, word)
			c.must(err)
			if got, _ := io.ReadAll(nc); !strings.Contains(string(got), want) {
				c.Errorf("%s on machine %d lacks %q:\n%s", word, m.host, want, got)
			}
		}
		lead := c.startAll()
		follower := c.others(lead)[0]
		elapse(time.Second)
		expect(lead, "srvr", "Mode: leader\n")
		expect(lead, "mntr", "zk_synced_followers\t2\n")
		expect(follower, "srvr", "Mode: follower\n")
		expect(follower, "mntr", "zk_server_state\tfollower\n")
		for _, m := range c.others(follower) {
			m.stop()
		}
		c.until("the quorum to be lost", func() bool { return !follower.Status().Serving })
		expect(follower, "ruok", "imok")
		expect(follower, "srvr", "not currently serving")
	})
}

// The leader applies and followers replay, with separate code (invariant 8).
func TestFollowersReplayEveryKindOfWrite(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, m := range c.all() {
			m.options.Keeper.ContainerInterval = time.Second
		}
		lead := c.startAll()
		zk := c.client(lead)
		acl := []jute.ACL{{Perms: jute.PermAll, ID: jute.ID{Scheme: "ip", ID: "127.0.0.0/8"}}}
		for _, op := range []zookeeper.Op{
			zookeeper.CreateOp("/q", nil, jute.Persistent), zookeeper.CreateOp("/zookeeper/quota/q", nil, jute.Persistent),
			zookeeper.CreateOp("/zookeeper/quota/q/zookeeper_limits", []byte("count=9,bytes=-1"), jute.Persistent),
			zookeeper.CreateOp("/zookeeper/quota/q/zookeeper_stats", []byte("count=0,bytes=0"), jute.Persistent),
			zookeeper.CreateOp("/q/s", []byte{}, jute.PersistentSequential, acl...), zookeeper.CreateOp("/q/e", []byte("e"), jute.Ephemeral),
			zookeeper.SetOp("/q", make([]byte, 900<<10), 0), zookeeper.SetACLOp("/q", acl, 0),
			zookeeper.RawOp(jute.OpCreateContainer, &jute.CreateRequest{Path: "/box", ACL: acl, Mode: jute.Container}, &jute.Create2Response{}),
			zookeeper.MultiOp(zookeeper.CreateOp("/box/x", nil, jute.Persistent), zookeeper.CheckOp("/q", 1), zookeeper.DeleteOp("/box/x", 0)),
		} {
			_, err := zk.Do(c.context(), op)
			c.must(err)
		}
		if _, err := zk.Multi(c.context(), zookeeper.CreateOp("/no", nil, jute.Persistent), zookeeper.CheckOp("/q", 7)); !errors.Is(err, jute.ErrBadVersion) {
			c.Fatalf("multi with a failing version check: error = %v, want ErrBadVersion", err)
		}
		zk.Close()
		elapse(2 * time.Second)
		c.put(lead, "/last")
		c.settled(c.all()...).stop()
		zk = c.client(c.awaitLeader(c.all()...))
		if usage, _, err := zk.Get(c.context(), "/zookeeper/quota/q/zookeeper_stats"); err != nil || !strings.Contains(string(usage), "count=2,") {
			c.Errorf("usage on the new leader: %s, %v", usage, err)
		}
		if _, found, err := zk.Exists(c.context(), "/box"); found || err != nil {
			c.Errorf("the empty container remains: %v", err)
		}
	})
}

func TestUnknownEntryStopsTheMember(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		c.must(lead.call(func(m *member) error { return m.raft.Propose([]byte{99}) }))
		lead.fails(ErrUnsupported, "unknown entry type")
	})
}

func TestInvalidPeerInputChangesNothing(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		before := lead.Status()
		stranger := peer{NodeID: 7, Process: 7, Dir: 7, Quorum: before.QuorumID}
		hello := func(version int, from peer) []byte {
			return appendJSONFrame([]byte(Magic), request{Version: version, Kind: kindLink, From: from, Voter: Voter{ID: lead.host}})
		}
		for _, test := range []struct{ input, want string }{
			{"GET / HTTP/1.1\r\n", ""},
			{Magic + "\x7f\xff\xff\xff", ""},
			{string(hello(newestProtocol+1, stranger)), "speaks quorum protocols 1 to 2"},
			{string(hello(oldestProtocol, peer{NodeID: 7, Dir: 7, Quorum: "other"})), "belongs to quorum"},
			{string(hello(oldestProtocol, stranger)) + "\x7f\xff\xff\xff", before.QuorumID},
			{string(hello(oldestProtocol, stranger)) + "\x00\x00\x00\x02\x08" + string(rune(pb.MsgProp)), before.QuorumID},
		} {
			nc, err := c.clients.dial(c.context(), peerAddr(lead.host))
			c.must(err)
			_, err = io.WriteString(nc, test.input)
			c.must(errors.Join(err, nc.SetReadDeadline(time.Now().Add(time.Second))))
			if got, err := io.ReadAll(nc); err != nil || !strings.Contains(string(got), test.want) {
				c.Errorf("response to the peer input %q = %q, %v; want it to contain %q", test.input, got, err, test.want)
			}
		}
		if s := lead.Status(); s.Term != before.Term || s.Commit != before.Commit || !s.Serving {
			c.Errorf("leader status = %+v, want it serving with the term and commit of %+v", s, before)
		}
	})
}

func TestFrozenLeaderThatKeepsItsTermExpiresNoSession(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		_, session := c.session(lead)
		c.others(lead)[0].stop()
		c.must(lead.call(func(*member) error { elapse(20 * time.Second); return nil }))
		elapse(time.Second)
		if !c.resumes(lead.host, session) {
			c.Fatal("the session expired")
		}
	})
}

// Java's Netty client sends requests directly behind its connect request.
func TestHeldClientMaySendRequestsEarly(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.machines[1].start()
		c.machines[2].start()
		var held []*keepertest.Client
		for _, addr := range []string{"m1:2181", "m2:2181"} { // the future leader and a follower
			nc, err := c.clients.dial(c.context(), addr)
			c.must(err)
			zk := keepertest.New(nc)
			c.must(zk.Write(&jute.ConnectRequest{Timeout: 4000, Password: make([]byte, jute.PasswordSize)}))
			_, err = zk.Send(jute.OpExists, &jute.PathWatchRequest{Path: "/"})
			c.must(err)
			held = append(held, zk)
		}
		elapse(time.Second)
		c.startAll()
		for _, zk := range held {
			_, err := zk.ReadFrame()
			c.must(err)
			if f, err := zk.Recv(); err != nil || f.Err != jute.OK {
				c.Fatalf("code of the early request = %v, %v; want OK", f.Err, err)
			}
		}
	})
}

// A node that looks for the leader may be elected before its request arrives.
func TestLeaderIsNotItsOwnDuplicate(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		if _, err := lead.ask(c.context(), requestTimeout, peerAddr(lead.host), request{Kind: kindJoin}); isFatal(err) {
			c.Fatalf("the leader's join request to itself: error = %v, want none that is fatal", err)
		}
	})
}
