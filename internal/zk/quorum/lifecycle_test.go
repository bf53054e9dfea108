package quorum

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
	"barnabas/internal/zk/jute"
	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

func TestBootstrapWaitsForEveryVoter(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.machines[1].start()
		c.machines[2].start()
		c.machines[1].waits("node 3 at m3:peer")
		if files := c.machines[1].files(); len(files) > 0 {
			c.Fatalf("a waiting node wrote %v", slices.Collect(maps.Keys(files)))
		}
		start := time.Now()
		c.startAll()
		if took := time.Since(start); took > time.Second {
			c.Errorf("served %v of virtual time after the last start", took)
		}
		c.put(c.machines[2], "/a")
		c.has(c.machines[3], "/a")
	})
}

func TestBootstrapFromAddressesAlone(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, m := range c.all() {
			m.options.Voters, m.options.Advertise, m.options.Bootstrap = nil, "", []string{peerAddr(3), peerAddr(1), peerAddr(2)}
		}
		lead := c.startAll()
		c.put(lead, "/a")
		lead.wipe()
		c.startAll()
		c.has(lead, "/a")
	})
}

func TestFullRestartKeepsZnodesAndSessions(t *testing.T) {
	for name, down := range map[string]func(*machine){"shutdown": (*machine).stop, "power loss": func(m *machine) { m.kill(vfs.LoseUnsynced) }} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				for _, m := range c.all() {
					m.options.SnapshotBytes = 4 << 10
				}
				c.put(c.startAll(), paths("/n", 100)...)
				zk := c.client(c.all()...)
				_, before, err := zk.Create(c.context(), "/e", []byte("/e"), jute.Ephemeral)
				c.must(err)
				for _, m := range c.all() {
					down(m)
				}
				start := time.Now()
				c.startAll()
				if took := time.Since(start); took > 500*time.Millisecond {
					c.Errorf("served after %v of virtual time", took)
				}
				c.has(c.machines[2], append(paths("/n", 100), "/e")...)
				c.must(zk.Barrier(c.context()))
				after, err := zk.Set(c.context(), "/e", nil, 0)
				if err != nil || after.Mzxid>>32 <= before.Mzxid>>32 {
					c.Fatalf("zxid after the restart = %#x, %v; want a later epoch than that of %#x", after.Mzxid, err, before.Mzxid)
				}
			})
		})
	}
}

func TestSingleServerGrowsToThree(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		old := c.machines[3]
		session := old.standalone("/a")
		c.startAll()
		c.has(c.machines[1], "/a", "/ephemeral")
		if !c.resumes(1, session) {
			c.Fatal("the session did not survive")
		}
		old.stop()
		if _, err := keeper.Open(keeper.Options{Dir: dataDir, FS: old.disk}); !errors.Is(err, keeper.ErrReplicated) {
			c.Fatalf("a single server in a member's directory: %v", err)
		}
		if files := old.files(); files[dataDir+"/version-2"] != markerText || files[dataDir+"/version-2.before-quorum/log.1"] == "" {
			c.Fatalf("files = %v, want the marker version-2 and the old log in version-2.before-quorum", slices.Collect(maps.Keys(files)))
		}
	})
}

func TestQuorumOfOneGrowsByConfiguration(t *testing.T) {
	simulate(t, 1, func(c *cluster) {
		first := c.startAll()
		c.put(first, "/a")
		first.stop()
		first.options.Voters = voters(1, 2, 3)
		c.add(2, 1, 2, 3)
		c.add(3, 1, 2, 3)
		c.startAll()
		first.wipe()
		c.has(c.machines[2], "/a")
	})
}

