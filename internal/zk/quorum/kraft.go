package quorum

import (
	"cmp"
	"fmt"
	"slices"

	"barnabas/internal/zk/znode"
)

// This file creates a quorum from stores that were converted from KRaft's metadata logs
// (invariant 13). They all have the same zxid, and differ in the position of that log.

// imported returns nil unless the peer has a converted store that no server has used.
func (p peer) imported() *znode.KRaftImport {
	if p.Store == nil {
		return nil
	}
	return p.Store.KRaft
}

// excludedVoters returns the voters that any node has declared lost.
func excludedVoters(self peer, probes []probe) (ids []int32) {
	for _, p := range append([]probe{{from: self}}, probes...) {
		if k := p.from.imported(); k != nil && p.err == nil && !conflict(p.from.ClusterID, self.ClusterID) {
			ids = append(ids, k.Excluded...)
		}
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// withoutExcluded omits the failed probes of excluded voters. A bootstrap address has no id,
// so those are omitted only if the excluded voters explain every failure; absent then has
// their ids.
func withoutExcluded(self peer, probes []probe) (rest []probe, absent []int32) {
	silent, unnamed := excludedVoters(self, probes), 0
	for _, p := range probes {
		if p.err == nil {
			silent = slices.DeleteFunc(silent, func(id int32) bool { return id == p.from.NodeID })
		} else if p.ID == anyID {
			unnamed++
		}
	}
	if unnamed <= len(silent) {
		absent = silent[:unnamed]
	}
	return slices.DeleteFunc(slices.Clone(probes), func(p probe) bool {
		explained := p.ID == anyID && len(absent) > 0
		return p.err != nil && (explained || slices.Contains(silent, p.ID))
	}), absent
}

const excludeRemedy = "if a voter is lost for good, stop another one and run import-kraft --exclude-voter there"

// chooseImportedSeed is chooseSeed for converted stores. all[0] is this node.
func chooseImportedSeed(all []peer, excluded []int32) verdict {
	self := all[0]
	all = slices.DeleteFunc(slices.Clone(all), func(p peer) bool { return slices.Contains(excluded, p.NodeID) })
	remaining := len(all)
	all = slices.DeleteFunc(all, func(p peer) bool { return p.imported() == nil })
	if 2*remaining <= len(self.Voters) || len(all) == 0 {
		return waitFor("import-kraft has excluded %s, which leaves no majority of the listed voters", nodes(excluded))
	}
	seed := slices.MinFunc(all, func(a, b peer) int {
		return cmp.Or(b.imported().Compare(*a.imported()), cmp.Compare(a.NodeID, b.NodeID))
	})
	for _, id := range seed.imported().Voters {
		if !slices.Contains(excluded, id) && !slices.ContainsFunc(all, func(p peer) bool { return p.NodeID == id }) {
			return waitFor("node %d was a KRaft voter, but is not listed or has no imported metadata; %s", id, excludeRemedy)
		}
	}
	if seed.NodeID != self.NodeID {
		return waitFor("waiting for node %d, which has the newest KRaft metadata, to create the quorum", seed.NodeID)
	}
	return verdict{seed: &founding{excluded: excluded}}
}

// checkImport rejects a voter that Kafka has run on since this quorum's metadata was converted.
func (m *member) checkImport(p peer) error {
	theirs, ours := p.imported(), znode.DecodeKRaftImport(m.n.Data(znode.KRaftImportPath))
	if theirs == nil || ours == nil || theirs.Compare(*ours) <= 0 {
		return nil
	}
	if !slices.Contains(ours.Voters, p.NodeID) || slices.Contains(m.roster.Excluded, p.NodeID) {
		return nil // it was never compared
	}
	return fmt.Errorf("%w: its KRaft metadata is newer than that which node %d started from; if Kafka has served since, "+
		"undo that node's import and repeat it, otherwise move this node's keeper.dir away", ErrOtherCluster, m.n.o.NodeID)
}
