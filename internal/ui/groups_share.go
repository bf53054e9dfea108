package ui

import (
	"errors"
	"net/http"
	"slices"

	"barnabas/internal/operation/acls"
	"barnabas/internal/operation/groups"
	"barnabas/internal/security/acl"

	"github.com/twmb/franz-go/pkg/kerr"
)

// shareGroup is the kind of a share group (KIP-932) in the list of groups.
const shareGroup = "share"

func getShareGroup(r *request) (any, error) {
	g, err := r.existingShareGroup(r.query.Get("name"))
	if err != nil {
		return nil, err
	}
	g.CountRecords(r.ctx, r.kafka)

	// A broker has given offsets for each of these topics, so asking about them causes no denial.
	var described []string
	if r.server.options.AllowWrites {
		described = g.StartOffsets().Partitions().Topics()
		if g.Records.DeadLettered > 0 {
			described = append(described, g.Records.DeadLetterTopic)
		}
	}
	return struct {
		groups.ShareReport
		DeadLetterTopic string            `json:"deadLetterTopic"`
		Rights          rights            `json:"rights"`
		TopicRights     map[string]rights `json:"topicRights"`
		ReplayDenial    string            `json:"replayDenial"`
	}{g, g.Records.DeadLetterTopic, groupRights(g.Described.AuthorizedOperations), r.rightsOfTopics(described), r.replayDenial(g)}, nil
}

// replayDenial names the right on the letters, or on the progress of their replays, that is known to be missing.
// It asks only after a count has failed, since that may have been denied or have met an outage.
func (r *request) replayDenial(g groups.ShareReport) string {
	counts := g.Records
	if !r.server.options.AllowWrites || counts.DeadLetterTopic == "" || counts.ToReplay != groups.Unknown {
		return ""
	}

	r, cancel := r.detail()
	defer cancel()
	if counts.DeadLettered == groups.Unknown {
		if isDenial(acls.CheckTopics(r.ctx, r.kafka, acl.Read, counts.DeadLetterTopic)) {
			return "This needs Read on the topic " + counts.DeadLetterTopic + "."
		}
	} else if _, err := groups.FetchCommitted(r.ctx, r.kafka, groups.ReplayGroup(g.Group)); isDenial(err) {
		return "This needs Read on the group " + groups.ReplayGroup(g.Group) + "."
	}
	return ""
}

func (r *request) existingShareGroup(name string) (groups.ShareReport, error) {
	g, err := groups.DescribeShare(r.ctx, r.kafka, name)
	if errors.Is(err, kerr.GroupIDNotFound) {
		err = &problem{http.StatusNotFound, "The share group does not exist.", "The Groups page lists those that do. A queue without start offsets appears when its first worker joins."}
	}
	return g, err
}

// resettableShare returns the start offsets of a share group that has no members.
func (r *request) resettableShare(name string) (map[partitionID]int64, error) {
	g, err := r.existingShareGroup(name)
	if err != nil {
		return nil, err
	}
	if len(g.Members) > 0 {
		return nil, errActiveMembers
	}
	if g.Unavailable != nil {
		return nil, g.Unavailable
	}
	starts := map[partitionID]int64{}
	for _, p := range g.Offsets {
		if p.Start >= 0 {
			starts[partitionID{p.Topic, p.Partition}] = p.Start
		}
	}
	return starts, nil
}

// summarizeShare fills in the row of a share group, for one topic if given.
func (r *request) summarizeShare(row *groupRow, topic string) error {
	g, err := groups.DescribeShare(r.ctx, r.kafka, row.Name)
	if err != nil {
		return err
	}
	row.State, row.Members, row.Lag = g.State, len(g.Members), 0
	for _, p := range g.Offsets {
		if topic == "" || p.Topic == topic {
			row.Topics, row.Lag = append(row.Topics, p.Topic), row.Lag+max(0, p.Lag)
		}
	}
	if row.Topics = slices.Compact(row.Topics); g.TotalLag < 0 || len(g.Offsets) == 0 {
		row.Lag = unknown
	}
	row.LagSeconds = r.shareLagSeconds(g, topic)

	brief, cancel := r.detail()
	defer cancel()
	row.DeadLetters = g.WaitingLetters(brief.ctx, r.kafka)
	return nil
}
