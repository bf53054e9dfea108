package matrix

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) consumerHeartbeat(h heartbeat) reply {
	r := &kmsg.ConsumerGroupHeartbeatRequest{
		Version: h.version, Group: c.g.id, MemberID: h.id, MemberEpoch: h.epoch, InstanceID: h.instance, RackID: h.rack,
		RebalanceTimeoutMillis: -1, SubscribedTopicNames: h.topics, SubscribedTopicRegex: h.regex, ServerAssignor: h.assignor,
	}
	if h.full {
		r.RebalanceTimeoutMillis = longTimeout
	}
	if h.holds != nil {
		r.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	}
	for topic, held := range h.holds {
		r.Topics = append(r.Topics, kmsg.ConsumerGroupHeartbeatRequestTopic{TopicID: c.g.ids[topic], Partitions: held})
	}
	response := ask[*kmsg.ConsumerGroupHeartbeatResponse](c.g, r)
	if h.id == "" && response.MemberID != nil {
		c.id = *response.MemberID
	}
	result := reply{code: response.ErrorCode, epoch: response.MemberEpoch}
	if response.Assignment != nil {
		result.assigned = holdings{}
		for _, t := range response.Assignment.Topics {
			result.assigned[c.g.names[t.TopicID]] = t.Partitions
		}
	}
	return result
}

// variation changes the heartbeat that a client would send.
type variation struct {
	name   string
	change func(c *client, h *heartbeat)
}

var (
	atEpoch = variation{"at its epoch", func(*client, *heartbeat) {}}
	atJoin  = variation{"joins", func(_ *client, h *heartbeat) { h.epoch = 0 }}
	// behind is for members. Epoch 0 would be a join.
	behind = variation{"behind", func(c *client, h *heartbeat) { h.epoch = max(c.previous, 1) }}
	epochs = []variation{
		atEpoch,
		atJoin,
		{"ahead", func(_ *client, h *heartbeat) { h.epoch += 9 }},
		{"leaves", func(_ *client, h *heartbeat) { h.epoch = -1 }},
		{"leaves for a while", func(_ *client, h *heartbeat) { h.epoch = -2 }},
	}

	plain   = variation{"plain", func(*client, *heartbeat) {}}
	full    = variation{"full", func(_ *client, h *heartbeat) { h.full = true }}
	inRack  = variation{"a rack", func(_ *client, h *heartbeat) { h.rack = new("rack") }}
	reports = []variation{
		plain,
		full,
		{"no list", func(_ *client, h *heartbeat) { h.holds = nil }},
		{"no instance", func(_ *client, h *heartbeat) { h.instance = nil }},
	}

	subscriptions = []variation{
		{"another topic", func(_ *client, h *heartbeat) { h.topics = []string{"right"} }},
		{"an unknown topic too", func(_ *client, h *heartbeat) { h.topics = []string{"absent", "left"} }},
		{"no topics", func(_ *client, h *heartbeat) { h.topics = []string{} }},
	}
	blanks = []variation{
		{"a blank id", func(_ *client, h *heartbeat) { h.id = "" }},
		{"a blank rack", func(_ *client, h *heartbeat) { h.rack = new("") }},
		{"a blank instance", func(_ *client, h *heartbeat) { h.instance = new("") }},
		{"epoch -3", func(_ *client, h *heartbeat) { h.epoch = -3 }},
	}
)

// actor is the client that sends a heartbeat.
type actor struct {
	name string
	in   func(g *group) *client
}

var theMember = actor{"the member", func(g *group) *client { return g.client("a") }}

// newcomer is a client that the group does not know, although it claims the epoch of "a".
func newcomer(name, spec string) actor {
	return actor{name, func(g *group) *client {
		a := g.client("a")
		c := g.add(spec)
		c.epoch = a.epoch
		c.stateful = a.stateful
		if a.topics != nil {
			c.topics = a.topics
		}
		return c
	}}
}

func stranger(kind string) actor { return newcomer("a stranger", "n:"+kind) }

// successor has the instance id that "a" has if it is static.
func successor(kind string) actor { return newcomer("a successor", "a:"+kind+":static") }

func heartbeats(versions []int16, from actor, epochs []variation, fields ...variation) (actions []action) {
	for _, epoch := range epochs {
		for _, field := range fields {
			name := fmt.Sprintf("%s %s, %s", from.name, epoch.name, field.name)
			actions = append(actions, action{name, versions, func(g *group, version int16) string {
				c := from.in(g)
				h := c.nextHeartbeat()
				h.version = version
				epoch.change(c, &h)
				field.change(c, &h)
				return c.send(h)
			}})
		}
	}
	return actions
}

func consumerRows() []row {
	versions := []int16{0, 1}
	fields := append([]variation{
		inRack,
		{"the range assignor", func(_ *client, h *heartbeat) { h.assignor = new("range") }},
		{"an unknown assignor", func(_ *client, h *heartbeat) { h.assignor = new("absent") }},
		{"an empty regex", func(_ *client, h *heartbeat) { h.regex = new("") }},
		{"an invalid regex", func(_ *client, h *heartbeat) { h.regex = new("(") }},
	}, subscriptions...)
	byRegex := action{"the member subscribes to a regex", []int16{1}, func(g *group, _ int16) string {
		a := g.client("a")
		h := a.nextHeartbeat()
		h.topics = []string{}
		h.regex = new("r.*t|lef")
		a.send(h)
		a.awaitTopics("right") // Kafka resolves it in the background
		g.settle()
		return a.step()
	}}
	return slices.Concat(
		cross(reconciliationStates(consumer),
			heartbeats(versions, theMember, epochs, reports...),
			heartbeats(versions, theMember, []variation{behind}, reports...),
			heartbeats(versions, theMember, []variation{atEpoch, atJoin}, fields...),
			heartbeats(versions, stranger(consumer), epochs, plain),
			heartbeats(versions, successor(consumer), epochs, plain),
			heartbeats(versions, successor(consumer), []variation{atJoin}, fields...),
		),
		cross(typeStates(),
			heartbeats(versions, stranger(consumer), epochs, plain),
			heartbeats(versions, stranger(consumer), []variation{atJoin}, slices.Concat(fields, blanks)...),
		),
		cross([]state{newState("consumer stable", stable("a:consumer", "b:consumer"))}, []action{byRegex}),
	)
}
