package matrix

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsRequest = kmsg.StreamsGroupHeartbeatRequest
	subtopology    = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

// Every topology has one subtopology, so a partition identifies a task.
func heldTasks(active, standby []kmsg.TaskIDs) holdings {
	held := holdings{}
	for _, ids := range active {
		held["active"] = ids.Partitions
	}
	for _, ids := range standby {
		held["standby"] = ids.Partitions
	}
	return held
}

func taskIDs(held []int32) []kmsg.TaskIDs {
	if len(held) == 0 {
		return []kmsg.TaskIDs{}
	}
	return []kmsg.TaskIDs{{SubtopologyID: "0", Partitions: held}}
}

func (c *client) streamsHeartbeat(h heartbeat) reply {
	r := &streamsRequest{
		Version: h.version, Group: c.g.id, MemberID: h.id, MemberEpoch: h.epoch, InstanceID: h.instance, RackID: h.rack,
		RebalanceTimeoutMillis: -1,
	}
	if h.full {
		r.RebalanceTimeoutMillis = longTimeout
		r.ProcessID = &c.name
	}
	if h.epoch == 0 {
		sub := subtopology{SubtopologyID: "0", SourceTopics: h.topics}
		if c.stateful {
			sub.StateChangelogTopics = []kmsg.TopicInfo{{Topic: "right"}}
		}
		r.Topology = &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 1, Subtopologies: []subtopology{sub}}
	}
	if h.holds != nil {
		r.ActiveTasks = taskIDs(h.holds["active"])
		r.StandbyTasks = taskIDs(h.holds["standby"])
		r.WarmupTasks = taskIDs(nil)
	}
	if h.streams != nil {
		h.streams(r)
	}
	response := ask[*kmsg.StreamsGroupHeartbeatResponse](c.g, r)
	result := reply{code: response.ErrorCode, epoch: response.MemberEpoch}
	if response.ActiveTasks != nil {
		result.assigned = heldTasks(response.ActiveTasks, response.StandbyTasks)
	}
	for _, status := range response.Status {
		result.details += fmt.Sprint(", status ", status.StatusCode)
	}
	return result
}

func streamsField(name string, change func(*streamsRequest)) variation {
	return variation{name, func(_ *client, h *heartbeat) { h.streams = change }}
}

func streamsRows() []row {
	versions := []int16{0, 1}
	shutdown := streamsField("a shutdown", func(r *streamsRequest) { r.ShutdownApplication = true })
	fields := []variation{
		inRack,
		shutdown,
		streamsField("another process", func(r *streamsRequest) { r.ProcessID = new("another") }),
		streamsField("an endpoint", func(r *streamsRequest) {
			r.UserEndpoint = &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "localhost", Port: 1}
		}),
		streamsField("tags", func(r *streamsRequest) {
			r.ClientTags = []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "z"}}
		}),
		streamsField("task offsets", func(r *streamsRequest) {
			r.TaskOffsets = []kmsg.TaskOffset{{SubtopologyID: "0", Offset: 1}}
			r.TaskEndOffsets = r.TaskOffsets
		}),
		streamsField("an unknown task", func(r *streamsRequest) { r.ActiveTasks = taskIDs([]int32{partitions}) }),
	}
	topologies := append([]variation{
		streamsField("an older topology", func(r *streamsRequest) { r.Topology.Epoch-- }),
		streamsField("a newer topology", func(r *streamsRequest) { r.Topology.Epoch++ }),
	}, subscriptions...)
	requestsShutdown := func(g *group) {
		b := g.client("b")
		h := b.nextHeartbeat()
		shutdown.change(b, &h)
		b.send(h)
	}
	states := append(reconciliationStates(streams),
		newState("streams with standbys", stable("a:streams:stateful:static", "b:streams:stateful")),
		newState("streams not ready", func(g *group) { g.start("a:streams", 0, "absent") }),
		newState("streams shutting down", stable("a:streams", "b:streams"), requestsShutdown),
		newState("streams shut down", stable("a:streams", "b:streams"), requestsShutdown, stops("a"), stops("b")),
	)
	return slices.Concat(
		cross(states,
			heartbeats(versions, theMember, epochs, reports...),
			heartbeats(versions, theMember, []variation{behind}, reports...),
			heartbeats(versions, theMember, []variation{atEpoch}, fields...),
			heartbeats(versions, stranger(streams), epochs, plain),
			heartbeats(versions, successor(streams), epochs, plain),
			heartbeats(versions, successor(streams), []variation{atJoin}, fields...),
		),
		cross(typeStates(),
			heartbeats(versions, stranger(streams), epochs, plain),
			heartbeats(versions, stranger(streams), []variation{atJoin}, slices.Concat(topologies, blanks)...),
		),
	)
}
