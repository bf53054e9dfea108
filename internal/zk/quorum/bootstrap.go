package quorum

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/zk/znode"
)

// peer is what a node says about itself in every request and response.
type peer struct {
	NodeID    int32
	Process   uint64  // random for each Open
	Protocol  int     `json:",omitempty"` // the newest that it speaks; 0 means 1
	Addr      string  `json:",omitempty"`
	Voters    []int32 `json:",omitempty"` // configured, sorted; nil until each bootstrap address is known to be one node
	Observer  bool    `json:",omitempty"`
	ClusterID string  `json:",omitempty"`

	ConfiguredClusterID string `json:",omitempty"`

	Dir        uint64   // its directory id, or the one that it will create
	Quorum     string   `json:",omitempty"` // "" if it has no usable quorum directory
	Supersedes []string `json:",omitempty"` // the quorums that its own was recovered from
	Former     bool     `json:",omitempty"` // it was a member and has lost its state
	DiskFailed bool     `json:",omitempty"` // at some time; it may then relay without being a member
	Store      *store   `json:",omitempty"` // it has the files of a single server or of Apache ZooKeeper
}

// speaks reports whether the peer knows a protocol version.
func (p peer) speaks(version int) bool { return max(p.Protocol, 1) >= version }

// empty reports whether the peer has no data that shows which cluster it belongs to.
func (p peer) empty() bool { return p.Quorum == "" && p.Store == nil && p.ClusterID == "" && !p.Former }

type store struct {
	Zxid   int64
	Secret string // a hash; "" for Apache ZooKeeper's files

	KRaft *znode.KRaftImport `json:",omitempty"`
}

// anyID is the id of an address in Options.Bootstrap.
const anyID = -1

// probe is the result of asking one configured address.
type probe struct {
	Voter
	err        error
	from       peer
	leaderAddr string // of the leader that it knows, or ""
}

// A load balancer could show different nodes different voters, so a bootstrap address
// stands for a node only after several rounds of probes have agreed.
const (
	confirmations            = 3
	confirmationsAfterChange = 60 // half a minute; a corrected node id is a change too
)

// occupant is the node that last responded at a bootstrap address.
type occupant struct {
	id, earlier int32 // earlier is id unless there was a change
	roundsLeft  int   // until the address is confirmed
}

// occupants is keyed by bootstrap address.
type occupants map[string]occupant

// record notes one round of probes. It returns the voters once every address is confirmed
// to lead to a node of its own, and a problem if one does not.
func (known occupants) record(probes []probe) (voters []int32, problem string) {
	const remedy = "; list each voter by its own name, once"
	exists := slices.ContainsFunc(probes, func(p probe) bool { return p.err == nil && p.from.Quorum != "" }) // so none is created
	for i, p := range probes {
		if p.err != nil {
			continue
		}

		id := p.from.NodeID
		o, seen := known[p.Addr]
		switch {
		case !seen:
			o = occupant{id, id, confirmations}
		case o.id != id:
			o = occupant{id, o.id, confirmationsAfterChange}
		case o.roundsLeft > 1:
			o.roundsLeft--
		default:
			o = occupant{id, id, 0}
		}
		known[p.Addr] = o

		switch j := slices.IndexFunc(probes[:i], func(q probe) bool { return q.err == nil && q.from.Process == p.from.Process }); {
		case j >= 0:
			problem = fmt.Sprintf("wrong voter list: both %s and %s lead to node %d"+remedy, probes[j].Addr, p.Addr, id)
		case o.earlier != id:
			problem = fmt.Sprintf("wrong voter list: %s has led to node %d and to node %d"+remedy, p.Addr, o.earlier, id)
		case o.roundsLeft == 0 || exists:
			voters = append(voters, id)
		}
	}

	if len(voters) < len(probes) {
		return nil, problem
	}
	slices.Sort(voters)
	return slices.Compact(voters), ""
}

// verdict is the next step of a node without a leader. At most one field is set.
type verdict struct {
	fatal error
	join  *invitation
	seed  *founding // create the quorum
	wait  string    // the reason
}

// founding describes a quorum to be created.
type founding struct {
	excluded []int32 // the voters that it does not wait for
}