func TestVoterWithoutItsStateRejoinsAsANewMember(t *testing.T) {
	flip := func(name string, at func([]byte) int) func(*machine, *vfs.Mem) {
		return func(m *machine, _ *vfs.Mem) { m.edit(name, func(b []byte) []byte { b[at(b)] ^= 4; return b }) }
	}
	for name, harm := range map[string]func(m *machine, earlier *vfs.Mem){
		"wiped":       func(m *machine, _ *vfs.Mem) { m.wipe() },
		"rolled back": func(m *machine, earlier *vfs.Mem) { m.disk = earlier },
		"no log":      func(m *machine, _ *vfs.Mem) { m.c.must(m.disk.Remove(dataDir + "/quorum/log")) },
		"log":         flip(logFile, func(b []byte) int { return bytes.Index(b, []byte("/n3")) }),
		"last frame":  flip(logFile, func(b []byte) int { return len(bytes.TrimRight(b, "\x00")) - 3 }),
		"snapshot":    flip(snapshotFile, func(b []byte) int { return len(b) - 40 }),
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				lead := c.startAll()
				m := c.others(lead)[0]
				earlier, was := m.disk.Backup(), m.Status().DirectoryID
				c.put(lead, paths("/n", 10)...)
				c.settled(c.all()...)
				m.kill(vfs.KillProcess)
				harm(m, earlier)
				c.startAll()
				if s := lead.Status(); m.Status().DirectoryID == was || len(s.Members) != 3 {
					c.Fatalf("directory %d is still a member: %+v", was, s)
				}
				if _, kept := m.files()[dataDir+"/quorum.old/snapshot"]; kept == (name == "wiped") {
					c.Fatalf("the old directory is kept: %v", kept)
				}
				lead.wipe()
				c.has(m, paths("/n", 10)...)
			})
		})
	}
}

// With the id of its earlier directory, a wiped voter would elect a leader that lacks a
// committed write (invariant 6).
func TestWipedVoterCannotElectAStaleLeader(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		stale := c.startAll()
		stale.isolate(300 * time.Millisecond)
		holder := c.awaitLeader(c.others(stale)...)
		c.put(holder, "/committed")
		wiped := slices.DeleteFunc(c.others(stale), func(m *machine) bool { return m == holder })[0]
		holder.kill(vfs.KillProcess)
		wiped.wipe()
		wiped.start()
		elapse(20 * time.Second)
		if m := leader(stale, wiped); m != nil {
			c.has(m, "/committed")
		}
		c.has(c.startAll(), "/committed")
	})
}

func TestWipingTwoNeverGivesAnEmptyClusterAndRecoveryEndsTheWait(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		survivor := c.startAll()
		c.put(survivor, "/a")
		zk := c.client(survivor)
		_, before, err := zk.Create(c.context(), "/e", nil, jute.Ephemeral)
		c.must(err)
		survivor.kill(vfs.LoseUnsynced)
		for _, m := range c.others(survivor) {
			m.wipe()
			m.start()
		}
		empty := c.others(survivor)[0]
		empty.waits(fmt.Sprint("node ", survivor.host, " at"))
		survivor.start()
		survivor.waits("has lost its state")
		survivor.waits("metadata-quorum recover")
		empty.waits("no leader")
		if _, err := Recover(survivor.disk, dataDir); !errors.Is(err, keeper.ErrLocked) {
			c.Fatalf("recovery of a running member: %v", err)
		}
		survivor.stop()
		stored, err := Recover(survivor.disk, dataDir)
		if err != nil || stored.Zxid != before.Czxid || stored.NodeID != survivor.host || len(stored.Voters) != 3 {
			c.Fatalf("recovered %+v, %v; the last write was %#x", stored, err, before.Czxid)
		}
		c.startAll()
		c.has(empty, "/a")
		elapse(5 * time.Second)
		if _, exists, err := c.client(empty).Exists(c.context(), "/e"); exists || err != nil {
			c.Errorf("the ephemeral node of a session that cannot be resumed exists: %v, %v", exists, err)
		}
		if c.resumes(empty.host, jute.ConnectRequest{SessionID: before.EphemeralOwner, Password: zk.Password(), Timeout: 4000}) {
			c.Error("a session survived the recovery")
		}
		if after, err := c.client(empty).Set(c.context(), "/a", nil, -1); err != nil || after.Mzxid>>32 < 1<<16 {
			c.Errorf("zxid after the recovery = %#x, %v; want an epoch of at least 0x10000", after.Mzxid, err)
		}
	})
}

