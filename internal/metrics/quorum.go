package metrics

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"barnabas/internal/cluster/voters"
	"barnabas/internal/zk/quorum"
)

// SetVoters adds the embedded ZooKeeper to the page and to readiness, also before
// Attach. It must be called before Start.
func (s *Service) SetVoters(v *voters.Service) { s.voters = v }

// quorumReady reports why the quorum keeps this node from being ready. With inSync,
// the node must count towards a majority, so that another voter may be restarted.
func (s *Service) quorumReady(inSync bool) error {
	if s.voters == nil {
		return nil
	}
	status, isMember := s.voters.Status()
	votes := status.Role == quorum.Leader || status.Role == quorum.Follower
	// Nobody counts on the vote of a broker that neither the quorum nor its own list has as a voter.
	unwanted := status.Role == quorum.Learner && !slices.Contains(status.Voters, status.NodeID) && status.Waiting == ""
	onlyBroker := unwanted && s.sources.Load() != nil
	switch waiting := s.voters.Waiting(); {
	case waiting != "" && (isMember || s.sources.Load() == nil):
		return errors.New(waiting)
	case isMember && inSync && !votes && !onlyBroker:
		return fmt.Errorf("not a voter yet: its role in the quorum is %s", status.Role)
	}
	return nil
}

func (s *scrape) embedded(v *voters.Service) {
	if v == nil || v.Local() == nil {
		return
	}
	s.keeper(v.Local().Usage())
	if status, ok := v.Status(); ok {
		s.quorum(status)
	}
}

func (s *scrape) quorum(q quorum.Status) {
	s.page.Bean("kafka.server:type=raft-metrics").Text("current-state", string(q.Role)).
		Int("current-leader", int64(q.Leader)).Int("current-epoch", int64(q.Term)).Int("high-watermark", int64(q.Commit))

	count := 0
	for _, m := range q.Members {
		count += oneIf(m.Voter)
	}
	s.out.Gauge("barnabas_quorum_info", "This node's id and role in the quorum, as labels.").Sample(1, "node_id", strconv.Itoa(int(q.NodeID)), "role", string(q.Role))
	s.out.Gauge("barnabas_quorum_serving", "1 while this node knows a leader that serves clients.").Sample(float64(oneIf(q.Serving)))
	s.out.Gauge("barnabas_quorum_leader_id", "Node id of the quorum's leader, or -1.").Sample(float64(q.Leader))
	s.out.Gauge("barnabas_quorum_voters", "Voters of the quorum.").Sample(float64(count))
	s.out.Gauge("barnabas_quorum_term", "Raft term.").Sample(float64(q.Term))
	s.out.Gauge("barnabas_quorum_commit_index", "Last committed entry that this node knows of.").Sample(float64(q.Commit))
	s.out.Gauge("barnabas_quorum_applied_index", "Last entry that this node has applied.").Sample(float64(q.Applied))
	s.out.Counter("barnabas_quorum_leader_changes_total", "Changes of leader that this node has seen.").Sample(float64(q.LeaderChanges))
	s.out.Counter("barnabas_quorum_digest_mismatches_total", "Times that this node's znodes differed from the leader's.").Sample(float64(q.DigestMismatches))

	if q.Role != quorum.Leader {
		return
	}

	each := func(name, help string, value func(quorum.Member) float64) {
		s.out.Gauge(name, help)
		for _, m := range q.Members {
			s.out.Sample(value(m), "node_id", strconv.Itoa(int(m.NodeID)), "directory_id", voters.DirectoryID(m.DirectoryID).String(), "voter", strconv.FormatBool(m.Voter))
		}
	}
	each("barnabas_quorum_member_lag_entries", "Committed entries that a member lacks; only on the leader.", func(m quorum.Member) float64 { return float64(m.Lag) })
	each("barnabas_quorum_member_responding", "1 if a member has responded lately; only on the leader.", func(m quorum.Member) float64 {
		return float64(oneIf(m.NodeID == q.NodeID || time.Since(m.LastContact) < voters.Silence))
	})
	each("barnabas_quorum_member_up", "1 if a member has responded and been caught up lately; only on the leader.", func(m quorum.Member) float64 {
		return float64(oneIf(m.NodeID == q.NodeID || max(time.Since(m.LastContact), time.Since(m.LastCaughtUp)) < voters.Silence))
	})
}