// invitation names the leader that a node is to ask for admission.
type invitation struct {
	addr   string
	quorum string
	found  []int32 // the members that responded
}

func (i *invitation) request() request {
	return request{Kind: kindJoin, Quorum: i.quorum, Found: i.found}
}

func waitFor(format string, args ...any) verdict { return verdict{wait: fmt.Sprintf(format, args...)} }

func fatal(kind error, format string, args ...any) verdict {
	return verdict{fatal: fmt.Errorf("%w: %s", kind, fmt.Sprintf(format, args...))}
}

// decide chooses the next step from one round of probes. voters is the size of the
// quorum, as far as it is known.
func decide(self peer, probes []probe, voters int) verdict {
	var others []probe
	var problems []string
	for _, p := range probes {
		itself := p.err == nil && p.from.Process == self.Process
		misplaced := itself && p.ID != anyID && p.ID != self.NodeID
		stranger := self.Quorum != "" && p.from.Quorum != self.Quorum
		ownAddress := p.ID == self.NodeID || p.ID == anyID && self.Quorum == ""
		switch {
		case misplaced && !mayBeStale(p.Addr, self, probes):
			return fatal(ErrVoterList, "this node has id %d, but its address %s is listed with id %d", self.NodeID, p.Addr, p.ID)
		case itself && !misplaced, p.err != nil && p.ID == self.NodeID: // a node need not reach its own address
		case p.err != nil && p.ID == anyID:
			problems = append(problems, fmt.Sprintf("%s: %v", p.Addr, p.err))
		case p.err != nil:
			problems = append(problems, fmt.Sprintf("node %d at %s: %v", p.ID, p.Addr, p.err))
		case p.from.NodeID == self.NodeID && ownAddress && !stranger:
			return fatal(ErrDuplicateID, "the node at %s also has id %d", p.Addr, self.NodeID)
		case p.ID != anyID && p.from.NodeID != p.ID:
			problems = append(problems, fmt.Sprintf("node %d at %s: the node there has id %d", p.ID, p.Addr, p.from.NodeID))
		default:
			others = append(others, p)
		}
	}

	if self.Quorum != "" || slices.ContainsFunc(others, func(p probe) bool { return p.from.Quorum != "" }) {
		return findLeader(self, others, problems, voters)
	}

	if v := compareLists(self, others); v != (verdict{}) {
		return v
	}
	if len(problems) > 0 {
		if self.imported() != nil {
			problems = append(problems, excludeRemedy)
		}
		return waitFor("a new quorum needs every voter; waiting for %s", strings.Join(problems, "; "))
	}
	return chooseSeed(self, others)
}

// mayBeStale reports whether another voter's address, which leads to this node, can be put down
// to DNS. A member's id is certain. An empty node must be listed under a name of its own, at
// which the leader has to find it.
func mayBeStale(addr string, self peer, probes []probe) bool {
	listed := slices.ContainsFunc(probes, func(p probe) bool { return p.Voter == Voter{self.NodeID, self.Addr} })
	return self.Quorum != "" || (listed && hasName(addr) && addr != self.Addr)
}

// chooseQuorum returns the quorum that a node belongs to or should join, or "", and the
// nodes that were found in each quorum. One that a majority belongs to always wins
// (invariant 11).
func chooseQuorum(self peer, others []probe, listed int) (quorum string, members map[string][]int32) {
	members = map[string][]int32{}
	var superseded []string
	for _, p := range others {
		superseded = append(superseded, p.from.Supersedes...)
		if q := p.from.Quorum; q != "" && !slices.Contains(members[q], p.from.NodeID) {
			members[q] = append(members[q], p.from.NodeID)
		}
	}
	var current []string
	for q, ids := range members {
		if 2*len(ids) > listed {
			return q, members
		}
		if !slices.Contains(superseded, q) {
			current = append(current, q)
		}
	}
	if self.Quorum == "" && len(current) == 1 {
		return current[0], members
	}
	return self.Quorum, members
}