func TestAllDirectoriesCorruptNeverGivesAnEmptyCluster(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		const damaged = "/damaged" // too long to occur in a random id or a checksum
		c.put(c.startAll(), "/a", damaged)
		c.settled(c.all()...)
		for _, m := range c.all() {
			m.kill(vfs.KillProcess)
		}
		for _, m := range c.all() {
			m.edit(logFile, func(b []byte) []byte { b[bytes.Index(b, []byte(damaged))] ^= 1; return b })
			m.start()
		}
		first := c.machines[1]
		first.waits("recover the quorum offline")
		first.stop()
		if stored, err := Recover(first.disk, dataDir); err != nil || !strings.Contains(stored.Corrupt, "invalid frame") {
			c.Fatalf("Recover = %+v, %v; want it to report an invalid frame", stored, err)
		}
		c.has(c.startAll(), "/a")
	})
}

func TestLaggingFollowerFetchesASnapshot(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, m := range c.all() {
			m.options.SnapshotBytes = 4 << 10
		}
		lead := c.startAll()
		m := c.others(lead)[0]
		was := m.Status().DirectoryID
		m.stop()
		c.put(lead, paths("/n", 200)...)
		lead.edit(snapshotFile, func(b []byte) []byte { return b[:len(b)/2] }) // it must not be the one that is sent
		c.startAll()
		if !strings.Contains(c.logText(), "installing the leader's snapshot") || m.Status().DirectoryID != was || m.Usage().Znodes != lead.Usage().Znodes {
			c.Fatalf("follower status = %+v, want the leader's snapshot installed with all znodes, and directory id %v kept", m.Status(), was)
		}
	})
}

func TestVotersAreAddedAndRemoved(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		c.put(lead, "/a")
		via, added := c.others(lead)[0], c.add(4, 1, 2, 3, 4)
		if err := via.AddVoter(c.context(), Voter{ID: 4}); err == nil || !strings.Contains(err.Error(), "start it first") {
			c.Fatalf("adding a node that is down: %v", err)
		}
		added.start()
		c.has(added, "/a")
		if s := added.Status(); s.Role != Learner || !strings.Contains(s.Waiting, "metadata-quorum") {
			c.Fatalf("status of the new node = %+v, want a learner that waits for metadata-quorum", s)
		}
		if err := via.AddVoter(c.context(), Voter{4, peerAddr(2)}); !errors.Is(err, ErrRejected) {
			c.Fatalf("adding a node with another's address: %v", err)
		}
		c.must(via.AddVoter(c.context(), Voter{4, peerAddr(4)}))
		c.settled(c.all()...)
		c.until("a warning about the outdated lists", func() bool {
			return strings.Contains(c.logText(), `listed="1, 2, 3" voters="1, 2, 3, 4"`)
		})

		c.must(via.RemoveVoter(c.context(), lead.host))
		rest := c.others(lead)
		c.settled(rest...)
		c.until("the removed voter to be a learner", func() bool { s := lead.Status(); return s.Role == Learner && s.Serving })
		c.has(lead, "/a")
		if err := via.RemoveVoter(c.context(), lead.host); !errors.Is(err, ErrRejected) {
			c.Fatalf("removing a learner: %v", err)
		}
		added.stop()
		if err := via.RemoveVoter(c.context(), via.host); !errors.Is(err, ErrRejected) || !strings.Contains(err.Error(), "node 4 cannot be reached") {
			c.Fatalf("removing a voter that the majority needs: %v", err)
		}
		c.must(via.RemoveVoter(c.context(), 4))
		c.settled(rest[:2]...)
	})
}

