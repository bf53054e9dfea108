package matrix

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/test/support/raw"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func (c *client) shareHeartbeat(h heartbeat) reply {
	response := ask[*kmsg.ShareGroupHeartbeatResponse](c.g, &kmsg.ShareGroupHeartbeatRequest{
		Version: h.version, GroupID: c.g.id, MemberID: h.id, MemberEpoch: h.epoch, RackID: h.rack, SubscribedTopicNames: h.topics,
	})
	result := reply{code: response.ErrorCode, epoch: response.MemberEpoch}
	if response.Assignment != nil {
		result.assigned = holdings{}
		for _, t := range response.Assignment.TopicPartitions {
			result.assigned[c.g.names[t.TopicID]] = t.Partitions
		}
	}
	return result
}

func shareRows() []row {
	versions := []int16{1}
	fields := append([]variation{plain, full, inRack}, subscriptions...)
	states := []state{
		newState("share stable", stable("a:share", "b:share")),
		newState("share behind", stable("a:share"), starts("b:share")),
		newState("share missed an epoch", stable("a:share", "b:share"), stops("b"), losesResponse),
		newState("share full", stable("a:share", "b:share", "c:share")),
	}
	return slices.Concat(
		cross(states, heartbeats(versions, theMember, epochs, fields...)),
		cross(slices.Concat(states, typeStates()),
			heartbeats(versions, stranger(share), epochs, plain),
			heartbeats(versions, stranger(share), []variation{atJoin}, slices.Concat(subscriptions, blanks)...),
		),
		cross(deliveryStates(), acknowledgements(), sessionActions()),
	)
}

// The types of acknowledgement.
const (
	gap int8 = iota
	accept
	release
	reject
	renew
)

type acknowledgement = kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch

func ack(first, last int64, types ...int8) acknowledgement {
	return acknowledgement{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}
}

// shareSession reads the topic "queue".
type shareSession struct {
	g      *group
	conn   *raw.Conn
	member string
	epoch  int32
}

func (g *group) session(member string) *shareSession {
	if g.sessions == nil {
		g.sessions = map[string]*shareSession{}
	}
	if g.sessions[member] == nil {
		g.sessions[member] = &shareSession{g: g, conn: g.dial(), member: member}
	}
	return g.sessions[member]
}

func renews(acks []acknowledgement) bool {
	return slices.ContainsFunc(acks, func(a acknowledgement) bool { return slices.Contains(a.AcknowledgeTypes, renew) })
}

// fetch returns the errors, and the acquired records as OFFSET:DELIVERIES.
func (s *shareSession) fetch(version int16, records int32, acks ...acknowledgement) string {
	r := &kmsg.ShareFetchRequest{
		Version: version, GroupID: &s.g.id, MemberID: &s.member, ShareSessionEpoch: s.epoch, IsRenewAck: renews(acks),
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: s.g.ids["queue"], Partitions: []kmsg.ShareFetchRequestTopicPartition{{AcknowledgementBatches: acks}},
		}},
	}
	if records > 0 {
		// No case fetches from an exhausted queue, so this wait never expires.
		r.MaxWaitMillis = 20_000
		r.MinBytes = 1
		r.MaxBytes = 1 << 20
		r.MaxRecords = records
		r.BatchSize = records
		r.ShareAcquireMode = 1
	}
	response := raw.Do[*kmsg.ShareFetchResponse](s.conn, r)
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	s.epoch++
	text := "ok"
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			text += mark("fetch "+codeName(p.ErrorCode), p.ErrorCode != 0)
			text += mark(codeName(p.AcknowledgeErrorCode), p.AcknowledgeErrorCode != 0)
			for _, acquired := range p.AcquiredRecords {
				for o := acquired.FirstOffset; o <= acquired.LastOffset; o++ {
					text += fmt.Sprintf(" %d:%d", o, acquired.DeliveryCount)
				}
			}
		}
	}
	return text
}

func (s *shareSession) acknowledge(version int16, acks ...acknowledgement) string {
	var partition kmsg.ShareAcknowledgeRequestTopicPartition
	for _, a := range acks {
		partition.AcknowledgementBatches = append(partition.AcknowledgementBatches, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch(a))
	}
	response := raw.Do[*kmsg.ShareAcknowledgeResponse](s.conn, &kmsg.ShareAcknowledgeRequest{
		Version: version, GroupID: &s.g.id, MemberID: &s.member, ShareSessionEpoch: s.epoch, IsRenewAck: renews(acks),
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: s.g.ids["queue"], Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{partition}}},
	})
	if response.ErrorCode != 0 {
		return codeName(response.ErrorCode)
	}
	s.epoch++
	text := "ok"
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			text += mark(codeName(p.ErrorCode), p.ErrorCode != 0)
		}
	}
	return text
}

