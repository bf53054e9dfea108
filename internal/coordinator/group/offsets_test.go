package group

import (
	"testing"
	"time"

	"barnabas/internal/coordinator"
	"barnabas/internal/protocol/wire"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// stage adds an offset of partition 0 of a topic to a producer's transaction.
func (b *bench) stage(producer coordinator.Producer, topic string) {
	b.write(coordinator.Record{Key: offsetKey("g", topic, 0), Value: offsetValue(&offset{offset: 9, expireTime: -1})})
	e := &b.log[len(b.log)-1]
	e.Transactional = true
	e.Producer = producer
	b.expect("replay", b.m.Replay(*e), nil)
}

func TestADeletionAlsoRemovesTheOffsetsOfOpenTransactions(t *testing.T) {
	producer := coordinator.Producer{ID: 5}
	for name, c := range map[string]struct {
		remove func(*Machine, *coordinator.Effects)
		other  int64 // the offset of the other topic in the end
	}{
		"topic": {other: 9, remove: func(m *Machine, out *coordinator.Effects) {
			m.PartitionsDeleted([]wire.TopicPartition{{Topic: "in"}}, client("c"), out)
		}},
		"offset": {other: 9, remove: func(m *Machine, out *coordinator.Effects) {
			topic := kmsg.OffsetDeleteRequestTopic{Topic: "in", Partitions: make([]kmsg.OffsetDeleteRequestTopicPartition, 1)}
			r := &kmsg.OffsetDeleteRequest{Group: "g", Topics: []kmsg.OffsetDeleteRequestTopic{topic}}
			m.DeleteOffsets(r, func(string, int32) wire.Code { return wire.None }, client("c"), out)
		}},
		"group": {other: -1, remove: func(m *Machine, out *coordinator.Effects) { m.Delete("g", client("c"), out) }},
	} {
		for _, reload := range []bool{false, true} {
			b := newBench(t, nil)
			b.stage(producer, "in")
			b.stage(producer, "other")
			b.do(func(out *coordinator.Effects) { c.remove(b.m, out) })
			if reload {
				b.load()
			}
			b.expect(name+": error before the commit", b.m.groups["g"].fetch("in", topicID("in"), []int32{0}, true)[0].ErrorCode, 0)
			b.m.End(coordinator.Marker{Producer: producer, Commit: true}, int64(len(b.log)))
			b.expect(name+": deleted offset", b.m.groups["g"].fetch("in", topicID("in"), []int32{0}, true)[0].Offset, -1)
			b.expect(name+": other offset", b.m.groups["g"].fetch("other", topicID("other"), []int32{0}, true)[0].Offset, c.other)
		}
	}
}

func TestRetentionCountsFromTheLaterOfTheCommitAndTheLastMember(t *testing.T) {
	joinConsumer := func(b *bench) {
		r := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		r.Group, r.MemberID, r.RebalanceTimeoutMillis = "g", "a", 1000
		r.SubscribedTopicNames, r.Topics = []string{"in"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		b.do(func(out *coordinator.Effects) {
			b.m.ConsumerHeartbeat(r, "c", "/h", TopicView{}, client("c"), b.now, out)
		})
	}
	emptyClassic := func(b *bench) {
		g := &group{protocolType: consumerType, generation: 2}
		b.write(coordinator.Record{Key: groupKey("g"), Value: groupValue(g, b.now.UnixMilli(), nil)})
		b.load()
	}

	// Each case has two events, and calls pause between them. The retention begins at the second.
	for name, events := range map[string]func(b *bench, pause func()){
		"a KIP-848 member leaves": func(b *bench, pause func()) {
			b.commit("", -1, 0)
			joinConsumer(b)
			pause()
			b.expire("a")
		},
		"a KIP-848 member leaves, and the coordinator moves": func(b *bench, pause func()) {
			b.commit("", -1, 0)
			joinConsumer(b)
			pause()
			b.expire("a")
			b.compact()
			b.load()
		},
		"a KIP-848 member leaves, and a classic one only asks for an id": func(b *bench, pause func()) {
			b.commit("", -1, 0)
			joinConsumer(b)
			pause()
			b.expire("a")
			r := &kmsg.JoinGroupRequest{Version: 9, Group: "g", ProtocolType: consumerType, SessionTimeoutMillis: 10_000,
				Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "range"}}}
			b.do(func(out *coordinator.Effects) { b.m.Join(r, "c", "/h", client("c"), b.now, out) })
		},
		"an empty KIP-848 group is reset": func(b *bench, pause func()) {
			joinConsumer(b)
			b.expire("a")
			pause()
			b.commit("", -1, 0)
		},
		"a classic member leaves": func(b *bench, pause func()) {
			b.commit("", -1, 0)
			pause()
			emptyClassic(b)
		},
		"an empty classic group is reset": func(b *bench, pause func()) {
			emptyClassic(b)
			b.commit("", -1, 0)
			pause()
			b.commit("", -1, 0)
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := newBench(t, map[string]int32{"in": 1})
			retention := b.m.c.Retention
			offsetAfter := func(pause time.Duration) int64 {
				b.now = b.now.Add(pause)
				b.do(func(out *coordinator.Effects) { b.m.Expired(coordinator.Timer{Kind: expiryTimer}, b.now, out) })
				return b.m.groups["g"].fetch("in", topicID("in"), []int32{0}, false)[0].Offset
			}

			events(b, func() { b.now = b.now.Add(retention / 2) })
			b.expect("offset just within the retention", offsetAfter(retention-time.Minute), 7)
			b.expect("offset after the retention", offsetAfter(time.Minute), -1)
		})
	}
}