func TestObserverServesButNeverVotes(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		voting := c.all()
		observer := c.add(9, 1, 2, 3)
		observer.options.Learner = true
		for _, m := range c.all() {
			m.start()
		}
		c.put(observer, "/a")
		if err := observer.AddVoter(c.context(), Voter{ID: 9}); !errors.Is(err, ErrRejected) {
			c.Fatalf("promoting an observer: %v", err)
		}
		c.settled(voting...).kill(vfs.LoseUnsynced)
		c.has(observer, "/a")
		observer.stop()
		elapse(learnerTimeout + time.Minute)
		if s := c.awaitLeader(voting...).Status(); len(s.Members) != 3 {
			c.Fatalf("a silent learner is still a member: %+v", s)
		}
		observer.start()
		c.has(observer, "/a")
	})
}

func TestNodesMayMoveToOtherAddresses(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.put(c.startAll(), "/a")
		for _, m := range c.all() {
			m.stop()
			m.host += 10
			m.options.Advertise, m.options.Voters = "", []Voter{{1, peerAddr(11)}, {2, peerAddr(12)}, {3, peerAddr(13)}}
		}
		c.has(c.others(c.startAll())[0], "/a")
	})
}

func TestMisconfiguredNodeStopsAndChangesNothing(t *testing.T) {
	running := func(c *cluster) *machine {
		lead := c.startAll()
		_, _, err := c.client(lead).CreateRecursive(c.context(), znode.ClusterIDPath, znode.EncodeClusterID("ours"), jute.Persistent)
		c.must(err)
		return c.others(lead)[0]
	}
	for name, test := range map[string]struct {
		arrange func(c *cluster) *machine
		kind    error
		text    string
	}{
		"longer voter list": {func(c *cluster) *machine { return c.add(3, 1, 2, 3, 4) }, ErrVoterList, "nodes 1, 2 is 1, 2, 3"},
		"listed under another id": {func(c *cluster) *machine {
			m := c.machines[3]
			m.options.NodeID = 4
			return m
		}, ErrVoterList, "listed with id 3"},
		"duplicate id at bootstrap": {func(c *cluster) *machine {
			m := c.machines[3]
			m.options.NodeID = 2
			return m
		}, ErrDuplicateID, "m2:peer also has id 2"},
		"duplicate id of a member": {func(c *cluster) *machine {
			m := c.add(4, 1, 2, 3)
			delete(c.machines, 4)
			m.options.NodeID = running(c).host
			m.options.Voters[m.options.NodeID-1].Addr, c.machines[4] = peerAddr(4), m
			return m
		}, ErrDuplicateID, "also has id"},
		"cloned directory": {func(c *cluster) *machine {
			original := running(c)
			m := c.add(4, 1, 2, 3)
			m.options.NodeID, m.disk = original.host, original.disk.Backup()
			return m
		}, ErrDuplicateID, "also has id"},
		"stores of two clusters": {func(c *cluster) *machine {
			c.machines[1].standalone("/a")
			c.machines[2].disk = c.machines[1].disk.Backup()
			c.machines[3].standalone("/a", "/b")
			return c.machines[3]
		}, ErrOtherCluster, "nodes 1, 2 are from different clusters"},
		"store of another cluster": {func(c *cluster) *machine {
			m := running(c)
			m.wipe()
			m.standalone()
			return m
		}, ErrOtherCluster, "did not start from"},
		"logs of another cluster": {func(c *cluster) *machine {
			m := running(c)
			m.wipe()
			m.options.ClusterID = "theirs"
			return m
		}, ErrOtherCluster, "cluster theirs, but this is cluster ours"},
		"configured for another cluster": {func(c *cluster) *machine {
			m := running(c)
			m.wipe()
			m.options.ConfiguredClusterID = "theirs"
			return m
		}, ErrOtherCluster, "CLUSTER_ID is theirs, but this is cluster ours"},
		"configured for another new cluster": {func(c *cluster) *machine {
			for host, id := range []string{"theirs", "ours", "ours"} {
				c.all()[host].options.ConfiguredClusterID = id
			}
			return c.machines[1]
		}, ErrOtherCluster, "CLUSTER_ID differs from that of nodes 2, 3"},
		"member of another quorum": {func(c *cluster) *machine {
			m := running(c)
			m.stop()
			m.disk = vfs.NewMem()
			m.options.Voters = voters(m.host)
			m.host += 10 // where the others do not find it
			m.options.Voters[0].Addr = peerAddr(m.host)
			m.start()
			c.settled(m)
			m.stop()
			m.host -= 10
			m.options.Voters = voters(1, 2, 3)
			return m
		}, ErrOtherCluster, "its directory is of quorum"},
		"logs without metadata": {func(c *cluster) *machine {
			c.machines[2].options.ClusterID = "ours"
			return c.machines[2]
		}, ErrNoMetadata, "belong to cluster ours"},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				wrong := test.arrange(c)
				view := func() (text string) {
					for _, m := range c.others(wrong) {
						s := m.Status()
						text += fmt.Sprintln(s.QuorumID, s.Term, s.Commit, len(s.Members), len(m.Failed()))
					}
					return text
				}
				for _, m := range c.others(wrong) {
					if m.Node == nil {
						m.start()
					}
				}
				elapse(time.Second)
				files, others := wrong.files(), view()
				wrong.start()
				wrong.fails(test.kind, test.text)
				elapse(5 * time.Second)
				if after := view(); after != others {
					c.Errorf("the others changed from\n%sto\n%s", others, after)
				}
				if _, member := files[dataDir+"/quorum/log"]; member { // a start rewrites the log
					files[dataDir+"/quorum/log"] = wrong.files()[dataDir+"/quorum/log"]
				}
				if !maps.Equal(files, wrong.files()) {
					c.Error("its files changed")
				}
			})
		})
	}
}

