package groups

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"barnabas/internal/operation"
	"barnabas/internal/sys/pacing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// IsStreams reports whether a listed group is a streams group.
func IsStreams(g kadm.ListedGroup) bool { return strings.EqualFold(g.GroupType, "streams") }

// StreamsGroup is a streams group as its coordinator describes it.
type StreamsGroup struct {
	kmsg.StreamsGroupDescribeResponseGroup
	Coordinator kadm.BrokerDetail
}

// coordinatorPatience covers a change of coordinator, and the creation of the offsets topic.
const coordinatorPatience = 15 * time.Second

// FindStreams describes a group. If it is not a streams group, or the cluster has none, the
// error wraps kerr.GroupIDNotFound.
func FindStreams(ctx context.Context, client *kgo.Client, name string) (*StreamsGroup, error) {
	for start := time.Now(); ; {
		g, err := askForStreamsGroup(ctx, client, name)
		switch {
		case errors.Is(err, kerr.GroupIDNotFound):
			return nil, errorf(err, "Group '%s' does not exist or is not a streams group.", name)
		case operation.LacksAPI(err):
			return nil, errorf(kerr.GroupIDNotFound, "The cluster does not serve streams groups.")
		case !kerr.IsRetriable(err), time.Since(start) > coordinatorPatience:
			return g, err
		}
		if !pacing.Sleep(ctx, 100*time.Millisecond) {
			return nil, err
		}
	}
}

// askForStreamsGroup finds the coordinator itself, since the client does not route this request.
func askForStreamsGroup(ctx context.Context, client *kgo.Client, name string) (*StreamsGroup, error) {
	at := kadm.NewClient(client).FindGroupCoordinators(ctx, name)[name]
	if at.Err != nil {
		return nil, at.Err
	}
	request := &kmsg.StreamsGroupDescribeRequest{Groups: []string{name}, IncludeAuthorizedOperations: true}
	response, err := request.RequestWith(ctx, client.Broker(int(at.NodeID)))
	if err != nil {
		return nil, err
	}
	if len(response.Groups) != 1 {
		return nil, fmt.Errorf("broker %d described %d groups instead of one", at.NodeID, len(response.Groups))
	}
	g := &StreamsGroup{response.Groups[0], kadm.BrokerDetail{NodeID: at.NodeID, Host: at.Host, Port: at.Port}}
	if err := kerr.ErrorForCode(g.ErrorCode); err != nil {
		return nil, err
	}
	if g.Topology == nil {
		g.Topology = new(kmsg.StreamsGroupDescribeResponseGroupTopology)
	}
	return g, nil
}

// Assignor returns the name of the assignor, or "".
func (g *StreamsGroup) Assignor() string {
	if g.AssignorName == nil {
		return ""
	}
	return *g.AssignorName
}

// Subtopology is a part of a topology with its topics.
type Subtopology struct {
	ID                 string   `json:"id"`
	Sources            []string `json:"sourceTopics"`
	RepartitionSources []string `json:"repartitionSourceTopics"`
	RepartitionSinks   []string `json:"repartitionSinkTopics"`
	Changelogs         []string `json:"changelogTopics"`
}

// Subtopologies returns the parts of the group's topology.
func (g *StreamsGroup) Subtopologies() []Subtopology {
	names := func(topics []kmsg.TopicInfo) []string {
		all := []string{}
		for _, t := range topics {
			all = append(all, t.Topic)
		}
		return all
	}
	all := []Subtopology{}
	for _, sub := range g.Topology.Subtopologies {
		all = append(all, Subtopology{
			ID:                 sub.SubtopologyID,
			Sources:            append([]string{}, sub.SourceTopics...),
			RepartitionSources: names(sub.RepartitionSourceTopics),
			RepartitionSinks:   append([]string{}, sub.RepartitionSinkTopics...),
			Changelogs:         names(sub.StateChangelogTopics),
		})
	}
	return all
}

// Report shows the group as a consumer group, whose members have the input partitions of their active tasks.
func (g *StreamsGroup) Report(ctx context.Context, k *kgo.Client) (Report, error) {
	r := newReport(g.State, g.Assignor(), g.Coordinator)
	r.Group = g.Group
	r.Allowed = kadm.DecodeACLOperations(g.AuthorizedOperations)

	inputs := map[string][]string{}
	var topics []string
	for _, sub := range g.Subtopologies() {
		inputs[sub.ID] = slices.Concat(sub.Sources, sub.RepartitionSources)
		topics = append(topics, inputs[sub.ID]...)
	}
	details, err := kadm.NewClient(k).ListTopics(ctx, topics...)
	if err != nil {
		return r, err
	}

	for _, m := range g.Members {
		one := Member{ID: m.MemberID, Host: m.ClientHost, Client: m.ClientID, Assigned: map[string][]int32{}}
		if m.InstanceID != nil {
			one.Instance = *m.InstanceID
		}
		for _, tasks := range m.Assignment.ActiveTasks {
			for _, topic := range inputs[tasks.SubtopologyID] {
				// An input may have fewer partitions than its subtopology has tasks.
				isBeyond := func(p int32) bool { return int(p) >= len(details[topic].Partitions) }
				one.assign(topic, slices.DeleteFunc(slices.Clone(tasks.Partitions), isBeyond))
			}
		}
		r.Members = append(r.Members, one)
	}

	if r.Exists() {
		err = reportLags(ctx, k, &r)
	}
	return r, err
}

// SourceTopics returns the input topics.
func (g *StreamsGroup) SourceTopics() (names []string) {
	for _, sub := range g.Subtopologies() {
		names = append(names, sub.Sources...)
	}
	return names
}
