package matrix

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// describe returns what an administrator sees: the group's type, state, members and offsets.
// A member appears as NAME:ASSIGNED/TARGET, followed by whatever is unusual about it.
func (g *group) describe() string {
	text := "none"
	for _, ofType := range []func() (string, []string){g.describeConsumers, g.describeClassic, g.describeStreams, g.describeShares} {
		summary, members := ofType()
		if summary != "" {
			slices.Sort(members)
			text = summary + " " + strings.Join(members, " ")
			break
		}
	}
	if offsets := g.fetchOffsets(8, kmsg.OffsetFetchRequestGroup{}, false); offsets != "ok" {
		text += " offsets " + strings.TrimPrefix(offsets, "ok")
	}
	return strings.Join(strings.Fields(text), " ")
}

func (g *group) nameOf(id string) string {
	for _, c := range g.clients {
		if c.id == id {
			return c.name
		}
	}
	return "unknown"
}

func mark(name string, applies bool) string {
	if applies {
		return "," + name
	}
	return ""
}

func markTopics(topics []string) string {
	names := strings.Join(slices.Sorted(slices.Values(topics)), "+")
	return mark("topics="+names, names != "left")
}

func (g *group) classicDescription() kmsg.DescribeGroupsResponseGroup {
	return ask[*kmsg.DescribeGroupsResponse](g, &kmsg.DescribeGroupsRequest{Version: 6, Groups: []string{g.id}}).Groups[0]
}

func (g *group) describeClassic() (summary string, members []string) {
	d := g.classicDescription()
	if d.ErrorCode != 0 {
		return "", nil
	}
	for _, m := range d.Members {
		text := fmt.Sprintf("%s:%s", g.nameOf(m.MemberID), g.decodeAssignment(m.MemberAssignment))
		members = append(members, text+mark("static", m.InstanceID != nil))
	}
	return fmt.Sprintf("classic %s %s", d.State, d.Protocol), members
}

func (g *group) consumerDescription(version int16) kmsg.ConsumerGroupDescribeResponseGroup {
	r := &kmsg.ConsumerGroupDescribeRequest{Version: version, Groups: []string{g.id}}
	return ask[*kmsg.ConsumerGroupDescribeResponse](g, r).Groups[0]
}

func (g *group) describeConsumers() (summary string, members []string) {
	d := g.consumerDescription(1)
	if d.ErrorCode != 0 {
		return "", nil
	}
	held := func(a kmsg.Assignment) holdings {
		h := holdings{}
		for _, t := range a.TopicPartitions {
			h[t.Topic] = t.Partitions
		}
		return h
	}
	for _, m := range d.Members {
		text := fmt.Sprintf("%s:%s/%s", g.nameOf(m.MemberID), held(m.Assignment), held(m.TargetAssignment))
		text += mark("classic", m.MemberType == 0)
		text += mark("static", m.InstanceID != nil)
		text += mark("away", m.MemberEpoch == -2)
		text += mark("rack", m.RackID != nil)
		text += mark("regex", m.SubscribedTopicRegex != nil && *m.SubscribedTopicRegex != "")
		members = append(members, text+markTopics(m.SubscribedTopics))
	}
	return "consumer " + d.State + mark(d.AssignorName, d.AssignorName != "uniform"), members
}

func (g *group) describeStreams() (summary string, members []string) {
	r := &kmsg.StreamsGroupDescribeRequest{Version: 1, Groups: []string{g.id}}
	d := ask[*kmsg.StreamsGroupDescribeResponse](g, r).Groups[0]
	if d.ErrorCode != 0 {
		return "", nil
	}
	for _, m := range d.Members {
		assigned := heldTasks(m.Assignment.ActiveTasks, m.Assignment.StandbyTasks)
		target := heldTasks(m.TargetAssignment.ActiveTasks, m.TargetAssignment.StandbyTasks)
		text := fmt.Sprintf("%s:%s/%s", g.nameOf(m.MemberID), assigned, target)
		text += mark("static", m.InstanceID != nil)
		text += mark("away", m.MemberEpoch == -2)
		text += mark("rack", m.RackID != nil)
		text += mark("endpoint", m.UserEndpoint != nil)
		text += mark("tags", len(m.ClientTags) > 0)
		text += mark("offsets", len(m.TaskOffsets) > 0)
		members = append(members, text)
	}
	return "streams " + d.State, members
}

// describeShares omits the assignments, which follow in the background. See awaitShares.
func (g *group) describeShares() (summary string, members []string) {
	r := &kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{g.id}}
	d := ask[*kmsg.ShareGroupDescribeResponse](g, r).Groups[0]
	if d.ErrorCode != 0 {
		return "", nil
	}
	for _, m := range d.Members {
		members = append(members, g.nameOf(m.MemberID)+mark("rack", m.RackID != nil)+markTopics(m.SubscribedTopicNames))
	}
	return "share " + d.GroupState, members
}
