package matrix

import (
	"fmt"
	"slices"
	"strings"

	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// sender is whom a request claims to come from.
type sender struct {
	id       string
	instance *string
	epoch    int32
}

var senders = []struct {
	name string
	of   func(a *client) sender
}{
	{"no id at -1", func(*client) sender { return sender{"", nil, -1} }},
	{"a new id at -1", func(*client) sender { return sender{"new", nil, -1} }},
	{"a new instance at -1", func(*client) sender { return sender{"", new("new"), -1} }},
	{"no id at the epoch", func(a *client) sender { return sender{"", nil, a.epoch} }},
	{"a new id with the instance", func(a *client) sender { return sender{"new", a.instance, a.epoch} }},
	{"the member", func(a *client) sender { return sender{a.id, a.instance, a.epoch} }},
	{"the member at -1", func(a *client) sender { return sender{a.id, a.instance, -1} }},
	{"the member behind", func(a *client) sender { return sender{a.id, a.instance, a.previous} }},
	{"the member ahead", func(a *client) sender { return sender{a.id, a.instance, a.epoch + 9} }},
}

type offset struct {
	topic       string
	partition   int32
	offset      int64
	leaderEpoch int32
	metadata    *string
}

func offsetRows() []row {
	existing := newState("offsets only", hasOffset)
	open := newState("open transaction", hasOffset, func(g *group) {
		g.stage(3, sender{epoch: -1}, offset{topic: "right", offset: 2}, offset{topic: "left", offset: 3})
	})
	return slices.Concat(
		cross(allStates(), senderActions()),
		cross([]state{existing}, offsetFieldActions()),
		cross([]state{newState("missing"), existing, open}, fetchActions()),
	)
}

// heldOffsets returns an offset for each partition that the client holds, the oldest first. If it
// holds none, the offset is for another partition.
func (c *client) heldOffsets() (offsets []offset) {
	held := slices.Concat(c.holds["left"], c.holds["active"])
	if len(held) == 0 {
		held = []int32{0}
	}
	for _, p := range held {
		offsets = append(offsets, offset{topic: "left", partition: p, offset: 7, leaderEpoch: -1})
	}
	return offsets
}

func senderActions() (actions []action) {
	for _, s := range senders {
		commit := func(g *group, version int16) string {
			a := g.client("a")
			return g.commit(version, s.of(a), a.heldOffsets()[0])
		}
		transact := func(g *group, version int16) string {
			a := g.client("a")
			return g.transact(version, true, s.of(a), a.heldOffsets()[0])
		}
		fetch := func(g *group, version int16) string {
			from := s.of(g.client("a"))
			asked := kmsg.OffsetFetchRequestGroup{MemberEpoch: from.epoch}
			if from.id != "" {
				asked.MemberID = &from.id
			}
			return g.fetchOffsets(version, asked, true)
		}
		actions = append(actions,
			action{"OffsetCommit from " + s.name, []int16{2, 8, 9, 10}, commit},
			action{"TxnOffsetCommit from " + s.name, []int16{3, 5, 6}, transact},
			action{"OffsetFetch from " + s.name, []int16{9, 10}, fetch},
		)
	}
	return append(actions, action{"OffsetCommit of all partitions from behind", []int16{9, 10}, func(g *group, version int16) string {
		a := g.client("a")
		return g.commit(version, sender{a.id, a.instance, a.previous}, a.heldOffsets()...)
	}})
}

func versionRange(first, last int16) (versions []int16) {
	for v := first; v <= last; v++ {
		versions = append(versions, v)
	}
	return versions
}

func offsetFieldActions() (actions []action) {
	valid := offset{topic: "left", offset: 7, leaderEpoch: 3, metadata: new("note")}
	for _, f := range []struct {
		name    string
		offsets []offset
	}{
		{"nothing", nil},
		{"every field", []offset{valid}},
		{"offset -1", []offset{{topic: "right", offset: -1}}},
		{"the longest metadata", []offset{{topic: "left", metadata: new(strings.Repeat("é", 4096))}}},
		{"too much metadata", []offset{{topic: "left", metadata: new(strings.Repeat("x", 4097))}}},
		{"an unknown topic", []offset{{topic: "absent"}}},
		{"a known and an unknown topic", []offset{valid, {topic: "absent"}}},
		{"an unknown partition", []offset{valid, {topic: "right", partition: partitions}}},
		{"a negative partition", []offset{{topic: "left", partition: -1}}},
		{"a partition twice", []offset{valid, {topic: "left", offset: 5}}},
	} {
		from := sender{epoch: -1}
		commit := func(g *group, version int16) string { return g.commit(version, from, f.offsets...) }
		transact := func(g *group, version int16) string { return g.transact(version, true, from, f.offsets...) }
		abort := func(g *group, version int16) string { return g.transact(version, false, from, f.offsets...) }
		actions = append(actions,
			action{"OffsetCommit of " + f.name, versionRange(2, 10), commit},
			action{"TxnOffsetCommit of " + f.name, versionRange(0, 6), transact},
			action{"aborted TxnOffsetCommit of " + f.name, []int16{3, 6}, abort},
		)
	}
	return actions
}

func fetchActions() (actions []action) {
	for _, topic := range []string{"all", "left", "right", "absent"} {
		for _, requireStable := range []bool{false, true} {
			name := "OffsetFetch of " + topic + mark(" stable", requireStable)
			actions = append(actions, action{name, versionRange(8, 10), func(g *group, version int16) string {
				asked := kmsg.OffsetFetchRequestGroup{MemberEpoch: -1}
				if topic != "all" {
					asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{{Topic: topic, TopicID: g.ids[topic], Partitions: []int32{0, partitions}}}
				}
				return g.fetchOffsets(version, asked, requireStable)
			}})
		}
	}
	return actions
}

// distinct lists words in order, each once and with its count.
func distinct(words []string) string {
	counts := map[string]int{}
	for _, word := range words {
		counts[word]++
	}
	var list []string
	for word, n := range counts {
		if n > 1 {
			word = fmt.Sprintf("%s*%d", word, n)
		}
		list = append(list, word)
	}
	slices.Sort(list)
	return strings.Join(list, " ")
}

func (g *group) commit(version int16, from sender, offsets ...offset) string {
	r := &kmsg.OffsetCommitRequest{
		Version: version, Group: g.id, MemberID: from.id, InstanceID: from.instance, Generation: from.epoch, RetentionTimeMillis: -1,
	}
	for _, o := range offsets {
		p := []kmsg.OffsetCommitRequestTopicPartition{{Partition: o.partition, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata}}
		r.Topics = append(r.Topics, kmsg.OffsetCommitRequestTopic{Topic: o.topic, TopicID: g.ids[o.topic], Partitions: p})
	}
	var codes []string
	for _, t := range ask[*kmsg.OffsetCommitResponse](g, r).Topics {
		for _, p := range t.Partitions {
			codes = append(codes, codeName(p.ErrorCode))
		}
	}
	return distinct(codes)
}

// stage begins a transaction with offsets. It returns the response, and the request that aborts the transaction.
func (g *group) stage(version int16, from sender, offsets ...offset) (string, *kmsg.EndTxnRequest) {
	var producer *kmsg.InitProducerIDResponse
	g.until("the producer has an id", func() bool {
		producer = ask[*kmsg.InitProducerIDResponse](g, &kmsg.InitProducerIDRequest{
			Version: 4, TransactionalID: &g.id, TransactionTimeoutMillis: 900_000, ProducerID: -1, ProducerEpoch: -1,
		})
		return producer.ErrorCode == 0
	})
	id, epoch := producer.ProducerID, producer.ProducerEpoch
	end := &kmsg.EndTxnRequest{Version: 5, TransactionalID: g.id, ProducerID: id, ProducerEpoch: epoch}
	if version < 5 { // later versions add the group themselves
		end.Version = 3
		add := &kmsg.AddOffsetsToTxnRequest{Version: 3, TransactionalID: g.id, ProducerID: id, ProducerEpoch: epoch, Group: g.id}
		if code := ask[*kmsg.AddOffsetsToTxnResponse](g, add).ErrorCode; code != 0 {
			g.t.Fatalf("AddOffsetsToTxn: %s", codeName(code))
		}
	}
	r := &kmsg.TxnOffsetCommitRequest{
		Version: version, TransactionalID: g.id, ProducerID: id, ProducerEpoch: epoch,
		Group: g.id, MemberID: from.id, InstanceID: from.instance, Generation: from.epoch,
	}
	for _, o := range offsets {
		p := []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: o.partition, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata}}
		r.Topics = append(r.Topics, kmsg.TxnOffsetCommitRequestTopic{Topic: o.topic, TopicID: g.ids[o.topic], Partitions: p})
	}
	var codes []string
	for _, t := range ask[*kmsg.TxnOffsetCommitResponse](g, r).Topics {
		for _, p := range t.Partitions {
			codes = append(codes, codeName(p.ErrorCode))
		}
	}
	return distinct(codes), end
}