// outvoted explains to a member that the nodes in majority belong to another quorum.
func outvoted(self peer, others []probe, quorum string, majority []int32) verdict {
	recovered := slices.ContainsFunc(others, func(p probe) bool {
		return p.from.Quorum == quorum && slices.Contains(p.from.Supersedes, self.Quorum)
	})
	switch {
	case slices.Contains(self.Supersedes, quorum):
		return fatal(ErrOtherCluster, "it was recovered from quorum %s, which still has a majority (%s); "+
			"to rejoin that quorum, move this node's keeper.dir away", quorum, nodes(majority))
	case recovered:
		return fatal(ErrOtherCluster, "a majority (%s) has recovered the quorum without this node; "+
			"to rejoin, move this node's keeper.dir away", nodes(majority))
	}
	return fatal(ErrOtherCluster, "its directory is of quorum %s, but that of %s is %s", self.Quorum, nodes(majority), quorum)
}

// describeStranger says how a node of another quorum came to be one.
func describeStranger(self, p peer) string {
	sibling := slices.ContainsFunc(p.Supersedes, func(q string) bool { return slices.Contains(self.Supersedes, q) })
	switch {
	case slices.Contains(self.Supersedes, p.Quorum):
		return fmt.Sprintf("node %d, whose keeper.dir predates the recovery "+
			"(remove it only if that cluster is lost; in a drill, list only this node as a voter)", p.NodeID)
	case sibling:
		return fmt.Sprintf("node %d, which was recovered too (keep the keeper.dir of only one)", p.NodeID)
	case len(p.Supersedes) > 0:
		return fmt.Sprintf("node %d, which was recovered into another quorum (%s)", p.NodeID, p.Quorum)
	}
	return fmt.Sprintf("node %d, which belongs to another quorum (%s)", p.NodeID, p.Quorum)
}

// findLeader decides for a node that belongs to a quorum or has found one.
func findLeader(self peer, others []probe, problems []string, listed int) verdict {
	quorum, members := chooseQuorum(self, others, listed)
	if self.Quorum != "" && quorum != self.Quorum {
		return outvoted(self, others, quorum, members[quorum])
	}
	empty := 0
	for _, p := range others {
		switch {
		case p.from.Quorum == "":
			empty++
			problems = append(problems, fmt.Sprintf("node %d, which has lost its state or is new and cannot vote", p.from.NodeID))
		case p.from.Quorum != quorum:
			problems = append(problems, describeStranger(self, p.from))
		case p.leaderAddr != "":
			return verdict{join: &invitation{p.leaderAddr, quorum, members[quorum]}}
		}
	}
	if self.Quorum == "" {
		empty++
		problems = append(problems, "this node, which can join only through a leader")
	}
	if 2*empty >= listed {
		problems = append(problems, "if their data is lost for good, see metadata-quorum recover in docs/recover/lost-majority.md")
	}
	if len(problems) == 0 {
		return waitFor("the voters are electing a leader")
	}
	return waitFor(noMajority+"%s", strings.Join(problems, "; "))
}

// noMajority precedes a list of nodes.
const noMajority = "no leader: an election needs a majority of the voters; unavailable: "

// compareLists rejects differing voter lists. It stops this node only if most voters
// agree on another list.
func compareLists(self peer, others []probe) verdict {
	if !slices.Contains(self.Voters, self.NodeID) {
		return verdict{}
	}
	var v verdict
	for _, p := range others {
		list := p.from.Voters
		if list == nil || slices.Equal(list, self.Voters) {
			continue
		}
		var agree []int32
		for _, q := range others {
			if slices.Equal(q.from.Voters, list) {
				agree = append(agree, q.from.NodeID)
			}
		}
		const text = "this node lists the voters %s, but the list of %s is %s"
		if len(agree) > 1 && 2*len(agree) > len(list) {
			return fatal(ErrVoterList, text, idList(self.Voters), nodes(agree), idList(list))
		}
		v = waitFor("wrong voter list: "+text, idList(self.Voters), nodes(agree), idList(list))
	}
	return v
}

