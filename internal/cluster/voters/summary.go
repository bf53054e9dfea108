package voters

import (
	"fmt"
	"net"
	"strconv"
	"strings"

	"barnabas/internal/protocol/topicname"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Summary is a DescribeQuorum response, as commands and the UI show it.
type Summary struct {
	Leader        int32    `json:"leaderId"`
	Epoch         int32    `json:"leaderEpoch"`
	HighWatermark int64    `json:"highWatermark"`
	Members       []Member `json:"members"` // the voters, then the observers
}

// Member is a voter or an observer.
type Member struct {
	ID           int32    `json:"id"`
	DirectoryID  string   `json:"directoryId"`
	Role         string   `json:"role"` // Leader, Follower or Observer
	Endpoints    []string `json:"endpoints"`
	LogEndOffset int64    `json:"logEndOffset"`
	Lag          int64    `json:"lag"` // entries behind the leader
	// Milliseconds since 1970 by the leader's clock, or -1.
	LastFetch    int64 `json:"lastFetchTimestamp"`
	LastCaughtUp int64 `json:"lastCaughtUpTimestamp"`
	// Up reports whether it has responded and been caught up within Silence.
	Up bool `json:"up"`
}

// The roles of members.
const (
	Leader   = "Leader"
	Follower = "Follower"
	Observer = "Observer"
)

// DescribeRequest returns the request whose response [Summarize] reads.
func DescribeRequest() *kmsg.DescribeQuorumRequest {
	return &kmsg.DescribeQuorumRequest{Version: 2,
		Topics: []kmsg.DescribeQuorumRequestTopic{{Topic: topicname.ClusterMetadata, Partitions: []kmsg.DescribeQuorumRequestTopicPartition{{}}}}}
}

// Summarize reads the response of Barnabas or of a KRaft cluster. An error in the
// response wraps its wire.Code.
func Summarize(r *kmsg.DescribeQuorumResponse) (*Summary, error) {
	if err := wire.ResponseError(r.ErrorCode, r.ErrorMessage); err != nil {
		return nil, err
	}
	if len(r.Topics) != 1 || len(r.Topics[0].Partitions) != 1 {
		return nil, fmt.Errorf("the DescribeQuorum response does not describe %s-0 alone", topicname.ClusterMetadata)
	}
	p := r.Topics[0].Partitions[0]
	if err := wire.ResponseError(p.ErrorCode, p.ErrorMessage); err != nil {
		return nil, err
	}

	var leader kmsg.DescribeQuorumResponseTopicPartitionReplicaState
	for _, v := range p.CurrentVoters {
		if v.ReplicaID == p.LeaderID {
			leader = v
		}
	}

	s := &Summary{Leader: p.LeaderID, Epoch: p.LeaderEpoch, HighWatermark: p.HighWatermark}
	for i, v := range append(p.CurrentVoters, p.Observers...) {
		m := Member{ID: v.ReplicaID, DirectoryID: wire.UUID(v.ReplicaDirectoryID).String(), Role: Follower, Endpoints: endpoints(r, v.ReplicaID),
			LogEndOffset: v.LogEndOffset, Lag: max(0, leader.LogEndOffset-v.LogEndOffset), LastFetch: v.LastFetchTimestamp, LastCaughtUp: v.LastCaughtUpTimestamp,
			Up: leader.LastFetchTimestamp-min(v.LastFetchTimestamp, v.LastCaughtUpTimestamp) < Silence.Milliseconds()}
		if i >= len(p.CurrentVoters) {
			m.Role = Observer
		} else if m.ID == p.LeaderID {
			m.Role = Leader
		}
		s.Members = append(s.Members, m)
	}
	return s, nil
}

func endpoints(r *kmsg.DescribeQuorumResponse, id int32) []string {
	all := []string{}
	for _, n := range r.Nodes {
		for _, l := range n.Listeners {
			if n.NodeID == id {
				all = append(all, l.Name+"://"+net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port))))
			}
		}
	}
	return all
}

// SurvivesWithout reports whether a majority of the voters is up without this node.
func (s *Summary) SurvivesWithout(id int32) bool {
	voters, up := 0, 0
	for _, m := range s.Members {
		if m.Role != Observer {
			if voters++; m.Up && m.ID != id {
				up++
			}
		}
	}
	return up > voters/2
}

// String returns one line, such as "1 leader, 2 follower (lag 0), 3 follower (down)".
func (s *Summary) String() string {
	var items []string
	for _, m := range s.Members {
		item := fmt.Sprintf("%d %s", m.ID, strings.ToLower(m.Role))
		if !m.Up {
			item += " (down)"
		} else if m.Role != Leader {
			item += fmt.Sprintf(" (lag %d)", m.Lag)
		}
		items = append(items, item)
	}
	return strings.Join(items, ", ")
}
