package health

// Connectivity is what a broker knows of its own place in the cluster.
type Connectivity int32

const (
	// Connected means that the broker has not been without ZooKeeper for a whole timeout.
	Connected Connectivity = iota
	// Disconnected means that it has lost ZooKeeper, which may be down for all, but reaches a peer.
	Disconnected
	// Isolated means that it reaches no peer either. It is cut off, or the last one alive.
	Isolated
	// Excluded means that it has lost ZooKeeper, and the cluster goes on without it.
	Excluded
)

func (s Connectivity) String() string {
	return [...]string{"connected", "disconnected", "isolated", "excluded"}[s]
}

// reply is the outcome of asking a peer for the live brokers.
type reply int

const (
	noReply     reply = iota
	doesNotKnow       // it has lost ZooKeeper too, or is starting
	listsUs           // as a live broker
	omitsUs           // so our session has expired
	rejectsUs         // it has a valid certificate, and rejects ours
)

// next returns the connectivity of a broker without ZooKeeper that has asked each peer (invariant 8).
// tlsCutsOff means that no earlier connection to a peer works either, and that ZooKeeper is a
// quorum, whose voters check the certificate too.
func (s Connectivity) next(replies []reply, tlsCutsOff bool) Connectivity {
	count := map[reply]int{}
	for _, r := range replies {
		count[r]++
	}
	// As in invariant 3, it takes two peers or the only one.
	rejected := count[rejectsUs] > 0 && count[rejectsUs] >= min(2, len(replies))
	switch {
	case count[listsUs] > count[omitsUs]:
		return Disconnected
	case count[omitsUs] > count[listsUs], rejected && tlsCutsOff:
		return Excluded
	case s == Excluded: // its metadata is outdated, whatever has become of the peers
		return Excluded
	case count[doesNotKnow]+count[listsUs] > 0:
		return Disconnected
	}
	return Isolated
}
