package matrix

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func administrationRows() []row {
	general := []action{
		{"describe", []int16{1}, func(g *group, _ int16) string { return g.describe() }},
		{"DescribeGroups", []int16{0, 5, 6}, func(g *group, version int16) string {
			d := ask[*kmsg.DescribeGroupsResponse](g, &kmsg.DescribeGroupsRequest{Version: version, Groups: []string{g.id}}).Groups[0]
			return fmt.Sprint(codeName(d.ErrorCode), " ", d.State, " ", d.ProtocolType, " ", len(d.Members))
		}},
		{"ListGroups", []int16{5}, (*group).list},
		{"DeleteGroups", []int16{0, 3}, func(g *group, version int16) string {
			r := &kmsg.DeleteGroupsRequest{Version: version, Groups: []string{g.id}}
			return codeName(ask[*kmsg.DeleteGroupsResponse](g, r).Groups[0].ErrorCode)
		}},
	}
	var ofShares []action
	for _, topic := range []string{"left", "right", "absent"} {
		general = append(general, action{"OffsetDelete of " + topic, []int16{0}, func(g *group, _ int16) string {
			return g.deleteOffset(topic)
		}})
		describe := func(g *group, version int16) string { return g.shareOffset(version, topic) }
		alter := func(g *group, _ int16) string {
			return g.alterShareOffset(topic, 0, 0) + "; " + g.shareOffset(1, topic)
		}
		beyond := func(g *group, _ int16) string { return g.alterShareOffset(topic, partitions, 0) }
		remove := func(g *group, _ int16) string { return g.deleteShareOffsets(topic) + "; " + g.shareOffset(1, topic) }
		ofShares = append(ofShares,
			action{"DescribeShareGroupOffsets of " + topic, []int16{0, 1}, describe},
			action{"AlterShareGroupOffsets of " + topic, []int16{0}, alter},
			action{"AlterShareGroupOffsets beyond " + topic, []int16{0}, beyond},
			action{"DeleteShareGroupOffsets of " + topic, []int16{0}, remove},
		)
	}
	return slices.Concat(cross(allStates(), general), cross(typeStates(), ofShares, removals()))
}

func (g *group) list(version int16) string {
	for _, listed := range ask[*kmsg.ListGroupsResponse](g, &kmsg.ListGroupsRequest{Version: version}).Groups {
		if listed.Group == g.id {
			return fmt.Sprint(listed.GroupType, " ", listed.GroupState, " ", listed.ProtocolType)
		}
	}
	return "not listed"
}

func (g *group) deleteOffset(topic string) string {
	topics := []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}}
	response := ask[*kmsg.OffsetDeleteResponse](g, &kmsg.OffsetDeleteRequest{Group: g.id, Topics: topics})
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	return "partition " + codeName(response.Topics[0].Partitions[0].ErrorCode)
}

func (g *group) shareOffset(version int16, topic string) string {
	topics := []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic, Partitions: []int32{0}}}
	response := ask[*kmsg.DescribeShareGroupOffsetsResponse](g, &kmsg.DescribeShareGroupOffsetsRequest{
		Version: version, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: g.id, Topics: topics}},
	}).Groups[0]
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	p := response.Topics[0].Partitions[0]
	return fmt.Sprintf("partition %s, start %d, lag %d", codeName(p.ErrorCode), p.StartOffset, p.Lag)
}

func (g *group) alterShareOffset(topic string, partition int32, offset int64) string {
	offsets := []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: offset}}
	response := ask[*kmsg.AlterShareGroupOffsetsResponse](g, &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: g.id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{{Topic: topic, Partitions: offsets}},
	})
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	return "partition " + codeName(response.Topics[0].Partitions[0].ErrorCode)
}

func (g *group) deleteShareOffsets(topic string) string {
	response := ask[*kmsg.DeleteShareGroupOffsetsResponse](g, &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: g.id, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
	})
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	return "topic " + codeName(response.Topics[0].ErrorCode)
}