func TestDirectoryOfAnotherNodeIsRejected(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.startAll()
		m := c.machines[3]
		m.stop()
		m.options.NodeID = 2
		if err := m.open(); !errors.Is(err, ErrVoterList) || !strings.Contains(err.Error(), "belongs to node 3") {
			c.Fatalf(`opening with another node id: error = %v, want ErrVoterList with "belongs to node 3"`, err)
		}
	})
}

func TestLeaderWithABadDiskHandsOverAndKeepsRelaying(t *testing.T) {
	for name, fault := range map[string]func(healed <-chan struct{}) error{
		"full":    func(<-chan struct{}) error { return syscall.ENOSPC },
		"stalled": func(healed <-chan struct{}) error { <-healed; return nil },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				bad := c.startAll()
				zk, healed := c.client(bad), make(chan struct{})
				bad.setHook(func(op vfs.Op, _ string, _ int) error {
					if op == vfs.OpWrite {
						return fault(healed)
					}
					return nil
				})
				_ = zk.Barrier(c.context()) // may lose its connection
				c.awaitLeader(c.others(bad)...)
				c.put(bad, "/a")
				bad.setHook(nil)
				close(healed)
				c.has(c.settled(c.all()...), "/a")
			})
		})
	}
}

func TestQuorumReleasesItsReserveWhenAllDisksAreFull(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		zk := c.client(c.startAll())
		for _, m := range c.all() {
			disk := m.disk
			m.setHook(func(op vfs.Op, _ string, _ int) error {
				if reserved, _ := vfs.Exists(disk, dataDir+"/quorum/reserve"); reserved && op == vfs.OpWrite {
					return syscall.ENOSPC
				}
				return nil
			})
		}
		c.must(zk.Barrier(c.context()))
		if !strings.Contains(c.logText(), syscall.ENOSPC.Error()) {
			c.Fatal("the disks were never full")
		}
	})
}

func TestWipedNodeThatListsOnlyItselfRejoins(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, m := range c.all() {
			m.options.Voters, m.options.Bootstrap = nil, []string{peerAddr(1)}
			m.start()
		}
		first := c.machines[1]
		c.must(errors.Join(first.AddVoter(c.context(), Voter{ID: 2}), first.AddVoter(c.context(), Voter{ID: 3})))
		c.put(first, "/a")
		first.wipe()
		elapse(10 * time.Second)
		c.startAll()
		c.has(first, "/a")
	})
}

