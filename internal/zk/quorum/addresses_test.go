package quorum

import (
	"sync/atomic"
	"testing"
	"time"

	"barnabas/internal/sys/vfs"
)

func TestBootstrapAddressesThatAreSharedCreateNoQuorum(t *testing.T) {
	// Each function chooses the node that a machine's nth connection to an address reaches.
	for name, balance := range map[string]func(from int32, addr string, n int32) int32{
		"every address leads to the node itself": func(from int32, _ string, _ int32) int32 { return from },
		"pairs meet at first": func(from int32, addr string, n int32) int32 {
			pair := (from-1)/2 + n/3
			return 1 + pair%2*2 + map[string]int32{"a:peer": 0, "b:peer": 1}[addr]
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 4, func(c *cluster) {
				for _, m := range c.all() {
					counts := map[string]*atomic.Int32{"a:peer": {}, "b:peer": {}}
					m.options.Voters, m.options.Bootstrap = nil, []string{"a:peer", "b:peer"}
					m.resolve = func(addr string) string {
						if counts[addr] == nil {
							return addr
						}
						return peerAddr(balance(m.host, addr, counts[addr].Add(1)-1))
					}
					m.start()
				}
				elapse(20 * time.Second)
				for _, m := range c.all() {
					if id := m.Status().QuorumID; id != "" {
						c.Fatalf("machine %d is a member of quorum %s", m.host, id)
					}
				}
				c.machines[1].waits("each voter by its own name")
			})
		})
	}
}

func TestBootstrapContinuesAfterANodeIDIsCorrected(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		for _, m := range c.all() {
			m.options.Voters, m.options.Bootstrap = nil, []string{peerAddr(1), peerAddr(2), peerAddr(3)}
		}
		typo := c.machines[2]
		typo.options.NodeID = 22
		typo.start()
		c.machines[1].start()
		c.machines[1].waits("m3:peer")
		typo.stop()
		typo.options.NodeID = 2
		c.startAll()
	})
}

// The others cannot be restarted with the new list before the moved voter counts.
func TestMovedVoterCountsBeforeTheOthersListItsAddress(t *testing.T) {
	for name, down := range map[string]func(*machine){"with its disk": (*machine).stop, "with an empty disk": (*machine).wipe} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				lead := c.startAll()
				c.put(lead, "/a")
				m := c.others(lead)[0]
				down(m)
				m.host += 10
				m.options.Advertise, m.options.Voters[m.options.NodeID-1].Addr = "", peerAddr(m.host)
				c.startAll().kill(vfs.KillProcess)
				c.put(m, "/b")
				c.has(m, "/a")
			})
		})
	}
}

// A restarted pod may get the IP address that another voter's name still resolves to.
func TestMemberOutlastsAStaleNameThatResolvesToItself(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.put(c.startAll(), "/a")
		for _, m := range c.all() {
			m.kill(vfs.KillProcess)
		}
		m, fresh := c.machines[1], time.Now().Add(10*time.Second)
		m.resolve = func(addr string) string {
			if time.Now().Before(fresh) && addr == peerAddr(2) {
				return peerAddr(1)
			}
			return addr
		}
		m.start()
		m.waits("node 2 at m2:peer: the node there has id 1")
		c.startAll()
		c.has(m, "/a")
	})
}

func TestEmptyVoterOutlastsAStaleNameThatResolvesToItself(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		c.put(c.startAll(), "/a")
		m, fresh := c.machines[1], time.Now().Add(10*time.Second)
		m.wipe()
		m.resolve = func(addr string) string {
			if time.Now().Before(fresh) && addr == peerAddr(2) {
				return peerAddr(1)
			}
			return addr
		}
		c.startAll()
		c.has(m, "/a")
	})
}

// moveBehindStaleName gives a machine that is down another IP address, while the others keep
// resolving its name to stale.
func (m *machine) moveBehindStaleName(stale string) {
	name := m.options.Advertise
	m.host += 10
	for _, o := range m.c.all() {
		o.resolve = func(addr string) string {
			switch {
			case addr != name:
				return addr
			case o == m:
				return peerAddr(m.host)
			}
			return stale
		}
	}
}

func TestVoterWithANewIPAddressNeedsNoFreshName(t *testing.T) {
	for name, stale := range map[string]string{"nobody": peerAddr(3), "another voter": peerAddr(1)} {
		t.Run("the name leads to "+name, func(t *testing.T) {
			simulate(t, 3, func(c *cluster) {
				c.put(c.startAll(), "/a")
				c.killAll()
				m := c.machines[3]
				m.moveBehindStaleName(stale)
				start := time.Now()
				c.startAll()
				if took := time.Since(start); took > 3*time.Second {
					c.Errorf("rejoined after %v of virtual time", took)
				}
				c.makeLeader(m)
				c.has(c.machines[2], "/a")
			})
		})
	}
}

func TestNodeWithAVotersConfigurationDoesNotKeepItsPlace(t *testing.T) {
	simulate(t, 3, func(c *cluster) {
		voting, original := c.all(), c.machines[3]
		c.put(c.startAll(), "/a")
		original.stop()
		clone := c.add(13, 1, 2, 3)
		clone.options.NodeID, clone.options.Advertise = 3, peerAddr(3)
		clone.start()
		clone.waits("the leader cannot reach node 3")
		clone.stop()

		clone.disk = original.disk.Backup() // now it looks like the voter after a move
		clone.start()
		c.settled(voting[0], voting[1], clone)
		original.start()
		clone.fails(ErrDuplicateID, "also has id 3")
		clone.stop()
		c.healthy(voting...)
		c.settled(voting...)
	})
}
