package quorum

import "time"

// NoLeader is Status.Leader while no leader is known.
const NoLeader = -1

// Role is a node's part in the quorum.
type Role string

// The roles.
const (
	Joining   Role = "joining" // not a member yet, or its disk has failed
	Learner   Role = "learner"
	Follower  Role = "follower"
	Candidate Role = "candidate"
	Leader    Role = "leader"
)

// Status is one node's view of the quorum.
type Status struct {
	NodeID      int32
	DirectoryID uint64 // the Raft id
	QuorumID    string // "" before the node has joined
	Role        Role
	Leader      int32 // node id, or NoLeader
	Term        uint64
	Commit      uint64 // log index
	Applied     uint64
	Voters      []int32  // node ids that have or should have a voter
	Members     []Member // sorted by node id

	// Serving reports whether the node knows a leader that serves clients.
	Serving bool
	// Waiting says for which nodes this one waits and why, or is "". It is never empty
	// while Serving is false.
	Waiting string

	LeaderChanges    int64 // since the process started
	DigestMismatches int64 // batches before which the tree differed from the leader's
}

// Member is a directory that belongs to the quorum. While a directory is being replaced,
// two members have the same node id.
type Member struct {
	NodeID      int32
	DirectoryID uint64
	Addr        string
	Voter       bool // false: a learner

	// Only the leader knows these. The times are zero if it has not happened in this term.
	Match        uint64 // last log index that the member has fsynced
	Lag          uint64 // committed entries that it lacks
	LastContact  time.Time
	LastCaughtUp time.Time
}