func TestRemovalOfAVoterSurvivesAPowerLoss(t *testing.T) {
	simulate(t, 2, func(c *cluster) {
		lead := c.startAll()
		c.must(lead.RemoveVoter(c.context(), c.others(lead)[0].host))
		c.others(lead)[0].kill(vfs.KillProcess)
		elapse(time.Millisecond)
		lead.kill(vfs.LoseUnsynced)
		lead.start()
		c.put(lead, "/a")
	})
}

func TestFollowerWithAHungDiskIsNotCountedOn(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		lead := c.startAll()
		hung, healthy := c.others(lead)[0], c.others(lead)[1]
		hung.failFor(time.Second, vfs.OpSync, func(int) error { elapse(20 * time.Second); return nil })
		c.put(lead, "/a")
		hung.waits("does not return")
		if err := lead.RemoveVoter(c.context(), healthy.host); !errors.Is(err, ErrRejected) {
			c.Errorf("removing the healthy follower: %v", err)
		}
		c.settled(c.all()...)
	})
}

func TestNodeThatCannotWriteAtStartupRelays(t *testing.T) {
	for name, down := range map[string]func(*machine){"member": (*machine).stop, "empty": (*machine).wipe} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				m := c.others(c.startAll())[0]
				down(m)
				m.options.Voters, m.options.Bootstrap = nil, []string{peerAddr(1), peerAddr(2), peerAddr(3)}
				m.failFor(time.Hour, vfs.OpWrite, func(int) error { return syscall.ENOSPC })
				m.start()
				c.must(m.Await(c.context()))
				c.put(m, "/a")
				m.setHook(nil)
				c.startAll()
			})
		})
	}
}

func TestStartupFailsWithNeitherADiskNorALeader(t *testing.T) {
	simulate(t, 1, func(c *cluster) {
		m := c.startAll()
		m.stop()
		m.failFor(time.Hour, vfs.OpWrite, func(int) error { return syscall.EIO })
		m.start()
		if err := m.Await(c.context()); !errors.Is(err, syscall.EIO) {
			c.Fatalf("startup on a failing disk: error = %v, want EIO", err)
		}
	})
}

func TestSoleVoterWithoutItsLogDoesNotStart(t *testing.T) {
	simulate(t, 1, func(c *cluster) {
		m := c.startAll()
		c.put(m, "/a")
		m.stop()
		c.must(m.disk.Remove(dataDir + "/quorum/log"))
		if err := m.open(); !errors.Is(err, keeper.ErrCorrupt) || !strings.Contains(err.Error(), "restore a backup") {
			c.Fatalf(`opening without the log: error = %v, want ErrCorrupt with "restore a backup"`, err)
		}
	})
}

func TestSingleServerWithoutItsLogFoundsNoQuorum(t *testing.T) {
	for _, removed := range []string{"/version-2/log.1", "/version-2"} {
		simulate(t, 1, func(c *cluster) {
			m := c.machines[1]
			m.standalone("/a")
			c.must(m.disk.RemoveAll(dataDir + removed))
			if err := m.open(); !errors.Is(err, keeper.ErrCorrupt) {
				c.Fatalf("opening without %s: error = %v, want ErrCorrupt", removed, err)
			}
		})
	}
}

func TestFormerSingleServerWithoutItsFilesJoinsButFoundsNoQuorum(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		m := c.machines[1]
		m.standalone("/a")
		backup := m.disk.Backup()
		c.must(m.disk.RemoveAll(dataDir + "/version-2"))
		for _, m := range c.all() {
			m.start()
		}
		if elapse(20 * time.Second); leader(c.all()...) != nil {
			c.Fatal("an empty quorum was created")
		}
		m.stop()
		m.disk = backup
		c.has(c.startAll(), "/a")
		m.stop()
		c.must(errors.Join(m.disk.RemoveAll(dataDir+"/version-2"), m.disk.RemoveAll(dataDir+"/quorum")))
		c.startAll()
		c.has(m, "/a")
	})
}