// available returns the records that another member gets, up to the queue's last one.
func (g *group) available() string {
	text := ""
	g.until("the last record is delivered", func() bool {
		text += strings.TrimPrefix(g.session("reader").fetch(2, 100), "ok")
		return strings.Contains(text, " 11:")
	})
	return "; available" + text
}

// deliveryStates are those of the queue's first batch, which "a" has fetched.
func (g *group) configureAsKafka() {
	if g.groupConfigs == nil {
		return
	}
	r := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: g.id, Configs: g.groupConfigs},
	}}
	g.until("the group is configured", func() bool { return ask[*kmsg.IncrementalAlterConfigsResponse](g, r).Resources[0].ErrorCode == 0 })
}

func deliveryStates() []state {
	fetches := func(member string, records int32) func(*group) {
		return func(g *group) {
			g.until(member+" gets records", func() bool { return strings.Contains(g.session(member).fetch(2, records), ":") })
		}
	}
	acknowledges := func(a acknowledgement) func(*group) {
		return func(g *group) { g.session("a").acknowledge(2, a) }
	}
	reset := func(g *group) {
		g.configureAsKafka()
		g.alterShareOffset("queue", 0, 0)
	}
	return []state{
		newState("acquired", reset, fetches("a", 4)),
		newState("half acquired", reset, fetches("a", 2)),
		newState("accepted", reset, fetches("a", 4), acknowledges(ack(0, 3, accept))),
		newState("accepted in the middle", reset, fetches("a", 4), acknowledges(ack(1, 2, accept))),
		newState("released", reset, fetches("a", 4), acknowledges(ack(0, 3, release))),
		newState("last delivery", reset, fetches("a", 4), acknowledges(ack(0, 3, release)), fetches("a", 4)),
		newState("taken over", reset, fetches("a", 4), acknowledges(ack(0, 3, release)), fetches("b", 4)),
	}
}

func acknowledgements() (actions []action) {
	for _, f := range []struct {
		name string
		acks []acknowledgement
	}{
		{"accepts", []acknowledgement{ack(0, 3, accept)}},
		{"releases", []acknowledgement{ack(0, 3, release)}},
		{"rejects", []acknowledgement{ack(0, 3, reject)}},
		{"renews", []acknowledgement{ack(0, 3, renew)}},
		{"releases one", []acknowledgement{ack(1, 1, release)}},
		{"releases both ends", []acknowledgement{ack(0, 0, release), ack(3, 3, release)}},
		{"mixes types", []acknowledgement{ack(0, 3, release, gap, accept, reject)}},
		{"releases too many", []acknowledgement{ack(0, 5, release)}},
		{"accepts undelivered records", []acknowledgement{ack(8, 9, accept)}},
		{"has descending ranges", []acknowledgement{ack(2, 3, release), ack(0, 1, release)}},
		{"has an unknown type", []acknowledgement{ack(0, 3, 9)}},
	} {
		alone := func(g *group, version int16) string {
			return g.session("a").acknowledge(version, f.acks...) + g.available()
		}
		inFetch := func(g *group, version int16) string {
			return g.session("a").fetch(version, 0, f.acks...) + g.available()
		}
		actions = append(actions,
			action{"ShareAcknowledge " + f.name, []int16{1, 2}, alone},
			action{"ShareFetch " + f.name, []int16{1, 2}, inFetch},
		)
	}
	return actions
}

func sessionActions() (actions []action) {
	for _, member := range []string{"a", "stranger"} {
		for _, epoch := range []int32{-1, 0, 9} {
			at := func(g *group) *shareSession {
				s := g.session(member)
				s.epoch = epoch
				return s
			}
			acknowledge := func(g *group, version int16) string { return at(g).acknowledge(version, ack(0, 0, accept)) }
			fetch := func(g *group, version int16) string { return at(g).fetch(version, 1) }
			name := fmt.Sprintf(" from %s at session epoch %d", member, epoch)
			actions = append(actions,
				action{"ShareAcknowledge" + name, []int16{1, 2}, acknowledge},
				action{"ShareFetch" + name, []int16{1, 2}, fetch},
			)
		}
	}
	return actions
}