// chooseSeed decides once every voter has responded and none belongs to a quorum. It chooses the seed, the
// one voter that creates the quorum, and whose znodes all others copy. Every voter decides for itself from
// the same facts, and all but the seed wait. Nobody is chosen while a new quorum could hide earlier metadata.
func chooseSeed(self peer, others []probe) verdict {
	if !slices.Contains(self.Voters, self.NodeID) || self.Observer {
		return waitFor("waiting for the voters to form the quorum")
	}

	// A node without a voter list has not confirmed its bootstrap addresses yet, so nothing shows that it
	// lists the same ids as this one (invariant 9).
	all := []peer{self}
	for _, p := range others {
		if p.from.Voters == nil {
			return waitFor("waiting for node %d to reach every voter", p.from.NodeID)
		}
		if slices.ContainsFunc(all, func(q peer) bool { return q.NodeID == p.from.NodeID && q.Process != p.from.Process }) {
			return waitFor("two nodes have id %d", p.from.NodeID)
		}
		all = append(all, p.from)
	}

	// A former member shows that a quorum has existed. A new one would start without its znodes (invariant 9).
	if i := slices.IndexFunc(all, func(p peer) bool { return p.Former }); i >= 0 {
		return waitFor("node %d was a member of a quorum of which no voter has an intact directory; restore one, or recover the quorum offline", all[i].NodeID)
	}
	if v := compareClusters(all); v != (verdict{}) {
		return v
	}

	// The seed is the voter with the newest store, since the writes that only another store has would be lost.
	// The lowest node id breaks a tie, so that all voters choose the same one.
	zxid := func(p peer) int64 {
		if p.Store == nil {
			return -1
		}
		return p.Store.Zxid
	}
	seed := slices.MinFunc(all, func(a, b peer) int { return cmp.Or(cmp.Compare(zxid(b), zxid(a)), cmp.Compare(a.NodeID, b.NodeID)) })

	// If no voter has a store although a broker's logs name a cluster, that cluster's metadata is missing, and
	// an empty quorum must not take its place. This node, all[0], stops only if its own logs show that.
	named := slices.IndexFunc(all, func(p peer) bool { return p.ClusterID != "" })
	const lost = "the logs of node %d belong to cluster %s, but the ZooKeeper directories of all voters are empty; " +
		"check keeper.dir, whose default depends on process.roles. If they are lost, see docs/recover/lost-metadata.md"
	switch {
	case seed.Store == nil && named == 0:
		return fatal(ErrNoMetadata, lost, self.NodeID, self.ClusterID)
	case seed.Store == nil && named > 0:
		return waitFor(lost, all[named].NodeID, all[named].ClusterID)
	case seed.imported() != nil:
		// Stores converted from KRaft all have the same zxid, so it does not show the newest (invariant 13).
		return chooseImportedSeed(all, excludedVoters(self, others))
	case seed.NodeID != self.NodeID:
		return waitFor("waiting for node %d to create the quorum", seed.NodeID)
	}
	return verdict{seed: &founding{}}
}

// compareClusters rejects voters with data of different clusters. It stops this node,
// all[0], if more voters contradict it than confirm it.
func compareClusters(all []peer) verdict {
	differ := func(a, b peer) bool {
		stores := a.Store != nil && b.Store != nil && a.Store.Secret != b.Store.Secret
		configured := a.empty() && b.empty() && conflict(a.ConfiguredClusterID, b.ConfiguredClusterID)
		return stores || configured || conflict(a.ClusterID, b.ClusterID)
	}
	var against []int32
	confirming := 0
	for _, p := range all[1:] {
		if differ(all[0], p) {
			against = append(against, p.NodeID)
		} else if p.Store != nil || p.ClusterID != "" || all[0].empty() && p.ConfiguredClusterID != "" {
			confirming++
		}
	}
	if len(against) > confirming && all[0].empty() {
		return fatal(ErrOtherCluster, "its CLUSTER_ID differs from that of %s", nodes(against))
	} else if len(against) > confirming {
		return fatal(ErrOtherCluster, "its data and that of %s are from different clusters", nodes(against))
	}
	for i, a := range all {
		for _, b := range all[:i] {
			if differ(a, b) {
				return waitFor("nodes %d and %d belong to different clusters", b.NodeID, a.NodeID)
			}
		}
	}
	return verdict{}
}

// conflict reports whether two ids are known and differ.
func conflict(a, b string) bool { return a != "" && b != "" && a != b }
