package quorum

import (
	"fmt"
	"testing"
	"time"

	"barnabas/internal/zk/keeper"
	"barnabas/internal/zk/znode"
)

// importKRaft gives the machine a converted store, with the znode /from-ID.
func (m *machine) importKRaft(epoch int32, end int64, excluded ...int32) {
	source := znode.KRaftImport{Epoch: epoch, End: end, Voters: []int32{1, 2, 3}, Excluded: excluded}
	nodes := map[string][]byte{znode.KRaftImportPath: source.Encode(), fmt.Sprint("/from-", m.host): {1}}
	st, err := keeper.StateOf(nodes, time.Now())
	m.c.must(err)
	m.wipe()
	_, err = st.Save(m.disk, dataDir)
	m.c.must(err)
	m.start()
}

func (c *cluster) startedFrom(seed *machine, members ...*machine) {
	c.Helper()
	c.settled(members...)
	for _, m := range members {
		if m.Data(fmt.Sprint("/from-", seed.host)) == nil {
			c.Fatalf("machine %d lacks the metadata of machine %d", m.host, seed.host)
		}
	}
}

// simulateImport runs f with a list of voters, and with bootstrap addresses.
func simulateImport(t *testing.T, f func(c *cluster, m1, m2, m3 *machine)) {
	for _, bootstrap := range []bool{false, true} {
		simulate(t, 3, func(c *cluster) {
			for _, m := range c.all() {
				if bootstrap {
					m.options.Voters, m.options.Bootstrap = nil, []string{peerAddr(1), peerAddr(2), peerAddr(3)}
				}
			}
			f(c, c.machines[1], c.machines[2], c.machines[3])
		})
	}
}

func TestImportStartsFromTheHighestEpochAndOffset(t *testing.T) {
	simulateImport(t, func(c *cluster, m1, m2, m3 *machine) {
		m1.importKRaft(4, 900)
		m2.importKRaft(5, 100)
		m2.waits("--exclude-voter")
		m3.start()
		m2.waits("node 3 was a KRaft voter")
		m3.importKRaft(5, 101)
		c.startedFrom(m3, m1, m2, m3)

		m1.importKRaft(6, 200)
		m1.fails(ErrOtherCluster, "KRaft metadata is newer")
	})
}

func TestImportFormsAQuorumWithoutAnExcludedVoter(t *testing.T) {
	simulateImport(t, func(c *cluster, m1, m2, m3 *machine) {
		m1.importKRaft(5, 100, 3)
		m1.waits("needs every voter")
		m2.importKRaft(5, 101)
		c.startedFrom(m2, m1, m2)
		m3.importKRaft(5, 102) // only it had the last record, which was therefore not committed
		c.startedFrom(m2, m1, m2, m3)
	})
}

func TestImportNeverFormsAQuorumFromAMinority(t *testing.T) {
	simulateImport(t, func(c *cluster, m1, m2, _ *machine) {
		m1.importKRaft(5, 100, 3)
		m2.importKRaft(5, 100, 1)
		m1.waits("no majority")
		m2.waits("no majority")
	})
}