// transact sends offsets in a transaction, and waits until the group has seen its end.
func (g *group) transact(version int16, commit bool, from sender, offsets ...offset) string {
	response, end := g.stage(version, from, offsets...)
	end.Commit = commit
	if code := ask[*kmsg.EndTxnResponse](g, end).ErrorCode; code != 0 {
		return response + ", EndTxn " + codeName(code)
	}
	var asked kmsg.OffsetFetchRequestGroup
	for _, o := range offsets {
		asked.Topics = append(asked.Topics, kmsg.OffsetFetchRequestGroupTopic{Topic: o.topic, Partitions: []int32{o.partition}})
	}
	g.until("the offsets are stable", func() bool {
		return !strings.Contains(g.fetchOffsets(8, asked, true), wire.UnstableOffsetCommit.String())
	})
	return response
}

func (g *group) fetchOffsets(version int16, asked kmsg.OffsetFetchRequestGroup, requireStable bool) string {
	asked.Group = g.id
	r := &kmsg.OffsetFetchRequest{Version: version, Groups: []kmsg.OffsetFetchRequestGroup{asked}, RequireStable: requireStable}
	response := ask[*kmsg.OffsetFetchResponse](g, r).Groups[0]
	var offsets []string
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			text := fmt.Sprintf("%s%s@%d", t.Topic, g.names[t.TopicID], p.Offset)
			text += mark(fmt.Sprint("epoch=", p.LeaderEpoch), p.LeaderEpoch != -1)
			text += mark(codeName(p.ErrorCode), p.ErrorCode != 0)
			if p.Metadata != nil && *p.Metadata != "" {
				text += fmt.Sprint(",metadata=", len(*p.Metadata))
			}
			offsets = append(offsets, text)
		}
	}
	return strings.TrimSpace(codeName(response.ErrorCode) + " " + distinct(offsets))
}
